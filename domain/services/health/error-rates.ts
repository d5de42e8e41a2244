/** Decides whether a roll's new instances fail clearly more requests than the old ones. */
import type { RequestCount, RollCounts } from '../../discovery/values.ts';

/** The default of `strategy.error_threshold`, in percentage points. */
export const DEFAULT_ERROR_THRESHOLD = 2;

/** Fewer failures are ignored as noise. The minimum is higher before the final check, to allow for cold starts. */
const MIN_FAILURES = { atEnd: 5, earlier: 10 };
/** The margin for chance, in standard deviations. It is wide because a roll looks at the counts many times. */
const Z = 3;

export const sumRequestCounts = (counts: readonly RequestCount[]): RequestCount => ({
  requests: counts.reduce((sum, one) => sum + one.requests, 0),
  failed: counts.reduce((sum, one) => sum + one.failed, 0),
});

export const rateOf = ({ requests, failed }: RequestCount): number =>
  Math.min(1, failed / Math.max(1, requests));

/** An end of the Wilson score interval: the lowest (-1) or highest (1) true failure rate that fits the count. */
function bound(count: RequestCount, side: -1 | 1): number {
  const n = count.requests;
  const rate = rateOf(count);
  return (n * rate + Z ** 2 / 2 + side * Z * Math.sqrt(n * rate * (1 - rate) + Z ** 2 / 4)) / (n + Z ** 2);
}

export const formatErrorRate = (count: RequestCount): string =>
  `${(100 * rateOf(count)).toFixed(1)}% (${count.failed} of ${count.requests})`;

/**
 * Returns a message with both rates if the new instances are worse by more than `threshold` percentage points.
 *
 * @param routers the counts of each router
 */
export function errorRateProblem(
  routers: readonly RollCounts[],
  threshold: number,
  isAtEnd: boolean,
): string | undefined {
  const next = sumRequestCounts(routers.map((one) => one.next));
  const old = sumRequestCounts(routers.flatMap((one) => [one.earlier, one.old]));
  // With next to no requests to the old instances, only a version that fails most of its requests is refused.
  const overall = Math.min(bound(old, 1), old.failed === 0 ? 0.5 : 1);
  // An outage that began shortly before the roll hardly shows in the whole minute.
  const lately = rateOf(sumRequestCounts(routers.map((one) => one.old)));
  if (next.failed < MIN_FAILURES[isAtEnd ? 'atEnd' : 'earlier']) return undefined;
  if (bound(next, -1) <= Math.max(overall, lately) + threshold / 100) return undefined;
  return `the new instances failed ${formatErrorRate(next)} of their requests with a 5xx status or no response, and the old ones ${formatErrorRate(old)}`;
}

export const sumRollCounts = (routers: readonly RollCounts[]): RollCounts => ({
  earlier: sumRequestCounts(routers.map((one) => one.earlier)),
  old: sumRequestCounts(routers.map((one) => one.old)),
  next: sumRequestCounts(routers.map((one) => one.next)),
});

const countSince = (from: RequestCount, to: RequestCount): RequestCount => ({
  requests: Math.max(0, to.requests - from.requests),
  failed: Math.max(0, to.failed - from.failed),
});

/**
 * Routers count every ReplicaSet but the released one as old, even the one that a restart of the new version creates.
 *
 * @param old the old instances' count before that restart
 */
export function withRestartedPods(old: RequestCount, routers: readonly RollCounts[]): RollCounts[] {
  const all = sumRollCounts(routers);
  return [{ ...all, old, next: sumRequestCounts([all.next, countSince(old, all.old)]) }];
}

/** The requests between two readings, or nothing if the old instances got too few of them for a comparison. */
export function sideBySide(first: readonly RollCounts[], last: readonly RollCounts[]): RollCounts[] {
  const since = (version: 'old' | 'next'): RequestCount =>
    countSince(sumRollCounts(first)[version], sumRollCounts(last)[version]);
  const old = since('old');
  const next = since('next');
  return old.requests < Math.max(MIN_FAILURES.earlier, next.requests / 4)
    ? []
    : [{ earlier: { requests: 0, failed: 0 }, old, next }];
}
