/** UpdateZone with settings under which a new director does not come up. */
import assert from 'node:assert/strict';
import { existingZoneSpecSchema } from '../../../domain/zone/spec/spec.ts';
import { withKubernetesVersion } from '../../../domain/zone/state/kubernetes-versions.ts';
import { withSettings } from '../../../domain/zone/layout/former-settings.ts';
import { planUpdate } from '../../../domain/plans/zone/update.ts';
import { serializePlanSplittingUserData } from '../../../domain/store/plan.ts';
import { planMachineReplacement } from '../../../domain/plans/node/replace.ts';
import { nodeUserData } from '../../../machine/node-user-data.ts';
import { zoneSpec } from '../../domain/zone-fixtures.ts';
import { DEFAULT_REPLY, fails, inSequence } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import { IMAGE_OF_1_36 } from './recovery-responses.ts';
import { activeZone } from './zones.ts';

const INSTANCE = 'machines/director-0/instance';
const CERTIFICATES = 'machines/director-0/certificates';
const NEW_IMAGE = 'ami-0fedcba9876543210';
const director = { instanceType: 't3.medium', count: 1, etcdVolume: {} };
const kubernetes = { ...zoneSpec().kubernetes, version: '1.35.2', apiServer: { 'event-ttl': '2h' } };
const good = { director, kubernetes, workers: [{ instanceType: 't3.medium', count: 1 }] };
const mistake = { kubernetes: { ...kubernetes, apiServer: { 'feature-gates': ['Nonsense=true'] } } };
const world = activeZone(good);
const { imageId } = world.manifest;
const spec = zoneSpec({ ...good, ...mistake });

const NOT_READY = {
  isReady: false,
  detail: 'kube-apiserver exits with: unrecognized feature gate: Nonsense',
};
/** The API servers of the first machines never answer. Each machine's report is read once, after its wait has run out. */
function failingLaunches(count, report = NOT_READY) {
  // A sweep runs a case many times, so each run counts its own calls.
  const reportsIn = ({ calls }) => calls.filter((call) => call === 'machine.report').length;
  return {
    'apiserver.ready': (_input, cloud) => (reportsIn(cloud) < count ? fails('NotYet') : DEFAULT_REPLY),
    'machine.report': report,
  };
}

const planOfDirector = ({ things }) => things.find(({ owner }) => owner.step === INSTANCE).plan;
const stored = (value) => JSON.parse(JSON.stringify(value));

/** The director is the one that `node replace` would have launched before the update, and the old zone file plans nothing. */
function assertAsBefore({ cloud: { world: after } }) {
  const old = { machine: 'director-0', instanceId: world.idOf(INSTANCE), force: false };
  const { steps } = planMachineReplacement(world.manifest, old, nodeUserData).join;
  const { text } = serializePlanSplittingUserData(steps, { bucket: 'store', operation: '' });
  const essentials = (plan) => [plan.imageId, plan.instanceType, plan.userData.sha256];
  const expected = JSON.parse(text).find(({ step }) => step === INSTANCE).plan;
  assert.deepEqual(essentials(planOfDirector(after)), essentials(expected));
  assert.equal(planOfDirector(after).volumeId, world.idOf('machines/director-0/etcd-volume'));
  assert.equal(after.things.filter(({ owner }) => owner.step === INSTANCE).length, 1);
  assert.equal(after.manifest.made.find(({ step }) => step === INSTANCE).ref.id, after.idOf(INSTANCE));
  assertRecorded(after.manifest, world.manifest);
}

function assertRecorded(manifest, before) {
  assert.deepEqual(stored([manifest.spec, manifest.imageId]), stored([before.spec, before.imageId]));
  assert.deepEqual(planUpdate(manifest, before, nodeUserData).moves, []);
}

const WENT_BACK = /\ndirector-0 runs with its previous settings again.* The Kubernetes API is available/;
const goesBack = () => ({
  answers: failingLaunches(1),
  then: 'GateFailed',
  message: WENT_BACK,
  left: ['folder'],
  check: assertAsBefore,
});

decisionTable({ type: 'UpdateZone', world, input: { spec, imageId }, isAlone: true }, [
  {
    when: 'the only director comes up with new settings',
    then: 'done',
    left: ['folder'],
    check: ({ cloud }) => assert.deepEqual(cloud.world.manifest.spec, spec),
  },
  {
    ...goesBack(),
    when: 'its API server does not start, and the update asks nothing',
    message: new RegExp(`^The new director-0 did not come up: ${NOT_READY.detail}.*${WENT_BACK.source}`),
  },
  {
    when: 'a long trial of a newer etcd delays its API server, and the machine is kept',
    answers: failingLaunches(1, { isReady: false, needsMs: 240_000 }),
    then: 'done',
    left: ['folder'],
    check: ({ cloud }) => assert.deepEqual(cloud.world.manifest.spec, spec),
  },
  { ...goesBack(), when: 'the user aborts while it does not start', aborted: 'apiserver.ready' },
  { ...goesBack(), when: 'the user aborts while the update goes back', aborted: 'machine.report' },
  {
    ...goesBack(),
    when: 'the user pauses while it does not start',
    paused: 'apiserver.ready',
    check: (run) => assert.equal(run.worldWhilePaused, undefined),
  },
  ...[
    `instance.delete ${INSTANCE}`,
    `instance.create ${INSTANCE}`,
    'manifest.forget',
    'manifest.specify',
  ].flatMap((call) =>
    ['before its effect', 'after its effect'].map((when) => ({
      ...goesBack(),
      when: `${call} fails ${when} on the way back`,
      faults: [{ call, nth: 2, when }],
      check: (run) => (assertAsBefore(run), assert.equal(run.cloud.struck.length, 1)),
    })),
  ),
  {
    ...goesBack(),
    when: 'EC2 refuses the new instance type',
    input: { spec: zoneSpec({ ...good, director: { ...director, instanceType: 'm6i.large' } }) },
    answers: { 'instance.create': inSequence(...Array(3).fill(fails('CloudRefused')), DEFAULT_REPLY) },
    then: 'CloudRefused',
  },
  {
    ...goesBack(),
    when: 'the new image never asks for certificates',
    input: { spec: world.manifest.spec, imageId: NEW_IMAGE },
    answers: { [`machine-certificates.create ${CERTIFICATES}`]: inSequence(fails('GaveUp'), DEFAULT_REPLY) },
    then: 'GaveUp',
  },
  {
    ...goesBack(),
    when: 'the new Kubernetes version does not start, which leaves the zone on its version',
    input: { spec: withKubernetesVersion(world.manifest.spec, '1.36.3'), imageId: IMAGE_OF_1_36 },
  },
  {
    when: 'the user aborts while the new Kubernetes version starts, which is then recorded',
    input: { spec: withKubernetesVersion(world.manifest.spec, '1.36.3'), imageId: IMAGE_OF_1_36 },
    aborted: 'apiserver.ready',
    then: 'Aborted',
    message: /To finish the upgrade to 1\.36\.3/,
    left: ['folder'],
    check: ({ cloud }) => assert.equal(cloud.world.manifest.spec.kubernetes.version, '1.36.3'),
  },
  {
    when: 'the previous image no longer starts on the volume, and the new one does with the previous settings',
    input: { imageId: NEW_IMAGE },
    answers: failingLaunches(2),
    then: 'GateFailed',
    message: /previous settings on the new image again/,
    left: ['folder'],
    check: ({ cloud: { world: after } }) => {
      assert.deepEqual([planOfDirector(after).imageId, after.manifest.imageId], [NEW_IMAGE, NEW_IMAGE]);
      assert.deepEqual(stored(after.manifest.spec), stored(world.manifest.spec));
    },
  },
  {
    ...goesBack(),
    when: 'the previous settings do not start either, and that machine stays',
    answers: failingLaunches(2),
    message:
      /did not come up with its previous settings either.*\nThe zone has no Kubernetes API.*etcd restore/,
  },
  {
    when: 'only the border cannot reach the new director',
    answers: { 'apiserver.ready': inSequence(fails('CloudRefused'), DEFAULT_REPLY) },
    then: 'done',
    left: ['folder'],
    check: ({ cloud }) => assert.deepEqual(cloud.world.manifest.spec, spec),
  },
  {
    when: 'the user wants to keep what fails',
    input: { onFailure: 'keep' },
    answers: failingLaunches(1),
    then: 'GaveUp',
    left: ['folder'],
    check: ({ cloud }) => assert.deepEqual(cloud.world.manifest.spec, spec),
  },
  {
    when: 'the user aborts before the old director is deleted',
    aborted: 'etcd.spares',
    then: 'Aborted',
    left: ['folder'],
    check: ({ cloud }) => assertRecorded(cloud.world.manifest, world.manifest),
  },
  {
    when: 'the file also changes tags, which stay, and turns on hardening and encryption',
    input: {
      spec: zoneSpec({
        ...good,
        tags: { team: 'a' },
        kubernetes: { ...mistake.kubernetes, hardened: true, encryptSecrets: true },
      }),
    },
    answers: failingLaunches(1),
    then: 'GateFailed',
    message: WENT_BACK,
    left: ['folder', 'pki/secrets-encryption'],
    check: ({ cloud: { world: after } }) => {
      const { tags, kubernetes: now } = existingZoneSpecSchema.parse(after.manifest.spec);
      assert.deepEqual(tags, { team: 'a' });
      assert.deepEqual(now, { ...kubernetes, hardened: false, encryptSecrets: true });
    },
  },
]);

const interrupted = world.copy();
const larger = zoneSpec({ ...good, ...mistake, director: { ...director, instanceType: 'm6i.large' } });
interrupted.manifest = withSettings(world.manifest, { spec: larger });

decisionTable({ type: 'UpdateZone', world: interrupted, input: { spec: larger, imageId }, isAlone: true }, [
  {
    ...goesBack(),
    when: 'an earlier update has recorded the mistake, and the director still runs the previous settings',
    check: ({ cloud: { world: after } }) => {
      assert.equal(planOfDirector(after).instanceType, 't3.medium');
      assert.deepEqual(after.manifest.spec.kubernetes, kubernetes);
      assert.deepEqual(planUpdate(after.manifest, world.manifest, nodeUserData).moves, []);
    },
  },
]);

for (const [kind, others, change] of [
  ['without an etcd volume', { count: 1 }, {}],
  ['of three', { count: 3 }, { gone: 'some' }],
  ['of three with etcd volumes', { count: 3, etcdVolume: {} }, {}],
] as const) {
  const settings = { ...good, director: { instanceType: 't3.medium', ...others } };
  const zone = activeZone(settings);
  const input = { spec: zoneSpec({ ...settings, ...mistake }), imageId };
  const failing = {
    answers: { 'apiserver.ready': ({ address }) => (address ? fails('NotYet') : DEFAULT_REPLY) },
    then: 'GaveUp',
    left: ['folder'],
  };
  decisionTable({ type: 'UpdateZone', world: zone, input, isAlone: true }, [
    {
      ...failing,
      ...change,
      when: `a new director ${kind} does not come up, and repairs must not use its settings`,
      asks: { 'failure-1': 'roll-back' },
      check: ({ cloud }) => assert.deepEqual(stored(cloud.world.manifest.spec), stored(zone.manifest.spec)),
    },
  ]);
}

const three = { ...good, director: { ...director, count: 3 } };

decisionTable(
  {
    type: 'UpdateZone',
    world: activeZone(three),
    input: { spec: zoneSpec({ ...three, ...mistake }), imageId },
  },
  [
    {
      when: 'the user aborts after the first new director has worked, whose settings stay',
      aborted: 'instance.create machines/director-1/instance',
      then: 'Aborted',
      left: ['folder'],
      check: ({ cloud }) => assert.deepEqual(cloud.world.manifest.spec.kubernetes, mistake.kubernetes),
    },
  ],
);
