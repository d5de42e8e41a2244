import type { S3Client } from '@aws-sdk/client-s3';
import { ZonewrightError } from '../../domain/errors.ts';
import {
  fenceKey,
  isOfServices,
  isSame,
  zoneOfKey,
  type Fence,
  type Lease,
} from '../../domain/lock/fence.ts';
import { holdingSchema, isOpen, type Open } from '../../domain/lock/leases.ts';
import { readStored } from '../../domain/store/formats.ts';
import type { MustHold } from './mutation-guard.ts';
import { readObject } from './store/objects.ts';

/** Reads the fence of a zone as it is now; never a remembered one. */
export type ReadFence = (zone: string, signal: AbortSignal) => Promise<Open | undefined>;

const parseFence = (text: string, zone: string): Open =>
  readStored(holdingSchema, text, `fence "${fenceKey(zone)}"`);

export const fenceReader =
  (s3: S3Client, bucket: string): ReadFence =>
  async (zone, signal) => {
    const object = await readObject(s3, { bucket, key: fenceKey(zone) }, signal);
    return object && parseFence(object.text, zone);
  };

/** @throws {ZonewrightError} `Fenced` unless the lease that is carried is the one that is open on the zone */
export async function checkFence(
  readFence: ReadFence | undefined,
  fence: Fence | undefined,
  action: string,
  signal: AbortSignal,
): Promise<void> {
  if (fence === undefined) return;
  if (readFence === undefined) throw new TypeError(`Cannot ${action}: this worker cannot read fences`);
  const now = await readFence(fence.zone, signal);
  if (now && isOpen(now, fence)) return;
  throw new ZonewrightError(
    'Fenced',
    `Cannot ${action}: "${holderOf(fence)}" has lost its lease on zone "${fence.zone}" (fence ${numberOf(fence)}); ${whoHolds(now)}`,
    { details: { fence } },
  );
}

const holderOf = ({ operation, turn }: Fence): string => turn?.operation ?? operation;
const numberOf = ({ number, turn }: Fence): string => `${number}${turn ? `, turn ${turn.number}` : ''}`;

function whoHolds(now: Open | undefined): string {
  if (now === undefined) return 'its fence is gone';
  return now.operation === ''
    ? 'nobody holds it now'
    : `"${now.operation}" holds it since (fence ${now.number})`;
}

/** Unless it was set to more: no request of any worker takes longer, or it has failed. */
export const LONGEST_REQUEST_MS = 60_000;

/** For so long a look at the fence counts. The next holder waits longer, and for requests sent in this time as well. */
export const FRESH_MS = 2_000;

/**
 * What lets an activity act under a lease. It is asked right before each changing request, and looks at the fence again
 * when the last look began more than `FRESH_MS` ago, however the time went by.
 *
 * @returns throws `Fenced` once the lease is over, and for an object of a zone that it is no lease on, or only one on
 *   services of it; for anything else of who conflicts with nobody it returns
 */
export function permit(readFence: ReadFence | undefined, lease: Lease): MustHold {
  const mustBeOpen = 'none' in lease ? () => Promise.resolve() : whileOpen(readFence, lease);
  return async (request, key = '') => {
    const zone = zoneOfKey(key);
    const isItsOwn = 'zone' in lease && lease.zone === zone && (!lease.turn || isOfServices(key));
    if (zone === undefined || isItsOwn) return mustBeOpen(request);
    const operation = 'none' in lease ? lease.none : holderOf(lease);
    throw new ZonewrightError(
      'Fenced',
      `Cannot send ${request} for "${key}": "${operation}" has no lease on zone "${zone}"`,
    );
  };
}

function whileOpen(readFence: ReadFence | undefined, lease: Fence): (request: string) => Promise<void> {
  const { signal } = new AbortController();
  let since = (): number => Infinity;
  return async (request) => {
    // Again also when the look itself took so long, or the process stood still meanwhile.
    while (since() > FRESH_MS) {
      const began = stopwatch();
      await checkFence(readFence, lease, `send ${request}`, signal);
      since = began;
    }
  };
}

export type Permits = (lease: Lease) => MustHold;

/** So many are remembered, at most; who is forgotten looks again. */
const MOST_PERMITS = 100;

/** Permits of a process: activities under the same lease share their looks at the fence. */
export function permitsOf(readFence: ReadFence | undefined): Permits {
  const last = new Map<string, { readonly fence: Fence; readonly mustHold: MustHold }>();
  return (lease) => {
    if ('none' in lease) return permit(readFence, lease);
    const key = `${lease.zone} ${lease.turn?.operation ?? ''}`;
    const known = last.get(key);
    if (known && isSame(known.fence, lease)) return known.mustHold;
    const mustHold = permit(readFence, lease);
    if (last.size >= MOST_PERMITS) last.clear();
    last.set(key, { fence: lease, mustHold });
    return mustHold;
  };
}

/** Of two clocks the one that went further: one may be set back, the other stands still while a computer sleeps. */
function stopwatch(): () => number {
  const [wall, steady] = [Date.now(), performance.now()];
  return () => Math.max(Date.now() - wall, performance.now() - steady);
}
