/** Percentages and quantities in `services.yml` mean what they mean in Kubernetes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parse } from '../../domain/input/parse.ts';
import { planServiceChange } from '../../domain/plans/service/change.ts';
import { planRoll, type RollRequest } from '../../domain/plans/service/roll.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import {
  servicePodSettingsOf,
  serviceVersionOf,
  serviceSpecWarnings,
} from '../../domain/services/kubernetes/shape.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { someWorkers } from './workers.ts';

function request(count: number, service: object = {}, container: object = {}): RollRequest {
  const containers = [{ name: 'web', image: 'web:2', port: 80, ...container }];
  const services = parse(servicesSchema, { web: { num_instances: count, containers, ...service } }, 'file');
  assert.deepEqual(parse(servicesSchema, services, 'the store'), services);
  return {
    zone: 'zone03',
    service: 'web',
    spec: services['web']!,
    domain: 'zone03.example.com',
    running: [{ generation: 1, version: 'old', first: 1, count }],
    workers: someWorkers(3),
    options: rollOptionsSchema.parse({}),
  };
}

/** The fewest and the most instances that run during a roll. */
function range(count: number, strategy: object): [number, number] {
  const { moves = [] } = planRoll(request(count, { strategy }));
  let old = count;
  let started = 0;
  const totals = moves.map((move) => {
    if ('start' in move) started = move.start;
    else old -= move.stop.reduce((sum, one) => sum + one.count, 0);
    return old + started;
  });
  return [Math.min(...totals), Math.max(...totals)];
}

for (const [count, surge, max_unavailable, expected] of [
  [5, 1, '25%', [4, 6]],
  [10, '25%', '25%', [8, 13]],
  [3, '25%', '25%', [3, 4]],
  [3, 0, '25%', [2, 3]],
  [1, '0%', '1%', [0, 1]],
  [4, '1%', '0%', [4, 5]],
  [4, '200%', 0, [4, 8]],
  [4, 0, '100%', [0, 4]],
] as const)
  test(`${count} instances, surge ${surge}, max_unavailable ${max_unavailable}: ${expected.join(' to ')} run`, () => {
    assert.deepEqual(range(count, { surge, max_unavailable }), expected);
  });

test('a surge and max_unavailable that are both written as zero are refused', () => {
  assert.throws(() => range(4, { surge: '0%', max_unavailable: '0%' }), /at least 1 if max_unavailable/);
});

test('a percentage in min_available is rounded up, as in a PodDisruptionBudget', () => {
  const budget = (min_available: string) => planRoll(request(7, { min_available })).budget.after;
  assert.deepEqual(['0%', '1%', '50%', '100%'].map(budget), [0, 1, 4, 7]);
  assert.throws(
    () => budget('101%'),
    /min_available: "101%" — expected a number of instances or a percentage/,
  );
});

test('percentages in batch and canary are of num_instances and rounded up, also when scaling', () => {
  const strategy = { batch: '25%', canary: { instances: '1%' } };
  assert.deepEqual(planRoll(request(10, { strategy })).batches, [1, 4, 7, 10]);
  const wanted = request(20, { strategy });
  const running = [
    { generation: 1, version: serviceVersionOf(servicePodSettingsOf(wanted.spec)), first: 1, count: 12 },
  ];
  assert.deepEqual(planServiceChange({ ...wanted, running })?.batches, [5, 8]);
});

const withResources = (resources: object) => request(1, {}, { resources });
const requested = (resources: object): unknown =>
  planRoll(withResources(resources)).object.spec.template.spec.containers[0]?.resources?.requests;

test('every form of a quantity reaches the pod', () => {
  for (const memory of ['1.5Gi', '1G', '129M', '500000k', '65536Ki', '1Ti', '129e6', '1E9', '.5Gi', '1e3'])
    assert.deepEqual(requested({ memory }), { memory });
  assert.deepEqual(requested({ memory: 128_974_848 }), { memory: '128974848' });
  for (const cpu of ['0.5', '2', '500m', '1500m', '5e-1', '250000u', '1e3', '999999m'])
    assert.deepEqual(requested({ cpu }), { cpu });
});

test('quoting a cpu value does not change the version', () => {
  const version = (cpu: unknown) => planRoll(withResources({ cpu })).next.version;
  assert.equal(version('0.50'), version(0.5));
});

test('quantities that are invalid or too small for a container are refused', () => {
  for (const memory of ['1GB', '1gi', '1K', '1 Gi', '-1Gi', '1e', '1.5.5Gi', 'Gi', '', '9Ei', '1e3Mi', true])
    assert.throws(() => requested({ memory }), /resources\.memory: .* — expected memory, e\.g\. "256Mi"/);
  for (const memory of ['512m', 512, '0'])
    assert.throws(() => requested({ memory }), /without a suffix is bytes, and "m" is thousandths of a byte/);
  for (const cpu of ['500M', '1 core', '-1', 0, '0m', '0x10', '', 'Infinity'])
    assert.throws(() => requested({ cpu }), /resources\.cpu: .* — expected CPU cores/);
});

test('a plan points out memory that was probably meant as mebibytes', () => {
  assert.match(
    serviceSpecWarnings('web', withResources({ memory: 2048 }).spec).join(),
    /"2048" is less than 1Mi/,
  );
  assert.deepEqual(serviceSpecWarnings('web', withResources({ memory: '1Mi' }).spec), []);
});
