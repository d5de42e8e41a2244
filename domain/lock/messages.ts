/** Messages between operations and a zone's lock manager. Any of them may be delivered twice. */
import { z } from 'zod';
import type { Fence } from './fence.ts';
import type { AdmissionRequest, Holder } from './leases.ts';

export const KEEPER_TYPE = 'ZoneKeeper';

/** Message names for clients, which cannot import the workflow definitions. */
export const KEEPER_MESSAGES = {
  ask: 'ask',
  release: 'release',
  standing: 'standing',
  answer: 'admission',
} as const;

/** Announces that an operation is about to end. Its lease is released once it has ended. */
export const releaseSchema = z.object({
  operation: z.string().min(1),
  /** True if the zone was destroyed. Its lock manager then ends once the queue is empty. */
  last: z.boolean(),
});
export type Release = z.output<typeof releaseSchema>;

/** The operation that holds the lease. */
export interface LeaseOwner {
  readonly workflowId: string;
  readonly type: string;
  readonly since: string;
}

/** The operation that blocks a request. */
export interface LockBlocker extends LeaseOwner {
  /** The number of earlier requests in the queue. */
  readonly ahead: number;
}

/** The lock manager's reply to a lock request. */
export type LockReply =
  | { readonly operation: string; readonly kind: 'granted'; readonly fence: Fence }
  | { readonly operation: string; readonly kind: 'refused'; readonly by: LockBlocker }
  | { readonly operation: string; readonly kind: 'in line'; readonly by: LockBlocker };

/** The result of the `standing` query: an operation's position in the queue. */
export interface QueuePosition {
  readonly inLine: boolean;
  /** Absent if the operation is not queued, or the lock manager has not processed its request yet. */
  readonly by?: LockBlocker;
}

export interface SettleLockInput {
  readonly zone: string;
  readonly requests: readonly AdmissionRequest[];
  /** Operations that have announced that they are about to end. */
  readonly ending: readonly string[];
  /**
   * The time at which the zone was released or a turn ended, once the lock manager has waited for in-flight requests.
   */
  readonly quiet?: string | undefined;
  /** True if the zone was destroyed, so any Temporal namespace may create a new one with its name. */
  readonly last?: boolean;
}

export interface SettleLockResult {
  readonly fence: Fence;
  /** Absent when the zone is free. */
  readonly heldBy?: LeaseOwner;
  /** The holders, if they lock single services. */
  readonly turns?: readonly Holder[];
  /** The number of holders. */
  readonly holders: number;
  /** The requesters that now hold the lock. */
  readonly admitted: readonly string[];
  /** The requesters whose workflows have closed. */
  readonly gone: readonly string[];
  /** How long requests of the previous holder may still be in flight. No operation is admitted before then. */
  readonly quietMs?: number;
  /** The same wait for a turn that has ended, and when it ended. */
  readonly over?: { readonly since: string; readonly quietMs: number };
}
