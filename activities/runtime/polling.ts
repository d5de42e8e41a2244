import { ApplicationFailure, Context } from '@temporalio/activity';
import { activityAgeMs } from './clock.ts';

/** Settings for retrying within a single activity attempt. Times are in milliseconds. */
export interface RetryOptions {
  readonly isWaitedFor: (error: unknown) => boolean;
  /** Pause between tries. */
  readonly pauseMs: number;
  /** How long one activity attempt keeps retrying. It then fails, which shows users what it is waiting for. */
  readonly attemptMs: number;
  /** Once the activity is this old, each attempt tries only once and Temporal's retry backoff takes over. */
  readonly youngMs: number;
}

/**
 * Retries `run` within the current activity attempt.
 *
 * @throws the error of the last try
 */
export async function retryWithinAttempt<R>(run: () => Promise<R>, options: RetryOptions): Promise<R> {
  const { isWaitedFor, pauseMs, attemptMs, youngMs } = options;
  for (const end = performance.now() + attemptMs; ;) {
    try {
      return await run();
    } catch (error) {
      if (!isWaitedFor(error) || performance.now() > end || activityAgeMs() > youngMs) throw error;
    }
    await Context.current().sleep(pauseMs);
  }
}

const FAST_POLLING: RetryOptions = {
  isWaitedFor: (error) => error instanceof ApplicationFailure && error.type === 'NotYet',
  pauseMs: 200,
  attemptMs: 3_000,
  youngMs: 30_000,
};

/**
 * Wraps a cheap check that usually succeeds within moments, so that it polls quickly within one attempt.
 * Temporal waits at least a second between attempts, whatever the retry policy says.
 */
export const withFastPolling =
  <I, R>(wait: (input: I) => Promise<R>) =>
  (input: I): Promise<R> =>
    retryWithinAttempt(() => wait(input), FAST_POLLING);
