import assert from 'node:assert/strict';
import { test } from 'node:test';
import { planAdoption, type AdoptionInput, type ListedResource } from '../../domain/plans/zone/adopt.ts';
import {
  withManifestEntry,
  withoutManifestEntries,
  type ZoneManifest,
} from '../../domain/zone/state/zone-manifest.ts';
import { activeZone } from '../workflows/decisions/zones.ts';

const AT = '2026-01-02T00:00:00.000Z';
const manifest = activeZone().manifest ?? assert.fail('no manifest');
const listedOf = ({ made }: ZoneManifest): ListedResource[] =>
  made.flatMap(({ kind, ref, owner }) =>
    ref === undefined ? [] : [{ kind, id: ref.id, step: owner.step, operation: owner.operation }],
  );
const adoptionInput = (changes: Partial<AdoptionInput> = {}): AdoptionInput => ({
  manifest,
  holding: { holders: [] },
  listed: listedOf(manifest),
  watch: undefined,
  schedules: [],
  ...changes,
});
const watch = {
  zone: manifest.zone,
  environment: manifest.environment,
  bucket: 'store',
  approvedBy: 'alice',
  afterMs: 300_000,
  most: 3,
  createdAt: manifest.createdAt,
};

test('the adoption of an intact zone reports no problems', () => {
  const plan = planAdoption(adoptionInput({ watch }), false);
  assert.deepEqual([plan.lost, plan.halfMade, plan.missing, plan.strays], [[], [], [], []]);
  assert.deepEqual(plan.watch, watch);
});

test('the watch of an earlier zone of the same name is not restarted', () => {
  const earlier = { ...watch, createdAt: AT };
  assert.equal(planAdoption(adoptionInput({ watch: earlier }), false).watch, null);
});

test('an instance that is only in the manifest is missing, and one that is only in AWS is a stray', () => {
  const instance = manifest.made.find(({ step }) => step === 'machines/worker-0/instance');
  const id = instance?.ref?.id ?? assert.fail('no worker');
  const gone = planAdoption(
    adoptionInput({ listed: listedOf(manifest).filter((one) => one.id !== id) }),
    false,
  );
  assert.deepEqual(gone.missing, [
    { what: `worker-0 (${id})`, remedy: 'zonewright node replace zone03 worker-0' },
  ]);
  const unknown = withoutManifestEntries(manifest, ['machines/worker-0/instance'], AT);
  const plan = planAdoption(adoptionInput({ manifest: unknown }), false);
  assert.deepEqual(
    plan.strays.map((one) => [one.id, one.operation]),
    [[id, 'creation']],
  );
  const removing = planAdoption(adoptionInput({ manifest: unknown }), true);
  assert.notEqual(removing.hash, plan.hash, 'removing strays needs its own approval');
});

test('a host outside EC2 is not reported as missing', () => {
  const instance = manifest.made.find(({ step }) => step === 'machines/worker-0/instance');
  assert.ok(instance?.ref);
  const ref = { ...instance.ref, id: 'i-ffff0123456789ab' };
  const listed = listedOf(manifest).filter(({ step }) => step !== instance.step);
  const withHost = withManifestEntry(manifest, { ...instance, kind: 'host', ref }, AT);
  assert.deepEqual(planAdoption(adoptionInput({ manifest: withHost, listed }), false).missing, []);
});

test('a partly created machine is reported for removal, and its resources are not strays', () => {
  const instance = manifest.made.find(({ step }) => step === 'machines/worker-0/instance');
  assert.ok(instance);
  const { ref: _, ...begun } = instance;
  const step = 'machines/worker-5/instance';
  const owner = { ...begun.owner, step, operation: 'join-zone03-worker-5.1' };
  const half = withManifestEntry(manifest, { ...begun, step, owner }, AT);
  const late = { kind: 'instance' as const, id: 'i-0123', step, operation: owner.operation };
  const plan = planAdoption(adoptionInput({ manifest: half, listed: [...listedOf(manifest), late] }), true);
  assert.deepEqual(plan.halfMade, [{ what: 'worker-5', remedy: 'zonewright node remove zone03 worker-5' }]);
  assert.deepEqual(plan.strays, []);
});

test('an interrupted operation is reported with the way to finish its work', () => {
  const holder = { operation: 'roll-zone03-web.1', workflowId: 'roll-zone03-web', firstRunId: 'run' };
  const roll = { ...holder, type: 'RollingServiceUpdate', services: ['web'] };
  const { lost } = planAdoption(adoptionInput({ holding: { holders: [roll] } }), false);
  assert.deepEqual(lost, [
    {
      what: 'RollingServiceUpdate "roll-zone03-web"',
      remedy: 'the next roll continues from the current state: zonewright service show zone03 web',
    },
  ]);
  const half = { ...manifest, state: 'creating' as const };
  const create = { ...holder, type: 'CreateZone' };
  const plan = planAdoption(adoptionInput({ manifest: half, holding: { holders: [create] }, watch }), false);
  assert.match(plan.lost[0]?.remedy ?? '', /zone destroy zone03/);
  assert.equal(plan.watch, null);
});
