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
async function update(count, maxSurge, { answers = {}, choices = {}, ...options } = {}) {
  const world = activeZone(withWorkers(count));
  const spec = zoneSpec({ ...withWorkers(count), workers: [{ instanceType: 'm6i.large', count, maxSurge }] });
  const tainted = [];
  const run = await server.start({
    type: 'UpdateZone',
    world,
    input: { zone: 'zone03', bucket: 'store', spec, imageId: zoneFacts().imageId },
    choices: { approve: 'approve', ...choices },
    answers: { 'nodes.outdated': ({ machines }) => void tainted.push(machines.length), ...answers },
    ...options,
  });
  const end = await run.end();
  assertManifestMatches(world, true);
  const runs = await runsOf(server, run.handle.workflowId);
  console.log(runs.map(({ events }) => events.length).join());
  assertSmallHistories(runs);
  assert.deepEqual(
    world.things.filter(({ kind }) => kind === 'node-cordon'),
    [],
  );
  const signs = { 'instance.create': '+', 'instance.delete': '-', 'workloads.healthy': '?' };
  const order = run.cloud.calls.map((call) => signs[call.split(' ')[0]] ?? '').join('');
  return { ...end, order, tainted, workers: workerNodeNames(world.manifest).length };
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
    answers: { 'workloads.look': fails(UNREGISTERED_ACTIVITY) },
  });
  assert.deepEqual([type, order, tainted], ['done', '+-+-+-', []]);
});
