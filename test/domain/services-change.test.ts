/** Plans for a running service change only what differs. */
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { InvalidInput } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import { planApply } from '../../domain/plans/service/apply.ts';
import {
  addedInstances,
  serviceChangeText,
  removedInstances,
  isRoll,
  planServiceChangeOrThrow,
  planServiceChange,
  type ChangeRequest,
} from '../../domain/plans/service/change.ts';
import { specDifferenceLines } from '../../domain/services/spec/difference.ts';
import type { ZoneState } from '../../domain/services/state/zone-state.ts';
import { formatServiceInstanceRange } from '../../domain/services/state/instances.ts';
import { withRevision, type Revision } from '../../domain/services/state/revisions.ts';
import { planRoll } from '../../domain/plans/service/roll.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { placeService } from '../../domain/services/spec/placement.ts';
import { isEqualJson } from '../../domain/hash.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { someWorkers } from './workers.ts';

const options = rollOptionsSchema.parse({});
const specOf = (more: object = {}, image = 'web:1') =>
  parse(
    servicesSchema,
    { web: { num_instances: 5, containers: [{ name: 'main', image, port: 80 }], ...more } },
    'test',
  )['web']!;

const first = planRoll({
  zone: 'zone03',
  service: 'web',
  domain: 'zone03.example.com',
  workers: someWorkers(3),
  options,
  spec: specOf(),
  running: [],
});
/** A request for a service whose five running instances match its specification. */
const running = (more: Partial<ChangeRequest> = {}): ChangeRequest => ({
  zone: 'zone03',
  service: 'web',
  domain: 'zone03.example.com',
  workers: someWorkers(3),
  options,
  spec: first.spec,
  specified: first.spec,
  definedAs: first.definition,
  running: [first.next],
  ...more,
});

suite('a running service', () => {
  for (const [what, spec, started, stopped] of [
    ['scaling up by two', specOf({ num_instances: 7 }), 'web@6…7', 'no instance of web'],
    ['scaling down by two', specOf({ num_instances: 3 }), 'no instance of web', 'web@4…5'],
    ['scaling to "all"', specOf({ num_instances: 'all' }), 'no instance of web', 'web@4…5'],
    ['changing drain_seconds', specOf({ drain_seconds: 7 }), 'no instance of web', 'no instance of web'],
  ] as const)
    test(`keeps its other instances when ${what}`, () => {
      const plan = planServiceChangeOrThrow(running({ spec }));
      assert.ok(!isRoll(plan));
      assert.deepEqual(
        [
          formatServiceInstanceRange('web', addedInstances(plan)),
          formatServiceInstanceRange('web', removedInstances(plan)),
        ],
        [started, stopped],
      );
      assert.match(serviceChangeText(plan, first.spec), /^web: web@1…[35] stay \(/);
    });

  test('gets new instances for a new image, a restart or an interrupted roll', () => {
    for (const more of [
      { spec: specOf({}, 'web:2') },
      { restart: true },
      { running: [first.next, { ...first.next, generation: 2, first: 6 }] },
    ]) {
      const plan = planServiceChangeOrThrow(running(more));
      assert.ok(isRoll(plan));
      assert.equal(plan.next.first, more.running ? 11 : 6);
    }
  });

  test('needs no change if nothing differs, and can only scale down if the zone has no worker nodes', () => {
    assert.equal(planServiceChange(running()), undefined);
    const nowhere = running({ spec: specOf({ num_instances: 'all' }), workers: [] });
    assert.throws(() => planServiceChange(nowhere), InvalidInput);
    assert.throws(
      () => planServiceChange(running({ spec: specOf({ num_instances: 6 }), workers: [] })),
      InvalidInput,
    );
    assert.ok(planServiceChange(running({ spec: specOf({ num_instances: 4 }), workers: [] })));
  });
});

suite('a service that runs on some of the worker nodes', () => {
  const placed = (count: number, more: Partial<ChangeRequest> = {}) => {
    const spec = specOf({ num_instances: count });
    const { next, placement } = planRoll({ ...running({ spec }), running: [] });
    const at = { ...running({ spec, specified: spec, running: [next] }), placedAt: placement };
    return { placement, plan: planServiceChange({ ...at, ...more }) };
  };

  test('moves only if a new worker node outranks one of its nodes', () => {
    const isMoved = Array.from({ length: 40 }, (_, at) => at + 4).map((count) => {
      const workers = someWorkers(count);
      const wanted = placeService('web', workers, { count: 2 });
      const { placement, plan } = placed(2, { workers });
      const stays = isEqualJson(wanted, placement);
      assert.equal(plan === undefined, stays);
      if (plan)
        assert.match(serviceChangeText(plan, undefined), / {2}nodes .*\(now on worker-\d+, worker-\d+\)/);
      return !stays;
    });
    assert.deepEqual(new Set(isMoved), new Set([true, false]));
  });

  test('gains nodes when scaled up, keeps its nodes when scaled down, and moves no instance', () => {
    const spec = (count: number | 'all') => specOf({ num_instances: count });
    const more = placed(3, { spec: spec('all'), workers: someWorkers(4) }).plan;
    assert.ok(more && !isRoll(more));
    assert.equal(Object.keys(more.placement?.nodes ?? {}).length, 4);
    const fewer = placed(3, { spec: spec(1) });
    assert.ok(fewer.plan && !isRoll(fewer.plan));
    assert.deepEqual(fewer.plan.placement, fewer.placement);
    const { runs } = fewer.plan;
    const later = { spec: spec(1), specified: spec(1), running: [{ ...runs, count: 1 }] };
    assert.equal(placed(3, later).plan, undefined);
  });

  test('is rolled onto other nodes if its scheduling group changes', () => {
    const workers = [...someWorkers(2), ...someWorkers(3, ['front']).slice(2)];
    const plan = placed(3, { spec: specOf({ scheduling_group: 'front', num_instances: 3 }), workers }).plan;
    assert.ok(plan && isRoll(plan));
    assert.deepEqual(plan.placement, { group: 'front', nodes: { 'worker-2': 'i-2' } });
  });
});

test('only the selected services are planned, and they cannot take names from other services', () => {
  const recorded = Object.fromEntries(
    ['web', 'shop'].map((name) => [
      name,
      {
        spec: first.spec,
        version: first.next.version,
        generations: [first.next],
        definition: { ...first.definition, publicNames: [`${name}.example.com`] },
        operation: 'x',
        at: '2026-01-01T00:00:00Z',
      },
    ]),
  );
  const zoneState: ZoneState = {
    zone: 'zone03',
    environment: 'example.com',
    domain: 'example.com',
    zoneCreatedAt: '2026-01-01T00:00:00Z',
    workers: someWorkers(3),
    publicPorts: [],
    recorded,
  };
  const { web } = recorded;
  const request = { ground: zoneState, running: { web: web! }, options, prune: true, only: ['web'] };
  const gone = planApply({ ...request, services: {} });
  assert.deepEqual(
    gone.gone.map(({ service }) => service),
    ['web'],
  );
  const endpoint = { name: 'shop', port: 80, scheme: 'http' };
  const services = { web: specOf({ public_endpoints: [endpoint] }) };
  assert.throws(() => planApply({ ...request, services }), /a name other than that of service "shop"/);
});

test('specifications are compared value by value, and containers are matched by name', () => {
  const after = specOf({ num_instances: 3, drain_seconds: 5, min_available: 2 }, 'web:2');
  assert.deepEqual(specDifferenceLines(specOf(), after).toSorted(), [
    'containers.main.image: "web:1" → "web:2"',
    'drain_seconds: 60 → 5',
    'min_available: (not set) → 2',
    'num_instances: 5 → 3',
  ]);
  assert.deepEqual(specDifferenceLines(specOf(), specOf()), []);
  assert.deepEqual(specDifferenceLines(undefined, after), []);
});

test('revisions are numbered in order, a repeated one is not added, and only the last 30 are kept', () => {
  const revision = (image: string) => ({
    spec: specOf({}, image),
    version: image,
    actor: 'alice',
    reason: '',
    operation: 'x',
    at: '2026-01-01T00:00:00Z',
  });
  let all: readonly Revision[] = withRevision([], revision('web:1'));
  assert.equal(withRevision(all, revision('web:1')), all);
  for (let at = 2; at <= 40; at++) all = withRevision(all, revision(`web:${at}`));
  assert.deepEqual([all.length, all[0]?.revision, all.at(-1)?.revision], [30, 11, 40]);
});
