import { ApplicationFailure, Context } from '@temporalio/activity';
import { truncate } from '../../domain/text/truncate.ts';
import { FAILURES, InvalidInput, NotYet, ZonewrightError } from '../../domain/errors.ts';
import { nextPollDelayMs } from '../../domain/durations.ts';
import { fromCloudError } from '../cloud/aws/errors.ts';
import { fromKubernetesError } from '../cloud/kubernetes/errors.ts';
import { blockedMutationError } from '../cloud/mutation-guard.ts';
import { withHeartbeats } from './heartbeat.ts';
import { activityAgeMs, markAttemptStart } from './clock.ts';

/**
 * Wraps a function as an activity. It heartbeats while running, and converts known errors to an `ApplicationFailure`
 * with a `type` that workflows can branch on and the matching retry behaviour.
 *
 * @param action verb phrase for error messages: "Cannot <action>: …"
 */
export function asActivity<A extends unknown[], R>(
  action: string,
  run: (...args: A) => Promise<R>,
  heartbeatMs?: number,
): (...args: A) => Promise<R> {
  return async (...args) => {
    try {
      markAttemptStart();
      const result = await withHeartbeats(() => run(...args), heartbeatMs);
      if (blockedMutationError() !== undefined) throw blockedMutationError();
      return result;
    } catch (error) {
      throw toFailure(action, blockedMutationError() ?? error);
    }
  };
}

/** Length limit for the message of a retryable error. Temporal drops a last failure over 4 KB, including its stack. */
const MAX_RETRYABLE_MESSAGE_LENGTH = 1_500;

/** Converts a known error to an `ApplicationFailure`. Cancellations and unknown errors pass through unchanged. */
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
    message: retryable ? truncate(known.message, MAX_RETRYABLE_MESSAGE_LENGTH) : known.message,
    nonRetryable: !retryable,
    details: [known instanceof InvalidInput ? { issues: known.issues } : known.details],
    // Waiting is not an error: the BENIGN category keeps it out of logs and failure metrics.
    ...(known instanceof NotYet
      ? { nextRetryDelay: nextPollDelayMs(known.nextDelayMs, activityAgeMs()), category: 'BENIGN' }
      : {}),
    ...(known.cause instanceof Error ? { cause: known.cause } : {}),
  });
}
