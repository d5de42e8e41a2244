import { ApplicationFailure } from '@temporalio/client';
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { UNREGISTERED_ACTIVITY } from '../../domain/failures/failure.ts';
import { workerNodeNames } from '../../domain/zone/layout/pools.ts';
import { zoneFacts, zoneSpec } from '../domain/zone-fixtures.ts';
import { DEFAULT_REPLY, fails, inSequence } from './cloud.ts';
import { assertSmallHistories, runsOf } from './histories.ts';
import { assertManifestMatches } from './invariants.ts';
import { Server } from './server.ts';
import { activeZone, withWorkers } from './zones.ts';

let server;
before(async () => {
  server = await Server.open('zone03');
});
after(() => server.close());

/** Changes the instance type of `count` worker nodes. `tainted` lists how many nodes each call has tainted. */
async function update(
  count,
  maxSurge,
  { answers = {}, choices = {}, window, world = activeZone(withWorkers(count)) } = {},
) {
  const spec = zoneSpec({ ...withWorkers(count), workers: [{ instanceType: 'm6i.large', count, maxSurge }] });
  const tainted = [];
  const run = await server.start({
    type: 'UpdateZone',
    world,
    input: { zone: 'zone03', bucket: 'store', spec, window, imageId: zoneFacts().imageId },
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

test('replaces one node at a time if the border cannot check workloads', async () => {
  const { type, order, tainted } = await update(3, 2, {
    answers: {
      'workloads.look': () =>
        Promise.reject(ApplicationFailure.retryable('not registered', UNREGISTERED_ACTIVITY)),
    },
  });
  assert.deepEqual([type, order, tainted], ['done', '+-+-+-', []]);
});

const window = 'Sat 02:00-06:00';

/** An update of two nodes whose window is closed at one check, and for which `machine` is repaired while it waits. */
function updateInWindows(closedAt, machine) {
  const world = activeZone(withWorkers(2));
  const repair = (entry) =>
    entry.step === `machines/${machine}/instance` ? { ...entry, ref: { ...entry.ref, id: 'i-0a' } } : entry;
  let checks = 0;
  const opens = ({ nowMs }) => {
    if (checks === closedAt) world.manifest = { ...world.manifest, made: world.manifest.made.map(repair) };
    return ++checks === closedAt ? nowMs + 86_400_000 : nowMs;
  };
  return update(2, 1, { window, world, answers: { 'window.opens': opens } });
}

test('changes nothing before its window, and then checks its plan again', async () => {
  const { type, run } = await updateInWindows(1);
  assert.equal(type, 'done');
  assert.deepEqual(run.cloud.calls.slice(2, 6), [
    'window.opens',
    'window.opens',
    'plan.make',
    'manifest.hold',
  ]);
});

test('waits untainted between waves, says until when, and continues after the repair of a finished node', async () => {
  const { type, tainted, run } = await updateInWindows(3, 'worker-2');
  assert.deepEqual([type, tainted], ['done', [2, 0, 1]]);
  const waits = (await run.explained()).flatMap((one) => one.waits);
  const { since, until } = waits.find(({ what }) => what.includes(window));
  assert.ok(since < until && until <= waits.at(-1).since);
});

test('stops if a node that it has yet to replace was repaired while it waited', async () => {
  const { type, message, order, tainted } = await updateInWindows(3, 'worker-1');
  assert.deepEqual([type, order, tainted], ['Declined', '+-?', [2, 0]]);
  assert.match(message, /the machines that it has yet to add or remove changed/);
});
