import type { S3Client } from '@aws-sdk/client-s3';
import { ZonewrightError } from '../../domain/errors.ts';
import {
  zoneLockDocumentKey,
  holderOf,
  lockCoversKey,
  isSameFence,
  zoneToLockForStoreKey,
  type Fence,
  type Lease,
} from '../../domain/lock/fence.ts';
import { lockStateSchema, isFenceValid, type CurrentLease } from '../../domain/lock/leases.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import { OPERATION_INDEX_FOLDER } from '../../domain/store/operation-index.ts';
import { finalRecordKey } from '../../domain/store/operation-text.ts';
import type { MutationCheck } from './mutation-guard.ts';
import { timeOfFinalRecord } from './store/final-records.ts';
import { readObject } from './store/objects.ts';

/** Reads a zone's current fencing token and lock holder from the zone store, without caching. */
export type FencingTokenReader = (zone: string, signal: AbortSignal) => Promise<CurrentLease | undefined>;

const parseFence = (text: string, zone: string): CurrentLease =>
  parseStoredJsonText(lockStateSchema, text, `fence "${zoneLockDocumentKey(zone)}"`);

export const createFencingTokenReader =
  (s3: S3Client, bucket: string): FencingTokenReader =>
  async (zone, signal) => {
    const object = await readObject(s3, { bucket, key: zoneLockDocumentKey(zone) }, signal);
    return object && parseFence(object.text, zone);
  };

/** @throws {ZonewrightError} `Fenced` unless `fence` belongs to a lease that is currently open on the zone */
export async function assertFencingTokenIsCurrent(
  readFence: FencingTokenReader | undefined,
  fence: Fence | undefined,
  action: string,
  signal: AbortSignal,
): Promise<void> {
  if (fence === undefined) return;
  if (readFence === undefined)
    throw new TypeError(
      `Cannot ${action}: this Temporal worker cannot read fences (the fencing tokens of zone locks)`,
    );
  const current = await readFence(fence.zone, signal);
  if (current && isFenceValid(current, fence)) return;
  throw new ZonewrightError(
    'Fenced',
    `Cannot ${action}: operation "${holderOf(fence)}" has lost its lock on zone "${fence.zone}" (fencing token ${numberOf(fence)}); ${describeHolder(current)}`,
    { details: { fence } },
  );
}

const numberOf = ({ number, turn }: Fence): string =>
  `${number}${turn ? `, shared lock ${turn.number}` : ''}`;

function describeHolder(current: CurrentLease | undefined): string {
  if (current === undefined) return "the zone's lock no longer exists in the zone store";
  return current.operation === ''
    ? 'the zone is now unlocked'
    : `"${current.operation}" now holds the lock (fencing token ${current.number})`;
}

/** The longest that a Temporal worker's request can take before it times out, unless configured higher. */
export const LONGEST_REQUEST_MS = 60_000;

/**
 * How long a successful fence check is reused. After a lost lease, the next lock holder waits longer than this, plus
 * the time that requests in flight need to finish.
 */
export const FENCE_CHECK_TTL_MS = 2_000;

/**
 * Returns the check that runs before each mutating request under a lease. It rereads the fence if the last read began
 * more than `FENCE_CHECK_TTL_MS` ago, even if the process was suspended in between.
 *
 * The check throws `Fenced` if the lease has ended, or if the request writes a zone store object that the lease does
 * not cover. An operation without a lock passes for all other requests, until it has written its final record.
 */
export function createZoneLockCheck(
  readFence: FencingTokenReader | undefined,
  lease: Lease,
  hasEnded?: EndedOperationCheck,
): MutationCheck {
  const mustBeOpen = reusedForAWhile((request, signal) =>
    'none' in lease
      ? assertHasNotEnded(hasEnded, lease.none, request, signal)
      : assertFencingTokenIsCurrent(readFence, lease, `send ${request}`, signal),
  );
  return async (request, key = '') => {
    // An attempt to write the record can be repeated, and its entry in the index comes after it.
    if ('none' in lease && (key === finalRecordKey(lease.none) || key.startsWith(OPERATION_INDEX_FOLDER)))
      return;
    const zone = zoneToLockForStoreKey(key);
    const isCovered = 'zone' in lease && lease.zone === zone && lockCoversKey(lease, key);
    if (zone === undefined || isCovered) return mustBeOpen(request);
    const operation = 'none' in lease ? lease.none : holderOf(lease);
    throw new ZonewrightError(
      'Fenced',
      `Cannot send ${request} for "${key}": operation "${operation}" has no lock on zone "${zone}"`,
    );
  };
}

/** Says whether an operation has written its final record. */
export type EndedOperationCheck = (operation: string, signal: AbortSignal) => Promise<boolean>;

export const createEndedOperationCheck =
  (s3: S3Client, bucket: string): EndedOperationCheck =>
  async (operation, signal) =>
    (await timeOfFinalRecord(s3, bucket, operation, signal)) !== undefined;

/** @throws {ZonewrightError} `Fenced` for an operation that a reset or a restore of Temporal's database has revived */
async function assertHasNotEnded(
  hasEnded: EndedOperationCheck | undefined,
  operation: string,
  request: string,
  signal: AbortSignal,
): Promise<void> {
  if (!(await hasEnded?.(operation, signal))) return;
  throw new ZonewrightError('Fenced', `Cannot send ${request}: operation "${operation}" has already ended`, {
    details: { hasEnded: true },
  });
}

function reusedForAWhile(
  check: (request: string, signal: AbortSignal) => Promise<void>,
): (request: string) => Promise<void> {
  const { signal } = new AbortController();
  let elapsedMs = (): number => Infinity;
  return async (request) => {
    // A loop, because the read itself may be slow, or the process may be suspended during it.
    while (elapsedMs() > FENCE_CHECK_TTL_MS) {
      const timer = stopwatch();
      await check(request, signal);
      elapsedMs = timer;
    }
  };
}

export type ZoneLockCheckFactory = (lease: Lease) => MutationCheck;

/** Maximum number of cached lease checks. Evicting one only costs another read of the fence. */
const MAX_CACHED_CHECKS = 100;

/**
 * Returns a cache of lease checks for this process, so that activities under one lease share their fence reads.
 *
 * @param hasEnded absent for a worker that may not read records. Without a lock, such a worker only adds to a backup.
 */
export function createZoneLockCheckCache(
  readFence: FencingTokenReader | undefined,
  hasEnded?: EndedOperationCheck,
): ZoneLockCheckFactory {
  const cache = new Map<string, { readonly fence: Fence; readonly mustHold: MutationCheck }>();
  return (lease) => {
    if ('none' in lease) return createZoneLockCheck(readFence, lease, hasEnded);
    const key = `${lease.zone} ${lease.turn?.operation ?? ''}`;
    const known = cache.get(key);
    if (known && isSameFence(known.fence, lease)) return known.mustHold;
    const mustHold = createZoneLockCheck(readFence, lease);
    if (cache.size >= MAX_CACHED_CHECKS) cache.clear();
    cache.set(key, { fence: lease, mustHold });
    return mustHold;
  };
}

/**
 * Starts a timer and returns a function that reads the elapsed milliseconds. It takes the larger of two clocks, because
 * the wall clock can jump back and the monotonic clock stops while the machine is suspended.
 */
function stopwatch(): () => number {
  const wall = Date.now();
  const monotonic = performance.now();
  return () => Math.max(Date.now() - wall, performance.now() - monotonic);
}
