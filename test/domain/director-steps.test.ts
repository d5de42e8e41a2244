import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { dependenciesOf, dependencyLayers, type PlannedStep } from '../../domain/plan.ts';
import { joinSteps } from '../../domain/plans/node/join.ts';
import type { ManifestEntry, ZoneOverview } from '../../domain/zone/state/zone-manifest.ts';
import { planMachineRemoval } from '../../domain/plans/node/remove.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { zoneFacts, zoneSpec } from './zone-fixtures.ts';

const zoneWith = (...machines: string[]): ZoneOverview => ({
  zone: 'zone03',
  environment: 'prod.example.com',
  domain: 'zone03.prod.example.com',
  state: 'active',
  imageId: 'ami-0123456789abcdef0',
  createdAt: '2026-01-31T12:00:00.000Z',
  spec: zoneSpec(),
  facts: zoneFacts(),
  machines,
});
const stepOf = (steps: readonly PlannedStep[], name: string): PlannedStep => {
  const found = steps.find(({ step }) => step === name);
  assert.ok(found, name);
  return found;
};

suite('a joining director', () => {
  const { steps, machine, needs } = joinSteps(
    zoneWith('border-0', 'director-0', 'worker-0'),
    { role: 'director' },
    nodeUserData,
  );

  test('takes the next slot and is configured to join the existing etcd clusters', () => {
    assert.equal(machine.name, 'director-1');
    const instance = stepOf(steps, 'machines/director-1/instance');
    assert.ok(instance.kind === 'instance');
    const text = String(instance.plan.userData);
    assert.equal(text.match(/"initialState": "existing"/g)?.length, 2);
    assert.match(
      text,
      /"initialCluster": "director-0=https:\/\/172\.\d+\.\d+\.\d+:2380,director-1=https:\/\/172\.[\d.]+:2380"/,
    );
    const member = stepOf(steps, 'machines/director-1/etcd-member-kubernetes');
    assert.ok(member.kind === 'etcd-member');
    assert.deepEqual(Object.keys(member.plan.others as object), ['director-0']);
    assert.ok(String(text).includes(`director-1=${String(member.plan.peerUrl)}`));
  });

  test('is added to etcd before its instance launches and promoted last, so that undo removes the voter first', () => {
    const layers = dependencyLayers(steps, new Set(needs)).map((layer) => layer.map(({ step }) => step));
    const layerOf = (name: string) =>
      layers.findIndex((layer) => layer.includes(`machines/director-1/${name}`));
    assert.ok(layerOf('etcd-member-kubernetes') < layerOf('instance'));
    assert.ok(layerOf('instance') < layerOf('etcd-voter-kubernetes'));
    assert.equal(layerOf('etcd-voter-kubernetes'), layers.length - 1);
  });

  test('reuses the slot of a removed director and joins the two remaining members', () => {
    const third = joinSteps(
      zoneWith('border-0', 'director-1', 'director-2'),
      { role: 'director' },
      nodeUserData,
    );
    assert.equal(third.machine.name, 'director-0');
    const member = stepOf(third.steps, 'machines/director-0/etcd-member-kubernetes');
    assert.ok(member.kind === 'etcd-member');
    assert.deepEqual(Object.keys(member.plan.others as object), ['director-1', 'director-2']);
    assert.ok(!third.needs.some((step) => step.startsWith('machines/director-')));
  });

  test('is refused if the zone already has three directors', () => {
    const full = zoneWith('border-0', 'director-0', 'director-1', 'director-2');
    assert.throws(() => joinSteps(full, { role: 'director' }, nodeUserData), {
      type: 'Conflict',
      message: /all 3 of its director slots are in use/,
    });
    assert.throws(
      () => joinSteps(zoneWith('border-0'), { role: 'director', machine: 'director-3' }, nodeUserData),
      {
        type: 'InvalidInput',
      },
    );
  });

  test('has etcd steps that a joining worker does not have', () => {
    const worker = joinSteps(
      zoneWith('border-0', 'director-0', 'worker-0'),
      { role: 'worker' },
      nodeUserData,
    );
    assert.deepEqual(
      worker.steps.filter(({ kind }) => kind === 'etcd-member' || kind === 'etcd-voter'),
      [],
    );
    assert.ok(worker.steps.flatMap(dependenciesOf).includes('machines/director-0/certificates'));
  });
});

test("the plan to remove a director lists its etcd members; a worker's lists none", () => {
  const entry = (machine: string): ManifestEntry => ({
    step: `machines/${machine}/instance`,
    kind: 'instance',
    owner: { environment: 'e', operation: 'o', step: 's', incarnation: 1, name: 'n' },
    plan: {},
    ref: { id: 'i-0123456789abcdef0' },
  });
  const request = { instanceId: 'i-0123456789abcdef0', force: false, last: false };
  const zone = zoneWith('border-0', 'director-0', 'director-1', 'worker-0', 'worker-1');
  const director = planMachineRemoval(zone, [entry('director-1')], { ...request, machine: 'director-1' });
  assert.deepEqual(
    director.members?.map(({ cluster, name }) => [cluster, name]),
    [
      ['kubernetes', 'director-1'],
      ['discovery', 'director-1'],
    ],
  );
  assert.equal(
    planMachineRemoval(zone, [entry('worker-1')], { ...request, machine: 'worker-1' }).members,
    undefined,
  );
});
