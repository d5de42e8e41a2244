/** EtcdRestore on zones that have several directors, or have lost directors and borders. */
import assert from 'node:assert/strict';
import type { StartInput } from '../../../domain/operations.ts';
import { planMachineReplacement } from '../../../domain/plans/node/replace.ts';
import { planUpdate } from '../../../domain/plans/zone/update.ts';
import type { ZoneSpecInput } from '../../../domain/zone/spec/spec.ts';
import { nodeUserData } from '../../../machine/node-user-data.ts';
import { DEFAULT_REPLY, fails, type Script } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import { NO_ANSWER, type Run } from './run.ts';
import type { World } from './world.ts';
import { activeZone } from './zones.ts';

const zoneOf = (count: 1 | 3 | 5, more: Partial<ZoneSpecInput['director']> = {}) =>
  activeZone({ director: { instanceType: 't3.medium', count, ...more } });

/** Returns a copy of the world in which the resources of these steps no longer exist. */
function losing(world: World, ...steps: string[]): World {
  const copy = world.copy();
  copy.things = world.things.filter(({ owner }) => !steps.includes(owner.step));
  return copy;
}

const instances = (...machines: string[]) => machines.map((machine) => `machines/${machine}/instance`);
const DIRECTORS = ['director-0', 'director-1', 'director-2'];
/** The resources that a director has only if it joined an existing etcd. */
const memberships = (...slots: number[]) =>
  slots.flatMap((slot) =>
    ['member-discovery', 'member-kubernetes', 'voter-discovery', 'voter-kubernetes'].map(
      (name) => `machines/director-${slot}/etcd-${name}`,
    ),
  );
const SAFETY_BACKUP = 'folder';
const input = { backup: 'nightly', recover: true };
const type = 'EtcdRestore';

/** Asserts that nothing of the old directors is left, and that `zone update` has nothing to do. */
function assertRebuilt({ cloud: { world } }: Run): void {
  const { manifest = assert.fail(), things } = world;
  const old = things.filter(
    ({ owner, kind }) =>
      owner.step.startsWith('machines/director-') &&
      owner.operation === 'creation' &&
      kind !== 'network-interface',
  );
  assert.deepEqual(old, []);
  assert.deepEqual(planUpdate(manifest, manifest, nodeUserData).moves, []);
  assert.ok(manifest.made.every(({ former }) => former === undefined));
}

const assertOrder = ({ cloud: { changes } }: Run, ...calls: string[]) =>
  assert.deepEqual(
    changes.filter((call) => calls.includes(call)),
    calls,
  );

/** Returns the inputs of the child operations that were started, once they have ended. */
async function takeChildren(run: Run): Promise<StartInput<'NodeReplace'>[]> {
  const { events } = await run.handle.fetchHistory();
  const started = (events ?? []).flatMap(
    (one) => one.startChildWorkflowExecutionInitiatedEventAttributes ?? [],
  );
  for (const { workflowId } of started) await run.waitForChild(workflowId ?? '');
  return started.map(({ input: given }) =>
    JSON.parse(Buffer.from(given?.payloads?.[0]?.data ?? []).toString()),
  );
}

/**
 * Keeps a child NodeReplace from changing the world before the case has been checked. It also frees the child's id at
 * once, which matters in a sweep: the test server stops skipping time for a while when a child's id is in use.
 */
const CHILD_FAILS: Script = {
  'plan.make': (request) => (request.type === 'NodeReplace' ? fails('Conflict') : DEFAULT_REPLY),
};

const three = zoneOf(3);
decisionTable({ type, world: three, input }, [
  {
    when: 'three directors are running',
    answers: CHILD_FAILS,
    then: 'done',
    left: [SAFETY_BACKUP, ...memberships(0, 1)],
    check: (run) => {
      assertRebuilt(run);
      assertOrder(
        run,
        'etcd.prove',
        'instance.delete machines/director-2/instance',
        'instance.create machines/director-2/instance',
        'snapshot-copy.create machines/director-2/snapshot',
        'etcd.restored',
        'instance.delete machines/director-1/instance',
        'etcd-member.create machines/director-0/etcd-member-kubernetes',
      );
    },
  },
  {
    when: 'the snapshot is missing',
    answers: { 'restore.check': fails('InvalidInput', 'its snapshot is missing') },
    then: 'InvalidInput',
    message: /its snapshot is missing/,
    changes: [],
  },
  {
    when: 'a key cannot be opened',
    answers: { 'keys.ready': fails('GateFailed') },
    then: 'GateFailed',
    changes: [],
  },
  {
    when: 'the old etcd needs the displaced director and the user aborts',
    answers: { 'etcd.spares': fails('GateFailed') },
    asks: { 'no-way-back': 'abort' },
    then: 'Declined',
  },
  {
    when: 'a join fails after the old directors are deleted',
    answers: { 'etcd-voter.create machines/director-1/etcd-voter-kubernetes': fails('GateFailed') },
    asks: { 'failure-1': 'roll-back' },
    then: 'GateFailed',
    message: /director-0 has joined, and that is not undone/,
    gone: three.stepsBelow('machines/director-1/'),
    left: [SAFETY_BACKUP, ...memberships(0)],
    check: async (run) => {
      assert.deepEqual(await takeChildren(run), []);
      const { manifest, things } = run.cloud.world;
      const recorded = manifest?.made.find(({ step }) => step === 'machines/director-2/instance');
      assert.ok(things.some(({ ref }) => ref.id === recorded?.ref?.id));
    },
  },
]);

decisionTable({ type, world: zoneOf(5, { etcdVolume: {} }), input }, [
  {
    when: 'five directors with etcd volumes are running',
    answers: CHILD_FAILS,
    then: 'done',
    left: [SAFETY_BACKUP, ...memberships(0, 1, 2, 3)],
    check: assertRebuilt,
  },
]);

const stopped = three.copy();
stopped.off = instances(...DIRECTORS).map((step) => three.idOf(step));
decisionTable({ type, world: stopped, input }, [
  {
    when: 'all directors are stopped and the user aborts',
    asks: { 'no-safety-backup': 'abort' },
    then: 'Declined',
    changes: ['recovery.pin'],
  },
  {
    when: 'all directors are stopped and the user restores anyway',
    asks: { 'no-safety-backup': 'restore' },
    then: 'done',
    left: memberships(0, 1),
    check: assertRebuilt,
  },
]);

decisionTable({ type, world: stopped, input }, [
  {
    when: 'it is aborted when only the restored etcd works, and keeps that',
    asks: { 'no-safety-backup': 'restore', 'failure-1': NO_ANSWER },
    aborted: 'components.ready',
    then: 'Aborted',
    message: /the old one was not responding.*kept/,
    left: ['machines/director-2/snapshot'],
  },
]);

const outage = activeZone({
  director: three.manifest.spec.director,
  workers: [{ instanceType: 't3.medium', count: 2 }],
});
outage.off = instances('director-1', 'worker-1').map((step) => outage.idOf(step));
decisionTable({ type, world: outage, input, isAlone: true }, [
  {
    when: 'an availability zone is down',
    answers: { 'instance.create machines/director-1/instance': fails('CloudRefused', 'no capacity') },
    then: 'done',
    gone: three.stepsBelow('machines/director-1/'),
    left: [SAFETY_BACKUP, ...memberships(0)],
    check: async (run) => {
      const { result } = await run.end();
      assert.deepEqual(result.down, ['worker-1', 'director-1']);
      assert.match(result.problems.join(), /cannot join director-1: .*no capacity/);
    },
  },
]);

const lost = instances('border-0', ...DIRECTORS);
decisionTable({ type, world: losing(zoneOf(3, { etcdVolume: {} }), ...lost), input }, [
  {
    when: 'the directors and the border are terminated, and the etcd volumes survive',
    then: 'done',
    left: [...lost, ...memberships(0, 1)].toSorted(),
    check: (run) => {
      assertRebuilt(run);
      assert.ok(!run.cloud.calls.includes('etcd.answers'));
      assertOrder(
        run,
        'instance.create machines/border-0/instance',
        'instance.create machines/director-2/instance',
      );
    },
  },
]);

const empty = losing(three, ...three.stepsBelow('machines/director-'));
empty.manifest &&= {
  ...empty.manifest,
  made: empty.manifest.made.filter(({ step }) => !step.startsWith('machines/director-')),
};
decisionTable({ type, world: empty, input: { backup: 'nightly' } }, [
  {
    when: 'the manifest lists no director',
    then: 'done',
    left: [...three.stepsBelow('machines/director-'), ...memberships(1, 2)].toSorted(),
    check: assertRebuilt,
  },
]);

const single = zoneOf(1, { etcdVolume: {} });
const byWatch = { backup: 'nightly', onlyIfLost: single.idOf('machines/director-0/instance') };
decisionTable({ type, world: losing(single, ...instances('director-0')), input: byWatch }, [
  { when: 'the watch starts it although the etcd volume survives', then: 'Declined', gone: [], changes: [] },
]);
decisionTable(
  {
    type,
    world: losing(single, ...instances('director-0'), 'machines/director-0/etcd-volume'),
    input: byWatch,
  },
  [
    {
      when: 'the only director and its volume are lost',
      then: 'done',
      gone: ['machines/director-0/certificates', 'machines/director-0/interface'],
      left: single.stepsBelow('machines/director-0/').map((step) => step.replace('-0', '-1')),
      check: assertRebuilt,
    },
  ],
);

/** Asserts that the manifest is as before, the other directors run, and `node replace` can repair the displaced one. */
function assertRolledBack(before: World, { cloud: { world } }: Run): void {
  const refsOf = ({ manifest }: World) => new Map(manifest?.made.map(({ step, ref }) => [step, ref?.id]));
  assert.deepEqual(refsOf(world), refsOf(before));
  for (const step of instances('director-0', 'director-1'))
    assert.equal(world.stateOf(before.idOf(step)), 'running');
  const request = {
    machine: 'director-2',
    instanceId: before.idOf('machines/director-2/instance'),
    force: false,
  };
  assert.doesNotThrow(() => planMachineReplacement(world.manifest ?? assert.fail(), request, nodeUserData));
}

const DISPLACED = ['machines/director-2/certificates', 'machines/director-2/instance'];
decisionTable({ type, world: three, input }, [
  {
    when: 'it is aborted, and etcd was down before',
    answers: { 'etcd.answers': fails('NotYet') },
    asks: { 'no-safety-backup': 'restore' },
    aborted: 'etcd.restored',
    then: 'Aborted',
    gone: DISPLACED,
    check: async (run) => {
      assertRolledBack(three, run);
      assert.deepEqual(await takeChildren(run), []);
    },
  },
]);

// This case comes last, because the test server stops skipping time once a child has outlived its parent.
const withVolumes = zoneOf(3, { etcdVolume: {} });
decisionTable({ type, world: withVolumes, input, isAlone: true }, [
  {
    when: 'it is aborted after directors with etcd volumes have stopped',
    aborted: 'etcd.restored',
    answers: CHILD_FAILS,
    then: 'Aborted',
    gone: DISPLACED,
    left: [SAFETY_BACKUP],
    check: async (run) => {
      const replaced = (await takeChildren(run)).map(({ instanceId }) => instanceId);
      assert.deepEqual(replaced, [withVolumes.idOf('machines/director-2/instance')]);
      assertRolledBack(withVolumes, run);
    },
  },
]);
