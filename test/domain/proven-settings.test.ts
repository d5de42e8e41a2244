/** A repair with `provenSettings` must launch the machine that it would have launched before the update. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { dependencyLayers, resolveOutputs } from '../../domain/plan.ts';
import { planJoin } from '../../domain/plans/node/join.ts';
import { planMachineReplacement } from '../../domain/plans/node/replace.ts';
import { planUpdate } from '../../domain/plans/zone/update.ts';
import { formerSettingsOfInstance, withSettings } from '../../domain/zone/layout/former-settings.ts';
import { instanceIdOfMachine } from '../../domain/zone/layout/pools.ts';
import {
  withForgottenEntries,
  withNotedEntry,
  withProvenMachine,
} from '../../domain/zone/layout/proven-settings.ts';
import { withUpgradedKubernetes } from '../../domain/zone/state/kubernetes-versions.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { zoneSpec } from './zone-fixtures.ts';

const AT = '2026-01-01T00:00:00.000Z';
const NEW_IMAGE = 'ami-0fedcba9876543210';
const { kubernetes, border } = zoneSpec();
const settingsWith = (instanceType, count = 1, pool = {}) => ({
  director: { instanceType, count, etcdVolume: {} },
  border: { ...border, instanceType, count: 1 },
  workers: [
    { instanceType, count: 1, dataVolume: {}, ...pool },
    { instanceType, count: 2, labels: { 'example.com/pool': 'b' }, ...pool },
  ],
});
const zone = (count = 1) => activeZone(settingsWith('t3.medium', count)).manifest;
const changed = (count = 1) =>
  zoneSpec({
    ...settingsWith('m6i.large', count, { tenancy: 'dedicated', instanceTypes: ['m5.large'] }),
    kubernetes: { ...kubernetes, hardened: true, apiServer: { 'event-ttl': '2h' } },
    monitoring: true,
  });
const updated = (manifest, spec = changed()) => ({ ...withSettings(manifest, { spec }), imageId: NEW_IMAGE });

const replacement = (manifest, machine, options = {}) =>
  planMachineReplacement(
    manifest,
    { machine, instanceId: instanceIdOfMachine(manifest, machine), force: false, ...options },
    nodeUserData,
  );
const repair = (manifest, machine) => replacement(manifest, machine, { provenSettings: true });

/** The instance and the certificates that a plan asks for. */
const launched = ({ join }) =>
  join.steps
    .filter(({ kind }) => ['instance', 'machine-certificates'].includes(kind))
    .map(({ plan }) => ({ ...plan, settingsOf: undefined }));

const emptied = (manifest, machine) =>
  withForgottenEntries(
    manifest,
    replacement(manifest, machine).remove.parts.map(({ step }) => step),
    AT,
  );

let launches = 0;
/** Records the steps of a join as an operation does, up to the health check. */
function joined(manifest, { join }, except = ['node-admission']) {
  const refs = new Map(Object.entries(join.uses));
  const id = `i-${String((launches += 1)).padStart(17, 'f')}`;
  const steps = dependencyLayers(join.steps, new Set(refs.keys())).flat();
  for (const { step, kind, name, plan } of steps.filter((one) => !except.includes(one.kind))) {
    const owner = { environment: join.environment, operation: 'repair', step, incarnation: 1, name };
    const entry = { step, kind, owner, plan: resolveOutputs(plan, refs) };
    refs.set(step, { id, networkInterfaceId: 'eni-1', privateIp: join.machine.privateIp });
    manifest = withNotedEntry(withNotedEntry(manifest, entry, AT), { ...entry, ref: refs.get(step) }, AT);
  }
  return manifest;
}

const replacedWith = (manifest, machine, plan) =>
  withProvenMachine(joined(emptied(manifest, machine), plan, []), machine);

for (const machine of ['border-0', 'director-0', 'worker-0']) {
  const before = zone();
  const expected = launched(replacement(before, machine));

  test(`the plan for ${machine} stays the same while it runs the recorded settings`, () => {
    assert.equal(repair(before, machine).hash, replacement(before, machine).hash);
  });

  test(`${machine} keeps its image, hardware and configuration while the recorded ones are untried`, () => {
    assert.notDeepEqual(launched(replacement(updated(before), machine)), expected);
    assert.deepEqual(launched(repair(updated(before), machine)), expected);
  });

  test(`the empty slot of ${machine} remembers them, whether the update comes first or last`, () => {
    const again = withSettings(emptied(updated(before), machine), {});
    for (const manifest of [again, updated(emptied(before, machine))])
      assert.deepEqual(launched(repair(manifest, machine)), expected);
  });

  test(`a new ${machine} that never came up proves nothing, even once it is deleted`, () => {
    const failed = joined(emptied(updated(before), machine), replacement(updated(before), machine));
    for (const manifest of [failed, emptied(failed, machine)])
      assert.deepEqual(launched(repair(withSettings(manifest, {}), machine)), expected);
  });

  test(`a new ${machine} that works proves the recorded settings`, () => {
    const after = replacedWith(updated(before), machine, replacement(updated(before), machine));
    assert.equal(after.unprovenSlots, undefined);
    assert.equal(repair(after, machine).hash, replacement(after, machine).hash);
  });

  test(`an update still replaces a repaired ${machine} whose configuration alone is outdated`, () => {
    const spec = { ...before.spec, monitoring: changed().monitoring };
    const recorded = withSettings(before, { spec });
    const after = replacedWith(recorded, machine, repair(recorded, machine));
    const former = formerSettingsOfInstance(after, instanceIdOfMachine(after, machine));
    assert.deepEqual(former.spec, before.spec);
    const replaces = (wanted) =>
      planUpdate(after, { spec: wanted, imageId: before.imageId }, nodeUserData).moves.some(
        ({ remove }) => remove?.machine === machine,
      );
    assert.deepEqual([replaces(spec), replaces(before.spec)], [true, false]);
  });
}

test('a director gets the recorded settings only once another director has worked with them', () => {
  const recorded = updated(zone(3), changed(3));
  const trying = joined(emptied(recorded, 'director-0'), replacement(recorded, 'director-0'));
  assert.equal(repair(trying, 'director-1').join.imageId, zone().imageId);
  assert.equal(repair(withProvenMachine(trying, 'director-0'), 'director-1').join.imageId, NEW_IMAGE);
});

test('a director that joined under a new name proves nothing before its health check', () => {
  const recorded = updated(
    activeZone({ director: { instanceType: 't3.medium', count: 1 } }).manifest,
    zoneSpec(),
  );
  const trying = joined(recorded, replacement(recorded, 'director-0'));
  const imageOfJoin = (manifest) =>
    planJoin(manifest, { role: 'director', provenSettings: true }, nodeUserData).imageId;
  assert.equal(imageOfJoin(trying), zone().imageId);
  assert.equal(imageOfJoin(withProvenMachine(trying, 'director-1')), NEW_IMAGE);
});

test('an admitted node proves the recorded settings for its own pool only', () => {
  const recorded = updated(zone());
  const after = joined(recorded, replacement(recorded, 'worker-1'), []);
  assert.deepEqual(
    ['worker-0', 'worker-2'].map((machine) => repair(after, machine).join.imageId),
    [zone().imageId, NEW_IMAGE],
  );
  const waiting = joined(recorded, replacement(recorded, 'worker-1'));
  assert.equal(repair(waiting, 'worker-2').join.imageId, zone().imageId);
});

test('a node that may keep its image has not tried the new one', () => {
  const recorded = { ...zone(), imageId: NEW_IMAGE, keptImages: [zone().imageId] };
  assert.equal(repair(recorded, 'worker-1').join.imageId, zone().imageId);
});

test('after a Kubernetes upgrade, a director never goes back, and an empty slot keeps its version', () => {
  const before = zone(3);
  const upgrade = { version: '1.99.0', image: before.spec.image, imageId: NEW_IMAGE };
  const after = withUpgradedKubernetes(emptied(before, 'worker-0'), upgrade);
  assert.equal(repair(after, 'director-1').join.imageId, NEW_IMAGE);
  assert.deepEqual(launched(repair(after, 'worker-0')), launched(replacement(before, 'worker-0')));
});

test('a border that was launched while the directors were down is proven by its late registration', () => {
  const recorded = updated(zone());
  const trying = joined(emptied(recorded, 'border-0'), replacement(recorded, 'border-0'));
  const entry = trying.made.find(({ step }) => step === 'machines/border-0/discovery');
  const deferred = withNotedEntry(trying, { ...entry, former: [] }, AT);
  assert.equal(repair(deferred, 'border-0').join.imageId, zone().imageId);
  assert.equal(repair(withNotedEntry(deferred, entry, AT), 'border-0').join.imageId, NEW_IMAGE);
});

test('the zone manifest forgets a slot that is removed', () => {
  const manifest = emptied(zone(), 'worker-0');
  const steps = manifest.made.map(({ step }) => step).filter((step) => step.startsWith('machines/worker-0/'));
  assert.deepEqual(Object.keys(manifest.unprovenSlots), ['worker-0']);
  assert.equal(withForgottenEntries(manifest, steps, AT).unprovenSlots, undefined);
});
