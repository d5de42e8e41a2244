import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  assessDemand,
  decideScaling,
  deadNodeNotes,
  demandQuery,
  joinTimeoutMs,
  scalingMemorySchema,
  withDemand,
  withFailure,
  withJoined,
  withRemoved,
} from '../../domain/autoscaling/decisions.ts';
import { createNewRoomMarker } from '../../domain/autoscaling/new-room.ts';
import { HOUR, MINUTE } from '../../domain/durations.ts';
import { node, pod, pods, pool, simulateDemand, ZONE_LABEL } from './autoscaling-fixture.ts';

const assess = (pools, cluster, query = {}) =>
  assessDemand(
    { pools, paused: [], preferred: [], spared: [], ...query },
    { nodes: [], otherNodes: [], pending: [], daemonSets: [], ...cluster },
  );
const wantedOf = ({ wanted }) =>
  wanted.map((one) => `${one.count} in pool ${one.pool} ${one.availabilityZones.join('')}`);
const causesOf = ({ unplaced }) => unplaced.map((one) => `${one.pods} ${one.cause}`);
const unneededOf = ({ unneeded }) => unneeded.map(({ machine }) => machine);
const selecting = (matchLabels) => ({ selectors: [[{ matchLabels }]] });

const TAINT = { key: 'dedicated', value: 'batch', effect: 'NoSchedule' };
const POOLS = [
  pool(0, { max: 5 }, { taints: [TAINT], labels: { team: 'batch' } }),
  pool(1, { max: 3 }),
  pool(2, { max: 2, availabilityZones: ['b'] }, { allocatable: { cpu: 16, memory: 64, pods: 110 } }),
];

for (const [what, pending, wanted, causes = []] of [
  ['pods share nodes', pods(5, 2), ['3 in pool 1 abc']],
  ['tenths of a core add up', pods(40, 0.1), ['1 in pool 1 abc']],
  ['a large pod needs the large type', [pod(5)], ['1 in pool 2 b']],
  ['small pods fill the node of a large one', [...pods(4, 1), pod(5)], ['1 in pool 2 b']],
  ['a toleration opens a tainted pool', [pod(1, { tolerations: [TAINT] })], ['1 in pool 0 abc']],
  [
    'a toleration of another value does not',
    [pod(1, { tolerations: [{ ...TAINT, value: 'x' }] })],
    ['1 in pool 1 abc'],
  ],
  [
    'a selector without the toleration suits no pool',
    [pod(1, selecting({ team: 'batch' }))],
    [],
    ['1 no-suitable-pool'],
  ],
  ['a pod is larger than every type', [pod(17)], [], ['1 no-suitable-pool']],
  ['no type has a GPU', [pod(1, { requests: { 'nvidia.com/gpu': 1 } })], [], ['1 no-suitable-pool']],
  [
    'volumes tie pods to availability zones',
    ['a', 'c'].map((name) => pod(1, selecting({ [ZONE_LABEL]: name }))),
    ['1 in pool 1 a', '1 in pool 1 c'],
  ],
  ['a host port needs a node for each pod', pods(3, 0.1, { exclusive: ['TCP 80'] }), ['3 in pool 1 abc']],
  [
    'a full pool overflows into the next',
    pods(12, 4),
    ['3 in pool 1 abc', '2 in pool 2 b'],
    ['1 at-maximum'],
  ],
] as const)
  test(`scaling up: ${what}`, () => {
    const demand = assess(POOLS, { pending });
    assert.deepEqual([wantedOf(demand), causesOf(demand)], [wanted, causes]);
  });

test('DaemonSets take room on each new node that accepts them', () => {
  const daemonSets = [pod(0.5), pod(3, selecting({ team: 'batch' }))];
  assert.deepEqual(wantedOf(assess([pool(0)], { pending: pods(4, 2), daemonSets })), ['4 in pool 0 abc']);
});

test("a pool's running node corrects the estimate from its instance type", () => {
  const nodes = [node(0, [], { allocatable: { cpu: 3 } })];
  const demand = assess([pool(0, { machines: ['worker-0'] })], { nodes, pending: [pod(3.5)] });
  assert.deepEqual(causesOf(demand), ['1 no-suitable-pool']);
  assert.equal(demand.refusals['0 a'].length, 1, 'the correction must outlast the node');
});

const spread = {
  topologyKey: ZONE_LABEL,
  selector: { matchLabels: { app: 'web' } },
  maxSkew: 1,
  minDomains: 1,
  nodeSelectors: [],
};
const SPREADING = { relations: { affinities: [], antiAffinities: [], spreads: [spread] } };
const full = (slot) => node(slot, [pod(4, { labels: {}, workload: 'other' })]);

test('a workload that must spread gets a node only where it is blocked', () => {
  const nodes = [node(0, [pod(1)]), node(1, [pod(1)]), full(2)];
  assert.deepEqual(wantedOf(assess([pool(0)], { nodes, pending: pods(4, 1, SPREADING) })), ['1 in pool 0 c']);
});

test('the nodes for a spread join as one batch', () => {
  const cluster = { nodes: [0, 1, 2].map(full), pending: pods(9, 4, SPREADING) };
  assert.deepEqual(wantedOf(assess([pool(0)], cluster)), ['9 in pool 0 abc']);
});

test('after a failed join, the next suitable pool grows', () => {
  assert.deepEqual(wantedOf(assess(POOLS, { pending: [pod(1)] }, { paused: [1] })), ['1 in pool 2 b']);
  assert.deepEqual(causesOf(assess(POOLS, { pending: [pod(1)] }, { paused: [1, 2] })), ['1 join-failed']);
});

const THREE = { machines: ['worker-0', 'worker-1', 'worker-2'] };
const VOLUME_LIMIT = '0/3 nodes are available: 3 node(s) exceed max volume count.';
const used = (slot, more) => node(slot, [pod(1, { workload: 'other' })], more);
const unsuitable = (slot, more) => node(slot, [], { taints: [TAINT], ...more });

for (const [what, nodes, message, wanted, causes = []] of [
  ['one place has room for them', [used(0)], undefined, ['1 in pool 0 bc']],
  ['every place has room for them', [used(0), node(1), used(2)], undefined, [], ['5 nodes-did-not-help']],
  ['room has only just become free', [used(0, { hasNewRoom: true })], undefined, ['4 in pool 0 abc']],
  ['the nodes have no volume attachment left', [0, 1, 2].map(used), VOLUME_LIMIT, ['5 in pool 0 abc']],
  [
    'their claim is missing',
    [],
    '0/3 nodes are available: persistentvolumeclaim "data" not found.',
    [],
    ['5 nodes-did-not-help'],
  ],
  ['a new node still has a taint', [unsuitable(0, { isStarting: true })], undefined, []],
  ['the nodes have kept a taint', [0, 1, 2].map(unsuitable), undefined, [], ['5 nodes-did-not-help']],
] as const)
  test(`refused pods when ${what}`, () => {
    const demand = assess([pool(0, THREE)], { nodes, pending: pods(5, 3, message && { message }) });
    assert.deepEqual([wantedOf(demand), causesOf(demand)], [wanted, causes]);
  });

test('a node has new room for ten seconds after a pod has left it', () => {
  const mark = createNewRoomMarker();
  const hasNewRoom = (seconds, ...uids) =>
    mark(
      {
        nodes: [
          node(
            0,
            uids.map((uid) => pod(1, { uid })),
          ),
        ],
      },
      seconds * 1_000,
    ).nodes[0].hasNewRoom;
  assert.deepEqual(
    [
      hasNewRoom(0, 'a'),
      hasNewRoom(1, 'a', 'b'),
      hasNewRoom(2, 'b', 'c'),
      hasNewRoom(11, 'b', 'c'),
      hasNewRoom(12, 'b', 'c'),
    ],
    [false, false, true, true, false],
  );
});

test('a thousand hopeless Jobs neither delay another pod nor fill a payload', () => {
  const jobs = Array.from({ length: 1_000 }, (_, at) =>
    pod(1, { workload: `job-${at}`, claims: [`claim-${at}`] }),
  );
  const demand = assess([pool(0, THREE)], { nodes: [0, 1].map(used), pending: [...jobs, pod(3.5)] });
  assert.deepEqual(demand.wanted[0].workloads, ['web']);
  assert.deepEqual(wantedOf(demand), ['1 in pool 0 abc']);
  assert.ok(JSON.stringify(demand).length < 10_000);
});

test('a place that has refused a kind of pod is tried again three hours after its node has gone', () => {
  const pools = [pool(0, { availabilityZones: ['a'] })];
  const empty = scalingMemorySchema.parse({});
  const withNode = [{ ...pools[0], machines: ['worker-0'], scaleDownAfterMs: 0 }];
  const demand = assess(withNode, { nodes: [node(0)], pending: [pod(1, { workload: 'job-1' })] });
  const memory = withRemoved(empty, decideScaling(withNode, demand, empty, 0), 0);
  const wantedAt = (now, more) =>
    wantedOf(
      assess([], { pending: [pod(1, { workload: 'job-2', ...more })] }, demandQuery(pools, memory, now)),
    );
  assert.deepEqual(
    [wantedAt(3 * HOUR - 1), wantedAt(3 * HOUR), wantedAt(0, { claims: ['other'] })],
    [[], ['1 in pool 0 a'], ['1 in pool 0 a']],
  );
  assert.deepEqual(withDemand(memory, assess(pools, {}), 1).refusals, {});
});

test('an empty node goes at once if its full pool needs a node elsewhere', () => {
  const pools = [pool(0, { machines: ['worker-0'], max: 1 })];
  const demand = assess(pools, { nodes: [node(0)], pending: [pod(1, selecting({ [ZONE_LABEL]: 'c' }))] });
  assert.equal(decideScaling(pools, demand, scalingMemorySchema.parse({}), 0).machine, 'worker-0');
});

test('the removal of a dead node ends a poll, because its pool may be below the minimum', () => {
  const [before, after] = [[node(1, [], { isDead: true })], []].map((otherNodes) =>
    assess([pool(0)], { nodes: [node(0)], otherNodes }),
  );
  assert.notEqual(before.fingerprint, after.fingerprint);
});

test('only live nodes count toward the minimum, but dead nodes count toward the maximum', () => {
  const cluster = { otherNodes: [node(0), node(1, [], { isDead: true })] };
  const outcome = (max) => {
    const pools = [pool(0, { ...THREE, min: 3, max })];
    const demand = assess(pools, cluster);
    return (
      decideScaling(pools, demand, scalingMemorySchema.parse({}), 0).count ?? deadNodeNotes(pools, demand)[0]
    );
  };
  assert.deepEqual([outcome(9), outcome(4)], [2, 1]);
  assert.match(outcome(3), /dead nodes fill it/);
});

test('a join gets more time after each failure, and keeps what it has needed', () => {
  let memory = scalingMemorySchema.parse({});
  const minutes = () => joinTimeoutMs(memory, 0) / MINUTE;
  const waits = Array.from({ length: 4 }, () => {
    const wait = minutes();
    memory = withFailure(memory, { pool: 0 }, 'too slow', 0);
    return wait;
  });
  memory = withJoined(memory, { pool: 0 }, 12 * MINUTE);
  assert.deepEqual([...waits, minutes()], [5, 10, 20, 30, 24]);
});

test('a join that shares a lease gets no more time after a failure', () => {
  const memory = withFailure(scalingMemorySchema.parse({}), { pool: 0 }, 'too slow', 0);
  assert.deepEqual([joinTimeoutMs(memory, 0), joinTimeoutMs(memory, 0, true)], [10 * MINUTE, 5 * MINUTE]);
});

test('pods wait for a slow join, unless the last join of its pool has failed', () => {
  const pools = [pool(0), pool(1)];
  const nextPool = (memory) => {
    const demand = assess(pools, { pending: [pod(1)] }, demandQuery(pools, memory, HOUR));
    return decideScaling(pools, demand, memory, HOUR).pool;
  };
  const slow = scalingMemorySchema.parse({ slowJoins: [0] });
  const failed = withFailure(slow, { pool: 0 }, 'too slow', 0);
  assert.deepEqual([slow, failed, { ...failed, slowJoins: [] }].map(nextPool), [undefined, 1, 0]);
});

for (const [what, nodes, settings, unneeded, staying = /^$/] of [
  ['empty nodes go, down to zero', [node(0), node(1), node(2)], {}, THREE.machines],
  ['the minimum stays', [node(0, [pod(1)]), node(1), node(2, [pod(0.5)])], { min: 2 }, ['worker-1']],
  ['a dead node does not count toward the minimum', [node(0), node(1)], { min: 2 }, []],
  ['half of the CPU is in use', [node(0, [pod(2)]), node(9)], {}, []],
  ['half of the memory is in use', [node(0, [pod(0, { requests: { memory: 8 } })]), node(9)], {}, []],
  ['DaemonSets are no use', [node(0, [], { daemons: [pod(3)] })], {}, ['worker-0']],
  [
    'two nodes count on the same room',
    [node(0, [pod(1.5)]), node(1, [pod(1.9)]), node(9, [pod(2)])],
    {},
    ['worker-0'],
    /worker-1 .* fits on no other node/,
  ],
  ['two nodes count on each other', [node(0, [pod(1)]), node(1, [pod(1)])], {}, ['worker-0']],
  [
    'the other node is tainted',
    [node(0, [pod(1)]), node(9, [], { taints: [TAINT] })],
    {},
    [],
    /no other node/,
  ],
  ['the node holds data', [node(0, [], { staysBecause: 'it holds data' })], {}, [], /holds data/],
  ['the pool has data volumes', [node(0)], { hasDataVolume: true }, [], /data volume/],
] as const)
  test(`scaling down: ${what}`, () => {
    const demand = assess([pool(0, { ...THREE, ...settings })], { nodes });
    assert.deepEqual(unneededOf(demand), unneeded);
    assert.match(demand.staying.join(), staying);
  });

/** Reports the cluster at each of these minutes, and returns the first minute with a decision. */
function firstDecision(clusterAt, minutes = Array.from({ length: 60 }, (_, at) => at)) {
  const pools = [pool(0, { machines: ['worker-0'] })];
  let memory = scalingMemorySchema.parse({});
  return minutes.find((minute) => {
    const demand = assess(pools, clusterAt(minute));
    memory = withDemand(memory, demand, minute * MINUTE);
    return typeof decideScaling(pools, demand, memory, minute * MINUTE) === 'object';
  });
}

test('a node goes after twenty minutes in which it was seen to be unneeded throughout', () => {
  assert.equal(
    firstDecision(() => ({ nodes: [node(0)] })),
    20,
  );
  assert.equal(
    firstDecision((minute) => ({ nodes: [node(0, minute === 15 ? [pod(3)] : [])] })),
    36,
  );
  assert.equal(
    firstDecision(() => ({ nodes: [node(0)] }), [0, 30, 40, 50]),
    50,
  );
});

test('a pool below its minimum grows by at most twenty nodes, and ever less often while that fails', () => {
  const pools = [pool(0, { min: 30 })];
  const decide = (memory, now) => decideScaling(pools, assess(pools, {}), memory, now);
  let memory = scalingMemorySchema.parse({});
  let now = 0;
  const waits = Array.from({ length: 7 }, () => {
    const decision = decide(memory, now);
    assert.deepEqual([decision.cause, decision.count], ['below-minimum', 20]);
    memory = withFailure(memory, decision, 'no capacity', now);
    const wait = decide(memory, now) - now;
    now += wait;
    return wait / MINUTE;
  });
  assert.deepEqual(waits, [1, 2, 4, 8, 16, 30, 30]);
});

test('a node whose removal has failed is left alone for an hour', () => {
  const pools = [pool(0, THREE)];
  const memory = withFailure(scalingMemorySchema.parse({}), { cause: 'underused', instanceId: 'i-0' }, '', 0);
  const unneededAt = (now) =>
    unneededOf(assess(pools, { nodes: [node(0)] }, demandQuery(pools, memory, now)));
  assert.deepEqual([unneededAt(HOUR - 1), unneededAt(HOUR)], [[], ['worker-0']]);
});

test('an hour of wavering demand removes no node that is needed again within ten minutes', (t) => {
  const total = (settings) => {
    const hours = Array.from({ length: 30 }, (_, seed) => simulateDemand(seed, settings));
    return ['removed', 'neededAgain'].map((key) => hours.reduce((sum, hour) => sum + hour[key], 0));
  };
  const [removed, neededAgain] = total({});
  const hasty = total({ scaleDownAfterMs: MINUTE });
  t.diagnostic(
    `${neededAgain} of ${removed} removed nodes were needed again; after one minute, ${hasty[1]} of ${hasty[0]}`,
  );
  assert.ok(removed > 30 && hasty[1] > 30);
  assert.equal(neededAgain, 0);
});
