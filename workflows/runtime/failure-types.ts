import {
  ActivityFailure,
  ApplicationFailure,
  CancelledFailure,
  TemporalFailure,
  TimeoutFailure,
} from '@temporalio/workflow';
import type { FailureType } from '../../domain/errors.ts';
import { duration } from '../../domain/durations.ts';
import { reasonOf, UNREGISTERED_ACTIVITY } from '../../domain/failures/failure.ts';

/** The failure that leaves everything standing. */
export const KEEP = 'Kept';

/** What a `ForeignResource` failure names: it bears our tags or name and is not ours, so a sweep must leave it. */
export function foreignIds(error: unknown): readonly string[] {
  if (error instanceof ApplicationFailure && error.type === 'ForeignResource') {
    const [details] = (error.details ?? []) as readonly { readonly ids?: readonly string[] }[];
    return details?.ids ?? [];
  }
  return error instanceof Error && error.cause !== undefined ? foreignIds(error.cause) : [];
}

/** Our own type of a failure, found under the wrappers that Temporal puts around it. */
export function failureType(error: unknown): string {
  if (error instanceof ApplicationFailure && error.type && error.type !== KEEP) {
    if (error.type === UNREGISTERED_ACTIVITY) return 'GateFailed';
    // "Not yet" was the last word because the time was over.
    return error.type === 'NotYet' ? 'GaveUp' : error.type;
  }
  if (error instanceof CancelledFailure) return 'Aborted';
  if (error instanceof Error && error.cause !== undefined) return failureType(error.cause);
  return error instanceof TimeoutFailure ? 'CloudUnavailable' : 'GateFailed';
}

/** What became of a wait whose deadline has passed, whatever its last attempt said; every other failure as it is. */
export function gaveUpAfter(ms: number, what: string, error: unknown): unknown {
  if (!(error instanceof ActivityFailure)) return error;
  // It passes between two attempts, or ends one that is at work.
  if (error.retryState !== 'TIMEOUT' && !timedOut(error, 'SCHEDULE_TO_CLOSE')) return error;
  const message = `Gave up waiting for ${what} after ${duration(ms)}: ${reasonOf(error)}`;
  return ApplicationFailure.create({
    type: 'GaveUp' satisfies FailureType,
    nonRetryable: true,
    message,
    cause: error,
  });
}

export const keeping = (cause: TemporalFailure): TemporalFailure =>
  ApplicationFailure.create({ type: KEEP, nonRetryable: true, message: reasonOf(cause), cause });

/** True for an activity that no worker began in time. */
export const wasNotTakenUp = (error: unknown): boolean => timedOut(error, 'SCHEDULE_TO_START');

const timedOut = (error: unknown, by: TimeoutFailure['timeoutType']): boolean =>
  error instanceof TimeoutFailure
    ? error.timeoutType === by
    : error instanceof Error && error.cause !== undefined && timedOut(error.cause, by);
