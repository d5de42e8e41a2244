/** Clock skew between a Temporal worker and the server must not shorten the consistency window. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MockActivityEnvironment } from '@temporalio/testing';
import { activityAgeMs } from '../../activities/runtime/clock.ts';
import { createResourceOnce, deleteStepResources } from '../../activities/runtime/handler-activities.ts';
import { uniqueOwner } from './run-handler.ts';

const settings = { consistencyWindowMs: 60_000, pollMs: 1 };
const input = { owner: uniqueOwner(), plan: { cidr: '10.0.0.0/16' } };

/** A handler whose VPC, created by an earlier attempt, becomes visible at the third describe call. */
function lateVpc() {
  let calls = 0;
  const found = { ref: { id: 'vpc-first' }, owned: true, attempt: 1, mismatch: [] };
  return {
    describe: async () => (++calls < 3 ? [] : [found]),
    create: async () => ({ id: 'vpc-second' }),
  } as never;
}

for (const aheadMs of [240_000, -240_000])
  test(`neither duplicates nor leaks a resource with a clock ${aheadMs / 1_000} s ahead of Temporal's`, async () => {
    const now = Date.now() - aheadMs;
    const attempt = new MockActivityEnvironment({
      attempt: 2,
      scheduledTimestampMs: now - 5_000,
      currentAttemptScheduledTimestampMs: now,
    });
    await attempt.run(async () => {
      assert.ok(activityAgeMs() >= 5_000 && activityAgeMs() < 60_000, String(activityAgeMs()));
      assert.equal((await createResourceOnce('vpc', lateVpc(), settings, input, input.plan)).id, 'vpc-first');
      await assert.rejects(
        deleteStepResources('vpc', lateVpc(), settings, { ...input, mayAppear: true }, input.plan),
        /waiting for in-flight requests that may still create/,
      );
    });
  });

test('does not shorten the wait if a restarted Temporal server starts an attempt early', async () => {
  const attempt = new MockActivityEnvironment({
    attempt: 2,
    scheduledTimestampMs: Date.now(),
    currentAttemptScheduledTimestampMs: Date.now() + 120_000,
  });
  await assert.rejects(
    attempt.run(() =>
      deleteStepResources('vpc', lateVpc(), settings, { ...input, mayAppear: true }, input.plan),
    ),
    /waiting for in-flight requests that may still create/,
  );
});
