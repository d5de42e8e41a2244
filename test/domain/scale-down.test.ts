/** Which node a pool gives up, and when: see docs/operate/autoscaling.md. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  deadNodeNotes,
  decideScaling,
  demandQuery,
  scalingMemorySchema,
  withDemand,
  withRemoved,
} from '../../domain/autoscaling/decisions.ts';
import { planScaleDown } from '../../domain/autoscaling/scale-down.ts';
import { HOUR } from '../../domain/durations.ts';
import { node, pods, pool, ZONE_LABEL } from './autoscaling-fixture.ts';

const machinesOf = (nodes) => nodes.map(({ machine }) => machine);
function unneeded(members, { others = [], min = 0, pending = [], preferred = [] } = {}) {
  const pools = [pool(0, { min, machines: machinesOf(members) })];
  return machinesOf(
    planScaleDown(
      { pools, preferred, spared: [] },
      { nodes: [...members, ...others], otherNodes: [], pending, daemonSets: [] },
    ).unneeded,
  );
}

test("the nodes of other pools do not count toward a pool's minimum", () => {
  assert.deepEqual(unneeded([node(0)], { min: 1, others: [node(1)] }), []);
});

test('a node stays if its pods fit elsewhere one by one, but not together', () => {
  assert.deepEqual(unneeded([node(0, pods(2, 0.75))], { others: [node(1, pods(1, 3))] }), []);
});

test('the least used node goes first, and of equally used nodes that with the fewest pods', () => {
  assert.deepEqual(unneeded([node(0, pods(1, 1.5)), node(1, pods(2, 0.5))], { min: 1 }), ['worker-1']);
  assert.deepEqual(unneeded([node(0, pods(2, 0.5)), node(1, pods(1, 1))], { min: 1 }), ['worker-1']);
});

test('a report lists at most 40 unneeded nodes', () => {
  assert.equal(unneeded(Array.from({ length: 41 }, (_, slot) => node(slot))).length, 40);
});

test('a pool that keeps several nodes keeps them in different availability zones', () => {
  const nodes = [node(0, pods(1, 1)), node(3, pods(1, 1)), node(6, pods(1, 1)), node(1), node(2)];
  assert.deepEqual(unneeded(nodes, { min: 3 }), ['worker-0', 'worker-3']);
});

test('pods with a priority below -10 keep no node', () => {
  assert.deepEqual(unneeded([node(0, pods(1, 4, { isExpendable: true }))]), ['worker-0']);
});

test('a pod that is replaced first needs a place while it still runs', () => {
  const term = { topologyKey: ZONE_LABEL, selector: { matchLabels: { app: 'web' } } };
  const relations = { affinities: [], antiAffinities: [term], spreads: [] };
  const goes = (more) => unneeded([node(0, pods(1, 1, { relations, ...more }))], { others: [node(3)] });
  assert.deepEqual([goes({}), goes({ isReplacedFirst: true })], [['worker-0'], []]);
});

const idle = [0, 1].map((index) => ({ pool: index, instanceId: `i-${index}` }));

test('a pool for which pods wait does not shrink, but other pools do', () => {
  const memory = withDemand(scalingMemorySchema.parse({}), { unneeded: idle, wanted: [{ pool: 0 }] }, 5);
  assert.deepEqual(memory.unneededSince, { 'i-1': 5 });
});

test("each node waits for its own pool's delay, and the watch wakes for the first that is due", () => {
  const pools = [pool(0, { scaleDownAfterMs: 900 }), pool(1, { scaleDownAfterMs: 600 })];
  const memory = {
    ...scalingMemorySchema.parse({}),
    unneededSince: { 'i-0': 0, 'i-1': 0 },
    failedJoins: { 0: { until: 100 } },
  };
  const decide = (now) =>
    decideScaling(pools, { unneeded: idle, wanted: [], refusals: {}, liveNodes: {} }, memory, now);
  assert.equal(decide(100), 600);
  assert.equal(decide(600).instanceId, 'i-1');
});

test('a terminating pod keeps no node', () => {
  assert.deepEqual(unneeded([node(0, pods(1, 4, { isTerminating: true }))]), ['worker-0']);
});

test('a node stays while other pods of its workload are pending', () => {
  assert.deepEqual(unneeded([node(0, pods(1, 1))], { others: [node(1)], pending: pods(1, 1) }), []);
});

test('a pool that keeps one node gives up the least used first, in any availability zone', () => {
  assert.equal(unneeded([node(0, pods(1, 1)), node(3, pods(1, 1)), node(1)], { min: 1 })[0], 'worker-1');
});

test('a node whose delay is running goes first, and counts as gone from its availability zone', () => {
  const nodes = [node(0, pods(1, 1)), node(3), node(1, pods(1, 0.5)), node(4, pods(1, 0.5))];
  assert.deepEqual(unneeded(nodes, { min: 2, preferred: ['i-0'], others: [node(2)] }), [
    'worker-0',
    'worker-1',
  ]);
  assert.deepEqual(unneeded([node(0), node(3), node(1)], { min: 2, preferred: ['i-1'] }), ['worker-1']);
});

test('a pod that has moved counts once, in its new availability zone', () => {
  const term = { topologyKey: ZONE_LABEL, selector: { matchLabels: { app: 'web' } } };
  const avoiding = { labels: {}, relations: { affinities: [], antiAffinities: [term], spreads: [] } };
  const goes = (more, staying) =>
    unneeded([node(0, pods(1, 1, more)), node(2, pods(1, 1.5, avoiding))], {
      others: [node(3, staying), node(1)],
    });
  assert.deepEqual(goes({ isReplacedFirst: true }, []), ['worker-0', 'worker-2']);
  assert.deepEqual(goes({}, pods(1, 1)), ['worker-0']);
});

test('only an empty node goes at once to make room in a full pool', () => {
  const reasonAt = (now, running, fullPools) => {
    const pools = [pool(0, { machines: ['worker-0'], scaleDownAfterMs: 1_000 })];
    const cluster = { nodes: [node(0, running), node(1)], otherNodes: [], pending: [], daemonSets: [] };
    const demand = {
      ...planScaleDown({ pools, preferred: [], spared: [] }, cluster, fullPools),
      wanted: [],
      refusals: {},
      liveNodes: {},
    };
    return decideScaling(pools, demand, withDemand(scalingMemorySchema.parse({}), demand, 0), now).reason;
  };
  assert.match(reasonAt(0, [], [0]), /pods need its room/);
  assert.deepEqual([reasonAt(0, pods(1, 1), [0]), reasonAt(0, [], [])], [undefined, undefined]);
  assert.match(reasonAt(1_000, [], []), /has been underused/);
});

test("a removed node's place stays ruled out for three hours, while its refused pods are pending", () => {
  const empty = scalingMemorySchema.parse({});
  const refusals = { a: ['job'] };
  const removed = withRemoved(empty, { place: 'a', refuses: ['job', 'gone'] }, 0);
  const memory = withDemand(removed, { unneeded: [], wanted: [], refusals }, 1);
  assert.deepEqual(
    [3 * HOUR - 1, 3 * HOUR].map((now) => demandQuery([], memory, now).refusals),
    [refusals, {}],
  );
  assert.deepEqual(withRemoved(empty, { place: 'a' }, 0).refusals, {});
});

test('dead nodes are reported only if they keep a pool from its minimum', () => {
  const notes = (max, live) =>
    deadNodeNotes([pool(0, { min: 1, max, machines: ['worker-0'] })], { liveNodes: { 0: live } }).length;
  assert.deepEqual([notes(1, 0), notes(1, 1), notes(2, 0)], [1, 0, 0]);
});
