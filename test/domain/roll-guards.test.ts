/** The limits at which a roll blames its new version. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { WHOLE_DEPLOYMENT } from '../../domain/discovery/deployment-pods.ts';
import { errorRateProblem, sideBySide, withRestartedPods } from '../../domain/services/health/error-rates.ts';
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

const count = (requests, failed = 0) => ({ requests, failed });
const reading = (old, next) => [{ earlier: NONE, old, next }];

test("the error guard blames the new version for the pods of another writer's restart", () => {
  // The routers count the restarted pods as old: 500 requests, of which 400 have failed.
  const counts = withRestartedPods(count(1_000), reading(count(1_500, 400), count(100)));
  assert.match(errorRateProblem(counts, 2, true), /\(400 of 600\).*old ones 0\.0% \(0 of 1000\)/);
});

/** The verdict on the requests since an earlier reading, while the plan announces another workload's outage. */
function problemDuringOutage(old, next) {
  const since = ({ requests, failed }) => count(1_000 + requests, 50 + failed);
  const first = reading(since(NONE), since(NONE));
  return errorRateProblem(sideBySide(first, reading(since(old), since(next))), 2, true);
}

test('during an announced outage, the new version is blamed only if the old instances do better at the same time', () => {
  assert.equal(problemDuringOutage(count(200, 180), count(200, 180)), undefined);
  assert.match(problemDuringOutage(count(200, 2), count(200, 180)), /\(180 of 200\).*\(2 of 200\)/);
});

test('an announced outage is not blamed on the new version if the old instances get too few requests to compare', () => {
  assert.equal(problemDuringOutage(NONE, count(200, 200)), undefined);
  assert.equal(problemDuringOutage(count(20), count(2_000, 2_000)), undefined);
  assert.equal(problemDuringOutage(count(9), count(30, 30)), undefined);
  assert.match(problemDuringOutage(count(10), count(30, 30)), /\(30 of 30\)/);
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
