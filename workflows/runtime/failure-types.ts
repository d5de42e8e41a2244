import {
  ActivityFailure,
  ApplicationFailure,
  CancelledFailure,
  ChildWorkflowFailure,
  TemporalFailure,
  TimeoutFailure,
} from '@temporalio/workflow';
import type { FailureType } from '../../domain/errors.ts';
import { formatDuration } from '../../domain/durations.ts';
import { reasonOf, UNREGISTERED_ACTIVITY } from '../../domain/failures/failure.ts';
import { ADMIN_CERTIFICATE_NEEDED } from '../../domain/zone/kubernetes/border-rights.ts';

/** Type of the failure that ends an operation without a rollback. */
export const NO_ROLLBACK_FAILURE_TYPE = 'Kept';

/**
 * Returns the resource ids in a `ForeignResource` failure. These resources have zonewright's tags or name but another
 * owner, so cleanup must not delete them.
 */
export function foreignResourceIds(error: unknown): readonly string[] {
  if (error instanceof ApplicationFailure && error.type === 'ForeignResource') {
    const [details] = (error.details ?? []) as readonly { readonly ids?: readonly string[] }[];
    return details?.ids ?? [];
  }
  return error instanceof Error && error.cause !== undefined ? foreignResourceIds(error.cause) : [];
}

/** The zonewright failure type of an error, unwrapped from Temporal's failure chain. */
export function failureType(error: unknown): string {
  if (error instanceof ApplicationFailure && error.type && error.type !== NO_ROLLBACK_FAILURE_TYPE) {
    if (error.type === UNREGISTERED_ACTIVITY || error.type === ADMIN_CERTIFICATE_NEEDED) return 'GateFailed';
    // Polling activities throw `NotYet` to be retried, so a workflow sees it only after the wait has timed out.
    return error.type === 'NotYet' ? 'GaveUp' : error.type;
  }
  if (error instanceof CancelledFailure) return 'Aborted';
  if (error instanceof Error && error.cause !== undefined) return failureType(error.cause);
  return error instanceof TimeoutFailure ? 'CloudUnavailable' : 'GateFailed';
}

/** True if a step has run out of time, rather than found something wrong. */
export const isTimeout = (error: unknown): boolean =>
  error instanceof TemporalFailure && ['GaveUp', 'CloudUnavailable'].includes(failureType(error));

/** Converts an activity's schedule-to-close timeout into a `GaveUp` failure. Returns any other error unchanged. */
export function convertScheduleToCloseTimeout(ms: number, what: string, error: unknown): unknown {
  if (!(error instanceof ActivityFailure)) return error;
  // The deadline can pass between two attempts or during one.
  if (error.retryState !== 'TIMEOUT' && !timedOut(error, 'SCHEDULE_TO_CLOSE')) return error;
  const message = `Gave up waiting for ${what} after ${formatDuration(ms)}: ${reasonOf(error)}`;
  return ApplicationFailure.create({
    type: 'GaveUp' satisfies FailureType,
    nonRetryable: true,
    message,
    cause: error,
  });
}

/** Wraps a failure so that the operation ends without a rollback. */
export const markFailureAsNoRollback = (cause: TemporalFailure): TemporalFailure =>
  ApplicationFailure.create({
    type: NO_ROLLBACK_FAILURE_TYPE,
    nonRetryable: true,
    message: reasonOf(cause),
    cause,
  });

/** True if the error comes from a child operation. */
export const isChildFailure = (error: unknown): boolean =>
  error instanceof ChildWorkflowFailure || (error instanceof Error && isChildFailure(error.cause));

/** True if an operation was refused the zone lock. Other conflicts name no holder. */
export function isLockRefusal(error: unknown): boolean {
  if (error instanceof ApplicationFailure && error.type === 'Conflict') {
    const [details] = (error.details ?? []) as readonly { readonly holder?: string }[];
    if (details?.holder !== undefined) return true;
  }
  return error instanceof Error && isLockRefusal(error.cause);
}

/** True if no worker picked up the activity in time. */
export const isScheduleToStartTimeout = (error: unknown): boolean => timedOut(error, 'SCHEDULE_TO_START');

const timedOut = (error: unknown, by: TimeoutFailure['timeoutType']): boolean =>
  error instanceof TimeoutFailure
    ? error.timeoutType === by
    : error instanceof Error && error.cause !== undefined && timedOut(error.cause, by);
