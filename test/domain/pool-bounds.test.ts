import assert from 'node:assert/strict';
import { test } from 'node:test';
import { monthlyCosts } from '../../domain/costs.ts';
import { indexOfPool } from '../../domain/plans/node/join-slot.ts';
import { planMachineReplacement } from '../../domain/plans/node/replace.ts';
import { planZone } from '../../domain/plans/zone/create.ts';
import { planRotation } from '../../domain/plans/pki/rotate-keys.ts';
import { hashOfDestroyPlan } from '../../domain/plans/zone/destroy.ts';
import { scalingRangeOf } from '../../domain/plans/zone/scaling.ts';
import { planUpdate } from '../../domain/plans/zone/update.ts';
import { entriesWithPools } from '../../domain/zone/layout/pool-changes.ts';
import { instanceIdOfMachine, poolMembers } from '../../domain/zone/layout/pools.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { activeZone, joinNodes } from '../workflows/decisions/zones.ts';
import { zoneFacts, zoneSpec } from './zone-fixtures.ts';

const [A, B] = zoneSpec().availabilityZones;
const FIXED = { count: 1 };
const SCALING = { min: 0, max: 4 };
const LARGE = { instanceType: 'm6i.large' };

const keys = (pools) => ({ workers: pools.map((pool) => ({ instanceType: 't3.medium', ...pool })) });
const specOf = (...pools) => zoneSpec(keys(pools));
/** A zone to which one node has joined for each entry of `joins`. */
const zone = (pools, ...joins) => joinNodes(activeZone(keys(pools)), ...joins).manifest;
const update = (manifest, ...pools) =>
  planUpdate(manifest, { spec: specOf(...pools), imageId: manifest.imageId }, nodeUserData);
/** `+` for an added node, `-2` if worker-2 is removed, and `±2` if it is replaced. */
const moved = ({ moves }) =>
  moves
    .map(({ join, remove }) => (remove ? remove.machine.replace('worker-', join ? '±' : '-') : '+'))
    .join(' ');
const slots = (manifest) => poolMembers(manifest).map((names) => names.join(' ').replaceAll('worker-', ''));
/** The zone after an update that has recorded the new file, and changed no machine yet. */
function interrupted(manifest, ...pools) {
  const spec = specOf(...pools);
  return { ...manifest, spec, made: entriesWithPools(manifest, spec) };
}

for (const [pools, reason] of [
  [
    [
      { ...FIXED, name: 'web' },
      { ...FIXED, name: 'web' },
    ],
    /no other pool has/,
  ],
  [[{ ...FIXED, name: '1' }], /begins with a letter/],
  [[FIXED, {}], /from 0 to 990, or .*min.* and .*max/],
  [[FIXED, { min: 1 }], /min.* needs .*max/],
  [[FIXED, { max: 1 }], /max.* needs .*min/],
  [[{ min: 3, max: 2 }], /at most 2, the pool's/],
  [[{ min: 2, max: 3, count: 1 }], /from 2 to 3/],
  [[{ min: 2, max: 3, count: 4 }], /from 2 to 3/],
  [[{ count: 1, scaleDownAfterSeconds: 60 }], /does not scale/],
  [[FIXED, { ...SCALING, pods: false }], /pods make a pool scale/],
  [[{ ...SCALING, count: 2 }], /health checks need a node/],
  [[FIXED, { min: 0, max: 129 }], /at most 129 worker nodes in total, not 130 \(with every pool at/],
  [[FIXED, { min: 0, max: 44, availabilityZones: [A] }], /at most 43 worker nodes .* in each/],
  [
    [
      { min: 1, max: 40, availabilityZones: [A] },
      { min: 0, max: 47, availabilityZones: [A, B] },
    ],
    /in each availability zone/,
  ],
])
  test(`refuses the pools ${JSON.stringify(pools)}`, () => assert.throws(() => specOf(...pools), reason));

test('the maximum may take the last address, but needs pod ranges too', () => {
  assert.equal(specOf({ min: 2, max: 86 }, { min: 0, max: 43, availabilityZones: [A] }).workers[0].count, 2);
  const kubernetes = { ...zoneSpec().kubernetes, podCidr: '10.64.0.0/20' };
  assert.throws(() => zoneSpec({ ...keys([{ min: 1, max: 17 }]), kubernetes }), /a \/24 for each of 17/);
});

test('a node counts for the pool that it joined, among equal pools, above the maximum and when outdated', () => {
  const small = { min: 0, max: 1 };
  const manifest = zone([FIXED, small, small], 2, 2, 0, 1);
  assert.deepEqual(slots(manifest), ['0 3', '4', '1 2']);
  const outdated = interrupted(manifest, FIXED, small, { ...small, ...LARGE });
  assert.deepEqual(slots(outdated), ['0 3', '4', '1 2']);
  const request = {
    machine: 'worker-1',
    instanceId: instanceIdOfMachine(outdated, 'worker-1'),
    force: false,
  };
  const { pool, instanceType } = planMachineReplacement(outdated, request, nodeUserData).join.machine;
  assert.deepEqual([pool, instanceType], [2, 'm6i.large']);
});

for (const [what, pools, expected] of [
  ['the same file', [FIXED, SCALING], ''],
  ['other bounds around the size', [FIXED, { min: 1, max: 9, count: 8, scaleDownAfterSeconds: 5 }], ''],
  ['a higher minimum', [FIXED, { min: 5, max: 9 }], '+ +'],
  ['a lower maximum', [FIXED, { min: 0, max: 1 }], '-3 -2'],
  ['a new type', [FIXED, { ...SCALING, ...LARGE }], '±1 ±2 ±3'],
  ['a new type and a lower maximum', [FIXED, { min: 0, max: 2, ...LARGE }], '±1 ±2 -3'],
  ['another order', [SCALING, FIXED], ''],
  ['a new first pool', [{ min: 1, max: 2, ...LARGE }, FIXED, SCALING], '+'],
  ['no fixed pool', [{ min: 1, max: 4 }], '-0'],
  ['a count instead of bounds', [FIXED, { count: 2 }], '-3'],
] as const)
  test(`updates a pool that has grown to three nodes to ${what}`, () => {
    const manifest = zone([FIXED, SCALING], 1, 1, 1);
    assert.equal(moved(update(manifest, ...pools)), expected);
    assert.equal(moved(update(interrupted(manifest, ...pools), ...pools)), expected);
  });

const BATCH = { ...SCALING, instanceType: 'c6i.large', groups: ['batch'] };
const GPU = { ...SCALING, instanceType: 'g5.12xlarge', groups: ['gpu'] };

for (const [what, before, after, expected] of [
  ['an unrelated pool', BATCH, GPU, /^(-\d ?){2}$/],
  ['the same pool with another type', BATCH, { ...BATCH, ...LARGE }, /^(±\d ?){2}$/],
  ['the same pool with other groups', BATCH, { ...BATCH, groups: ['ci'] }, /^$/],
  ['the same pool with a name', BATCH, { ...BATCH, name: 'batch' }, /^$/],
  ['the same pool with another name', { ...BATCH, name: 'batch' }, { ...BATCH, name: 'jobs' }, /^$/],
  [
    'a similar pool with another name',
    { ...BATCH, name: 'batch' },
    { ...BATCH, ...LARGE, name: 'jobs' },
    /^(-\d ?){2}$/,
  ],
  ['any pool with the same name', { ...BATCH, name: 'batch' }, { ...GPU, name: 'batch' }, /^(±\d ?){2}$/],
] as const)
  test(`a pool of two nodes is changed to ${what}`, () =>
    assert.match(moved(update(zone([FIXED, { ...before, count: 2 }]), FIXED, after)), expected));

test('a user can choose a pool by its name', () => {
  const spec = specOf(FIXED, { ...BATCH, name: 'batch' });
  assert.deepEqual([indexOfPool({ spec }, undefined, 'batch'), indexOfPool({ spec }, 0)], [1, 0]);
  assert.throws(() => indexOfPool({ spec }, undefined, 'gpu'), /one of 0 \(t3.medium\), batch \(c6i.large\)/);
  assert.throws(() => indexOfPool({ spec }, 0, 'batch'), /"poolName" is set/);
});

test('fixed pools keep their nodes when they get bounds and other labels', () => {
  const manifest = zone(
    [
      { count: 1, labels: { a: 'a' } },
      { count: 2, labels: { b: 'b' } },
    ],
    0,
  );
  const plan = update(manifest, { min: 2, max: 2, labels: { a: 'x' } }, { ...SCALING, labels: { b: 'y' } });
  assert.equal(moved(plan), '');
  assert.deepEqual(
    plan.labels.map(({ labels }) => labels),
    [{ a: 'x' }, { b: 'y' }, { b: 'y' }, { a: 'x' }],
  );
});

test('a lower maximum deletes no data volume', () => {
  const pool = { ...SCALING, dataVolume: {} };
  const manifest = zone([FIXED, pool], 1, 1);
  assert.equal(moved(update(manifest, FIXED, { ...pool, ...LARGE })), '±1 ±2');
  assert.throws(() => update(manifest, FIXED, { ...pool, max: 1 }), /no node pool has room for worker-2/);
});

test('approvals survive scaling, but no change to a fixed pool', () => {
  const wanted = [
    { count: 2, ...LARGE },
    { ...SCALING, min: 1, ...LARGE, labels: { a: 'a' } },
  ];
  for (const hashOf of [
    (manifest) => update(manifest, ...wanted).hash,
    hashOfDestroyPlan,
    (manifest) => planRotation(manifest, { targets: ['all'], restartPods: false }, {}).hash,
  ]) {
    const world = activeZone(keys([FIXED, SCALING]));
    const approved = hashOf(world.manifest);
    assert.equal(hashOf(joinNodes(world, 1, 1).manifest), approved);
    assert.notEqual(hashOf(joinNodes(world, 0).manifest), approved);
  }
});

test('an approval covers the bounds and the type of a pool without nodes', () => {
  const pools = [SCALING, { ...SCALING, max: 5 }, { ...SCALING, ...LARGE }];
  const manifest = zone([FIXED, SCALING]);
  const plans = pools.flatMap((pool) => [
    planZone(specOf(FIXED, pool), zoneFacts(), nodeUserData),
    update(manifest, FIXED, pool),
  ]);
  assert.equal(new Set(plans.map(({ hash }) => hash)).size, 6);
});

test('prices the minimum and the maximum', () => {
  const spec = specOf(
    { instanceType: 'c5.large', min: 2, count: 3, max: 10 },
    { ...SCALING, instanceType: 'g5.xlarge' },
  );
  const prices = { asOf: '2026-01-01', regions: { [spec.region]: { instances: { 'c5.large': 0.1 } } } };
  const costs = monthlyCosts(planZone(spec, zoneFacts(), nodeUserData).steps, spec.region, prices);
  const { monthly, unpriced } = scalingRangeOf(spec, costs, prices);
  // $0.10 for 730 hours is $73 a node.
  assert.deepEqual(monthly, { min: 146, max: 730 });
  assert.ok(unpriced.includes('g5.xlarge'));
});
