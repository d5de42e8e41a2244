/** What a zone's keeper and operations say to each other. All of it may arrive twice. */
import { z } from 'zod';
import type { Fence } from './fence.ts';
import type { AdmissionRequest, Holder } from './leases.ts';

export const KEEPER_TYPE = 'ZoneKeeper';

/** Names of the messages that clients send, which know no definitions of workflows. */
export const KEEPER_MESSAGES = {
  ask: 'ask',
  release: 'release',
  standing: 'standing',
  answer: 'admission',
} as const;

/** Says that an operation is about to end; its lease ends when it has. */
export const releaseSchema = z.object({
  operation: z.string().min(1),
  /** True when the zone is no more: its keeper ends once nobody stands in the line. */
  last: z.boolean(),
});
export type Release = z.output<typeof releaseSchema>;

/** Whose lease it is that others wait for. */
export interface HeldBy {
  readonly workflowId: string;
  readonly type: string;
  readonly since: string;
}

/** Who stands in the way. */
export interface InTheWay extends HeldBy {
  /** How many requests stand in the line before this one. */
  readonly ahead: number;
}

/** What the keeper tells an operation that has asked. */
export type Answer =
  | { readonly operation: string; readonly kind: 'granted'; readonly fence: Fence }
  | { readonly operation: string; readonly kind: 'refused'; readonly by: InTheWay }
  | { readonly operation: string; readonly kind: 'in line'; readonly by: InTheWay };

/** Answer of the query `standing`. */
export interface Standing {
  readonly inLine: boolean;
  /** Absent when it is not in line, and until the keeper has looked. */
  readonly by?: InTheWay;
}

export interface Settle {
  readonly zone: string;
  readonly requests: readonly AdmissionRequest[];
  /** Operations that said that they are about to end. */
  readonly ending: readonly string[];
  /** Since when the zone is let go, or a turn is over, when the keeper has waited since for as long as it was told to. */
  readonly quiet?: string | undefined;
  /** True when the zone is no more: any Temporal may make another of its name. */
  readonly last?: boolean;
}

export interface Settled {
  readonly fence: Fence;
  /** Absent when the zone is free. */
  readonly heldBy?: HeldBy;
  /** Who works under the lease, where they have turns. */
  readonly turns?: readonly Holder[];
  /** How many work under the lease. */
  readonly holders: number;
  /** Of those that asked: who may work under the fence, */
  readonly admitted: readonly string[];
  /** and who has closed. */
  readonly gone: readonly string[];
  /** How long requests of who let the zone go may still take effect; nobody comes in before. */
  readonly quietMs?: number;
  /** The same of a turn that is over, since when it is. */
  readonly over?: { readonly since: string; readonly quietMs: number };
}
