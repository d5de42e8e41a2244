import { containerImagePolicySchema } from '../../domain/zone/spec/image-rules.ts';
import { servicePodSettingsOf, serviceVersionOf } from '../../domain/services/kubernetes/shape.ts';
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { chownSync, mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import type { ClaimedHostNamesAndPorts } from '../../domain/discovery/claims.ts';
import { InvalidInput, ZonewrightError } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import { formatServicesApplyPlan, planApply } from '../../domain/plans/service/apply.ts';
import { planServiceChangeOrThrow } from '../../domain/plans/service/change.ts';
import type { ZoneState } from '../../domain/services/state/zone-state.ts';
import { disruptionBudget, statefulSet } from '../../domain/services/kubernetes/objects.ts';
import { formatServiceInstanceRange } from '../../domain/services/state/instances.ts';
import type { Generation } from '../../domain/services/state/record.ts';
import {
  highestInstanceNumber,
  planRoll,
  formatRollPlan,
  type RollRequest,
} from '../../domain/plans/service/roll.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { someWorkers } from './workers.ts';
import { servicesSchema, serializeServicesSpec } from '../../domain/services/spec/spec.ts';
import { AS_ROOT } from '../as-root.ts';

const services = (more: object = {}, image = 'web:2') =>
  parse(
    servicesSchema,
    {
      web: {
        num_instances: 5,
        public_endpoints: [
          { name: 'web', port: 80, scheme: 'http' },
          { name: 'www', port: 80, scheme: 'http' },
        ],
        containers: [{ name: 'web', image, port: 80 }],
        ...more,
      },
    },
    'services.yml',
  );
const options = rollOptionsSchema.parse({});
const request = (more: Partial<RollRequest> = {}): RollRequest => ({
  zone: 'zone03',
  service: 'web',
  spec: services()['web']!,
  domain: 'zone03.example.com',
  running: [],
  workers: someWorkers(3),
  options,
  ...more,
});
const of = (generation: number, first: number, count: number, version = 'old'): Generation => ({
  generation,
  version,
  first,
  count,
});

for (const [what, running, first, generation] of [
  ['nothing', [], 1, 1],
  ['1…5', [of(1, 1, 5)], 6, 2],
  ['8…12', [of(4, 8, 5)], 13, 5],
  ['two generations with a gap', [of(3, 20, 2), of(2, 4, 3)], 22, 4],
  ['an empty generation', [of(2, 4, 3), of(3, 7, 0)], 7, 4],
  ['one instance', [of(1, 7, 1)], 8, 2],
] as const) {
  test(`with ${what} running, five new instances are numbered from ${first}`, () => {
    const plan = planRoll(request({ running }));
    assert.deepEqual(plan.next, { generation, version: plan.next.version, first, count: 5 });
    assert.deepEqual(
      plan.old.map((one) => one.first),
      running
        .filter(({ count }) => count > 0)
        .map((one) => one.first)
        .toSorted((a, b) => a - b),
    );
  });
}

for (const [count, batch, batches] of [
  [5, undefined, [5]],
  [20, undefined, [10, 20]],
  [50, undefined, [13, 26, 39, 50]],
  [5, 2, [2, 4, 5]],
  [1, 9, [1]],
] as const) {
  test(`${count} instances start in batches up to ${batches.join(', ')}`, () => {
    const spec = services({ num_instances: count })['web']!;
    const plan = planRoll(request({ spec, options: { ...options, ...(batch ? { batch } : {}) } }));
    assert.deepEqual(plan.batches, batches);
  });
}

test('too many batches are refused, and the error gives the smallest allowed batch size', () => {
  const spec = services({ num_instances: 300 })['web']!;
  const planned = (batch: number) => planRoll(request({ spec, options: { ...options, batch } }));
  assert.equal(planned(6).batches.length, 50);
  assert.throws(() => planned(5), /batch: 5 .*at least 6: 300 instances/);
});

test('num_instances "all" means one instance per worker node', () => {
  const plan = planRoll(request({ spec: services({ num_instances: 'all' })['web']! }));
  assert.equal(plan.next.count, 3);
});

test('a roll is refused if its version is already running, or if it has no worker node or no port', () => {
  const first = planRoll(request());
  const { definition: definedAs, spec: specified } = first;
  const same = { ...request({ running: [first.next] }), definedAs, specified };
  assert.throws(
    () => planServiceChangeOrThrow(same),
    (error) =>
      error instanceof ZonewrightError &&
      error.type === 'Conflict' &&
      /5 instances of version .* are already running: web@1…5/.test(error.message),
  );
  const nowhere = request({
    workers: someWorkers(2, ['front']),
    spec: services({ scheduling_group: 'none' })['web']!,
  });
  assert.throws(
    () => planRoll(nowhere),
    /scheduling_group: "none" — expected a group that has worker nodes: one of front/,
  );
  assert.throws(() => planRoll(request({ workers: [] })), InvalidInput);
  const empty = { ...services()['web']!, containers: [], public_endpoints: [] };
  assert.throws(() => planRoll(request({ spec: empty })), InvalidInput);
});

test("the disruption budget is min_available, limited during a roll to the old generation's size", () => {
  assert.deepEqual(planRoll(request()).budget, { during: 5, after: 5 });
  assert.deepEqual(planRoll(request({ running: [of(1, 1, 3)] })).budget, { during: 3, after: 5 });
  const spec = services({ min_available: 4 })['web']!;
  assert.deepEqual(planRoll(request({ spec, running: [of(1, 1, 9)] })).budget, { during: 4, after: 4 });
});

test('the same request gives the same plan, and its text describes the roll', () => {
  const plan = planRoll(request({ running: [of(1, 1, 5)] }));
  assert.equal(planRoll(request({ running: [of(1, 1, 5)] })).hash, plan.hash);
  assert.notEqual(planRoll(request({ running: [of(1, 1, 4)] })).hash, plan.hash);
  assert.deepEqual(plan.definition, {
    scheme: 'http',
    publicNames: ['www.zone03.example.com'],
    port: 80,
    containers: { web: 80 },
    drainSeconds: 60,
  });
  assert.match(formatRollPlan(plan), /web: replace web@1…5 \(old\) by web@6…10 \([0-9a-f]{12}\)/);
});

test('a generation is a StatefulSet with no replicas, a start ordinal and no in-place updates', () => {
  const { shape } = planRoll(request());
  const set = statefulSet({ service: 'web', generation: 2, version: 'v', first: 6, shape });
  assert.equal(set.metadata.name, 'web-g2');
  const { replicas, ordinals, podManagementPolicy, updateStrategy, template } = set.spec;
  assert.deepEqual(
    [replicas, ordinals, podManagementPolicy, updateStrategy],
    [0, { start: 6 }, 'Parallel', { type: 'OnDelete' }],
  );
  const { spec } = template;
  assert.deepEqual(spec.readinessGates, [{ conditionType: 'zonewright.dev/serving' }]);
  assert.equal(spec.automountServiceAccountToken, false);
  const { nodeSelectorTerms } = spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution;
  const placed = { key: 'service.node-restriction.kubernetes.io/web', operator: 'Exists' };
  assert.deepEqual(nodeSelectorTerms, [{ matchExpressions: [placed] }]);
  assert.deepEqual(spec.containers[0]?.ports, [{ name: 'serve', containerPort: 80 }]);
  assert.equal(spec.containers[0]?.imagePullPolicy, 'IfNotPresent');
  const labels = template.metadata.labels as Record<string, string>;
  assert.deepEqual([labels['zonewright.dev/service'], labels['zonewright.dev/generation']], ['web', '2']);
  const budget = disruptionBudget('web', 5).spec;
  assert.deepEqual(
    [budget.minAvailable, budget.selector.matchLabels],
    [5, { 'zonewright.dev/service': 'web' }],
  );
});

const zoneState = (recorded: ZoneState['recorded'] = {}): ZoneState => ({
  zone: 'zone03',
  environment: 'example.com',
  domain: 'zone03.example.com',
  zoneCreatedAt: '2026-01-01T00:00:00Z',
  workers: someWorkers(3),
  publicPorts: [80, 443],
  recorded,
});

test('apply starts, rolls, adjusts or skips each service, and removes unlisted ones only with prune', () => {
  const first = planApply({
    ground: zoneState(),
    services: services(),
    running: {},
    options,
    prune: false,
  });
  assert.deepEqual([first.rolls.length, first.rolls[0]?.old], [1, []]);
  const [roll] = first.rolls;
  assert.ok(roll);
  const running = {
    web: { generations: [roll.next], definition: roll.definition },
    gone: { generations: [of(1, 1, 2)] },
  };
  const web = {
    spec: roll.spec,
    version: roll.next.version,
    definition: { ...roll.definition, publicNames: [...roll.definition.publicNames] },
    generations: [roll.next],
    operation: 'x',
    at: '2026-01-01T00:00:00Z',
  };
  const recorded = { web };
  const again = (file = services(), prune = false) =>
    planApply({ ground: zoneState(recorded), services: file, running, options, prune });
  assert.deepEqual([again().unchanged, again().rolls, again().adjustments], [['web'], [], []]);
  assert.deepEqual(
    again().gone.map(({ service }) => service),
    ['gone'],
  );
  assert.match(
    formatServicesApplyPlan(again(), zoneState()),
    /gone: is running but is not in the file; --prune stops it/,
  );
  assert.notEqual(again(services(), true).hash, again().hash);
  assert.equal(again(services({ min_available: 1 })).adjustments[0]?.minAvailable, 1);
  assert.equal(again(services({}, 'web:3')).rolls[0]?.next.first, 6);
});

test('a zone can restrict images to certain registries and require digests', () => {
  const digest = `@sha256:${'a'.repeat(64)}`;
  const roll = (image: string, images: object) =>
    planRoll(
      request({
        spec: services({ containers: [{ name: 'web', image, port: 80 }] })['web']!,
        images: containerImagePolicySchema.parse(images),
      }),
    );
  const from = ['registry.example.com/team/'];
  assert.throws(
    () => roll('web:2', { from }),
    /containers\[0\]\.image: "web:2" — expected an image from registry/,
  );
  assert.throws(() => roll('registry.example.com.evil.example/team/web:2', { from }), InvalidInput);
  assert.throws(() => roll('registry.example.com/team/web:2', { from, digests: true }), /its digest/);
  roll(`registry.example.com/team/web:2${digest}`, { from, digests: true });
});

test('pods run as non-root without capabilities, and can write only to volumes marked ":rw"', () => {
  const volumes = { '/usr/lib': '/lib', '/srv/data': '/data:rw' };
  const spec = services({ containers: [{ name: 'web', image: 'web:2', port: 80, volumes, user: 999 }] })[
    'web'
  ];
  const { template } = statefulSet({
    service: 'web',
    generation: 1,
    version: 'v',
    first: 1,
    shape: servicePodSettingsOf(spec!),
  }).spec;
  const [container] = template.spec.containers;
  assert.deepEqual(container?.volumeMounts, [
    { name: 'path-0', mountPath: '/data', readOnly: false },
    { name: 'path-1', mountPath: '/lib', readOnly: true },
  ]);
  assert.deepEqual(container.securityContext, {
    runAsUser: 999,
    runAsGroup: 999,
    allowPrivilegeEscalation: false,
    capabilities: { drop: ['ALL'] },
  });
  assert.equal(template.spec.securityContext.runAsNonRoot, true);
});

test('one_per_node limits the instances to the number of nodes and sets pod anti-affinity', () => {
  const spec = (num_instances: number | 'all') =>
    services({ num_instances, min_available: 0, one_per_node: true })['web']!;
  const { object } = planRoll(request({ spec: spec(3) }));
  const [apart] =
    object.spec.template.spec.affinity.podAntiAffinity?.requiredDuringSchedulingIgnoredDuringExecution ?? [];
  assert.deepEqual(apart?.labelSelector.matchLabels, object.spec.selector.matchLabels);
  const expected =
    /num_instances: 4 — expected at most 3, the number of eligible worker nodes, because one_per_node is set/;
  assert.throws(() => planRoll(request({ spec: spec(4) })), expected);
  const running = [of(1, 1, 3, serviceVersionOf(servicePodSettingsOf(spec(3))))];
  assert.throws(() => planServiceChangeOrThrow(request({ spec: spec(4), running })), expected);
  assert.equal(planRoll(request({ spec: spec('all') })).next.count, 3);
  assert.equal(planRoll(request()).object.spec.template.spec.affinity.podAntiAffinity, undefined);
});

test(
  "an empty writable volume is given to the container's user; one with data or an owner is unchanged",
  AS_ROOT,
  (t) => {
    const volumes = { '/usr/lib': '/lib', '/srv/data': '/data:rw' };
    const given = (user: number) => {
      const file = services({ containers: [{ name: 'web', image: 'web:2', port: 80, volumes, user }] });
      const { initContainers = [] } = statefulSet({
        service: 'web',
        generation: 1,
        version: 'v',
        first: 1,
        shape: servicePodSettingsOf(file['web']!),
      }).spec.template.spec;
      return initContainers;
    };
    const [chownContainer = assert.fail()] = given(999);
    assert.deepEqual(chownContainer.volumeMounts, [{ name: 'path-0', mountPath: '/volumes/path-0' }]);
    const folder = mkdtempSync(join(tmpdir(), 'zonewright-volumes-'));
    t.after(() => rmSync(folder, { recursive: true }));
    const [shell = '', ...args] = chownContainer.args.map((arg) => arg.replaceAll('/volumes/path-0', folder));
    const owner = () => {
      const { status, stderr } = spawnSync(shell, args, { encoding: 'utf8' });
      assert.deepEqual([status, stderr], [0, '']);
      return statSync(folder).uid;
    };
    writeFileSync(join(folder, 'kept'), '');
    assert.equal(owner(), 0);
    rmSync(join(folder, 'kept'));
    mkdirSync(join(folder, 'lost+found'));
    assert.equal(owner(), 999);
    chownSync(folder, 7, 7);
    assert.equal(owner(), 7);
  },
);

test('services give the same plan after a round trip through the zone store', () => {
  const volumes = { '/usr/bin/node': '/usr/bin/node', '/usr/lib': '/lib', '/srv': '/srv:rw' };
  const written = services({ containers: [{ name: 'web', image: 'web:2', port: 80, volumes }] });
  const kept = parse(servicesSchema, JSON.parse(serializeServicesSpec(written).text), 'kept');
  const hashOf = (file: typeof written) =>
    planApply({ ground: zoneState(), services: file, running: {}, options, prune: false }).hash;
  assert.equal(hashOf(kept), hashOf(written));
});

test('a plan contains everything that its text shows: notes, differences and placements', () => {
  const file = parse(
    servicesSchema,
    { ...services(), worse: { containers: [{ name: 'app', image: 'app', port: 80 }] } },
    'test',
  );
  const first = planApply({ ground: zoneState(), services: file, running: {}, options, prune: false });
  assert.match(formatServicesApplyPlan(first, zoneState()), /nodes +worker-0, worker-1, worker-2\n/);
  assert.match(
    formatServicesApplyPlan(first, zoneState()),
    /note: worse: image "app" has neither tag nor digest/,
  );
  assert.equal(first.notes['worse']?.length, 1);
  const [{ next, definition, placement, spec } = assert.fail()] = first.rolls;
  const web = {
    spec,
    version: next.version,
    generations: [next],
    placement,
    operation: 'x',
    at: '',
    definition: { ...definition, publicNames: [...definition.publicNames] },
  };
  const again = (more: object) =>
    planApply({
      ground: zoneState({ web }),
      services: services(more),
      running: { web },
      options,
      prune: false,
    });
  assert.match(
    formatServicesApplyPlan(again({}), zoneState({ web })),
    /unchanged: web \(on worker-0, worker-1, worker-2\)/,
  );
  assert.deepEqual(again({}).placements, { web: placement });
  assert.deepEqual(again({ drain_seconds: 7 }).changes, { web: ['drain_seconds: 60 → 7'] });
});

test('a name or port of another running service is refused, even if that service is not in the file', () => {
  const running = (definition: ClaimedHostNamesAndPorts) => ({
    shop: {
      generations: [of(1, 1, 2)],
      definition: { scheme: 'http' as const, port: 80, drainSeconds: 60, ...definition },
    },
  });
  const apply = (definition: ClaimedHostNamesAndPorts, file = services()) =>
    planApply({ ground: zoneState(), services: file, running: running(definition), options, prune: true });
  assert.equal(apply({ publicNames: ['shop2.zone03.example.com'] }).rolls.length, 1);
  assert.throws(
    () => apply({ publicNames: ['web.zone03.example.com', 'www.zone03.example.com'] }),
    /web: "web" — expected a name other than that of service "shop" in zone03\n.*"www\.zone03\.example\.com"/,
  );
  const tcp = services({
    public_endpoints: [{ name: 'web', port: 5432, scheme: 'tcp' }],
    containers: [{ name: 'web', image: 'web:1', port: 5432 }],
  });
  assert.throws(
    () => apply({ publicNames: [], hostPort: 5432 }, tcp),
    /web\.public_endpoints: 5432 — expected a port other than that of service "shop"/,
  );
});

test('formatServiceInstanceRange() formats a range of instances', () => {
  assert.deepEqual(
    [
      [3, 5],
      [3, 1],
      [3, 0],
    ].map(([first = 0, count = 0]) => formatServiceInstanceRange('web', { first, count })),
    ['web@3…7', 'web@3', 'no instance of web'],
  );
  assert.equal(highestInstanceNumber([of(1, 1, 3), of(2, 9, 1)]), 9);
});
