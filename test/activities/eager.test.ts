import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withFastPolling } from '../../activities/runtime/polling.ts';
import { asActivity } from '../../activities/runtime/failures.ts';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { inActivity } from './run-effect.ts';

/** One attempt of a wait that is over at its third look. */
function attempt(age: number, error: Error = new NotYet('waiting for a pod', 1_000)) {
  let looks = 0;
  const wait = asActivity('wait', async () => {
    if (++looks < 3) throw error;
    return looks;
  });
  return inActivity(() => withFastPolling(wait)(undefined), { age });
}

test('a young wait looks again within its attempt', async () => {
  assert.equal(await attempt(0), 3);
});

test('an old one looks once, so that its pauses grow', () =>
  assert.rejects(attempt(60_000), { type: 'NotYet', message: 'waiting for a pod' }));

test('a refusal is not waited out', () =>
  assert.rejects(attempt(0, new ZonewrightError('GateFailed', 'another nonce')), { type: 'GateFailed' }));
