import { z } from 'zod';

/**
 * A lock on services, or for a join of worker nodes, stored as `turn`. Operations that do not conflict share one zone lease
 * and hold one each.
 */
export const serviceLockSchema = z.object({
  /** A counter within the lease. It increases each time a service lock is granted or ends. */
  number: z.number().int().min(1),
  /** The operation that holds the service lock, together with its child operations. */
  operation: z.string().min(1),
  /** Set for a join of worker nodes. */
  joins: z.literal(true).optional(),
  /** Set for a repair that passes the other holders. It writes the zone manifest, and where services run. */
  repairs: z.literal(true).optional(),
});
export type ServiceLock = z.output<typeof serviceLockSchema>;

/** The current lease on a zone, as recorded in the zone store. */
export const leaseSchema = z.object({
  zone: z.string().min(1),
  /** The lock's epoch. It increases when the lock state has to be re-established, as in `zone adopt`. */
  epoch: z.number().int().min(1),
  /** The lease counter. It increases each time a lease is granted or ends. */
  number: z.number().int().min(0),
  /** The operation that holds the lease; empty if there is none. */
  operation: z.string(),
});

/** The fencing token of a lease. A mutation with an outdated fence is refused. */
export type Fence = z.output<typeof leaseSchema> & {
  /** The lock on individual services. Absent if the whole zone is locked. */
  readonly turn?: ServiceLock | undefined;
};

/**
 * The authorization for a mutation: the fence of a zone lease, or the id of an operation that needs no lock, such as a
 * bake or a backup. Every mutation requires one, so the check cannot be forgotten.
 */
export type Lease = Fence | { readonly none: string };

/** The operation to which a lock was granted. Its child operations have the same fence. */
export const holderOf = ({ operation, turn }: Fence): string => turn?.operation ?? operation;

/** Returns the zone store key of a zone's lock document, which holds both the fencing token and the lock's holders. */
export const zoneLockDocumentKey = (zone: string): string => `zones/${zone}/fence.json`;

/**
 * Returns the zone whose lock is required to change the object with this zone store key, or `undefined` if none is.
 * Backups need no lock.
 */
export const zoneToLockForStoreKey = (key: string): string | undefined =>
  /(?:^|\/)zones\/([^/]+)\/(?!backups\/)/.exec(key)?.[1];

/** Whether a zone store key is for service state, which an operation can write while holding only a service lock. */
const isServiceStateKey = (key: string): boolean =>
  /(?:^|\/)zones\/[^/]+\/(?:services\.json$|revisions\/)/.test(key);

/** Whether a lock allows writing an object of its zone. A join and a service operation never write the same object. */
export const lockCoversKey = ({ turn }: Fence, key: string): boolean =>
  turn === undefined ||
  turn.repairs === true ||
  (turn.joins ? !isServiceStateKey(key) : isServiceStateKey(key));

/**
 * Whether two fencing tokens are equal. Compares more than the number, which could repeat after a zone store restore.
 */
export const isSameFence = (one: Fence, other: Fence): boolean =>
  one.epoch === other.epoch && agree(one, other) && agree(one.turn, other.turn);

const agree = (one: ServiceLock | undefined, other: ServiceLock | undefined): boolean =>
  one?.number === other?.number && one?.operation === other?.operation;
