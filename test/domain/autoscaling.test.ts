import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  assessDemand,
  decideScaling,
  demandQuery,
  scalingMemorySchema,
  withDemand,
  withFailure,
  withJoined,
} from '../../domain/autoscaling/decisions.ts';
import { HOUR, MINUTE } from '../../domain/durations.ts';
import { node, pod, pods, pool, simulateDemand, ZONE_LABEL } from './autoscaling-fixture.ts';

const assess = (pools, cluster, query = {}) =>
  assessDemand(
    { pools, attempts: [], paused: [], preferred: [], spared: [], ...query },
    { nodes: [], pending: [], daemonSets: [], ...cluster },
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
});

test('a workload that must spread gets a node where it has no pod', () => {
  const nodes = [node(0, [pod(1)]), node(1, [pod(1)])];
  assert.deepEqual(wantedOf(assess([pool(0)], { nodes, pending: [pod(1, { spreads: true })] })), [
    '1 in pool 0 c',
  ]);
});

test('after a failed join, the next suitable pool grows', () => {
  assert.deepEqual(wantedOf(assess(POOLS, { pending: [pod(1)] }, { paused: [1] })), ['1 in pool 2 b']);
  assert.deepEqual(causesOf(assess(POOLS, { pending: [pod(1)] }, { paused: [1, 2] })), ['1 join-failed']);
});

for (const [what, nodes, isHeld] of [
  ['has stayed empty', [node(0)], true],
  ['has room beside other pods', [node(0, [pod(1, { workload: 'other' })])], true],
  ['has been removed again', [], true],
  ['runs one of its pods', [node(0, [pod(1)])], false],
  ['was filled by other pods', [node(0, [pod(4, { workload: 'other' })])], false],
] as const)
  test(`a workload gets ${isHeld ? 'no' : 'one'} more node if its last new node ${what}`, () => {
    const attempts = [{ workloads: ['web'], machines: ['worker-0'], at: 0 }];
    const demand = assess([pool(0)], { nodes, pending: [pod(1)] }, { attempts });
    assert.deepEqual(
      [wantedOf(demand), causesOf(demand), demand.attempts],
      isHeld ? [[], ['1 nodes-did-not-help'], attempts] : [['1 in pool 0 abc'], [], []],
    );
  });

test('a workload gets another node if its new node was lost before the scheduler could refuse it', () => {
  const joined = withJoined(scalingMemorySchema.parse({}), { pool: 0, workloads: ['web'] }, ['worker-0'], 0);
  const next = ({ attempts }, nodes) => assess([pool(0)], { nodes, pending: [pod(1)] }, { attempts });
  assert.deepEqual(wantedOf(next(joined, [])), ['1 in pool 0 abc']);
  assert.deepEqual(causesOf(next(next(joined, [node(0)]), [])), ['1 nodes-did-not-help']);
});

test('the removal of a dead node ends a poll, because its pool may be below the minimum', () => {
  const [before, after] = [2, 1].map((nodeCount) => assess([pool(0)], { nodes: [node(0)], nodeCount }));
  assert.notEqual(before.fingerprint, after.fingerprint);
});

test('a workload that a node did not help gets another after three hours', () => {
  const memory = scalingMemorySchema.parse({ attempts: [{ workloads: ['web'], machines: [], at: 0 }] });
  const wantedAt = (now) => wantedOf(assess([], { pending: [pod(1)] }, demandQuery([pool(0)], memory, now)));
  assert.deepEqual([wantedAt(3 * HOUR - 1), wantedAt(3 * HOUR)], [[], ['1 in pool 0 abc']]);
});

const THREE = { machines: ['worker-0', 'worker-1', 'worker-2'] };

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
  let [memory, now] = [scalingMemorySchema.parse({}), 0];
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
  const [[removed, neededAgain], hasty] = [total({}), total({ scaleDownAfterMs: MINUTE })];
  t.diagnostic(
    `${neededAgain} of ${removed} removed nodes were needed again; after one minute, ${hasty[1]} of ${hasty[0]}`,
  );
  assert.ok(removed > 30 && hasty[1] > 30);
  assert.equal(neededAgain, 0);
});
