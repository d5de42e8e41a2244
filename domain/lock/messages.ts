/** Messages between operations and a zone's lock manager. Any of them may be delivered twice. */
import { z } from 'zod';
import type { Fence } from './fence.ts';
import type { LockRequest, LockHolder } from './leases.ts';

export const LOCK_MANAGER_WORKFLOW_TYPE = 'ZoneKeeper';

/** The names of the lock manager's Temporal messages, for clients that cannot import the workflow definitions. */
export const LOCK_MANAGER_MESSAGES = {
  ask: 'ask',
  release: 'release',
  standing: 'standing',
  answer: 'admission',
} as const;

/**
 * The message by which an operation tells the lock manager that it is about to end. The lock is released once it has.
 */
export const lockReleaseSchema = z.object({
  operation: z.string().min(1),
  /** True if the operation destroyed the zone. The lock manager workflow then ends once its queue is empty. */
  last: z.boolean(),
});
export type LockReleaseRequest = z.output<typeof lockReleaseSchema>;

/** The operation that holds the lease. */
export interface LeaseOwner {
  readonly workflowId: string;
  readonly type: string;
  readonly since: string;
}

/** The operation that holds the lock that a request is waiting for. */
export interface LockBlocker extends LeaseOwner {
  /** The number of earlier requests in the queue. */
  readonly ahead: number;
  /** True if the request is beyond the lock manager's limit, so that `ahead` is only a lower bound. */
  readonly atLeast?: boolean;
}

/** The lock manager's reply to a lock request. */
export type LockReply =
  | {
      readonly operation: string;
      readonly kind: 'granted';
      readonly fence: Fence;
      readonly mayBeRevived?: true;
    }
  | { readonly operation: string; readonly kind: 'refused'; readonly by: LockBlocker }
  | { readonly operation: string; readonly kind: 'in line'; readonly by: LockBlocker }
  /** Preempts a holder. `to` is the workflow id of the urgent operation. `isByWatch`: it is a repair that the zone cannot work without. */
  | { readonly operation: string; readonly kind: 'make way'; readonly to: string; readonly isByWatch?: true }
  /** Asks a holder to wait while a repair runs. */
  | { readonly operation: string; readonly kind: 'let pass'; readonly repair: PassingRepair };

export type PassingRepair = Pick<LockRequest, 'operation' | 'workflowId' | 'firstRunId'> &
  NonNullable<LockRequest['repairs']>;

/** What a holder shows as its wait. The repair reads this text to learn that the holder lets it pass. */
export const passingRepairText = ({ machine, operation }: PassingRepair): string =>
  `the repair of ${machine} (${operation})`;

/** The result of the `standing` query: an operation's position in the queue. */
export interface QueuePosition {
  /** False if the operation must send its request again. */
  readonly inLine: boolean;
  /** The number of earlier requests that the lock manager holds, whether or not they conflict with this one. */
  readonly position?: number;
  /** The lock holder that the operation waits for. Absent if it is not queued, or its request is not processed yet. */
  readonly by?: LockBlocker;
}

export interface ReconcileLockInput {
  readonly zone: string;
  readonly requests: readonly LockRequest[];
  /** Operations that have announced that they are about to end. */
  readonly ending: readonly string[];
  /** When the zone lock or a service lock was released. Set only after the wait for in-flight API requests is over. */
  readonly quiet?: string | undefined;
  /** True if the zone was destroyed, so that any Temporal namespace can create a new zone with the same name. */
  readonly last?: boolean;
}

export interface ReconcileLockResult {
  readonly fence: Fence;
  /** The operation that holds the lease. Absent when the zone is free. */
  readonly heldBy?: LeaseOwner;
  /** The operations that hold locks on individual services. Absent if the whole zone is locked or free. */
  readonly turns?: readonly LockHolder[];
  /** The number of operations that hold the lock. */
  readonly holders: number;
  /** The operations whose lock requests have been granted. */
  readonly admitted: readonly string[];
  /** The operations in `admitted` that a restore of Temporal's database may have revived. Absent if there are none. */
  readonly revived?: readonly string[];
  /** The operations that requested the lock but whose workflows have since closed. */
  readonly gone: readonly string[];
  /** How long to wait for the previous holder's in-flight API requests before granting the lock, in milliseconds. */
  readonly quietMs?: number;
  /** For a service lock that has ended: when it ended, and how long to wait for its holder's in-flight API requests. */
  readonly over?: { readonly since: string; readonly quietMs: number };
}
