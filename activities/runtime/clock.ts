/** Approximates Temporal's clock, for comparisons with Temporal timestamps. A worker's clock may be minutes off. */
import { Context } from '@temporalio/activity';

/** Usual upper bound for the time between scheduling an attempt and a worker starting it. */
const DISPATCH_DELAY_MS = 1_000;

/** Start time of each attempt on the local monotonic clock. */
const startTimes = new WeakMap<Context, number>();

export function markAttemptStart(): void {
  const context = Context.current();
  if (!startTimes.has(context)) startTimes.set(context, performance.now());
}

/**
 * Estimates the Temporal server's time in epoch milliseconds, by clamping the local time to the attempt's scheduled
 * time. It is at most one second ahead of the server, and behind it by at most the time the attempt spent in the queue.
 */
export function temporalNow(): number {
  markAttemptStart();
  const context = Context.current();
  const elapsedMs = Math.floor(performance.now() - (startTimes.get(context) ?? 0));
  const earliest = context.info.currentAttemptScheduledTimestampMs + elapsedMs;
  return Math.min(Math.max(Date.now(), earliest), earliest + DISPATCH_DELAY_MS);
}

/** Returns the time since the activity was first scheduled, across all attempts. */
export const activityAgeMs = (): number => temporalNow() - Context.current().info.scheduledTimestampMs;

/**
 * Returns the earlier of the local and the Temporal time, for waits that must not end early. A restarted Temporal
 * server can start an attempt before its scheduled time, which is indistinguishable from a slow local clock.
 */
export const minOfLocalAndTemporalNow = (): number => Math.min(Date.now(), temporalNow());
