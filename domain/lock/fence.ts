import { z } from 'zod';

/** A lock on some services. Operations on different services share one lease on the zone, and each has its own turn. */
export const serviceLockSchema = z.object({
  /** Increases within a lease each time a turn is granted or ends. */
  number: z.number().int().min(1),
  /** The operation that holds the turn, together with its child operations. */
  operation: z.string().min(1),
});
export type ServiceLock = z.output<typeof serviceLockSchema>;

/** The current lease on a zone, as recorded in the zone store. */
export const leaseSchema = z.object({
  zone: z.string().min(1),
  /** Increases when the lock state has to be re-established, as when the zone is adopted. */
  epoch: z.number().int().min(1),
  /** Increases each time a lease is granted or ends. */
  number: z.number().int().min(0),
  /** The operation that holds the lease; empty if there is none. */
  operation: z.string(),
});

/** The fencing token of a lease. A mutation with an outdated fence is refused. */
export type Fence = z.output<typeof leaseSchema> & {
  /** Absent if the whole zone is locked. */
  readonly turn?: ServiceLock | undefined;
};

/**
 * The authorization for a mutation: the fence of a zone lease, or the id of an operation that needs no lock, such as a
 * bake or a backup. Every mutation requires one, so the check cannot be forgotten.
 */
export type Lease = Fence | { readonly none: string };

/** The key of the fence. One document holds the fence and the state of its lease, so they are always consistent. */
export const fenceKey = (zone: string): string => `zones/${zone}/fence.json`;

/**
 * The zone whose lease is required to change an object in the zone store, if any. Backups are excluded, because their
 * operations hold no lease.
 */
export const zoneOfKey = (key: string): string | undefined =>
  /(?:^|\/)zones\/([^/]+)\/(?!backups\/)/.exec(key)?.[1];

/** True for the objects that service operations write, each changing only its own service. */
export const isServiceStateKey = (key: string): boolean =>
  /(?:^|\/)zones\/[^/]+\/(?:services\.json$|revisions\/)/.test(key);

/** True if both fences belong to the same lease. The number alone could repeat after the zone store is restored. */
export const isSameFence = (one: Fence, other: Fence): boolean =>
  one.epoch === other.epoch && agree(one, other) && agree(one.turn, other.turn);

const agree = (one: ServiceLock | undefined, other: ServiceLock | undefined): boolean =>
  one?.number === other?.number && one?.operation === other?.operation;
