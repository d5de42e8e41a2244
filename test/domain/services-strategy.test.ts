import * as fc from 'fast-check';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parse } from '../../domain/input/parse.ts';
import { planServiceChange } from '../../domain/plans/service/change.ts';
import { formatServiceInstanceRange, instanceNumbers } from '../../domain/services/state/instances.ts';
import { planSurgeSteps } from '../../domain/plans/service/rollout-settings.ts';
import type { Generation } from '../../domain/services/state/record.ts';
import { planRoll, formatRollPlan, type RollRequest } from '../../domain/plans/service/roll.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { serviceSchema } from '../../domain/services/spec/service.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { parseStoredDocument } from '../../domain/store/formats.ts';
import { someWorkers } from './workers.ts';

const specOf = (strategy?: object, count = 8) => {
  const web = { num_instances: count, containers: [{ name: 'web', image: 'web:2', port: 80 }], strategy };
  return parse(servicesSchema, { web }, 'services.yml')['web']!;
};
const eight: Generation = { generation: 1, version: 'old', first: 1, count: 8 };
const request = (strategy?: object, options: object = {}, running = [eight]): RollRequest => ({
  zone: 'zone03',
  service: 'web',
  spec: specOf(strategy),
  domain: 'zone03.example.com',
  running,
  workers: someWorkers(3),
  options: rollOptionsSchema.parse(options),
  isMonitored: true,
});

test('a plan without a strategy has no canary, gate, moves or failure policy', () => {
  const { batches, soakSeconds, ...plan } = planRoll(request());
  assert.deepEqual([batches, soakSeconds], [[8], 10]);
  assert.deepEqual(
    ['canary', 'gate', 'moves', 'onFailure'].filter((name) => name in plan),
    [],
  );
});

const careful = {
  batch: '25%',
  soak_seconds: 30,
  on_failure: 'roll-back',
  canary: { pause_seconds: 60 },
  gate: { query: 'errors', below: 0.5 },
};

test("a plan follows the service's strategy and shows it", () => {
  const plan = planRoll(request(careful));
  assert.deepEqual(plan.batches, [1, 3, 5, 7, 8]);
  assert.deepEqual(plan.canary, { count: 1, pauseSeconds: 60 });
  assert.deepEqual([plan.soakSeconds, plan.onFailure], [30, 'roll-back']);
  const text = formatRollPlan(plan);
  for (const line of [
    '  batches    1 + 2 + 2 + 2 + 1 of 8 instances',
    '  canary     1 alongside the old instances, for 60 s',
    '  gate       errors below 0.5',
    '  failure    rolls back without asking',
  ])
    assert.ok(text.includes(`${line}\n`), text);
});

test('a metric gate without a Prometheus server is refused', () => {
  const unmonitored = (gate: object) => planRoll({ ...request({ gate }), isMonitored: false });
  const own = { query: 'errors', below: 0.5 };
  assert.throws(() => unmonitored(own), /web\.strategy\.gate\.prometheus.*that sees all requests/);
  assert.ok(unmonitored({ ...own, prometheus: 'http://10.0.0.9:9090' }).gate);
});

test('a stored metric gate with a password in its URL is read without it, and cannot be rolled', () => {
  const gate = { query: 'errors', below: 1, prometheus: 'http://reader:hunter2@10.0.0.9:9090' };
  const spec = parseStoredDocument(serviceSchema, { ...specOf(), strategy: { gate } }, 'a record');
  assert.doesNotMatch(JSON.stringify(spec), /hunter2/);
  assert.throws(
    () => planRoll({ ...request(), spec }),
    /gate\.prometheus: .* expected a URL without credentials/,
  );
});

test('a metric gate with a secret needs an explicit server', () => {
  const gate = { query: 'errors', below: 1, auth: { secret: 'token' } };
  assert.throws(() => specOf({ gate }), /gate\.prometheus: \(missing\)/);
  const wanted = request({ gate: { ...gate, prometheus: 'https://metrics.example.com' } });
  assert.match(formatRollPlan(planRoll(wanted)), /at https:\/\/metrics\.example\.com, with secret token\n/);
});

test('roll options override the strategy', () => {
  const plan = planRoll(request(careful, { batch: 8, soakSeconds: 0 }));
  assert.deepEqual([plan.batches, plan.soakSeconds], [[1, 8], 0]);
});

test('a first deployment has no canary, and a canary can cover all instances', () => {
  assert.equal(planRoll(request(careful, {}, [])).canary, undefined);
  const all = planRoll(request({ canary: { instances: '100%' } }));
  assert.deepEqual([all.batches, all.canary], [[8], { count: 8 }]);
});

test('changing the strategy keeps the version and the instances', () => {
  const plain = planRoll(request());
  const running = [{ ...eight, version: plain.next.version }];
  const change = planServiceChange({ ...request(careful, {}, running), specified: plain.spec });
  assert.deepEqual([change && 'runs' in change, planRoll(request(careful)).next], [true, plain.next]);
});

const of = (generation: number, first: number, count: number): Generation => ({
  generation,
  version: 'old',
  first,
  count,
});

test('a roll stays within surge and max_unavailable, and replaces every instance', async () => {
  const generations = fc
    .array(fc.integer({ min: 1, max: 30 }), { minLength: 1, maxLength: 3 })
    .map((counts) => counts.map((count, at) => of(at + 1, at * 100 + 1, count)));
  const limitsArbitrary = fc.record({
    surge: fc.integer({ min: 0, max: 30 }),
    missing: fc.integer({ min: 0, max: 10 }),
  });
  await fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 40 }),
      generations,
      limitsArbitrary,
      (count, old, { surge, missing }) => {
        fc.pre(surge + missing >= 6 && missing <= count);
        const had = old.reduce((sum, one) => sum + one.count, 0);
        const left = new Set(old.flatMap(instanceNumbers));
        let started = 0;
        for (const move of planSurgeSteps('web', count, old, { surge, missing })) {
          if ('start' in move) started = move.start;
          else
            for (const number of move.stop.flatMap(instanceNumbers))
              assert.ok(left.delete(number), `${number} twice`);
          assert.ok(left.size + started <= Math.max(count + surge, had));
          assert.ok(left.size + started >= Math.min(count - missing, had));
        }
        assert.deepEqual([started, left.size], [count, 0]);
      },
    ),
  );
});

for (const [limits, expected] of [
  [{ surge: 2 }, ['2', '−web@7…8', '4', '−web@5…6', '6', '−web@3…4', '8', '−web@1…2']],
  [{ surge: 0, max_unavailable: '50%' }, ['−web@5…8', '4', '−web@1…4', '8']],
  [{ max_unavailable: 1 }, ['8', '−web@1…8']],
] as const)
  test(`with ${JSON.stringify(limits)} the highest-numbered old instances are stopped first`, () => {
    const { moves = [] } = planRoll(request(limits));
    const text = moves.map((move) =>
      'start' in move
        ? `${move.start}`
        : `−${move.stop.map((one) => formatServiceInstanceRange('web', one)).join()}`,
    );
    assert.deepEqual(text, expected);
  });

test('a surge that allows no progress or needs too many steps is refused', () => {
  assert.throws(() => planRoll(request({ surge: 0 })), /surge: 0 — expected at least 1 if max_unavailable/);
  const many = (surge: number) => planSurgeSteps('web', 300, [of(1, 1, 300)], { surge, missing: 1 });
  assert.throws(() => many(3), /surge: 3 — expected at least 15/);
  assert.ok(many(15).length <= 40);
});

for (const [what, strategy, message] of [
  [
    'a fractional batch',
    { batch: 0.5 },
    /strategy\.batch: 0\.5 — expected a number of instances or a percentage/,
  ],
  [
    'a batch above 100%',
    { batch: '120%' },
    /strategy\.batch: "120%" — expected a number of instances or a percentage/,
  ],
  [
    'a gate without a bound',
    { gate: { query: 'up' } },
    /strategy\.gate: .* — expected either "below" or "above"/,
  ],
  [
    'a gate with an invalid Prometheus URL',
    { gate: { prometheus: 'prometheus:9090', query: 'up', above: 0 } },
    /strategy\.gate\.prometheus: "prometheus:9090" — expected the address of a Prometheus server/,
  ],
] as const)
  test(`${what} is refused`, () => {
    assert.throws(() => specOf(strategy), message);
  });
