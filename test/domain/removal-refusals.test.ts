/** What a removal, a destruction, a rollback and a clean-up must leave alone. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { canRemoveLeftovers, OPERATION_OWNED_KINDS } from '../../domain/operations/terminated.ts';
import { assertDirectorLost, assertSnapshotFits } from '../../domain/plans/etcd/restore-checks.ts';
import { assertPoolMayShrink, planMachineRemoval } from '../../domain/plans/node/remove.ts';
import {
  hashOfDestroyPlan,
  planDestroy,
  storePrefixesWrittenByMachines,
} from '../../domain/plans/zone/destroy.ts';
import { assertZoneWipeable } from '../../domain/plans/zone/wipe.ts';
import { protectsAgainst } from '../../domain/resources/undo-protections.ts';
import { zoneOverview } from '../../domain/zone/state/zone-manifest.ts';
import { worksOnNoZone } from '../../workflows/environment/clean-up.ts';
import { activeZone } from '../workflows/decisions/zones.ts';

/** worker-0 to worker-3, each in a pool of its own. */
const POOLS = [{}, { min: 0, max: 2 }, { min: 1, max: 2 }, { min: 0, max: 2, dataVolume: {} }];
const { manifest: ZONE } = activeZone({
  workers: POOLS.map((pool) => ({ instanceType: 't3.medium', count: 1, ...pool })),
});

test('only a node without a data volume, in a pool above its minimum, is removed automatically', () => {
  assertPoolMayShrink(ZONE, 'worker-1');
  assert.throws(() => assertPoolMayShrink(ZONE, 'director-0'), /in no pool with/);
  assert.throws(() => assertPoolMayShrink(ZONE, 'worker-0'), /in no pool with/);
  assert.throws(() => assertPoolMayShrink(ZONE, 'worker-2'), /at its minimum/);
  assert.throws(() => assertPoolMayShrink(ZONE, 'worker-3'), /has a data volume/);
});

function removal(machine, last = false) {
  const about = { ...zoneOverview(ZONE), machines: ['border-0', 'border-1', 'worker-0', 'worker-1'] };
  const parts = [{ step: `machines/${machine}/instance`, kind: 'instance', ref: { id: 'i-1' } }];
  return planMachineRemoval(about, parts, { machine, instanceId: 'i-1', force: false, last });
}

test('border-0, the first DNS server of all machines, is removed only on explicit request', () => {
  assert.throws(() => removal('border-0'), /first DNS server/);
  for (const plan of [removal('border-0', true), removal('border-1'), removal('worker-0')])
    assert.deepEqual([plan.instanceId, plan.parts[0].id], ['i-1', 'i-1']);
  assert.equal(removal('border-1').node, undefined);
  assert.throws(() => removal('other-1'), /no such machine/);
});

test('the approval of a destruction covers every resource but the nodes that scale, and their data volumes too', () => {
  const changesHash = (step) => {
    const made = ZONE.made.map((one) =>
      one.step === `machines/${step}` ? { ...one, ref: { ...one.ref, id: 'other' } } : one,
    );
    return hashOfDestroyPlan({ ...ZONE, made }) !== hashOfDestroyPlan(ZONE);
  };
  assert.deepEqual(['worker-0/instance', 'worker-3/data-volume', 'worker-3/instance'].map(changesHash), [
    true,
    true,
    false,
  ]);
});

test('a destruction deletes independent resources together, and before those that they need', () => {
  const made = [
    { step: 'a', kind: 'subnet' },
    { step: 'b', kind: 'subnet' },
    { step: 'vpc', kind: 'vpc' },
  ];
  const layers = planDestroy({ made, shared: [], needs: { a: ['vpc'], b: ['vpc'], vpc: [] } });
  assert.deepEqual(
    layers.map((layer) => layer.map(({ step }) => step).join()),
    ['a,b', 'vpc'],
  );
});

test("a destruction empties only the folders that the zone's own roles could write", () => {
  const made = [
    { kind: 'role', step: 'access/role-border', ref: { id: 'AROA1' } },
    { kind: 'role', step: 'access/role-worker' },
    { kind: 'vpc', step: 'vpc', ref: { id: 'vpc-1' } },
  ];
  assert.deepEqual(storePrefixesWrittenByMachines('zone01', made), [
    'machines/AROA1:',
    'zones/zone01/https/',
  ]);
});

test('a zone is not wiped while it has a zone manifest, or may get traffic', () => {
  assertZoneWipeable('zone01', undefined, undefined);
  assert.throws(
    () => assertZoneWipeable('zone01', { state: 'active' }, undefined),
    /still has a zone manifest/,
  );
  for (const record of [
    { promoted: 'zone01' },
    { shares: { zone01: 10 } },
    { promotion: { zone: 'zone01' } },
  ]) {
    assert.throws(() => assertZoneWipeable('zone01', undefined, record), /DNS records/);
    assertZoneWipeable('zone02', { state: 'destroyed' }, record);
  }
});

test('a zone is restored automatically only if its only director and that disk are gone', () => {
  const lost = { instanceId: 'i-1', state: 'terminated', hasVolume: false };
  assertDirectorLost('zone01', 'i-1', { directors: [lost] });
  for (const directors of [[], [lost, lost], [{ ...lost, hasVolume: true }], [{ ...lost, state: 'stopped' }]])
    assert.throws(() => assertDirectorLost('zone01', 'i-1', { directors }), { type: 'Declined' });
});

test('a restore needs room for the snapshot, the database and 256 MiB of logs', () => {
  const restore = (mib) => assertSnapshotFits({}, mib * 2 ** 20, { etcdVolume: { sizeGib: 1 } });
  restore(384);
  assert.throws(() => restore(385), /expected at least 2/);
});

test('a failed undo keeps what limits its harm, and lets the rest be undone', () => {
  const settings = ['service-traffic', 'service-placement', 'disruption-budget'];
  const instances = [...settings, 'service-generation', 'service-growth'];
  const all = [...instances, 'instance-halt', 'etcd-backup', 'health-check', 'instance'];
  const keptAfter = (failed) => all.filter((kind) => protectsAgainst(kind, failed));
  for (const failed of ['service-generation', 'service-growth'])
    assert.deepEqual(keptAfter(failed), settings);
  for (const failed of ['service-shrink', 'service-withdrawal'])
    assert.deepEqual(keptAfter(failed), instances);
  assert.deepEqual(keptAfter('etcd-voter'), all);
  assert.deepEqual(keptAfter('instance'), ['instance-halt', 'etcd-backup']);
  assert.deepEqual(keptAfter('environment-names'), ['health-check']);
  assert.deepEqual(keptAfter('subnet'), []);
});

test('a clean-up leaves what a user kept, what may still run, and what others may use', () => {
  const outcomes = ['terminated', 'timed out', 'forgotten', 'kept', 'unknown'];
  assert.deepEqual(
    outcomes.filter((outcome) => !canRemoveLeftovers({ outcome })),
    ['kept', 'unknown'],
  );
  const kinds = ['delegation-set', 'etcd-backup', 'image', 'image-verification', 'snapshot-copy', 'instance'];
  assert.deepEqual(
    kinds.filter((kind) => OPERATION_OWNED_KINDS.includes(kind)),
    ['instance'],
  );
});

test('a clean-up does not sweep the resources of a zone', () => {
  assert.deepEqual(
    ['BakeAmi', 'CreateZone', 'NodeJoin', 'NewerType'].filter((type) =>
      worksOnNoZone({ type, outcome: 'terminated' }),
    ),
    ['BakeAmi'],
  );
  assert.ok(worksOnNoZone({ type: 'unknown', outcome: 'unknown' }));
});
