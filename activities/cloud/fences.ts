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
import type { MutationCheck } from './mutation-guard.ts';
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
 * not cover. An operation without a lock passes for all other requests.
 */
export function createZoneLockCheck(readFence: FencingTokenReader | undefined, lease: Lease): MutationCheck {
  const mustBeOpen = 'none' in lease ? () => Promise.resolve() : openLeaseCheck(readFence, lease);
  return async (request, key = '') => {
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

function openLeaseCheck(
  readFence: FencingTokenReader | undefined,
  lease: Fence,
): (request: string) => Promise<void> {
  const { signal } = new AbortController();
  let elapsedMs = (): number => Infinity;
  return async (request) => {
    // A loop, because the read itself may be slow, or the process may be suspended during it.
    while (elapsedMs() > FENCE_CHECK_TTL_MS) {
      const timer = stopwatch();
      await assertFencingTokenIsCurrent(readFence, lease, `send ${request}`, signal);
      elapsedMs = timer;
    }
  };
}

export type ZoneLockCheckFactory = (lease: Lease) => MutationCheck;

/** Maximum number of cached lease checks. Evicting one only costs another read of the fence. */
const MAX_CACHED_CHECKS = 100;

/** Returns a cache of lease checks for this process, so that activities under one lease share their fence reads. */
export function createZoneLockCheckCache(readFence: FencingTokenReader | undefined): ZoneLockCheckFactory {
  const cache = new Map<string, { readonly fence: Fence; readonly mustHold: MutationCheck }>();
  return (lease) => {
    if ('none' in lease) return createZoneLockCheck(readFence, lease);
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
  const [wall, monotonic] = [Date.now(), performance.now()];
  return () => Math.max(Date.now() - wall, performance.now() - monotonic);
}
