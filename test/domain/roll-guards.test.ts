/** The limits at which a roll blames its new version. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { WHOLE_DEPLOYMENT } from '../../domain/discovery/deployment-pods.ts';
import { errorRateProblem } from '../../domain/services/health/error-rates.ts';
import { compareInstances } from '../../domain/services/health/instance-changes.ts';

const NONE = { requests: 0, failed: 0 };
const isRefused = (earlier, next, isAtEnd) =>
  errorRateProblem([{ earlier, old: NONE, next }], 2, isAtEnd) !== undefined;

test('the error guard needs ten failed requests, and five at the last check', () => {
  const refusedAt = (isAtEnd) =>
    [4, 5, 9, 10].filter((failed) =>
      isRefused({ requests: 9_000, failed: 0 }, { requests: failed, failed }, isAtEnd),
    );
  assert.deepEqual([refusedAt(false), refusedAt(true)], [[10], [5, 9, 10]]);
});

test('a release may improve a service that fails most of its requests', () => {
  assert.ok(!isRefused({ requests: 1_000, failed: 900 }, { requests: 1_000, failed: 800 }, true));
});

const instance = (number, more = {}) => ({
  instance: number,
  node: 'a',
  address: 'b',
  restarts: 0,
  healthy: true,
  routed: true,
  ...more,
});
const pod = (number, more) => instance(2 * WHOLE_DEPLOYMENT + number, more);

test('an instance fails the release only if it was healthy before', () => {
  const sick = instance(1, { healthy: false, because: 'status 500' });
  assert.equal(compareInstances([instance(1)], [sick]).failed.because, 'status 500');
  assert.equal(compareInstances([sick], [sick]).failed, undefined);
});

test('every numbered instance must serve, but only one pod of a Deployment', () => {
  for (const fault of [{ healthy: false }, { routed: false }]) {
    assert.ok(compareInstances([instance(1), instance(2)], [instance(1), instance(2, fault)]).isDisturbed);
    assert.ok(!compareInstances([pod(1)], [pod(1), pod(2, fault)]).isDisturbed);
    assert.ok(compareInstances([pod(1)], [pod(1, fault)]).isDisturbed);
  }
  assert.ok(!compareInstances([pod(1)], []).isDisturbed);
});
