import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { workerNodeNames } from '../../../domain/zone/layout/pools.ts';
import { planMachineReplacement } from '../../../domain/plans/node/replace.ts';
import { nodeUserData } from '../../../machine/node-user-data.ts';
import { zoneFacts, zoneSpec } from '../../domain/zone-fixtures.ts';
import { DEFAULT_REPLY, fails, inSequence } from './cloud.ts';
import { assertSmallHistories, runsOf } from './histories.ts';
import { assertManifestMatches } from './invariants.ts';
import { Server } from './server.ts';
import { activeZone, applyJoin, joinNodes, removeNode, withWorkers } from './zones.ts';

let server;
before(async () => {
  server = await Server.open('zone03');
});
after(() => server.close());

/** Changes the instance type of `count` worker nodes. `tainted` lists how many nodes each call has tainted. */
async function update(
  count,
  maxSurge,
  {
    answers = {},
    choices = {},
    window,
    healthTimeoutMs,
    bounds,
    instanceType = 'm6i.large',
    world = activeZone(withWorkers(count)),
  } = {},
) {
  const spec = zoneSpec({ ...withWorkers(count), workers: [{ instanceType, count, maxSurge, ...bounds }] });
  const tainted = [];
  const run = await server.start({
    type: 'UpdateZone',
    world,
    input: { zone: 'zone03', bucket: 'store', spec, window, healthTimeoutMs, imageId: zoneFacts().imageId },
    choices: { approve: 'approve', ...choices },
    answers: { 'nodes.outdated': ({ machines }) => tainted.push(machines.length), ...answers },
  });
  const end = await run.end();
  assertManifestMatches(world, true);
  const runs = await runsOf(server, run.handle.workflowId);
  assertSmallHistories(runs);
  assert.deepEqual(
    world.things.filter(({ kind }) => kind === 'node-cordon'),
    [],
  );
  const signs = { 'instance.create': '+', 'instance.delete': '-', 'workloads.healthy': '?' };
  const order = run.cloud.calls.map((call) => signs[call.split(' ')[0]] ?? '').join('');
  return { ...end, run, order, tainted, workers: workerNodeNames(world.manifest).length };
}

test('replaces one node and then maxSurge at a time, and checks the workloads after each wave', async () => {
  const { type, message, order, tainted } = await update(23, 20);
  assert.equal(type, 'done', message);
  assert.equal(order, `+-?${'+'.repeat(20)}${'-'.repeat(20)}?++--?`);
  assert.deepEqual(tainted, [23]);
});

test('stops after the first node, names the workload and removes the taints', async () => {
  const answers = { 'workloads.healthy': fails('NotYet', 'Deployment shop/cart has 1 of 2 pods ready') };
  const { message, order, tainted } = await update(3, 2, { answers });
  assert.match(message, /Gave up waiting for the workloads.*Deployment shop\/cart/);
  assert.match(order, /^\+-\?+$/);
  assert.deepEqual(tainted, [3, 0]);
});

/** A zone whose update has stopped after one of three nodes. Like a border, `answers` exempts what was already unhealthy. */
async function stoppedByWorkload() {
  const world = activeZone(withWorkers(3));
  const cart = { isBroken: false };
  const answers = {
    'workloads.look': () => ({ unhealthy: cart.isBroken ? { cart: [1, 2] } : {} }),
    'workloads.healthy': ({ unhealthy }) => {
      if (cart.isBroken && !unhealthy.cart)
        fails('NotYet', 'Deployment shop/cart has 1 of 2 pods ready').throw();
    },
  };
  const breaks = () => void (cart.isBroken = true);
  const { type } = await update(3, 1, { world, answers: { ...answers, 'nodes.outdated': breaks } });
  assert.equal(type, 'GaveUp');
  return { world, answers, cart };
}

test('a repeated update asks about the workload that stopped it, until the user skips it', async () => {
  const stopped = await stoppedByWorkload();
  const repeated = await update(3, 1, stopped);
  assert.match(repeated.order, /^\?+$/);
  assert.match(repeated.message, /recover from the earlier update.*Deployment shop\/cart/);
  const skipped = await update(3, 1, { ...stopped, choices: { 'failure-1': 'skip' } });
  assert.equal(skipped.type, 'done', skipped.message);
  assert.match(skipped.order, /^\?+\+-\?\+-\?$/);
  assert.equal(stopped.world.manifest.uncheckedWave, undefined);
});

test('a repeated update does not ask once the workload has recovered', async () => {
  const stopped = await stoppedByWorkload();
  stopped.cart.isBroken = false;
  const { type, order } = await update(3, 1, stopped);
  assert.deepEqual([type, order], ['done', '?+-?+-?']);
});

test('going back to the old file does not wait for the workload that stopped the update', async () => {
  const { type, order } = await update(3, 1, { ...(await stoppedByWorkload()), instanceType: 't3.medium' });
  assert.deepEqual([type, order], ['done', '+-?']);
});

test('keeps the last ready pods on the nodes that it has replaced', async () => {
  const asked = new Set();
  const note = ({ mayStop }) => asked.add(JSON.stringify(mayStop)) && DEFAULT_REPLY;
  const { order } = await update(3, 2, { answers: { 'node.drain': note } });
  assert.deepEqual([order, [...asked]], ['+-?++--?', ['[]']]);
});

for (const bounds of [undefined, { min: 1, max: 9 }])
  test(`notices a node that has just died despite a short timeout, in a pool ${bounds ? 'that scales' : 'of fixed size'}`, async () => {
    const world = activeZone({
      ...withWorkers(2),
      workers: [{ instanceType: 't3.medium', count: 2, ...bounds }],
    });
    const onlyOverAPeriod = ({ steadyMs }) =>
      steadyMs > 0 ? fails('NotYet', 'Deployment shop/cart has 1 of 2 pods ready') : 'unconfirmed';
    const answers = { 'workloads.healthy': onlyOverAPeriod };
    const { message, order } = await update(2, 1, { world, bounds, answers, healthTimeoutMs: 20_000 });
    assert.match(order, /^\+-\?+$/);
    assert.match(message, /Deployment shop\/cart/);
  });

test('continues if the user skips a workload', async () => {
  const answers = { 'workloads.healthy': inSequence(fails('GateFailed'), DEFAULT_REPLY) };
  const { type, order } = await update(3, 2, { answers, choices: { 'failure-1': 'skip' } });
  assert.deepEqual([type, order], ['done', '+-?++--?']);
});

test('rolls back the machines and taints of an earlier run if the new nodes are unhealthy', async () => {
  const answers = { 'node.ready': inSequence(DEFAULT_REPLY, fails('GateFailed')) };
  const { type, workers, tainted } = await update(21, 20, { answers });
  assert.deepEqual([type, workers, tainted], ['GateFailed', 21, [21, 0]]);
});

test('keeps and uncordons the old nodes of a wave whose drain fails', async () => {
  const answers = { 'node.drain': inSequence(DEFAULT_REPLY, DEFAULT_REPLY, fails('CloudRefused')) };
  const { type, order, tainted } = await update(3, 2, { answers });
  assert.deepEqual([type, order, tainted], ['CloudRefused', '+-?++', [3, 0]]);
});

const window = 'Sat 02:00-06:00';

/** Does to the world what NodeReplace does: the new node takes the lowest free slot, with the zone's recorded settings. */
function replaceNode(world, machine) {
  const request = { machine, instanceId: world.idOf(`machines/${machine}/instance`), force: false, pool: 0 };
  applyJoin(world, planMachineReplacement(world.manifest, request, nodeUserData).join);
  removeNode(world, machine);
}

/** An update whose window is closed at one check. `meanwhile` changes the world while it waits. */
async function updateInWindows(closedAt, meanwhile = () => {}, count = 2, maxSurge = 1, bounds = {}) {
  const world = activeZone({
    ...withWorkers(count),
    workers: [{ instanceType: 't3.medium', count, ...bounds }],
  });
  let checks = 0;
  const opens = ({ nowMs }) => {
    if (checks === closedAt) meanwhile(world);
    return ++checks === closedAt ? nowMs + 86_400_000 : nowMs;
  };
  const end = await update(count, maxSurge, { window, world, bounds, answers: { 'window.opens': opens } });
  const instances = world.things.filter(
    ({ kind, owner }) => kind === 'instance' && owner.step.includes('worker'),
  );
  return { ...end, instanceTypes: instances.map(({ plan }) => plan.instanceType) };
}

const editInstance = (machine, edit) => (world) => {
  const made = world.manifest.made.map((one) =>
    one.step === `machines/${machine}/instance` ? edit(one) : one,
  );
  world.manifest = { ...world.manifest, made };
};

test('changes nothing before its window, and then checks its plan again', async () => {
  const { type, run } = await updateInWindows(1);
  assert.equal(type, 'done');
  assert.deepEqual(run.cloud.calls.slice(2, 8), [
    'window.opens',
    'update.assumptions',
    'window.opens',
    'update.assumptions',
    'plan.make',
    'manifest.hold',
  ]);
});

test('waits untainted between waves, says until when, and continues after the repair of a finished node', async () => {
  const repair = editInstance('worker-2', (entry) => ({ ...entry, ref: { ...entry.ref, id: 'i-0a' } }));
  const { type, tainted, run } = await updateInWindows(3, repair);
  assert.deepEqual([type, tainted], ['done', [2, 0, 1]]);
  const waits = (await run.explained()).flatMap((one) => one.waits);
  const { since, until } = waits.find(({ what }) => what.includes(window));
  assert.ok(since < until && until <= waits.at(-1).since);
});

test('also replaces the node that a repair launched with the old settings before the first window', async () => {
  const { type, message, order, instanceTypes } = await updateInWindows(1, (world) =>
    replaceNode(world, 'worker-1'),
  );
  assert.equal(type, 'done', message);
  assert.deepEqual([order, instanceTypes], ['+-?+-?', ['m6i.large', 'm6i.large']]);
});

test('plans the rest again if a repair has replaced an outdated node and taken a slot of the plan', async () => {
  const end = await updateInWindows(3, (world) => replaceNode(world, 'worker-2'), 5, 2);
  assert.equal(end.type, 'done', end.message);
  assert.deepEqual([end.order, end.tainted], ['+-?+-?++--?', [5, 0, 3]]);
  assert.deepEqual(end.instanceTypes, Array(5).fill('m6i.large'));
  assert.deepEqual(end.result.removed, ['worker-0', 'worker-1', 'worker-3', 'worker-4']);
});

test('ends if a repair has replaced the last outdated node', async () => {
  const { type, order, instanceTypes } = await updateInWindows(3, (world) => replaceNode(world, 'worker-1'));
  assert.deepEqual([type, order, instanceTypes], ['done', '+-?', ['m6i.large', 'm6i.large']]);
});

test('stops if the rest would replace a machine that the approved plan left alone', async () => {
  const { type, message, order } = await updateInWindows(3, (world) => {
    replaceNode(world, 'worker-1');
    editInstance('border-0', (entry) => ({ ...entry, plan: { ...entry.plan, instanceType: 'c5.large' } }))(
      world,
    );
  });
  assert.deepEqual([type, order], ['Declined', '+-?']);
  assert.match(message, /would have to replace border-0, which was not approved/);
});

for (const closedAt of [1, 3])
  test(`stops if the zone's image has changed while it waited at check ${closedAt}`, async () => {
    const { type, message } = await updateInWindows(closedAt, (world) => {
      replaceNode(world, 'worker-1');
      world.manifest = { ...world.manifest, imageId: 'ami-0b' };
    });
    assert.equal(type, 'Declined');
    assert.match(message, /the zone's settings or keys changed/);
  });

/** Runs the real restore, of which the world then shows no trace but the zone manifest's record. */
async function recordOfRestore() {
  const world = activeZone();
  const input = { zone: 'zone03', bucket: 'store', backup: 'latest' };
  const run = await server.start({ type: 'EtcdRestore', world, input, choices: { approve: 'approve' } });
  const { type, message } = await run.end();
  assert.equal(type, 'done', message);
  assert.equal(world.manifest.unprovenSlots, undefined);
  return { restoredAt: world.manifest.restoredAt };
}

for (const [closedAt, before] of [
  [1, ''],
  [3, '+-?'],
] as const)
  test(`stops if etcd was restored while it waited at check ${closedAt}`, async () => {
    const record = await recordOfRestore();
    const { type, message, order } = await updateInWindows(closedAt, (world) => {
      world.manifest = { ...world.manifest, ...record };
    });
    assert.deepEqual([type, order], ['Declined', before]);
    assert.match(message, /etcd was restored from a backup while it waited/);
  });

for (const [closedAt, what, meanwhile, size] of [
  [1, 'grown', (world) => joinNodes(world, 0, 0), 5],
  [3, 'grown', (world) => joinNodes(world, 0, 0), 5],
  [1, 'shrunk', (world) => removeNode(world, 'worker-2'), 2],
  [3, 'shrunk', (world) => removeNode(world, 'worker-2'), 2],
] as const)
  test(`keeps the size of a pool that scales and has ${what} while it waited at check ${closedAt}`, async () => {
    const end = await updateInWindows(closedAt, meanwhile, 3, 1, { min: 1, max: 9 });
    assert.equal(end.type, 'done', end.message);
    assert.deepEqual(end.instanceTypes, Array(size).fill('m6i.large'));
  });

/** The workloads are unhealthy after the first wave, until the update has given up the zone lock and `meanwhile` has run. */
async function updateBesideScaling(meanwhile, choices = {}) {
  const bounds = { min: 1, max: 9 };
  const world = activeZone({
    ...withWorkers(3),
    workers: [{ instanceType: 't3.medium', count: 3, ...bounds }],
  });
  let isHealthy = false;
  let isPausing = false;
  const answers = {
    'update.assumptions': () => {
      isPausing = true;
      return DEFAULT_REPLY;
    },
    'workloads.healthy': () => {
      isHealthy ||= isPausing && meanwhile(world);
      if (!isHealthy) fails('NotYet', 'Deployment shop/cart has 2 of 9 pods ready').throw();
    },
  };
  return { ...(await update(3, 1, { world, bounds, answers, choices })), world };
}

test('lets a pool grow while it waits for workloads, and plans the rest around the new nodes', async () => {
  const end = await updateBesideScaling((world) => Boolean(joinNodes(world, 0, 0)));
  assert.equal(end.type, 'done', end.message);
  assert.deepEqual([end.workers, end.result.removed.length, end.tainted], [5, 3, [3, 0, 2]]);
  assert.equal(end.world.manifest.uncheckedWave, undefined);
});

test('asks about workloads without the zone lock, and remembers the wave if it ends there', async () => {
  const { type, tainted, world } = await updateBesideScaling(() => false);
  assert.deepEqual([type, tainted], ['GaveUp', [3, 0]]);
  assert.ok(world.manifest.uncheckedWave);
});

// A wave of twenty continues as new between the slow step and its end.
for (const [slow, passes, count] of [
  ['node.drain', 0, 3],
  ['node.ready', 0, 3],
  ['node.drain', 1, 23],
  ['node.ready', 1, 23],
])
  test(`lets a pool grow during a slow ${slow} of wave ${passes + 1}, and plans around the new nodes`, async () => {
    const bounds = { min: 1, max: 45 };
    const workers = [{ instanceType: 't3.medium', count, ...bounds }];
    const world = activeZone({ ...withWorkers(count), workers });
    let calls = 0;
    const answers = {
      [slow]: () => {
        if (calls++ < passes || world.scaleUps.haveRun) return DEFAULT_REPLY;
        if (!world.scaleUps.areAllowed) return fails('NotYet');
        joinNodes(world, 0, 0);
        world.scaleUps.haveRun = true;
        return DEFAULT_REPLY;
      },
      'workloads.healthy': () => assert.equal(world.scaleUps.areAllowed, false),
    };
    const end = await update(count, 20, { world, bounds, answers });
    assert.equal(end.type, 'done', end.message);
    assert.deepEqual([end.workers, end.result.removed.length], [count + 2, count]);
    assert.ok(end.run.cloud.calls.includes('update.replan'));
  });
