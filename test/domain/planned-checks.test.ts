/** A plan lists every check that a service asks for: as one that runs, or with the reason why it cannot. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkLines, planChecks } from '../../domain/plans/service/checks.ts';
import { checkResultLines } from '../../domain/services/health/check-results.ts';

const ALL = { canary: { instances: 1 }, gate: { query: 'errors', below: 1 } };
const planned = ({ strategy = ALL, ...change } = {}) =>
  planChecks({
    service: 'web',
    spec: { strategy },
    definition: { scheme: 'http' },
    options: {},
    count: 4,
    room: 4,
    isFirst: false,
    ...change,
  });

for (const [change, skipped, reason] of [
  [{}, [], /^$/],
  [{ isFirst: true }, ['canary', 'error guard'], /no old version/],
  [
    { options: { rollback: true, soakSeconds: 1 } },
    ['canary', 'error guard', 'metric gate'],
    /--with-checks/,
  ],
  [{ options: { soakSeconds: 0 } }, ['soak'], /is 0/],
  [{ options: { skipGate: true } }, ['metric gate'], /no traffic/],
  [{ definition: { scheme: 'tcp' } }, ['error guard'], /not published/],
  [{ definition: { scheme: 'tcp', hostPort: 5432 } }, ['error guard'], /over TCP/],
  [{ strategy: { ...ALL, error_threshold: 'off' } }, ['error guard'], /is off/],
  [{ obstacles: { canary: 'given' } }, ['canary'], /given/],
] as const)
  test(`exactly the listed checks run with ${JSON.stringify(change)}`, () => {
    const { listed, canary, errorThreshold, soakSeconds, gate } = planned(change);
    const expected = ['canary', 'error guard', 'soak', 'metric gate'].map(
      (check) => !skipped.includes(check),
    );
    assert.deepEqual(
      listed.map((one) => !('skipped' in one)),
      expected,
    );
    assert.deepEqual([canary.length, errorThreshold, soakSeconds, gate].map(Boolean), expected);
    for (const one of listed) if (one.skipped) assert.match(one.skipped, reason);
  });

test('whatever the room, a canary keeps a step, overloads no pod, and names each step that it lowers', () => {
  for (let count = 1; count <= 12; count++)
    for (let room = 1; room <= count; room++)
      for (const shares of [[1], [50], [10, 50], [5, 25, 99]]) {
        const strategy = { canary: { instances: 1, traffic_percent: shares } };
        const { canary, listed } = planned({ strategy, count, room });
        assert.ok(canary.length > 0);
        for (const [at, { count: pods, percent }] of canary.entries())
          assert.ok(
            pods <= room && 100 * pods >= percent * count && percent > (canary[at - 1]?.percent ?? 0),
          );
        for (const share of shares)
          assert.notEqual(
            canary.some(({ percent }) => percent === share),
            JSON.stringify(listed).includes(`step of ${share}%`),
          );
      }
});

test('a plan and a result say if no request is checked', () => {
  assert.deepEqual(checkLines(planned({ strategy: {}, definition: { scheme: 'tcp' } })), [
    '  checks     readiness, soak',
    '  skipped    error guard: the service is not published, so no requests are checked',
  ]);
  assert.deepEqual(
    checkResultLines(
      [0, 7].map((requests) => ({ service: `web${requests}`, check: 'error guard', requests })),
    ),
    [
      'checks of web0: error guard had no requests to judge',
      'checks of web7: error guard passed on 7 requests',
    ],
  );
  assert.deepEqual(checkResultLines([{ service: 'web', check: 'routes', requests: 25, failed: 25 }]), [
    'checks of web: routes found no decline, but 25 of 25 requests failed',
  ]);
});
