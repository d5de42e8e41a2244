import { ApplicationFailure, Context } from '@temporalio/activity';
import { cut } from '../../domain/text/truncate.ts';
import { FAILURES, InvalidInput, NotYet, ZonewrightError } from '../../domain/errors.ts';
import { nextLookMs } from '../../domain/patience.ts';
import { fromCloudError } from '../cloud/aws/errors.ts';
import { fromKubernetesError } from '../cloud/kubernetes/errors.ts';
import { refusal } from '../cloud/mutation-guard.ts';
import { beating } from './heartbeat.ts';
import { ageMs, attemptBegins } from './clock.ts';

/**
 * Makes a function an activity: it beats while it runs, and what it throws becomes a failure whose `type` the workflow can branch on, with the
 * action in front and the decision whether to try again made here, once.
 */
export function asActivity<A extends unknown[], R>(
  action: string,
  run: (...args: A) => Promise<R>,
  beatMs?: number,
): (...args: A) => Promise<R> {
  return async (...args) => {
    try {
      attemptBegins();
      const result = await beating(() => run(...args), beatMs);
      if (refusal() !== undefined) throw refusal();
      return result;
    } catch (error) {
      throw toFailure(action, refusal() ?? error);
    }
  };
}

/** Of an attempt that others follow Temporal keeps 4 KB, stack and cause included, and says nothing at all of a longer one. */
const MOST_WHILE_TRIED = 1_500;

/** Cancellation and what Temporal itself throws pass unchanged. */
function toFailure(action: string, error: unknown): unknown {
  if (error instanceof ApplicationFailure) return error;
  if (error instanceof Error && (error.name === 'CancelledFailure' || error.name === 'CompleteAsyncError'))
    return error;
  if (error instanceof Error && error.name === 'AbortError' && Context.current().cancellationSignal.aborted)
    return error;
  const known =
    error instanceof ZonewrightError
      ? error
      : (fromKubernetesError(action, error) ?? fromCloudError(action, error));
  if (known === undefined) return error;
  const { retryable } = FAILURES[known.type];
  return ApplicationFailure.create({
    type: known.type,
    message: retryable ? cut(known.message, MOST_WHILE_TRIED) : known.message,
    nonRetryable: !retryable,
    details: [known instanceof InvalidInput ? { issues: known.issues } : known.details],
    // To wait is no failure: it is neither logged nor counted as one.
    ...(known instanceof NotYet
      ? { nextRetryDelay: nextLookMs(known.nextDelayMs, ageMs()), category: 'BENIGN' }
      : {}),
    ...(known.cause instanceof Error ? { cause: known.cause } : {}),
  });
}
