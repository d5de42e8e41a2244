import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withFastPolling } from '../../activities/runtime/polling.ts';
import { asActivity } from '../../activities/runtime/failures.ts';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { inActivity } from './run-handler.ts';

/** Runs one attempt of a wait that succeeds at its third poll. */
function attempt(age: number, error: Error = new NotYet('waiting for a pod', 1_000)) {
  let polls = 0;
  const wait = asActivity('wait', async () => {
    if (++polls < 3) throw error;
    return polls;
  });
  return inActivity(() => withFastPolling(wait)(undefined), { age });
}

test('a wait that has just started polls again within its attempt', async () => {
  assert.equal(await attempt(0), 3);
});

test('a long-running wait polls once per attempt, so that retries back off', () =>
  assert.rejects(attempt(60_000), { type: 'NotYet', message: 'waiting for a pod' }));

test('a failed check is not polled again', () =>
  assert.rejects(attempt(0, new ZonewrightError('GateFailed', 'another nonce')), { type: 'GateFailed' }));
