import {
  ActivityFailure,
  ApplicationFailure,
  CancelledFailure,
  defaultFailureConverter,
  defaultPayloadConverter,
  encodeTimeoutType,
  RetryState,
  TimeoutType,
} from '@temporalio/common';
import { reasonOf } from '../../domain/failures/failure.ts';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { failureType, convertScheduleToCloseTimeout } from '../../workflows/runtime/failure-types.ts';

const activity = (cause: Error, state: RetryState = RetryState.TIMEOUT) =>
  new ActivityFailure('Activity task failed', 'vpc.create', '1', state, 'worker', cause);
const application = (type: string, cause?: Error) =>
  ApplicationFailure.create({ type, message: `because of ${type}`, ...(cause ? { cause } : {}) });
/** A timeout as the SDK decodes it from the server, with the failure of the previous attempt as its cause. */
const timeout = (lastAttempt?: Error): Error =>
  defaultFailureConverter.failureToError(
    {
      message: 'timed out',
      timeoutFailureInfo: { timeoutType: encodeTimeoutType(TimeoutType.SCHEDULE_TO_CLOSE) ?? null },
      cause: lastAttempt
        ? defaultFailureConverter.errorToFailure(lastAttempt, defaultPayloadConverter)
        : null,
    },
    defaultPayloadConverter,
  );

const CASES: ReadonlyArray<readonly [what: string, error: Error, type: string]> = [
  [
    'an application failure wrapped in an activity failure',
    activity(application('CloudRefused')),
    'CloudRefused',
  ],
  [
    'a failure wrapped in the decision to keep',
    application('Kept', activity(application('Conflict'))),
    'Conflict',
  ],
  ['a worker that never responded', activity(timeout()), 'CloudUnavailable'],
  [
    'an attempt that timed out after an earlier failure',
    activity(timeout(application('ForeignResource'))),
    'CloudUnavailable',
  ],
  ['a wait that timed out', activity(application('NotYet')), 'GaveUp'],
  ['an abort', activity(new CancelledFailure('cancelled')), 'Aborted'],
  ['an unknown error', new Error('odd'), 'GateFailed'],
];

for (const [what, error, type] of CASES) {
  test(`classifies ${what} as ${type}`, () => assert.equal(failureType(error), type));
}

test('a wait fails with GaveUp when its deadline passes, between attempts or during one', () => {
  const ended = RetryState.NON_RETRYABLE_FAILURE;
  const after = (error: Error) => failureType(convertScheduleToCloseTimeout(4_000, 'instances', error));
  assert.equal(after(activity(application('CloudUnavailable'))), 'GaveUp');
  assert.equal(after(activity(timeout(), ended)), 'GaveUp');
  assert.equal(after(activity(application('CloudRefused'), ended)), 'CloudRefused');
});

test('the message of a failure is the innermost one that zonewright wrote', () => {
  assert.equal(
    reasonOf(activity(application('CloudRefused', new Error('socket')))),
    'because of CloudRefused',
  );
  assert.equal(reasonOf(activity(timeout())), 'it did not succeed in time');
  assert.equal(reasonOf(activity(timeout(application('CloudRefused')))), 'because of CloudRefused');
  assert.equal(reasonOf('odd'), 'odd');
});
