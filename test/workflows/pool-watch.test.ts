/** The pool watch on a real Temporal server. The cluster is scripted, and the operations only record their inputs. */
import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { ApplicationFailure } from '@temporalio/activity';
import { Worker } from '@temporalio/worker';
import { AutoscalingMetrics } from '../../clients/metrics/autoscaling.ts';
import { assessDemand } from '../../domain/autoscaling/decisions.ts';
import { poolWatchStartOptions } from '../../domain/autoscaling/watch.ts';
import { DAY } from '../../domain/durations.ts';
import { operations } from '../../domain/operations.ts';
import { TASK_QUEUES, zoneQueue } from '../../domain/queues.ts';
import {
  pinnedDeploymentOptions,
  registerTemporalWorkerVersion,
  workflowBundleVersion,
} from '../../workers/version.ts';
import { node, pod, pods, pool } from '../domain/autoscaling-fixture.ts';
import { eventually } from '../waiting.ts';
import { toyBundle } from './toy-bundle.ts';
import { realServer } from './toy-runtime.ts';
import { runningUpgradeOrRecovery } from '../../activities/autoscaling/pool-queries.ts';

const ZONE = 'zone03';
const over = Promise.withResolvers();
let env, working, watch, world, started;

const activities = {
  'pools.look': async () => {
    const { nodes, settings, lock, isGone } = world;
    const pools = [pool(0, { machines: nodes.map(({ machine }) => machine), ...settings })];
    return isGone ? null : { environment: 'dev', bucket: 'store', pools, ...lock };
  },
  async join(input) {
    started.push(operations.NodeJoin.input.parse(input));
    assert.ok(!world.failure, world.failure);
    world.nodes.push(node(7));
    return { machines: ['worker-7'] };
  },
  async remove(input) {
    started.push(operations.NodeRemove.input.parse(input));
    if (world.refusals-- > 0)
      throw ApplicationFailure.nonRetryable('the zone is locked', 'Conflict', { holder: 'roll-zone03-web' });
    world.nodes = [];
  },
};

/** Answers at once, as if the poll's time were up. */
const border = { 'demand.watch': (query) => sleep(10).then(() => assessDemand(query, world)) };

async function start(given, input = {}) {
  [world, started] = [{ nodes: [], otherNodes: [], pending: [], daemonSets: [], ...given }, []];
  const options = {
    ...poolWatchStartOptions(ZONE),
    taskQueue: TASK_QUEUES.aws,
    args: [{ zone: ZONE, ...input }],
  };
  watch = await env.client.workflow.start('PoolWatch', options);
}

const reports = (pattern) =>
  eventually(async () => assert.match(JSON.stringify((await watch.describe()).memo), pattern));

before(async () => {
  env = await realServer();
  const workflowBundle = await toyBundle('test/workflows/toys-spot.ts');
  const version = workflowBundleVersion(workflowBundle);
  const connection = env.nativeConnection;
  const workerDeploymentOptions = pinnedDeploymentOptions(version);
  const workers = await Promise.all([
    Worker.create({
      connection,
      taskQueue: TASK_QUEUES.aws,
      workflowBundle,
      activities,
      workerDeploymentOptions,
    }),
    Worker.create({ connection, taskQueue: zoneQueue(ZONE), activities: border }),
  ]);
  working = Promise.all(workers.map((worker) => worker.runUntil(over.promise)));
  await registerTemporalWorkerVersion(env.client, version);
});
afterEach(async () => {
  Object.assign(world, { isGone: true, nodes: [node(99)] });
  await watch.result();
});
after(async () => {
  over.resolve();
  await working;
  await env.teardown();
});

test('waits for an update but not for a roll, joins for the demand of that moment, and stops if that does not help', async () => {
  await start({
    pending: pods(9, 4),
    settings: { availabilityZones: ['b'] },
    lock: { blocksJoins: 'update-zone03' },
  });
  await reports(/the join waits for update-zone03/);
  world.pending = [pod(1, { workload: 'cart' })];
  await reports(/pods of cart/);
  world.lock = { blocksRemovals: 'roll-zone03-web' };
  await reports(/nodes-did-not-help/);
  assert.deepEqual(
    started.map(({ scaleUp, reason, actor }) => [scaleUp.count, reason, actor]),
    [[1, 'no room for the pods of cart', 'watch:zone03']],
  );
  const metrics = new AutoscalingMetrics(env.client);
  await eventually(async () => {
    await metrics.update();
    assert.deepEqual((await metrics.registry.metrics()).match(/^zonewright.*/gm), [
      'zonewright_pool_nodes{zone="zone03",pool="0",size="current"} 1',
      'zonewright_pool_nodes{zone="zone03",pool="0",size="min"} 0',
      'zonewright_pool_nodes{zone="zone03",pool="0",size="max"} 50',
      'zonewright_pool_decisions_total{zone="zone03",pool="0",reason="pending-pods",outcome="done"} 1',
      'zonewright_pool_unplaced_pods{zone="zone03",reason="nodes-did-not-help"} 1',
    ]);
  });
});

test('says why a join has failed, and does not repeat it at once', async () => {
  await start({ pending: [pod(1)], failure: 'InsufficientInstanceCapacity' });
  await reports(/join-failed.*pool 0 could not grow: .*InsufficientInstanceCapacity/);
  assert.equal(started.length, 1);
});

test('removes a node only once no roll runs, and without force', async () => {
  await start({
    nodes: [node(0)],
    settings: { scaleDownAfterMs: 1_000 },
    lock: { blocksRemovals: 'roll-zone03-web' },
  });
  await reports(/the removal waits for roll-zone03-web/);
  assert.deepEqual(started, []);
  world.lock = {};
  await reports(/"0 underused done":1/);
  assert.deepEqual(
    started.map(({ instanceId, scaleDown, force, whenHeld }) => [instanceId, scaleDown, force, whenHeld]),
    [['i-0', true, false, 'refuse']],
  );
});

test('repeats a removal soon if another operation took the zone lock first', async () => {
  await start({ nodes: [node(0)], settings: { scaleDownAfterMs: 1_000 }, refusals: 1 });
  await reports(/"0 underused done":1/);
  assert.deepEqual(
    started.map(({ instanceId }) => instanceId),
    ['i-0', 'i-0'],
  );
});

test("ignores a client's claim that a node has long been unneeded", async () => {
  await start({ nodes: [node(0)] }, { memory: { unneededSince: { 'i-0': 1 }, reportedAt: Date.now() } });
  await reports(/"nodes":1/);
  // The watch runs one operation at a time, so a removal would come before this join.
  Object.assign(world, { pending: [pod(1)], failure: 'InsufficientInstanceCapacity' });
  await reports(/join-failed/);
  assert.deepEqual(
    started.map(({ instanceId }) => instanceId),
    [undefined],
  );
});

test('an idle zone costs the actions that the manual calculates', async () => {
  await start({});
  const run = env.client.workflow.getHandle(watch.workflowId, watch.firstExecutionRunId);
  await eventually(
    async () => assert.equal((await run.describe()).status.name, 'CONTINUED_AS_NEW'),
    120,
    500,
  );
  const { events } = await run.fetchHistory();
  const scheduled = events.flatMap((event) => event.activityTaskScheduledEventAttributes ?? []);
  const inputs = scheduled.map(({ input }) => JSON.parse(Buffer.from(input.payloads[0].data).toString()));
  const runMs = inputs.reduce((sum, { known, limitMs }) => sum + (known ? limitMs : 0), 0);
  const others = events.filter(
    (one) =>
      one.timerStartedEventAttributes ??
      one.upsertWorkflowSearchAttributesEventAttributes ??
      one.workflowExecutionStartedEventAttributes,
  );
  assert.equal(Math.round(((scheduled.length + others.length) * 30 * DAY) / runMs / 1_000), 19);
});

test('finds the upgrade that replaces a zone or has created it, until that ends', async () => {
  await start({});
  const options = { workflowId: 'upgrade-zone03', taskQueue: TASK_QUEUES.aws, args: ['zone04'] };
  const upgrade = await env.client.workflow.start('UpgradeZone', options);
  const found = () =>
    Promise.all(['zone03', 'zone04', 'zone05'].map((zone) => runningUpgradeOrRecovery(env.client, zone)));
  await eventually(async () =>
    assert.deepEqual(await found(), ['upgrade-zone03', 'upgrade-zone03', undefined]),
  );
  await upgrade.terminate();
  assert.deepEqual(await found(), [undefined, undefined, undefined]);
});

test("a team's workflow that has created a zone does not keep the zone's nodes", async () => {
  await start({});
  const options = { workflowId: 'team', taskQueue: TASK_QUEUES.aws, args: ['zone06'] };
  const team = await env.client.workflow.start('TeamWorkflow', options);
  await eventually(() => env.client.workflow.getHandle('create-zone06').describe());
  assert.equal(await runningUpgradeOrRecovery(env.client, 'zone06'), undefined);
  await team.terminate();
});
