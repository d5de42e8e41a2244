/** Which node a pool gives up, and when: see docs/operate/autoscaling.md. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decideScaling, scalingMemorySchema, withDemand } from '../../domain/autoscaling/decisions.ts';
import { planScaleDown } from '../../domain/autoscaling/scale-down.ts';
import { node, pods, pool, ZONE_LABEL } from './autoscaling-fixture.ts';

const machinesOf = (nodes) => nodes.map(({ machine }) => machine);
function unneeded(members, { others = [], min = 0 } = {}) {
  const pools = [pool(0, { min, machines: machinesOf(members) })];
  return machinesOf(
    planScaleDown(
      { pools, preferred: [], spared: [] },
      { nodes: [...members, ...others], otherNodes: [], pending: [], daemonSets: [] },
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
    unneededSince: { 'i-0': 0, 'i-1': 0 },
    failedJoins: { 0: { until: 100 } },
    failedRemovals: {},
  };
  const decide = (now) => decideScaling(pools, { unneeded: idle, wanted: [] }, memory, now);
  assert.equal(decide(100), 600);
  assert.equal(decide(600).instanceId, 'i-1');
});
