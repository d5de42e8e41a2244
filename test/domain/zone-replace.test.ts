import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { PlanOf } from '../../domain/resources/index.ts';
import { planLabels } from '../../domain/plans/node/label.ts';
import { withManifestEntry, type ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { planMachineReplacement, type ReplaceRequest } from '../../domain/plans/node/replace.ts';
import { planWorkerNodeChanges } from '../../domain/plans/zone/update.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { activeZone } from '../workflows/decisions/zones.ts';

const POOLS = [
  { instanceType: 't3.medium', count: 1 },
  { instanceType: 'm6i.large', count: 1, labels: { 'example.com/pool': 'large', 'example.com/old': 'yes' } },
];

/** A zone with a worker of each pool. */
function zone(workers = POOLS): ZoneManifest {
  const { manifest } = activeZone({ workers });
  assert.ok(manifest);
  return manifest;
}

function plan(manifest: ZoneManifest, machine: string, options: Partial<ReplaceRequest> = {}) {
  const instanceId = manifest.made.find(({ step }) => step === `machines/${machine}/instance`)?.ref?.id;
  return planMachineReplacement(manifest, { machine, instanceId, force: false, ...options }, nodeUserData);
}

test("a replacement is in the same pool and inherits the old node's user labels", () => {
  const labels = { 'example.com/old': null, 'example.com/disk': 'ssd' };
  const labelled = planLabels(zone(), { recorded: {} }, { machine: 'worker-1', labels });
  const { join, remove } = plan(withManifestEntry(zone(), labelled.admission, zone().updatedAt), 'worker-1');
  assert.deepEqual([join.machine.name, join.machine.instanceType], ['worker-2', 'm6i.large']);
  const admission = join.steps.find(({ kind }) => kind === 'node-admission');
  assert.ok(admission);
  const given = (admission.plan as PlanOf<'node-admission'>).labels;
  assert.deepEqual([given['example.com/pool'], given['example.com/disk']], ['large', 'ssd']);
  assert.equal(given['example.com/old'], undefined);
  assert.equal(given['zonewright.dev/slot'], '2');
  assert.deepEqual([remove.machine, remove.last], ['worker-1', false]);
});

test('if pods can have EBS volumes, a replacement stays in the same availability zone', () => {
  const { spec, ...two } = zone([{ instanceType: 't3.medium', count: 2 }]);
  const successors = (resources: typeof spec.resources) => {
    const workers = spec.workers.map((pool) => ({ ...pool, instanceType: 'm6i.large' }));
    const moves = planWorkerNodeChanges({ ...two, spec: { ...spec, resources, workers } }, nodeUserData);
    return [
      `worker-0 ${plan({ ...two, spec: { ...spec, resources } }, 'worker-0').join.machine.name}`,
      ...moves.map(({ remove, join }) => `${remove?.machine} ${join?.machine.name}`),
    ];
  };
  assert.deepEqual(successors([{ name: 'ebs', path: 'ebs.yaml', namespace: 'default', role: 'ebs-csi' }]), [
    'worker-0 worker-3',
    'worker-0 worker-3',
    'worker-1 worker-4',
  ]);
  assert.deepEqual(successors([]), ['worker-0 worker-2', 'worker-0 worker-2', 'worker-1 worker-3']);
});

test('a replacement finds its pool among pools of one instance type, unless another pool is given', () => {
  const twice = zone(
    POOLS.map((pool, at) => ({ ...pool, instanceType: 't3.medium', rootVolume: { sizeGib: 50 + at } })),
  );
  assert.equal(plan(twice, 'worker-1').join.machine.rootVolume.sizeGib, 51);
  assert.equal(plan(twice, 'worker-1', { pool: 0 }).join.machine.rootVolume.sizeGib, 50);
});

test('a single director is replaced in a new slot, and a border in its own slot', () => {
  const { join, remove } = plan(zone(), 'director-0');
  assert.deepEqual([join.machine.name, remove.machine], ['director-1', 'director-0']);
  const border = plan(zone(), 'border-0');
  const kinds = ['instance', 'elastic-ip-association', 'machine-certificates', 'discovery-member'];
  assert.deepEqual(
    border.join.steps.map(({ kind }) => kind),
    kinds,
  );
  assert.deepEqual(
    border.remove.parts.map(({ kind }) => kind),
    kinds,
    'its Elastic IP is kept',
  );
  assert.throws(() => plan(zone(), 'worker-0', { instanceId: 'i-0' }), { type: 'Conflict' });
});

test('a director with an etcd volume is replaced in its slot, keeping its volume and network interface', () => {
  const { manifest } = activeZone({ director: { instanceType: 't3.medium', count: 3, etcdVolume: {} } });
  assert.ok(manifest);
  const { join, remove, inSlot } = plan(manifest, 'director-1');
  const [instance, certificates] = join.steps;
  assert.deepEqual(
    [join.machine.name, inSlot, join.steps.length],
    ['director-1', { directors: 3, borders: 1 }, 2],
  );
  assert.deepEqual([instance?.kind, certificates?.kind], ['instance', 'machine-certificates']);
  assert.ok(instance);
  const { networkInterfaceId, volumeId, userData } = instance.plan as PlanOf<'instance'>;
  const given = [networkInterfaceId, volumeId].map((value) => (value as unknown as { $from: string }).$from);
  assert.deepEqual(given, ['machines/director-1/interface', 'machines/director-1/etcd-volume']);
  for (const step of given)
    assert.equal(join.uses[step]?.id, manifest.made.find((one) => one.step === step)?.ref?.id);
  assert.match(String(userData), /"initialState": ?"existing"/);
  assert.deepEqual(
    remove.parts.map(({ step }) => step),
    ['machines/director-1/instance', 'machines/director-1/certificates'],
  );
  // If the old instance is already gone, the slot can still be filled.
  const made = manifest.made.filter(({ step }) => !remove.parts.some((part) => part.step === step));
  const again = plan({ ...manifest, made }, 'director-1');
  assert.deepEqual([again.join.steps.length, again.remove.parts], [2, []]);
});
