/** When an operation that holds the zone lock lets pools grow, and when it must not. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { MINUTE } from '../../../domain/durations.ts';
import {
  machineKubernetesVersions,
  withKubernetesVersion,
} from '../../../domain/zone/state/kubernetes-versions.ts';
import { zoneSpec } from '../../domain/zone-fixtures.ts';
import { DEFAULT_REPLY, fails } from './cloud.ts';
import { assertManifestMatches } from './invariants.ts';
import { IMAGE_OF_1_36 } from './recovery-responses.ts';
import { SimulatedServer } from './simulated-server.ts';
import { activeZone, joinNodes } from './zones.ts';

const server = await SimulatedServer.open('zone03');
after(() => server.close());

const workers = [{ instanceType: 't3.medium', count: 1, min: 1, max: 9 }];
const director = { instanceType: 't3.medium', count: 1 };
const settings = { workers, director };
const { border } = zoneSpec();
const TRANSIT = { cidr: '10.0.0.0/8', transitGateway: 'tgw-0123456789abcdef0' };

async function run(type, input, world, answers, choice) {
  const started = await server.start({
    type,
    world,
    answers,
    input: { zone: 'zone03', bucket: 'store', ...input },
    choices: { approve: 'approve', 'failure-1': choice },
  });
  const end = await started.end();
  assertManifestMatches(world, true);
  return { ...end, calls: started.cloud.calls, questions: await started.asked() };
}

/** Fails once. A node joins during the question, and the retry must find scale-ups stopped. */
function failsOnce({ scaleUps }, onRetry = () => {}) {
  let calls = 0;
  return () => {
    if (calls++ === 0) {
      scaleUps.haveRun = true;
      return fails('CloudRefused');
    }
    assert.equal(scaleUps.areAllowed, false);
    if (calls === 2) onRetry();
    return DEFAULT_REPLY;
  };
}

const update = (changes) => (world) => ({
  spec: zoneSpec({ ...settings, ...changes }),
  imageId: world.manifest.imageId,
});
const existing = (machine) => (world) => ({
  machine,
  instanceId: world.idOf(`machines/${machine}/instance`),
});

for (const [what, type, inputFor, step, count = 1] of [
  ['a new border', 'UpdateZone', update({ border: { ...border, count: 2 } }), 'instance.create'],
  [
    'a director',
    'UpdateZone',
    update({ director: { ...director, instanceType: 'm6i.large' } }),
    'instance.create',
  ],
  ['a director', 'NodeJoin', () => ({ role: 'director', machine: 'director-2' }), 'instance.create'],
  ['a border', 'NodeJoin', () => ({ role: 'border', machine: 'border-1' }), 'instance.create'],
  ['a director', 'NodeReplace', existing('director-0'), 'instance.create'],
  ['a director', 'NodeRemove', existing('director-1'), 'instance.delete', 3],
] as const) {
  test(`pools grow while ${type} asks about ${what}, and a retry waits for them`, async () => {
    const world = activeZone({ workers, director: { ...director, count } });
    const answers = { [step]: failsOnce(world, () => joinNodes(world, 0)) };
    const end = await run(type, inputFor(world), world, answers, 'retry');
    assert.equal(end.type, 'done', end.message);
    assert.deepEqual(world.scaleUps, { areAllowed: false, wereAllowed: true, haveRun: true });
  });

  test(`pools do not grow while ${type} changes ${what} without a question`, async () => {
    const world = activeZone({ workers, director: { ...director, count } });
    const end = await run(type, inputFor(world), world, {}, 'retry');
    assert.deepEqual([end.type, world.scaleUps.wereAllowed], ['done', false]);
  });
}

test('an update plans its worker nodes again after a pool has grown during a question about a director', async () => {
  const world = activeZone(settings);
  const input = { ...update({})(world), imageId: 'ami-0fedcba9876543210' };
  const answers = { 'instance.create': failsOnce(world, () => joinNodes(world, 0)) };
  const end = await run('UpdateZone', input, world, answers, 'retry');
  assert.equal(end.type, 'done', end.message);
  assert.ok(end.calls.includes('update.replan'));
});

test('a Kubernetes upgrade also replaces a node that has joined beside its last director', async () => {
  const world = activeZone({ ...settings, kubernetes: { ...zoneSpec().kubernetes, version: '1.35.2' } });
  const input = { spec: withKubernetesVersion(zoneSpec(settings), '1.36.3'), imageId: IMAGE_OF_1_36 };
  const failing = failsOnce(world, () => joinNodes(world, 0));
  const end = await run('UpdateZone', input, world, { 'instance.delete': failing }, 'retry');
  assert.equal(end.type, 'done', end.message);
  const nodes = machineKubernetesVersions(world.manifest).filter(({ role }) => role === 'worker');
  assert.deepEqual(
    nodes.map(({ version }) => version),
    ['1.36.3', '1.36.3'],
  );
});

const onOldKubernetes = () =>
  activeZone({ ...settings, kubernetes: { ...zoneSpec().kubernetes, version: '1.35.2' } });
const workerVersions = ({ manifest }) =>
  machineKubernetesVersions(manifest).flatMap(({ role, version }) => (role === 'worker' ? [version] : []));
const upgrade = (changes = {}) => ({
  spec: withKubernetesVersion(zoneSpec({ ...settings, ...changes }), '1.36.3'),
  imageId: IMAGE_OF_1_36,
});

for (const [what, step] of [
  ['its first director', 'instance.create'],
  ['a change in place', 'zone.poolsWatched'],
])
  test(`pools grow while a Kubernetes upgrade asks about ${what}, and it replaces the new node`, async () => {
    const world = onOldKubernetes();
    const answers = { [step]: failsOnce(world, () => joinNodes(world, 0)) };
    const end = await run('UpdateZone', upgrade(), world, answers, 'retry');
    assert.equal(end.type, 'done', end.message);
    assert.equal(world.scaleUps.wereAllowed, true);
    assert.deepEqual(workerVersions(world), ['1.36.3', '1.36.3']);
  });

test('pools grow while the backup of a Kubernetes upgrade asks, and it replaces the new node', async () => {
  const world = onOldKubernetes();
  const settle = () => {
    if (!world.scaleUps.areAllowed) return fails('CloudRefused');
    joinNodes(world, 0);
    world.scaleUps.haveRun = true;
    return DEFAULT_REPLY;
  };
  const end = await run('UpdateZone', upgrade(), world, { 'backup.settle': settle }, 'retry');
  assert.equal(end.type, 'done', end.message);
  assert.deepEqual(workerVersions(world), ['1.36.3', '1.36.3']);
});

test('an update without machine changes replaces a node that has joined with the old settings', async () => {
  const empty = { instanceType: 't3.small', count: 0, min: 0, max: 9 };
  const world = activeZone({ director, workers: [...workers, empty] });
  const changes = { workers: [...workers, { ...empty, rootVolume: { sizeGib: 41 } }], selfReplace: {} };
  const answers = { 'zone.watched': failsOnce(world, () => joinNodes(world, 1)) };
  const end = await run('UpdateZone', update(changes)(world), world, answers, 'retry');
  assert.equal(end.type, 'done', end.message);
  assert.deepEqual([end.result.joined.length, end.result.removed.length], [1, 1]);
});

for (const changes of [{ labels: { team: 'shop' } }, { tags: { team: 'shop' } }])
  test(`pools do not grow before an update has changed the ${Object.keys(changes).join()}, which a new node would lack`, async () => {
    const world = onOldKubernetes();
    const end = await run(
      'UpdateZone',
      upgrade(changes),
      world,
      { 'instance.create': failsOnce(world) },
      'retry',
    );
    assert.deepEqual([end.type, world.scaleUps.wereAllowed], ['done', false]);
  });

test('pools do not grow before an update has deleted a security group, which a new node would keep in use', async () => {
  const empty = { instanceType: 't3.small', count: 0, min: 0, max: 9 };
  const world = activeZone({
    director,
    workers: [...workers, { ...empty, securityGroups: ['database'] }],
    network: { ...zoneSpec().network, securityGroups: { database: {} } },
  });
  const changes = { workers: [...workers, empty], network: { ...zoneSpec().network, routes: [TRANSIT] } };
  const answers = { 'transit-attachment.create': failsOnce(world) };
  const end = await run('UpdateZone', update(changes)(world), world, answers, 'retry');
  assert.ok(
    end.calls.some((call) => call.startsWith('security-group.delete')),
    end.message,
  );
  assert.deepEqual([end.type, world.scaleUps.wereAllowed], ['done', false]);
});

test('pools do not grow while a director has no machine, because its retry must not wait', async () => {
  const world = activeZone({ workers, director: { ...director, count: 3, etcdVolume: {} } });
  const answers = { 'instance.create': failsOnce(world) };
  const end = await run('NodeReplace', existing('director-1')(world), world, answers, 'retry');
  assert.deepEqual([end.type, end.questions.at(-1).default], ['done', 'retry']);
  assert.equal(world.scaleUps.wereAllowed, false);
});

test('pools do not grow while the name of a joining worker node is not in the zone manifest', async () => {
  const world = activeZone(settings);
  const input = { role: 'worker', machine: 'worker-1' };
  const end = await run('NodeJoin', input, world, { 'apiserver.ready': failsOnce(world) }, 'retry');
  assert.deepEqual([end.type, world.scaleUps.wereAllowed], ['done', false]);
});

test('a scale-up whose node never registers lets other pools grow, and deletes only its own node', async () => {
  const world = activeZone(settings);
  const input = { role: 'worker', machine: 'pool-0', pool: 0, scaleUp: { count: 1, giveUpMs: 20 * MINUTE } };
  let other;
  const register = () => {
    if (world.scaleUps.areAllowed && !other) {
      const before = world.things;
      joinNodes(world, 0);
      other = world.things.filter((one) => !before.includes(one));
    }
    return fails('NotYet');
  };
  const { length } = world.things;
  const end = await run('NodeJoin', input, world, { 'node.create': register });
  assert.equal(end.type, 'GaveUp', end.message);
  assert.deepEqual(world.things.slice(length), other);
});
