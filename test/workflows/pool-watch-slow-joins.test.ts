/** Hours of the pool watch in the simulator, with a pool whose machines boot slowly or never. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ApplicationFailure, Context } from '@temporalio/activity';
import { assessDemand } from '../../domain/autoscaling/decisions.ts';
import { HOUR, MINUTE } from '../../domain/durations.ts';
import { TASK_QUEUES, zoneQueue } from '../../domain/queues.ts';
import { node, pod, pool } from '../domain/autoscaling-fixture.ts';
import { loadWorkflows } from './simulator/sdk-internals.ts';
import { Simulator } from './simulator/simulator.ts';
import { toyBundle } from './toy-bundle.ts';

const createWorkflow = await loadWorkflows(
  (await toyBundle('test/workflows/toys-slow-joins.ts')).codePath,
  [],
);
const HEALTHY_MS = 2 * MINUTE;
/** Only pool 0 has room for a large pod. */
const LARGE = 6;
const SMALL = 3;
const shapeOf = (index) => ({
  allocatable: { cpu: index === 0 ? 8 : 4, memory: 16, pods: 110 },
  taints: index === 0 ? [{ key: 'large', effect: 'NoSchedule' }] : [],
});
const tolerations = [{ operator: 'Exists' }];

/**
 * Returns the joins, and for each pod how long it was pending. Each pod needs a node of its own.
 *
 * @param arrivals the pods, each with the time `at` which it is created
 * @param bootMs how long a machine of pool 0 takes
 */
async function play(arrivals, { bootMs, max = 50, lock = {}, hours = 4 }) {
  const joins = [];
  const nodes = [];
  const waits = new Map();
  const causes = new Set();
  const now = () => simulator.clock.now - began;
  const pending = () => arrivals.filter((one) => one.at <= now() && !waits.has(one));
  const running = () => joins.filter(({ hasEnded }) => !hasEnded);
  const activities = {
    async 'pools.look'() {
      if (now() > hours * HOUR) return null;
      const machinesOf = (index) =>
        joins.filter((one) => one.pool === index && !one.hasFailed).flatMap((one) => one.nodes);
      const pools = [0, 1].map((index) =>
        pool(
          index,
          { machines: machinesOf(index).map(({ machine }) => machine), max: index ? 50 : max },
          shapeOf(index),
        ),
      );
      const [first] = running();
      const allowsScaleUps = first && now() > first.at + 5 * MINUTE;
      const own = first && { blocksJoins: 'a join', blocksRemovals: 'a join', allowsScaleUps };
      return { environment: 'dev', bucket: 'store', pools, ...own, ...lock };
    },
    async 'demand.watch'({ known, limitMs, ...query }) {
      const demand = assessDemand(query, { nodes, otherNodes: [], pending: pending(), daemonSets: [] });
      for (const { cause } of demand.unplaced) causes.add(cause);
      if (demand.fingerprint === known && Context.current().info.attempt === 1)
        throw ApplicationFailure.create({ nextRetryDelay: Math.min(limitMs, 15_000) || 1 });
      // The watch reads the pools, and so learns of the end, only after a change.
      return now() > hours * HOUR ? { ...demand, fingerprint: 'over' } : demand;
    },
    async launch({ pool: index, scaleUp: { count, giveUpMs } }) {
      const needsMs = index === 0 ? bootMs : HEALTHY_MS;
      const added = Array.from({ length: count }, (_, at) =>
        node(100 * joins.length + at, [], shapeOf(index)),
      );
      joins.push({ pool: index, at: now(), giveUpMs, nodes: added, succeeds: needsMs <= giveUpMs });
      return Math.min(needsMs, giveUpMs);
    },
    async finish({ pool: index }) {
      const join = running().find((one) => one.pool === index);
      Object.assign(join, { hasEnded: true, hasFailed: !join.succeeds });
      if (join.hasFailed) throw ApplicationFailure.nonRetryable('no node became healthy', 'GaveUp');
      for (const added of join.nodes) {
        const placed = pending().find(({ requests }) =>
          index === 0 ? requests.cpu === LARGE : requests.cpu === SMALL,
        );
        if (placed) waits.set(placed, now() - placed.at);
        nodes.push({ ...added, pods: placed ? [placed] : [] });
      }
      return { machines: join.nodes.map(({ machine }) => machine) };
    },
  };
  const taskQueues = [...Object.values(TASK_QUEUES), zoneQueue('zone03')];
  const simulator = new Simulator({ createWorkflow, activities, localActivities: {}, taskQueues });
  const began = simulator.clock.now;
  const options = { workflowId: 'watch', taskQueue: TASK_QUEUES.aws, args: [{ zone: 'zone03' }] };
  await simulator.start('PoolWatch', options).result();
  const minutesOf = (one) => (waits.get(one) ?? Infinity) / MINUTE;
  const timeouts = joins.filter((one) => one.pool === 0).map(({ giveUpMs }) => giveUpMs / MINUTE);
  return { joins, causes, timeouts, pendingMinutes: arrivals.map(minutesOf) };
}

const large = (at = 0) => pod(LARGE, { workload: 'large', tolerations, at });
/** One every 13 minutes, so that they meet the joins of pool 0 at every stage. */
const smallPods = (more = {}) =>
  Array.from({ length: 15 }, (_, index) => pod(SMALL, { at: (index + 1) * 13 * MINUTE, ...more }));
/** Five minutes behind another join, the pod's own join, and a minute for the polls. */
const LONGEST_WAIT = 5 + HEALTHY_MS / MINUTE + 1;

test('a pool whose nodes never become healthy holds up another pool for at most five minutes', async () => {
  const { pendingMinutes, timeouts } = await play([large(), ...smallPods()], { bootMs: Infinity });
  assert.deepEqual(timeouts.slice(0, 5), [5, 10, 20, 30, 30]);
  assert.ok(Math.max(...pendingMinutes.slice(1)) <= LONGEST_WAIT, pendingMinutes.join());
});

test('pods that two pools suit leave a pool that has failed before, once its join is slow', async () => {
  const { pendingMinutes } = await play([large(), ...smallPods({ tolerations })], { bootMs: Infinity });
  assert.ok(Math.max(...pendingMinutes.slice(1)) <= LONGEST_WAIT, pendingMinutes.join());
});

test('a pool that boots slowly keeps the time that it has needed, and is not reported as full meanwhile', async () => {
  const arrivals = [large(), large(2 * HOUR), ...smallPods()];
  const { pendingMinutes, timeouts, causes } = await play(arrivals, { bootMs: 14 * MINUTE, max: 2 });
  assert.deepEqual(timeouts.map(Math.round), [5, 10, 20, 28]);
  assert.ok(pendingMinutes[1] <= 14 + HEALTHY_MS / MINUTE + 1, pendingMinutes.join());
  assert.ok(Math.max(...pendingMinutes.slice(2)) <= LONGEST_WAIT, pendingMinutes.join());
  assert.deepEqual([...causes], ['join-failed']);
});

test('beside another operation, where a join cannot share the lease again, failures earn it no more time', async () => {
  const lock = { blocksJoins: 'update-zone03', blocksRemovals: 'update-zone03', allowsScaleUps: true };
  const { timeouts } = await play([large()], { bootMs: Infinity, lock, hours: 1 });
  assert.deepEqual(timeouts.slice(0, 3), [5, 5, 5]);
});
