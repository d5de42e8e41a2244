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
import { failureType, gaveUpAfter } from '../../workflows/runtime/failure-types.ts';

const activity = (cause: Error, state: RetryState = RetryState.TIMEOUT) =>
  new ActivityFailure('Activity task failed', 'vpc.create', '1', state, 'worker', cause);
const application = (type: string, cause?: Error) =>
  ApplicationFailure.create({ type, message: `because of ${type}`, ...(cause ? { cause } : {}) });
/** A time-out as the SDK decodes it from the server's message, which names the failure of the attempt before. */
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
    'our own type, under what Temporal wraps around it',
    activity(application('CloudRefused')),
    'CloudRefused',
  ],
  [
    'the decision to keep does not hide it',
    application('Kept', activity(application('Conflict'))),
    'Conflict',
  ],
  ['a worker that never answered', activity(timeout()), 'CloudUnavailable'],
  [
    'an attempt that timed out, however the one before it failed',
    activity(timeout(application('ForeignResource'))),
    'CloudUnavailable',
  ],
  ['a wait that was given up', activity(application('NotYet')), 'GaveUp'],
  ['an abort', activity(new CancelledFailure('cancelled')), 'Aborted'],
  ['anything else', new Error('odd'), 'GateFailed'],
];

for (const [what, error, type] of CASES) {
  test(`the type of a failure: ${what}`, () => assert.equal(failureType(error), type));
}

test('a wait gave up when its deadline passed, between two attempts or in the middle of one', () => {
  const ended = RetryState.NON_RETRYABLE_FAILURE;
  const after = (error: Error) => failureType(gaveUpAfter(4_000, 'instances', error));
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
