import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DEFAULT_REPLY, fails, inSequence } from './cloud.ts';
import { decisionTable, runToSuccess } from './decisions.ts';
import { outagesOf } from './invariants.ts';
import { NO_ANSWER } from './run.ts';
import { activeZone } from './zones.ts';

const world = activeZone();
const OLD = 'machines/worker-0/';
const NEW = 'machines/worker-1/';
const larger = activeZone({ workers: [{ instanceType: 't3.medium', count: 2 }] });
const PARTS = [...larger.stepsBelow(NEW), `${NEW}node`].toSorted();
const input = { machine: 'worker-0', instanceId: world.idOf(`${OLD}instance`), joining: 'worker-1' };

const reportedUnresponsiveBy = (...witnesses: string[]) => ({
  input: { repair: { afterMs: 60_000 }, force: true },
  answers: {
    'machines.watch': () => ({
      active: true,
      machines: 3,
      off: [],
      names: { [input.instanceId]: input.machine },
    }),
    'cluster.watch': () => ({
      layers: [],
      silent: Object.fromEntries(witnesses.map((one) => [one, [input.instanceId]])),
    }),
  },
});

decisionTable({ type: 'NodeReplace', world, input }, [
  { when: 'every step passes', then: 'done', left: PARTS, gone: world.stepsBelow(OLD) },
  { when: 'the plan is not approved', asks: { approve: NO_ANSWER }, then: 'Declined', changes: [] },
  {
    when: "a workload's new pods find no node, so that its last ready pod stays",
    answers: {
      'node.drain': ({ mayStop }) =>
        mayStop?.length === 0 ? fails('Conflict', 'last ready pod') : DEFAULT_REPLY,
    },
    then: 'Conflict',
    left: PARTS,
  },
  {
    when: 'the slot for the new machine is taken',
    input: { joining: 'worker-0' },
    then: 'Conflict',
    changes: [],
  },
  {
    when: 'a repair finds the machine running again',
    ...reportedUnresponsiveBy(),
    then: 'Aborted',
    message: /no longer needs it/,
    changes: [],
  },
  {
    when: 'a repair would delete a local volume that the watch has not seen',
    input: reportedUnresponsiveBy().input,
    answers: {
      ...reportedUnresponsiveBy('Kubernetes', 'border').answers,
      'node.look': { data: [{ what: 'PersistentVolume pv-1 of shop/data' }] },
    },
    then: 'Declined',
    message: /may hold the only copy of PersistentVolume pv-1/,
    changes: [],
  },
  {
    when: 'a restart is no repair',
    input: { restart: true },
    then: 'Declined',
    message: /only a repair/,
    changes: [],
  },
  { when: 'the slot has another instance', input: { instanceId: 'i-0' }, then: 'Conflict', changes: [] },
  {
    when: 'two sources report the machine as unresponsive',
    ...reportedUnresponsiveBy('Kubernetes', 'border'),
    then: 'done',
    left: PARTS,
    gone: world.stepsBelow(OLD),
  },
  {
    when: 'only one source reports the machine as unresponsive',
    ...reportedUnresponsiveBy('border'),
    then: 'Aborted',
    message: /no longer needs it/,
    changes: [],
  },
  {
    when: 'the new node is unhealthy',
    answers: { 'node.ready': fails('GateFailed') },
    asks: { 'failure-1': 'roll-back' },
    then: 'GateFailed',
    message: /everything was undone/,
  },
  {
    when: 'it is aborted while the new node joins',
    aborted: 'node.ready',
    then: 'Aborted',
    message: /everything was undone/,
  },
  {
    when: 'it is aborted while the old node is drained',
    aborted: 'node.drain',
    then: 'Aborted',
    left: PARTS,
    message: /worker-1 has joined, and that is not undone; later steps were undone/,
  },
  {
    when: 'the old machine cannot be terminated',
    answers: { 'instance.delete': fails('CloudRefused') },
    asks: { 'failure-1': 'keep' },
    then: 'Leftover',
    left: PARTS,
    gone: 'some',
  },
]);

const spot = activeZone({ workers: [{ instanceType: 't3.medium', count: 1, spot: true }] });
const hung = reportedUnresponsiveBy('Kubernetes', 'border');

decisionTable({ type: 'NodeReplace', world: spot, input }, [
  {
    when: 'an unresponsive machine is a spot instance, which cannot be stopped',
    input: hung.input,
    answers: {
      ...hung.answers,
      'instance.switch-off': fails('CloudRefused'),
    },
    then: 'done',
    left: PARTS,
    gone: spot.stepsBelow(OLD),
  },
]);

const slots = activeZone({ director: { instanceType: 't3.medium', count: 3, etcdVolume: {} } });
const FOLDER = 'machines/director-1/';
const OLD_MACHINE = [`${FOLDER}certificates`, `${FOLDER}instance`];
const director = { machine: 'director-1', instanceId: slots.idOf(`${FOLDER}instance`) };

decisionTable({ type: 'NodeReplace', world: slots, input: director }, [
  // The instance and its certificates are recreated under the same steps. The other resources are untouched.
  { when: 'a director is replaced in its slot', then: 'done' },
  {
    when: 'a repair finds the director running',
    input: { repair: { afterMs: 60_000 } },
    then: 'Aborted',
    message: /no longer needs it/,
    changes: [],
  },
  {
    when: 'it is aborted while etcd still has no quorum with the new director',
    aborted: 'etcd.health',
    then: 'Aborted',
    message: /director-1 has a new machine/,
  },
  {
    when: 'etcd does not tolerate an outage of the director',
    then: 'GateFailed',
    changes: [],
    answers: { 'etcd.spares': fails('GateFailed', 'no quorum') },
  },
  {
    when: 'the new director cannot be launched',
    then: 'MachineFailed',
    gone: OLD_MACHINE,
    answers: { 'instance.create': fails('MachineFailed') },
    asks: { 'failure-1': 'roll-back' },
    message: /its address and its data are kept for its replacement, and that is not undone/,
  },
  {
    // The old machine is gone, so rolling back the new one would leave the slot empty.
    when: 'etcd is unhealthy with the new machine',
    answers: { 'etcd.health': fails('GateFailed') },
    asks: { 'failure-1': 'roll-back' },
    then: 'GateFailed',
    message: /director-1 has a new machine/,
  },
]);

const BORDER = 'machines/border-0/';
const BORDER_MACHINE = [`${BORDER}certificates`, `${BORDER}elastic-ip`, `${BORDER}instance`];
const border = { machine: 'border-0', instanceId: world.idOf(`${BORDER}instance`) };

decisionTable({ type: 'NodeReplace', world, input: border }, [
  { when: 'the machine is a border', then: 'done' },
  {
    when: 'the new border cannot be launched',
    then: 'MachineFailed',
    message: /its addresses are kept/,
    answers: { 'instance.create': fails('MachineFailed') },
    asks: { 'failure-1': 'roll-back' },
    gone: BORDER_MACHINE,
  },
  ...['instance.delete', 'instance.create', 'instance.ready'].flatMap((activity) => [
    {
      when: `an abort arrives during ${activity} of the only border`,
      aborted: `${activity} ${BORDER}instance`,
      then: 'done',
    },
    {
      when: `a pause arrives during ${activity} of the only border`,
      paused: `${activity} ${BORDER}instance`,
      then: 'done',
      check: (run) => assert.equal(run.worldWhilePaused, undefined),
    },
  ]),
  {
    when: 'a pause arrives before the old border is deleted',
    paused: 'manifest.hold',
    then: 'done',
    check: (run) => assert.equal(run.worldWhilePaused.idOf(`${BORDER}instance`), border.instanceId),
  },
  {
    when: 'an abort arrives before the old border is deleted',
    aborted: 'manifest.hold',
    then: 'Aborted',
    changes: ['manifest.hold'],
  },
  {
    when: 'the first launch of the border fails and no user answers',
    answers: { 'instance.create': inSequence(fails('CloudRefused'), DEFAULT_REPLY) },
    asks: { 'failure-1': NO_ANSWER },
    then: 'done',
  },
  {
    when: 'the first launch of the border fails and the policy is to roll back',
    input: { onFailure: 'roll-back' },
    answers: { 'instance.create': inSequence(fails('CloudRefused'), DEFAULT_REPLY) },
    then: 'done',
  },
  {
    when: 'the first launch of the border fails after an abort',
    aborted: `instance.delete ${BORDER}instance`,
    answers: { 'instance.create': inSequence(fails('CloudRefused'), DEFAULT_REPLY) },
    then: 'done',
  },
  {
    when: 'every launch of the border fails and no user answers',
    answers: { 'instance.create': fails('CloudRefused') },
    asks: { 'failure-1': NO_ANSWER, 'failure-2': NO_ANSWER, 'failure-3': NO_ANSWER },
    then: 'CloudRefused',
    gone: BORDER_MACHINE,
    check: (run) => assert.deepEqual(outagesOf(run.cloud.world, []), ['no border runs']),
  },
]);

const full = activeZone({ director: { instanceType: 't3.medium', count: 3 } });
const VOTES = ['member', 'voter'].flatMap((one) =>
  ['discovery', 'kubernetes'].map((of) => `${FOLDER}etcd-${one}-${of}`),
);

decisionTable(
  { type: 'NodeReplace', world: full, input: { ...director, instanceId: full.idOf(`${FOLDER}instance`) } },
  [
    { when: 'there is no room for another director', then: 'done', left: VOTES },
    {
      when: 'an abort arrives while a director is deleted to make room',
      aborted: `instance.delete ${FOLDER}instance`,
      then: 'done',
      left: VOTES,
    },
  ],
);

const monitored = activeZone({ monitoring: true });
const logStore = { machine: 'border-0', instanceId: monitored.idOf(`${BORDER}instance`) };
const namesTheLogs = {
  asks: { approve: NO_ANSWER },
  questionText: /deletes all stored logs/,
  then: 'Declined',
} as const;

decisionTable({ type: 'NodeReplace', world: monitored, input: logStore }, [
  { ...namesTheLogs, when: 'the user wants to keep the logs on the border' },
  {
    ...namesTheLogs,
    when: 'a repair would delete the logs on the border, and has to ask',
    input: { repair: { afterMs: 60_000 } },
    answers: {
      'machines.watch': () => ({ active: true, machines: 3, off: [{ ...logStore, state: 'stopped' }] }),
    },
  },
]);

decisionTable({ type: 'NodeRemove', world: monitored, input: { ...logStore, last: true } }, [
  { ...namesTheLogs, when: 'the user wants to keep the logs on the last border' },
]);

test('a repair restarts a director that hangs', async () => {
  const machine = 'director-0';
  const instanceId = world.idOf('machines/director-0/instance');
  const untilRestart = ({ calls }) => (calls.includes('instance.switch-on') ? [] : [instanceId]);
  const repair = { afterMs: 60_000, isNeeded: true } as const;
  const run = await runToSuccess(
    { type: 'NodeReplace', world, input: { machine, instanceId, restart: true, repair } },
    {
      'machines.watch': (_, cloud) => ({
        active: true,
        machines: 3,
        off: [],
        names: { [instanceId]: machine },
        impaired: untilRestart(cloud),
      }),
      'cluster.watch': (_, cloud) => ({ layers: [], silent: { border: untilRestart(cloud) } }),
    },
  );
  assert.deepEqual(
    run.cloud.changes.filter((call) => call.startsWith('instance.')),
    ['instance.switch-off', 'instance.switch-on'],
  );
});
