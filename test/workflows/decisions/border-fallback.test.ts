/** Operations that replace the only border, or a missing one, with a machine that may not come up. */
import assert from 'node:assert/strict';
import { planMachineReplacement } from '../../../domain/plans/node/replace.ts';
import { planUpdate } from '../../../domain/plans/zone/update.ts';
import { formerSettingsOfInstance, withSettings } from '../../../domain/zone/layout/former-settings.ts';
import { withForgottenEntries } from '../../../domain/zone/layout/proven-settings.ts';
import { withKubernetesVersion } from '../../../domain/zone/state/kubernetes-versions.ts';
import { sha256Hex } from '../../../domain/hash.ts';
import { nodeUserData } from '../../../machine/node-user-data.ts';
import { zoneFacts, zoneSpec } from '../../domain/zone-fixtures.ts';
import { DEFAULT_REPLY, fails } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import { IMAGE_OF_1_36 } from './recovery-responses.ts';
import { activeZone } from './zones.ts';

const BAD = 'ami-0fedcba9876543210';
const GOOD = zoneFacts().imageId;
const INSTANCE = 'machines/border-0/instance';
const NODE = 'machines/worker-0/node';
const CERTIFICATES = 'machine-certificates.create machines/border-0/certificates';
const settings = {
  director: { instanceType: 't3.medium', count: 1, etcdVolume: {} },
  border: { ...zoneSpec().border, count: 1, loadBalancer: true },
  kubernetes: { ...zoneSpec().kubernetes, version: '1.35.2' },
  workers: [{ instanceType: 't3.medium', count: 1, dataVolume: {} }],
};
const world = activeZone(settings);
const { spec } = world.manifest;
const monitored = zoneSpec({ ...settings, monitoring: true });

const planOf = ({ things }, step = INSTANCE) => things.find(({ owner }) => owner.step === step)?.plan;
const entryOf = ({ manifest }, wanted) => manifest.made.find(({ step }) => step === wanted);
const replacement = (zone, machine = 'border-0') =>
  planMachineReplacement(
    zone.manifest,
    { machine, instanceId: zone.idOf(`machines/${machine}/instance`), force: false },
    nodeUserData,
  );
const USER_DATA = sha256Hex(
  replacement(world).join.steps.find(({ step }) => step === INSTANCE).plan.userData,
);
const isAsBefore = (plan) => plan.imageId === GOOD && (plan.userData.sha256 ?? USER_DATA) === USER_DATA;

/** Only a border with the first image and configuration gets past this call. */
const failsUnlessAsBefore =
  (reply = fails('NotYet')) =>
  (_, cloud) =>
    isAsBefore(planOf(cloud.world)) ? DEFAULT_REPLY : reply;
const neverBoots = { [CERTIFICATES]: failsUnlessAsBefore() };

const registeredBorders = ({ things }) =>
  things
    .filter(({ owner }) => owner.step === 'machines/border-0/discovery')
    .map(({ plan }) => plan.instanceId);

/** @param registered the instances that service discovery has as border-0 */
function assertServes(after, registered = registeredBorders(after)) {
  assert.equal(after.things.filter(({ owner }) => owner.step === INSTANCE).length, 1);
  assert.deepEqual(registered, [after.idOf(INSTANCE)]);
  const traffic = ({ manifest }) =>
    manifest.made.flatMap(({ kind, step, plan }) =>
      kind === 'load-balancer'
        ? plan.targets
        : kind === 'dns-records' && !step.startsWith('machines/')
          ? plan.records.map(({ name }) => name)
          : [],
    );
  assert.deepEqual(traffic(after).toSorted(), traffic(world).toSorted());
  assert.equal(after.manifest.unprovenSlots, undefined);
}

function assertWentBack({ cloud: { world: after } }) {
  assert.ok(isAsBefore(planOf(after)));
  assertServes(after);
}

const outdated = (after, request) =>
  planUpdate(after.manifest, request, nodeUserData).moves.map(({ remove }) => remove.machine);

const WENT_BACK = new RegExp(`\nborder-0 runs with its previous settings and image \\(${GOOD}\\) again`);
const goesBack = {
  answers: neverBoots,
  then: 'GaveUp',
  message: WENT_BACK,
  left: ['folder'],
  check: assertWentBack,
};

/** The minutes until the deadline of the wait that matches. */
async function minutesOfWait(run, pattern) {
  const { since, until } = (await run.explained())
    .flatMap(({ waits }) => waits)
    .find(({ what }) => pattern.test(what));
  return Math.round((Date.parse(until) - Date.parse(since)) / 60_000);
}

decisionTable({ type: 'UpdateZone', world, input: { spec, imageId: BAD }, isAlone: true }, [
  {
    when: 'the only border comes up on a new image',
    then: 'done',
    left: ['folder', NODE],
    check: ({ cloud }) => (assertServes(cloud.world), assert.equal(planOf(cloud.world).imageId, BAD)),
  },
  {
    ...goesBack,
    when: 'the new image works on the director, but the border never asks for certificates',
    message: new RegExp(`${WENT_BACK.source}.*previous zone file, with "image: { id: ${GOOD} }"`),
    check: async (run) => {
      assertWentBack(run);
      assert.equal(await minutesOfWait(run, /border-0\/certificates/), 10);
      assert.equal(run.cloud.calls.filter((call) => call === `instance.create ${INSTANCE}`).length, 2);
      assert.deepEqual(outdated(run.cloud.world, { spec, imageId: GOOD }), ['director-0']);
      assert.deepEqual(outdated(run.cloud.world, { spec, imageId: BAD }), ['border-0', 'worker-0']);
    },
  },
  {
    ...goesBack,
    when: 'its Temporal worker never connects',
    answers: { 'cluster.watch': failsUnlessAsBefore() },
  },
  {
    ...goesBack,
    when: 'its router never loads the routes',
    answers: { 'discovery.loaded': failsUnlessAsBefore() },
  },
  {
    ...goesBack,
    when: 'the previous image is of a release that lacks the activity of the first check',
    answers: { ...neverBoots, 'cluster.watch': fails('GateFailed') },
  },
  { ...goesBack, when: 'the user aborts while the border does not come up', aborted: CERTIFICATES },
  {
    ...goesBack,
    when: 'the border does not come up during a Kubernetes upgrade, which stays recorded',
    input: { spec: withKubernetesVersion(spec, '1.36.3'), imageId: IMAGE_OF_1_36 },
    message: new RegExp(`${WENT_BACK.source}.*To finish the upgrade to 1\\.36\\.3`),
    check: (run) => {
      const { manifest } = run.cloud.world;
      assertWentBack(run);
      assert.deepEqual([manifest.imageId, manifest.spec.kubernetes.version], [IMAGE_OF_1_36, '1.36.3']);
    },
  },
  {
    ...goesBack,
    when: 'the border does not come up with new settings, and gets the certificates of its previous ones',
    input: { spec: monitored, imageId: GOOD },
    check: (run) => {
      const after = run.cloud.world;
      assertWentBack(run);
      assert.deepEqual(formerSettingsOfInstance(after.manifest, after.idOf(INSTANCE)).spec, spec);
    },
  },
  {
    ...goesBack,
    when: 'only the border needed the new image, which the zone manifest then forgets',
    input: { keptImages: [GOOD] },
    left: [],
    check: (run) => (assertWentBack(run), assert.equal(run.cloud.world.manifest.imageId, GOOD)),
  },
  {
    when: 'the previous image does not come up either',
    answers: { 'discovery.loaded': fails('NotYet') },
    then: 'GaveUp',
    message: /previous settings either.*\nborder-0 serves no requests\. Run "zonewright zone update"/,
    left: ['folder'],
    check: ({ cloud }) => assert.equal(planOf(cloud.world).imageId, GOOD),
  },
]);

/** What a failed replacement leaves. The old border's registration stays. */
function withoutMachine(zone, machine) {
  const steps = replacement(zone, machine)
    .remove.parts.filter(({ kind }) => kind !== 'discovery-member')
    .map(({ step }) => step);
  const copy = zone.copy();
  copy.things = copy.things.filter(({ owner }) => !steps.includes(owner.step));
  const made = copy.manifest.made.map((entry) =>
    entry.kind === 'load-balancer' && machine === 'border-0'
      ? { ...entry, plan: { ...entry.plan, targets: [] } }
      : entry,
  );
  copy.manifest = withForgottenEntries({ ...copy.manifest, made }, steps, copy.manifest.updatedAt);
  return { zone: copy, steps: steps.toSorted() };
}

const recorded = world.copy();
recorded.manifest = { ...withSettings(world.manifest, { spec: monitored }), imageId: BAD };
const missing = withoutMachine(recorded, 'border-0');
const left = [...missing.steps, 'folder'].toSorted();
const ofEarlierRelease = missing.zone.copy();
ofEarlierRelease.manifest = { ...missing.zone.manifest, unprovenSlots: undefined };
const larger = { ...settings, director: { ...settings.director, instanceType: 'm6i.large' } };

function assertBorderCameFirst({ cloud }) {
  const first = (pattern) => cloud.calls.findIndex((call) => pattern.test(call));
  const border = first(/^instance\.create machines\/border-0/);
  assert.ok(border >= 0 && border < first(/^(etcd|backup|snapshot)/), cloud.calls.join('\n'));
  assert.equal(cloud.calls.filter((call) => call === `instance.create ${INSTANCE}`).length, 1);
  assertServes(cloud.world);
}

decisionTable(
  {
    type: 'UpdateZone',
    world: ofEarlierRelease,
    input: { spec: zoneSpec(larger), imageId: GOOD },
    isAlone: true,
  },
  [
    {
      when: 'an earlier release has left no border and bad settings, and the file has the previous ones',
      answers: {
        [CERTIFICATES]: (input, cloud) => {
          // The signing activity accepts only what the zone manifest says about the instance.
          const known = formerSettingsOfInstance(cloud.world.manifest, input.plan.instanceId);
          return known && !known.spec.monitoring
            ? failsUnlessAsBefore()(input, cloud)
            : fails('ForeignResource');
        },
      },
      then: 'done',
      left,
      check: (run) => {
        assertBorderCameFirst(run);
        assert.deepEqual(outdated(run.cloud.world, { spec: zoneSpec(larger), imageId: GOOD }), []);
      },
    },
    {
      when: 'the border is missing, and the load balancer gets another port',
      input: { spec: zoneSpec({ ...larger, border: { ...settings.border, publicPorts: [80, 6379] } }) },
      then: 'done',
      left,
      check: assertBorderCameFirst,
    },
    {
      when: 'the border is missing before a Kubernetes upgrade',
      input: { spec: withKubernetesVersion(monitored, '1.36.3'), imageId: IMAGE_OF_1_36 },
      then: 'done',
      left: [...left, NODE],
      check: assertBorderCameFirst,
    },
    {
      when: 'the missing border does not come up, and no other settings are known',
      input: { imageId: BAD },
      answers: neverBoots,
      then: 'GaveUp',
      message: /\nborder-0 serves no requests\. Run "zonewright zone update" with a corrected/,
    },
  ],
);

decisionTable(
  { type: 'UpdateZone', world: missing.zone, input: { spec: monitored, imageId: BAD }, isAlone: true },
  [
    {
      ...goesBack,
      when: 'the missing border does not come up, and its slot knows what worked',
      left: missing.steps,
    },
  ],
);

const both = withoutMachine(withoutMachine(world, 'border-0').zone, 'director-0');
const hasDirector = (cloud) => planOf(cloud.world, 'machines/director-0/instance') !== undefined;

decisionTable({ type: 'UpdateZone', world: both.zone, input: { spec, imageId: GOOD }, isAlone: true }, [
  {
    when: 'the only director is missing too, so that the border is registered after it',
    answers: { 'discovery.loaded': (_, cloud) => (hasDirector(cloud) ? DEFAULT_REPLY : fails('NotYet')) },
    then: 'done',
    left: [...missing.steps, ...both.steps].toSorted(),
    check: ({ cloud: { world: after, calls } }) => {
      assert.equal(
        calls.find((call) => call.startsWith('instance.create')),
        `instance.create ${INSTANCE}`,
      );
      const { plan, former } = entryOf(after, 'machines/border-0/discovery');
      assert.deepEqual([plan.instanceId, former], [after.idOf(INSTANCE), undefined]);
      assert.equal(after.manifest.unprovenSlots, undefined);
    },
  },
]);

const target = (machine) => ({ machine, instanceId: world.idOf(`machines/${machine}/instance`) });

decisionTable({ type: 'NodeReplace', world: recorded, input: target('border-0') }, [
  { ...goesBack, when: 'the recorded settings are untried, and the border does not come up', left: [] },
  {
    when: 'a repair asks for the settings that have worked',
    input: { provenSettings: true },
    answers: neverBoots,
    then: 'done',
    check: assertWentBack,
  },
  {
    when: 'the recorded settings are untried, and the director does not come up',
    input: target('director-0'),
    answers: {
      'machine-certificates.create': (_, cloud) =>
        planOf(cloud.world, 'machines/director-0/instance').imageId === GOOD
          ? DEFAULT_REPLY
          : fails('NotYet'),
    },
    then: 'GaveUp',
    message: /\ndirector-0 runs with its previous settings and image .* The Kubernetes API is available/,
    check: ({ cloud }) => assert.equal(planOf(cloud.world, 'machines/director-0/instance').imageId, GOOD),
  },
]);

const withDeadBorder = recorded.copy();
withDeadBorder.terminated = [world.idOf(INSTANCE)];
/** The instances that a restore registers as border-0 in the new director's discovery etcd, which starts empty. */
const restoredBorders = new Set();

decisionTable(
  { type: 'EtcdRestore', world: withDeadBorder, input: { backup: 'latest', recover: true }, isAlone: true },
  [
    {
      when: 'the dead border has worked only with earlier settings',
      answers: {
        'etcd.restored': () => {
          restoredBorders.clear();
          return DEFAULT_REPLY;
        },
        'restored.add': ({ plans }) => {
          for (const { machine, instanceId, withheld } of plans)
            if (machine === 'border-0' && !withheld) restoredBorders.add(instanceId);
        },
      },
      then: 'done',
      left: [
        'folder',
        ...['certificates', 'etcd-volume', 'instance', 'interface'].map(
          (step) => `machines/director-1/${step}`,
        ),
      ],
      gone: 'some',
      check: ({ cloud: { world: after } }) => {
        assertServes(after, [...restoredBorders]);
        assert.notEqual(after.idOf(INSTANCE), world.idOf(INSTANCE));
        assert.equal(planOf(after).imageId, GOOD);
        assert.deepEqual(formerSettingsOfInstance(after.manifest, after.idOf(INSTANCE)).spec, spec);
      },
    },
  ],
);

const proxy = { address: 'proxy.example.com:7234', namespace: 'dev' };
const opensPort = (after, port) =>
  entryOf(after, 'network/security-group-rules-border').plan.egress.some(({ toPort }) => toPort === port);

decisionTable({ type: 'MigrateZone', world, input: { imageId: BAD, temporal: proxy } }, [
  {
    ...goesBack,
    when: 'the border does not come up, and the zone gets its previous image and zone proxy back',
    left: [],
    check: (run) => {
      const after = run.cloud.world;
      const { temporal } = zoneFacts();
      assertWentBack(run);
      assert.deepEqual([after.manifest.imageId, after.manifest.facts.temporal], [GOOD, temporal]);
      assert.ok(opensPort(after, Number(temporal.address.split(':')[1])));
    },
  },
  {
    when: 'the new image is bad and the previous zone proxy is gone',
    answers: {
      'cluster.watch': (_, cloud) =>
        planOf(cloud.world).imageId === GOOD && !isAsBefore(planOf(cloud.world))
          ? DEFAULT_REPLY
          : fails('NotYet'),
    },
    then: 'GaveUp',
    message: /previous image .*, connected to proxy\.example\.com:7234/,
    check: ({ cloud: { world: after } }) => {
      assertServes(after);
      assert.deepEqual([after.manifest.imageId, after.manifest.facts.temporal], [GOOD, proxy]);
    },
  },
]);
