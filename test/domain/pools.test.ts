import assert from 'node:assert/strict';
import { test } from 'node:test';
import { costsText, monthlyCosts } from '../../domain/costs.ts';
import { workerNodesInGroup } from '../../domain/services/spec/placement.ts';
import { zoneStateOf } from '../../domain/services/state/zone-state.ts';
import { initialZoneLayout } from '../../domain/zone/layout/layout.ts';
import { machineConfig } from '../../domain/zone/layout/machine-config.ts';
import { instanceIdOfMachine } from '../../domain/zone/layout/pools.ts';
import { planZone } from '../../domain/plans/zone/create.ts';
import { planJoin } from '../../domain/plans/node/join.ts';
import { formatZonePlan } from '../../domain/plans/zone/print-plan.ts';
import { planMachineReplacement } from '../../domain/plans/node/replace.ts';
import { planUpdate } from '../../domain/plans/zone/update.ts';
import { needsWorkerNodeBatches } from '../../domain/plans/zone/waves.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { zoneFacts, zoneSpec } from './zone-fixtures.ts';

const [A, B, C] = zoneSpec().availabilityZones;
const TAINT = { key: 'dedicated', value: 'batch', effect: 'NoSchedule' };
const GROUPS = { db: { egress: [{ cidr: '10.20.0.0/16', port: 5432 }] } };

const pool = (more = {}) => ({ instanceType: 't3.medium', count: 1, ...more });
/** A zone with an ordinary node, and these pools. */
const keys = (pools, securityGroups = {}) => ({
  workers: [pool(), ...pools.map((one) => pool(one))],
  network: { securityGroups },
});
const zone = (...given) => activeZone(keys(...given)).manifest;
const update = (manifest, ...given) =>
  planUpdate(manifest, { spec: zoneSpec(keys(...given)), imageId: manifest.imageId }, nodeUserData);
const moved = ({ moves }) =>
  moves.map(({ join, remove }) => [remove?.machine, join?.machine.availabilityZone]);
const successor = (manifest, machine) =>
  planMachineReplacement(
    manifest,
    { machine, instanceId: instanceIdOfMachine(manifest, machine), force: false },
    nodeUserData,
  ).join.machine;

for (const [bad, reason] of [
  [{ taints: [{ ...TAINT, effect: 'Never' }] }, /NoSchedule/],
  [{ taints: ['a=b:NoSchedule'] }, /a taint, e.g./],
  [{ taints: [TAINT, { ...TAINT, value: 'x' }] }, /same key and effect/],
  [{ taints: [{ ...TAINT, key: 'zonewright.dev/joining' }] }, /reserved/],
  [{ availabilityZones: ['mars-1a'] }, /one of the zone's/],
  [{ availabilityZones: [] }, /at least one/],
  [{ availabilityZones: [A], count: 44 }, /at most 43 worker nodes in each/],
  [{ securityGroups: ['sg-0123456789abcdef0'] }, /its own security groups/],
  [{ securityGroups: ['db'] }, /it has none/],
  [{ spot: { instanceTypes: ['large'] } }, /an instance type/],
  [{ spot: 'yes' }, /true, false, or options/],
])
  test(`refuses a pool with ${JSON.stringify(bad)}`, () =>
    assert.throws(() => zoneSpec(keys([bad])), reason));

test('a zone needs a node for pods without tolerations', () => {
  for (const only of [{ count: 0 }, { taints: [TAINT] }])
    assert.throws(() => zoneSpec({ workers: [pool(only)] }), /add-ons and health checks need a node/);
});

test('a new zone matches its file, whichever availability zones its pools share', () => {
  const lists = [undefined, [A], [B], [A, B], [A, C], [B, C]];
  for (const first of lists)
    for (const second of lists) {
      const pools = [
        { count: 3, availabilityZones: first },
        { count: 2, availabilityZones: second },
      ];
      assert.deepEqual(moved(update(zone(pools), pools)), [], JSON.stringify(pools));
    }
  assert.ok(needsWorkerNodeBatches(zoneSpec(keys([{ count: 12, availabilityZones: [A] }]))));
});

test('joins, replacements and updates stay in the availability zones of the pool', () => {
  const own = { spot: true, count: 2, availabilityZones: [B, C] };
  const manifest = zone([own]);
  const join = (machine?) => planJoin(manifest, { role: 'worker', pool: 1, machine }, nodeUserData);
  assert.equal(join().machine.availabilityZone, B);
  assert.throws(() => join('worker-3'), /availabilityZones/);
  assert.equal(successor(manifest, 'worker-2').availabilityZone, C);
  assert.deepEqual(moved(update(manifest, [{ ...own, availabilityZones: [C] }])), [['worker-1', C]]);
});

test('a pool grows from zero and shrinks to it', () => {
  const [none, one] = [0, 1].map((count) => [{ count, taints: [TAINT] }]);
  assert.deepEqual(moved(update(zone(none), one)), [[undefined, B]]);
  assert.deepEqual(moved(update(zone(one), none)), [['worker-1', undefined]]);
});

test('a changed setting replaces the nodes of its pool, and another spelling does not', () => {
  for (const change of [{ spot: true }, { taints: [TAINT] }, { securityGroups: ['db'] }])
    assert.deepEqual(moved(update(zone([{}]), [change], GROUPS)), [['worker-1', C]]);
  const same = { spot: { instanceTypes: ['t3.medium'] }, taints: [], securityGroups: [], maxSurge: 4 };
  assert.deepEqual(moved(update(zone([{ spot: true }]), [same])), []);
});

test('a replacement finds its pool among those of the same instance type', () => {
  const manifest = zone([
    { spot: true, labels: { a: 'a' } },
    { spot: true, labels: { b: 'b' } },
  ]);
  assert.equal(successor(manifest, 'worker-0').spot, undefined);
  const { spot, labels } = successor(manifest, 'worker-2');
  assert.deepEqual([spot.onDemandFallback, labels.a, labels.b], [true, undefined, 'b']);
});

test('a tainted node boots with its taints, and counts only for the services of its groups', () => {
  const manifest = zone([{ taints: [TAINT], groups: ['batch'] }]);
  const layout = initialZoneLayout(manifest.spec, manifest.facts);
  const { format, cluster } = machineConfig(layout, layout.machines.at(-1));
  assert.deepEqual([format, cluster.taints], [2, [TAINT]]);
  const names = (group?) =>
    workerNodesInGroup(zoneStateOf(manifest, undefined).workers, group).map(({ machine }) => machine);
  assert.deepEqual([names(), names('batch')], [['worker-0'], ['worker-1']]);
});

test('the rules of a security group change in place, and the group is deleted only when no node has it', () => {
  const pools = [{ securityGroups: ['db'] }];
  const { rules, moves, outside } = update(zone(pools, GROUPS), pools, {
    db: { egress: [{ cidr: '10.21.0.0/16' }] },
  });
  assert.deepEqual(
    [rules.map(({ step }) => step), moves, outside],
    [['network/pool-rules-db'], [], undefined],
  );
  assert.equal(update(zone(pools, GROUPS), []).outside, undefined);
  assert.equal(update(zone([], GROUPS), []).outside.remove.length, 2);
});

test('the plan shows the settings of a pool, and prices spot instances as on demand', () => {
  const spec = zoneSpec(
    keys([{ spot: { instanceTypes: ['t3a.medium'] }, taints: [TAINT], securityGroups: ['db'] }], GROUPS),
  );
  const plan = planZone(spec, zoneFacts(), nodeUserData);
  const costs = monthlyCosts(plan.steps, 'r', {
    asOf: '',
    regions: { r: { instances: { 't3.medium': 0.1, 't3.small': 0.05 } } },
  });
  assert.match(costsText(costs), /1 spot instance \$73.*priced as on demand/);
  assert.match(
    formatZonePlan(plan, costs),
    /worker-1.*spot \(t3.medium or t3a.medium; else on demand\).*dedicated=batch:NoSchedule.*pool-db/,
  );
});

test('nodes swap between pools that differ only in availability zones, instead of being replaced', () => {
  assert.deepEqual(moved(update(zone([{}]), [{ availabilityZones: [A] }])), []);
});
