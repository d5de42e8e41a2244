import { ApplicationFailure, Context } from '@temporalio/activity';
import { ageMs } from './clock.ts';

/** Between two looks of one attempt. */
const PAUSE_MS = 100;
/** Then the attempt says what it waits for, which people read there. */
const ATTEMPT_MS = 3_000;
/** What has not come by then is not about to: each attempt is one look, and their pauses grow. */
const YOUNG_MS = 30_000;

/**
 * For a wait that is usually over in a moment, and whose looks cost little: it looks again within its attempt. Temporal begins the
 * next one no sooner than a second later, whatever it is asked for.
 */
export const eager =
  <I, R>(wait: (input: I) => Promise<R>) =>
  async (input: I): Promise<R> => {
    for (const end = performance.now() + ATTEMPT_MS; ;) {
      try {
        return await wait(input);
      } catch (error) {
        const isNotYet = error instanceof ApplicationFailure && error.type === 'NotYet';
        if (!isNotYet || performance.now() > end || ageMs() > YOUNG_MS) throw error;
      }
      await Context.current().sleep(PAUSE_MS);
    }
  };
