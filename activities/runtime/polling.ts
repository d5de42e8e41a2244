import { ApplicationFailure, Context } from '@temporalio/activity';
import { ageMs } from './clock.ts';

/** Times are milliseconds. */
export interface Tries {
  readonly isWaitedFor: (error: unknown) => boolean;
  /** Between two tries of one attempt. */
  readonly pauseMs: number;
  /** Then the attempt says what it waits for, which people read there. */
  readonly attemptMs: number;
  /** What has not come at this age of the activity is not about to: each attempt is one try, and their pauses grow. */
  readonly youngMs: number;
}

/** Tries again within the attempt that is at work. @throws what the last try threw */
export async function withinAttempt<R>(run: () => Promise<R>, tries: Tries): Promise<R> {
  const { isWaitedFor, pauseMs, attemptMs, youngMs } = tries;
  for (const end = performance.now() + attemptMs; ;) {
    try {
      return await run();
    } catch (error) {
      if (!isWaitedFor(error) || performance.now() > end || ageMs() > youngMs) throw error;
    }
    await Context.current().sleep(pauseMs);
  }
}

const MOMENTS: Tries = {
  isWaitedFor: (error) => error instanceof ApplicationFailure && error.type === 'NotYet',
  pauseMs: 100,
  attemptMs: 3_000,
  youngMs: 30_000,
};

/**
 * For a wait that is usually over in a moment, and whose looks cost little. Temporal begins the next attempt no sooner than a second
 * later, whatever it is asked for.
 */
export const eager =
  <I, R>(wait: (input: I) => Promise<R>) =>
  (input: I): Promise<R> =>
    withinAttempt(() => wait(input), MOMENTS);
