import { ApplicationFailure } from '@temporalio/activity';
import { CAUSE_WATCH_ACTIVITY } from '../../domain/operations/cause.ts';

/** A cause watch that never finds anything, for tests that skip days of waiting. */
export const QUIET_CAUSE_WATCH = {
  [CAUSE_WATCH_ACTIVITY]: async (): Promise<never> => {
    throw ApplicationFailure.create({ type: 'NotYet', message: 'no news', nextRetryDelay: '30 days' });
  },
};
