/** What is compared with a time that Temporal has given goes by Temporal's clock: that of a worker may be minutes off. */
import { Context } from '@temporalio/activity';

/** So long an attempt usually is on its way to a worker, at most. */
const ON_ITS_WAY_MS = 1_000;

/** By this computer's steady clock. */
const began = new WeakMap<Context, number>();

export function attemptBegins(): void {
  const context = Context.current();
  if (!began.has(context)) began.set(context, performance.now());
}

/**
 * Milliseconds since 1970: this computer's own as far as they fit the time at which Temporal has scheduled the attempt. Never more
 * than a second ahead, so no wait is cut short; behind by as long as the attempt has stood in its queue.
 */
export function temporalNow(): number {
  attemptBegins();
  const context = Context.current();
  const atWorkMs = Math.floor(performance.now() - (began.get(context) ?? 0));
  const earliest = context.info.currentAttemptScheduledTimestampMs + atWorkMs;
  return Math.min(Math.max(Date.now(), earliest), earliest + ON_ITS_WAY_MS);
}

/** How long the activity has been tried, all attempts together. */
export const ageMs = (): number => temporalNow() - Context.current().info.scheduledTimestampMs;

/**
 * For a wait that must not end early: the earlier of both clocks. A Temporal that was restarted may begin an attempt before the time
 * that it has scheduled it for, which from here looks the same as a clock that is behind.
 */
export const surelyNow = (): number => Math.min(Date.now(), temporalNow());
