/** The zone watch's decisions. The expected values come from "Replace failed machines automatically" in `docs/operate/health.md`. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { DAY, HOUR, MINUTE } from '../../domain/durations.ts';
import {
  launchSettings,
  machineGiveUpMs,
  withOutcome,
  withoutRecovered,
  withQuestionAsked,
} from '../../domain/zone/automation/repair-attempts.ts';
import { NO_INSTANCE_STATE, RETIRING_STATE, VACANT_STATE } from '../../domain/zone/state/witnesses.ts';
import { ago, attempts, decide, NOW, textOf, zoneNow, type Situation } from './watched-zone.ts';

const all = (state: string, ...machines: string[]) => Object.fromEntries(machines.map((one) => [one, state]));
const stopped = (...machines: string[]) => ({ off: all('stopped', ...machines) });
const terminated = (...machines: string[]) => ({ off: all('terminated', ...machines) });
/** Running machines that fail EC2's checks, and that a border cannot reach. */
const hung = (...machines: string[]) => ({ silent: { EC2: machines, border: machines } });
/** Running machines that pass EC2's checks. */
const cutOff = (...machines: string[]) => ({ silent: { Kubernetes: machines, border: machines } });
const workers = (...slots: number[]) => slots.map((slot) => `worker-${slot}`);

const DISK = { data: { 'worker-1': [{ what: 'PersistentVolume pv-1' }] } };
const VOLUME = {
  data: { 'worker-1': [{ what: 'PersistentVolume pv-1', isOnDataVolume: true }] },
  seen: { withVolume: ['worker-1'] },
} as const;
const SMALL = { size: [1, 1, 1] } as const;
const ONLY_BORDER = { size: [1, 3, 9], lacks: 'a border' } as const;
const ONLY_DIRECTOR = { size: [2, 1, 9], lacks: 'an API server' } as const;
const NO_QUORUM = { lacks: 'an API server' } as const;
/** The watch's memory of a machine's last restart. */
const restarted = (machine: string, result: string, agoMs = 0, more = {}) => ({
  memory: { attempts: { [machine]: { instanceId: machine, restart: { at: NOW - agoMs, result, ...more } } } },
});
const THREE_REPLACED = { memory: { done: [ago(DAY - 1), ago(HOUR), ago(0)] } };

type Row = readonly [when: string, situation: Situation, starts: readonly string[], because?: RegExp];

function table(title: string, rows: readonly Row[]): void {
  describe(title, () => {
    for (const [when, situation, starts, because] of rows)
      test(`${starts.join(', ') || 'nothing'} when ${when}`, () => {
        const decision = decide(situation);
        assert.deepEqual(decision.start.map(textOf), starts);
        if (because) assert.match(decision.because ?? '', because);
      });
  });
}

type Story = readonly [when: string, situation: Situation, results: readonly string[], steps: string];

/** Each story lists how the attempts end, and the step of each attempt, with the one that follows the last. Only a long wait is named. */
function stories(title: string, rows: readonly Story[]): void {
  describe(title, () => {
    for (const [when, situation, results, steps] of rows)
      test(`${steps} when ${when}`, () => {
        const made = attempts(situation, results).map(({ repair, waitedMs }) => {
          const step = textOf(repair).replace(/ \S+$/, '');
          return waitedMs > 5 * MINUTE ? `${step} after ${waitedMs / MINUTE} min` : step;
        });
        assert.equal(made.join(', '), steps);
      });
  });
}

table('which machines are down', [
  ['all machines work', {}, [], /^$/],
  ['a node is stopped', stopped('worker-1'), ['replace worker-1'], /^worker-1 is being replaced$/],
  ['a node is terminated', terminated('worker-1'), ['replace worker-1']],
  ['a slot is empty', { off: { 'worker-1': NO_INSTANCE_STATE } }, ['replace worker-1']],
  ['two sources report a node', cutOff('worker-1'), ['replace worker-1']],
  ['one source reports a node', { silent: { border: ['worker-1'] } }, [], /only if two sources/],
  ['only EC2 reports a node', { silent: { EC2: ['worker-1'] } }, []],
  ['two sources report different nodes', { silent: { border: ['worker-1'], EC2: ['worker-2'] } }, []],
  ['two sources report an instance of another zone', cutOff('i-other'), []],
  ['a stopped node is silent too', { ...stopped('worker-1'), ...hung('worker-1') }, ['replace worker-1']],
  [
    "a node fails EC2's checks, and its kubelet is not ready",
    { silent: { EC2: ['worker-1'] }, unready: { kubelets: ['worker-1'] } },
    ['replace worker-1'],
  ],
  [
    "the only border fails EC2's checks, and does not answer",
    { ...ONLY_BORDER, silent: { EC2: ['border-0'] } },
    ['restart border-0'],
  ],
  ["the only border does not answer, but passes EC2's checks", ONLY_BORDER, []],
  [
    "the only director fails EC2's checks, and its API server is not ready",
    { ...ONLY_DIRECTOR, silent: { EC2: ['director-0'] }, unready: { 'API server': ['director-0'] } },
    ['restart director-0'],
  ],
]);

table('when, and in which order', [
  [
    'a node has been down for less than five minutes',
    { ...stopped('worker-1'), downMs: { 'worker-1': 5 * MINUTE - 1 } },
    [],
    /^worker-1 is repaired once it has been down for 5 min/,
  ],
  [
    'it has been down for five minutes',
    { ...stopped('worker-1'), downMs: { 'worker-1': 5 * MINUTE } },
    ['replace worker-1'],
  ],
  [
    'a machine of each role is down',
    stopped('worker-2', 'director-1', 'border-0'),
    ['replace border-0', 'replace director-1', 'replace worker-2'],
  ],
  [
    'the second of two nodes has been down for longer',
    { ...stopped('worker-1', 'worker-2'), downMs: { 'worker-2': DAY } },
    ['replace worker-2'],
  ],
  [
    'an empty slot, which may wait for capacity, is older than a stopped node',
    { off: { 'worker-1': NO_INSTANCE_STATE, 'worker-2': 'stopped' }, downMs: { 'worker-1': DAY } },
    ['replace worker-2'],
  ],
  [
    'a director is missing, and another of five is stopped',
    { size: [2, 5, 9], off: { 'director-1': VACANT_STATE, 'director-2': 'stopped' } },
    ['replace director-2'],
  ],
  [
    'one node is replaced, and another is restarted',
    { ...stopped('worker-1', 'worker-2'), ...DISK },
    ['restart worker-1', 'replace worker-2'],
  ],
  [
    'no border answers for a node',
    { ...stopped('worker-1'), lacks: 'a border' },
    [],
    /^worker-1 is repaired once a border answers$/,
  ],
  [
    'no API server answers for a node',
    { ...hung('worker-1'), ...NO_QUORUM },
    [],
    /once an API server answers/,
  ],
  [
    'the only border and the only director are stopped',
    { ...SMALL, ...stopped('director-0', 'border-0'), lacks: 'a border' },
    ['restart border-0'],
  ],
  [
    'the zone does not answer while its only director and node are stopped',
    { ...SMALL, ...stopped('director-0', 'worker-0'), lacks: 'a border' },
    ['restart director-0'],
  ],
  [
    'the zone does not answer while its only node is stopped, and one source reports its director',
    { ...SMALL, ...stopped('worker-0'), silent: { EC2: ['director-0'] }, lacks: 'a border' },
    ['restart worker-0'],
  ],
  [
    'the zone does not answer while its only node is terminated',
    { ...SMALL, ...terminated('worker-0'), lacks: 'a border' },
    [],
  ],
  [
    'a repair has removed a director, and not joined it again',
    { off: { 'director-1': VACANT_STATE } },
    ['rejoin director-1'],
    /^director-1 is being joined again$/,
  ],
  ['that director has no API server to join', { off: { 'director-1': VACANT_STATE }, ...NO_QUORUM }, []],
  [
    'a new border has lacked its registration for a minute',
    { seen: { unregistered: ['border-1'] }, downMs: { 'border-1': MINUTE } },
    ['register border-1'],
    /^border-1 is being registered/,
  ],
  ['that border has no API server', { seen: { unregistered: ['border-1'] }, ...NO_QUORUM }, []],
  [
    'a restore has stopped the old directors, and another etcd serves',
    stopped('director-1', 'director-2'),
    [],
    /left to the restore/,
  ],
  [
    'the zone does not answer while its only node is stopping',
    { ...SMALL, off: { 'worker-0': 'stopping' }, lacks: 'a border' },
    ['restart worker-0'],
  ],
  [
    'the zone does not answer while one of two nodes is stopped',
    { size: [1, 1, 2], ...stopped('worker-0'), lacks: 'a border' },
    [],
  ],
]);

table('the machine holds data, or the zone cannot work without it', [
  ['it has a local volume', { ...stopped('worker-1'), ...DISK }, ['restart worker-1'], /is being restarted$/],
  ['it hangs, and has a local volume', { ...hung('worker-1'), ...DISK }, ['restart worker-1']],
  ['it has an empty data volume', { ...stopped('worker-1'), seen: VOLUME.seen }, ['restart worker-1']],
  ['it is the only border', { ...ONLY_BORDER, ...stopped('border-0') }, ['restart border-0']],
  ['it is the only director', { ...ONLY_DIRECTOR, ...stopped('director-0') }, ['restart director-0']],
  ['it is the only node', { ...SMALL, ...stopped('worker-0') }, ['restart worker-0']],
  [
    'the other node has not finished its join',
    { size: [2, 3, 2], ...stopped('worker-0'), seen: { unadmitted: ['worker-1'] } },
    ['restart worker-0'],
  ],
  [
    'it has not finished its own join, and another node works',
    { size: [2, 3, 2], ...stopped('worker-1'), seen: { unadmitted: ['worker-1'] } },
    ['replace worker-1'],
  ],
  [
    'a border is down while a node joins',
    { ...stopped('border-0'), seen: { unadmitted: ['worker-1'] } },
    ['replace border-0'],
  ],
  ['etcd has no quorum without it', { ...NO_QUORUM, ...stopped('director-1') }, ['restart director-1']],
  [
    'it is the only border, and terminated',
    { ...ONLY_BORDER, ...terminated('border-0') },
    ['replace border-0'],
  ],
  [
    'it is the only director, terminated, and has an etcd volume',
    { ...ONLY_DIRECTOR, ...terminated('director-0'), seen: { withVolume: ['director-0'] } },
    ['replace director-0'],
  ],
  ['its data is not known yet', { ...stopped('worker-1'), data: { 'worker-1': 'unknown' } }, [], /not known/],
  [
    'it is the only node, whatever data it holds',
    { ...SMALL, ...stopped('worker-0'), data: { 'worker-0': 'unknown' } },
    ['restart worker-0'],
  ],
  [
    'the other node has not finished its join, and one source reports it',
    {
      size: [2, 3, 2],
      ...stopped('worker-0'),
      silent: { border: ['worker-1'] },
      seen: { unadmitted: ['worker-1'] },
    },
    ['restart worker-0'],
  ],
  [
    'a node that was joining is down too, and a third works',
    { size: [2, 3, 3], ...stopped('worker-0', 'worker-1'), seen: { unadmitted: ['worker-1'] } },
    ['replace worker-0'],
  ],
  [
    'it is the only node, has a data volume, and has not come up',
    {
      ...SMALL,
      ...cutOff('worker-0'),
      data: { 'worker-0': VOLUME.data['worker-1'] },
      seen: { withVolume: ['worker-0'], unproven: ['worker-0'] },
    },
    ['restart worker-0'],
  ],
  [
    'it hangs again after less than an hour',
    { ...SMALL, ...hung('worker-0'), ...restarted('worker-0', 'worked', HOUR - 1) },
    ['replace worker-0'],
  ],
  [
    'it hangs again after an hour',
    { ...SMALL, ...hung('worker-0'), ...restarted('worker-0', 'worked', HOUR) },
    ['restart worker-0'],
  ],
  [
    'it hangs soon after the restart for its retirement',
    { ...SMALL, ...hung('worker-0'), ...restarted('worker-0', 'worked', 0, { isPlanned: true }) },
    ['restart worker-0'],
  ],
]);

stories('a restart comes before a replacement', [
  [
    'the only border does not come back',
    { ...ONLY_BORDER, ...hung('border-0') },
    ['no help'],
    'restart, replace',
  ],
  ['the only node hangs again', { ...SMALL, ...hung('worker-0') }, ['done'], 'restart, replace'],
  ['the only node is stopped again', { ...SMALL, ...stopped('worker-0') }, ['done'], 'restart, restart'],
  ['the only node cannot be started', { ...SMALL, ...stopped('worker-0') }, ['no help'], 'restart, replace'],
  ['a node with a data volume hangs again', { ...hung('worker-1'), ...VOLUME }, ['done'], 'restart, replace'],
  ['a node with a local volume hangs again', { ...hung('worker-1'), ...DISK }, ['done'], 'restart, restart'],
  ['a restart fails for another reason', { ...SMALL, ...hung('worker-0') }, ['failed'], 'restart, restart'],
]);

table('any other machine is down', [
  ['it is one of two borders', stopped('border-1'), ['replace border-1']],
  ['it is one of three directors', hung('director-1'), ['replace director-1']],
  [
    'it is one of three directors, and has an etcd volume',
    { ...stopped('director-1'), seen: { withVolume: ['director-1'] } },
    ['replace director-1'],
  ],
  [
    'it is one of two nodes in a small zone',
    { size: [1, 1, 2], ...stopped('worker-1') },
    ['replace worker-1'],
  ],
  [
    'it is one of two borders, and no API server answers',
    { ...stopped('border-1'), ...NO_QUORUM },
    ['replace border-1'],
  ],
  [
    'it found no capacity while the zone needed it',
    { ...stopped('worker-1'), ...restarted('worker-1', 'no capacity') },
    ['replace worker-1'],
  ],
]);

const isNew = (machine: string) => ({ unproven: [machine], uncertified: [machine] });

table('a new border or director has not come up', [
  ['another border works', { seen: isNew('border-1') }, ['ask to replace border-1'], /may still be waiting/],
  [
    'etcd has a quorum',
    { seen: isNew('director-1'), ...cutOff('director-1') },
    ['ask to replace director-1'],
  ],
  ['it is the only border', { ...ONLY_BORDER, seen: isNew('border-0') }, ['replace border-0']],
  [
    'it is the only director, and has an etcd volume',
    {
      ...ONLY_DIRECTOR,
      ...cutOff('director-0'),
      seen: { ...isNew('director-0'), withVolume: ['director-0'] },
    },
    ['replace director-0'],
  ],
  [
    'another border works, but no API server',
    { seen: isNew('border-1'), ...NO_QUORUM },
    ['ask to replace border-1'],
  ],
  [
    'it is the only director, but an API server answers',
    { size: [2, 1, 9], ...cutOff('director-0'), seen: isNew('director-0') },
    ['ask to replace director-0'],
  ],
]);

stories('a replacement would delete data', [
  [
    'a hung node does not come back',
    { ...hung('worker-1'), ...DISK },
    ['no help'],
    'restart, ask to replace',
  ],
  [
    'EC2 refuses twice to start it',
    { ...stopped('worker-1'), ...DISK },
    ['no help', 'no help'],
    'restart, restart, ask to replace',
  ],
  ['its data is on a data volume', { ...hung('worker-1'), ...VOLUME }, ['no help'], 'restart, replace'],
  ['it is terminated, and the data is lost already', { ...terminated('worker-1'), ...DISK }, [], 'replace'],
  [
    'it is shutting down, and the data is lost already',
    { off: { 'worker-1': 'shutting-down' }, ...DISK },
    [],
    'replace',
  ],
  [
    'its data is in the folder of a data volume that it lacks',
    { ...hung('worker-1'), data: VOLUME.data },
    ['no help'],
    'restart, ask to replace',
  ],
]);

const FIVE = workers(0, 1, 2, 3, 4);
const ONE_AVAILABILITY_ZONE = ['director-2', ...workers(2, 5, 8)];

table('many machines are down', [
  ['4 of 14 are stopped', stopped(...workers(0, 1, 2, 3)), ['replace worker-0']],
  ['5 of 14 are stopped', stopped(...FIVE), ['restart worker-0']],
  ["5 of 14 fail EC2's checks", hung(...FIVE), ['restart worker-0']],
  ['5 of 14 are terminated', terminated(...FIVE), ['replace worker-0']],
  [
    '5 of 14 may only be cut off',
    cutOff(...FIVE),
    ['ask to replace worker-0', 'ask to replace worker-1', 'ask to replace worker-2'],
    /needs an approval, because 5 of 14 machines are off at once/,
  ],
  [
    'an availability zone is stopped',
    stopped(...ONE_AVAILABILITY_ZONE),
    ['restart director-2', 'restart worker-2'],
  ],
  [
    'an availability zone is cut off',
    cutOff(...ONE_AVAILABILITY_ZONE),
    ONE_AVAILABILITY_ZONE.map((machine) => `ask to replace ${machine}`),
    /all 4 machines of one availability zone/,
  ],
  [
    '100 of 500 are cut off',
    { size: [2, 3, 495], ...cutOff(...workers(...Array(100).keys())) },
    ['ask to replace worker-0', 'ask to replace worker-1', 'ask to replace worker-2'],
    /more than 50 of 500 machines/,
  ],
  ['3 of 10 are stopped', { size: [2, 3, 5], ...stopped(...workers(0, 1, 2)) }, ['replace worker-0']],
  [
    'all nodes may only be cut off, and one holds data',
    { size: [1, 1, 2], ...cutOff('worker-0', 'worker-1'), ...DISK },
    ['ask to replace worker-0', 'ask to replace worker-1'],
  ],
]);

const onlyFirstIsDue = { downMs: Object.fromEntries(FIVE.slice(1).map((machine) => [machine, -DAY])) };

stories('a restart does not help while many machines are down', [
  [
    'the zone works without it',
    { ...hung(...FIVE), ...onlyFirstIsDue },
    ['no help'],
    'restart, ask to replace',
  ],
  [
    'the zone needs it',
    { size: [2, 3, 5], ...hung(...FIVE), ...onlyFirstIsDue },
    ['no help'],
    'restart, replace',
  ],
]);

table('the daily limit', [
  [
    'three machines were replaced',
    { ...stopped('worker-1'), ...THREE_REPLACED },
    ['ask to replace worker-1'],
    /3 machines were replaced within a day/,
  ],
  [
    'the first of three was replaced 24 hours ago',
    { ...stopped('worker-1'), memory: { done: [ago(DAY), ago(HOUR), ago(0)] } },
    ['replace worker-1'],
  ],
  ['a restart is enough', { ...stopped('worker-1'), ...DISK, ...THREE_REPLACED }, ['restart worker-1']],
  [
    'a repair has left a slot empty',
    { off: { 'worker-1': NO_INSTANCE_STATE }, ...THREE_REPLACED },
    ['replace worker-1'],
  ],
  [
    'the only border has not come up',
    { ...ONLY_BORDER, seen: isNew('border-0'), ...THREE_REPLACED },
    ['replace border-0'],
  ],
  ...(
    [
      [10 * MINUTE - 1, 'ask to replace'],
      [10 * MINUTE, 'restart'],
    ] as const
  ).map(([agoMs, step]): Row => [
    `the only node found no capacity ${agoMs} ms ago, so that starts and questions take turns`,
    {
      ...SMALL,
      ...stopped('worker-0'),
      memory: { ...THREE_REPLACED.memory, ...restarted('worker-0', 'no capacity', agoMs).memory },
    },
    [`${step} worker-0`],
  ]),
]);

stories('EC2 has no capacity', [
  [
    'a node with a local volume cannot start',
    { ...stopped('worker-1'), ...DISK },
    ['no capacity', 'no capacity'],
    'restart, restart, restart',
  ],
  [
    'a node with a data volume cannot start',
    { ...stopped('worker-1'), ...VOLUME },
    ['no capacity'],
    'restart, restart',
  ],
  [
    'the only border cannot start',
    { ...ONLY_BORDER, ...stopped('border-0') },
    ['no capacity'],
    'restart, restart',
  ],
  [
    'the only node can neither start nor be replaced in another availability zone',
    { ...SMALL, ...stopped('worker-0') },
    ['no capacity', 'no capacity', 'no capacity'],
    'restart, replace, restart, replace',
  ],
  [
    'a node cannot start while many machines are down',
    { ...stopped(...FIVE), ...onlyFirstIsDue },
    ['no capacity'],
    'restart, restart',
  ],
  [
    'a hung node is not even stopped while many machines are down',
    { ...hung(...FIVE), ...onlyFirstIsDue },
    ['no capacity'],
    'restart, ask to replace',
  ],
]);

const LOST = { ...ONLY_DIRECTOR, ...terminated('director-0') };
const MAY_RESTORE = { seen: { mayRestore: true, lostDirector: 'director-0' } } as const;

table('etcd has lost its quorum', [
  ['the only director is terminated', LOST, ['ask to restore director-0'], /since the backup is lost/],
  [
    'two of three directors are terminated',
    { ...NO_QUORUM, ...terminated('director-1', 'director-2') },
    ['ask to restore director-1'],
  ],
  [
    'one director is terminated, and one is stopped',
    { ...NO_QUORUM, off: { 'director-1': 'terminated', 'director-2': 'stopped' } },
    ['restart director-2'],
  ],
  [
    'two are terminated, and one of them has an etcd volume',
    { ...NO_QUORUM, ...terminated('director-1', 'director-2'), seen: { withVolume: ['director-2'] } },
    ['replace director-2'],
  ],
  [
    'one director is terminated, and so is a node',
    { ...NO_QUORUM, ...terminated('worker-1', 'director-1') },
    [],
    /^director-1 is replaced once etcd has a quorum$/,
  ],
  [
    'one director is terminated, and one was still joining',
    { ...NO_QUORUM, ...terminated('director-1'), seen: { unproven: ['director-2'] } },
    ['ask to restore director-1'],
  ],
  [
    'the terminated director and a node were still joining',
    { ...NO_QUORUM, ...terminated('director-1'), seen: { unproven: ['director-1', 'worker-1'] } },
    [],
  ],
  ['the zone file allows a restore', { ...LOST, ...MAY_RESTORE }, ['restore director-0'], /being restored/],
  [
    'the zone file allows a restore, but the data may still exist',
    { ...LOST, seen: { mayRestore: true } },
    ['ask to restore director-0'],
  ],
  [
    'the last restore was less than 24 hours ago',
    { ...LOST, ...MAY_RESTORE, memory: { restoredAt: ago(DAY - 1) } },
    ['ask to restore director-0'],
    /a restore was already started/,
  ],
  [
    'the last restore was 24 hours ago',
    { ...LOST, ...MAY_RESTORE, memory: { restoredAt: ago(DAY) } },
    ['restore director-0'],
  ],
  [
    'a restore would pass the daily limit',
    { ...LOST, ...MAY_RESTORE, ...THREE_REPLACED },
    ['ask to restore director-0'],
  ],
  [
    'a restore is allowed, but many machines are down',
    { ...ONLY_DIRECTOR, ...terminated('director-0', ...FIVE), ...MAY_RESTORE },
    ['ask to restore director-0'],
  ],
  [
    'a border is terminated too',
    { ...NO_QUORUM, ...terminated('border-0', 'director-1', 'director-2') },
    ['replace border-0', 'ask to restore director-1'],
  ],
  [
    'one director is terminated, and one hangs again',
    {
      ...NO_QUORUM,
      ...terminated('director-1'),
      ...hung('director-2'),
      ...restarted('director-2', 'worked'),
    },
    ['restart director-2'],
  ],
  [
    'two of five are terminated, and one of those was still joining',
    {
      size: [2, 5, 9],
      ...NO_QUORUM,
      ...terminated('director-1', 'director-2'),
      seen: { unproven: ['director-1'] },
    },
    [],
  ],
  [
    'the data is lost, but the zone file allows no restore',
    { ...LOST, seen: { lostDirector: 'director-0' } },
    ['ask to restore director-0'],
  ],
]);

stories('the only director has no etcd volume', [
  [
    'it does not come back',
    { ...ONLY_DIRECTOR, ...hung('director-0') },
    ['no help'],
    'restart, ask to restore',
  ],
  ['it hangs again', { ...ONLY_DIRECTOR, ...hung('director-0') }, ['done'], 'restart, restart'],
  ['an allowed restore fails', { ...LOST, ...MAY_RESTORE }, ['failed'], 'restore, ask to restore'],
  ['an allowed restore could not start', { ...LOST, ...MAY_RESTORE }, ['not run'], 'restore, restore'],
  [
    'EC2 refuses twice to start it',
    { ...ONLY_DIRECTOR, ...stopped('director-0') },
    ['no help', 'no help'],
    'restart, restart, ask to restore',
  ],
]);

const retiring = (machine: string, inMs = HOUR) => ({
  machine,
  instanceId: machine,
  state: RETIRING_STATE,
  at: ago(-inMs),
});
const retires = (machine: string, seen = {}) => ({ seen: { retiring: [retiring(machine)], ...seen } });
const IN_A_WEEK = { seen: { retiring: [retiring('worker-1', 7 * DAY)] } };

table('EC2 retires a machine', [
  ['it is the last day', retires('worker-1'), ['replace worker-1']],
  ['a week is left', IN_A_WEEK, []],
  ['a week is left, and the window opens now', { ...IN_A_WEEK, windowOpensAt: NOW }, ['replace worker-1']],
  ['another machine is down', { ...retires('worker-1'), ...stopped('border-0') }, ['replace border-0']],
  ['the zone does not answer', { ...retires('worker-1'), ...NO_QUORUM }, [], /once the zone answers/],
  ['it holds data', { ...retires('worker-1'), ...DISK }, ['restart worker-1']],
  ['it has a data volume', retires('worker-1', VOLUME.seen), ['restart worker-1']],
  ['its data is not known yet', { ...retires('worker-1'), data: { 'worker-1': 'unknown' } }, []],
  ['it is the only node', { ...SMALL, ...retires('worker-0') }, ['replace worker-0']],
  ['it is the only border', { ...SMALL, ...retires('border-0') }, ['restart border-0']],
  ['it is one of two borders', retires('border-0'), ['replace border-0']],
  ['it is the only director', { ...SMALL, ...retires('director-0') }, ['replace director-0']],
  [
    'it is the only director, and has an etcd volume',
    { ...SMALL, ...retires('director-0', { withVolume: ['director-0'] }) },
    ['restart director-0'],
  ],
  [
    'a border is due too',
    { seen: { retiring: [retiring('border-0', 2 * HOUR), retiring('worker-1')] } },
    ['replace worker-1'],
  ],
  [
    'repairs have reached their daily limit',
    { ...retires('worker-1'), ...THREE_REPLACED },
    ['replace worker-1'],
  ],
  [
    'retirements have reached their daily limit',
    { ...retires('worker-1'), memory: { retired: THREE_REPLACED.memory.done } },
    [],
    /daily limit of retirements/,
  ],
  ['no border answers', { ...retires('worker-1'), lacks: 'a border' }, []],
]);

stories('a retirement does not end', [
  [
    'a restart has not ended it',
    { ...SMALL, ...retires('border-0') },
    ['done'],
    'restart, replace after 60 min',
  ],
  [
    'a restart has not moved a node with data',
    { ...retires('worker-1'), ...DISK },
    ['done'],
    'restart, ask to replace after 60 min',
  ],
  [
    'that data is on a data volume',
    { ...VOLUME, ...retires('worker-1', VOLUME.seen) },
    ['done'],
    'restart, replace after 60 min',
  ],
  [
    'the node lacks that volume',
    { ...VOLUME, ...retires('worker-1') },
    ['done'],
    'restart, ask to replace after 60 min',
  ],
  [
    'its drain fails, which counts once toward the daily limit',
    { ...retires('worker-1'), rules: { most: 1 } },
    ['failed'],
    'replace, replace after 60 min',
  ],
  ['its restart fails', { ...SMALL, ...retires('border-0') }, ['failed'], 'restart, restart'],
  [
    'a user aborts its restart',
    { ...SMALL, ...retires('border-0') },
    ['aborted by a user'],
    'restart, restart after 60 min',
  ],
]);

test('four retirements on one day begin a day earlier, because of their daily limit', () => {
  const seen = { retiring: workers(1, 2, 3, 4).map((machine) => retiring(machine, 7 * DAY)) };
  const { retirements, againAt } = decide({ seen });
  assert.deepEqual(
    retirements.map(({ startsAt }) => (Date.parse(startsAt) - NOW) / DAY),
    [5, 6, 6, 6],
  );
  assert.equal(againAt, NOW + 5 * DAY);
});

test('decides again when the first machine has been down for long enough', () => {
  const downMs = { 'worker-1': MINUTE, 'worker-2': 2 * MINUTE };
  assert.equal(decide({ ...stopped('worker-1', 'worker-2'), downMs }).againAt, NOW + 3 * MINUTE);
  assert.equal(decide({}).againAt, undefined);
});

test('looks up the data of at most three nodes at once, and only of those that have disks', () => {
  const off = { ...terminated('worker-0').off, ...stopped(...workers(1, 2, 3, 4), 'border-0').off };
  const { lookUp } = decide({ size: [2, 3, 30], off, data: all('unknown', ...FIVE, 'border-0') });
  assert.deepEqual(
    lookUp.map(({ machine }) => machine),
    workers(1, 2, 3),
  );
});

describe('a repair fails', () => {
  const waits = (situation: Situation, results) =>
    attempts(situation, results).map(({ waitedMs }) => waitedMs);

  test('it is tried again without end, at least every five minutes, and counts once toward the daily limit', () => {
    const made = attempts({ ...stopped('worker-1'), rules: { most: 1 } }, Array(30).fill('failed'));
    assert.deepEqual(new Set(made.map(({ repair }) => textOf(repair))), new Set(['replace worker-1']));
    assert.equal(made.length, 31);
    assert.ok(made.slice(1).every(({ waitedMs }) => waitedMs > 0 && waitedMs <= 5 * MINUTE));
    assert.equal(made.at(-1).memory.done.length, 1);
  });

  test('the watch waits an hour after a user has aborted it', () => {
    assert.deepEqual(waits(stopped('worker-1'), ['aborted by a user']), [0, HOUR]);
    assert.deepEqual(waits({ ...stopped('worker-1'), ...DISK }, ['aborted by a user']), [0, HOUR]);
  });

  test('each shortage moves on to the next availability zone, and each other failure allows more time', () => {
    const { repair } = attempts(stopped('worker-1'), ['no capacity', 'failed', 'no help', 'not run']).at(-1);
    assert.deepEqual([repair.facts.shortages, repair.facts.misses], [1, 2]);
  });
});

describe('open operations', () => {
  const open = (situation: Situation) => ({ open: decide(situation).start });
  const changes = (situation: Situation) => {
    const { start, withdraw } = decide(situation);
    return [...start.map(textOf), ...withdraw.map((one) => `withdraw ${textOf(one)}`)];
  };

  test('a repair holds up the next one of its role', () => {
    assert.deepEqual(changes({ ...stopped('worker-1', 'worker-2'), ...open(stopped('worker-2')) }), []);
  });

  test('a repair is withdrawn once its machine works', () => {
    assert.deepEqual(changes(open(stopped('worker-1'))), ['withdraw replace worker-1']);
  });

  test('a question is withdrawn once it needs no answer, before its machine is repaired', () => {
    const asked = open({ ...stopped('worker-1'), ...THREE_REPLACED });
    assert.deepEqual(changes({ ...stopped('worker-1'), ...asked }), ['withdraw ask to replace worker-1']);
  });

  test('a running replacement counts toward the daily limit, but not against itself', () => {
    const both = { ...stopped('worker-1', 'border-0'), rules: { most: 1 } };
    assert.deepEqual(changes({ ...both, ...open(stopped('worker-1')) }), ['ask to replace border-0']);
  });

  test('a question, a restart, a retirement and a replacement that has counted already do not count', () => {
    const asked = open({ ...stopped('worker-1'), ...THREE_REPLACED });
    const restart = open({ ...stopped('worker-1'), ...DISK });
    const counted = { memory: { attempts: { 'worker-1': { instanceId: 'worker-1', isCounted: true } } } };
    for (const other of [
      asked,
      restart,
      open(retires('worker-1')),
      { ...open(stopped('worker-1')), ...counted },
    ])
      assert.deepEqual(decide({ ...stopped('border-0'), rules: { most: 1 }, ...other }).start.map(textOf), [
        'replace border-0',
      ]);
  });

  test('a question holds up no repair', () => {
    const asked = open({ ...stopped('worker-1'), ...THREE_REPLACED });
    assert.ok(changes({ ...stopped('worker-2'), ...asked }).includes('replace worker-2'));
  });

  test('a question is withdrawn if its answer would now delete data', () => {
    const asked = open({ ...stopped('worker-1'), ...THREE_REPLACED });
    const now = { ...hung('worker-1'), ...DISK, ...restarted('worker-1', 'no help') };
    assert.deepEqual(changes({ ...now, ...asked }), ['withdraw ask to replace worker-1']);
  });

  test('once the zone needs the machine, its repair is withdrawn in favour of an urgent one, but a question stays', () => {
    const needed = { size: [2, 3, 1], ...terminated('worker-0') } as const;
    assert.deepEqual(changes({ ...needed, ...open(terminated('worker-0')) }), ['withdraw replace worker-0']);
    const asked = open({ ...terminated('worker-0'), ...THREE_REPLACED });
    assert.deepEqual(changes({ ...needed, ...THREE_REPLACED, ...asked }), []);
  });
});

test('tells an operation what it cannot see itself', () => {
  const flags = (situation: Situation) =>
    Object.keys(decide(situation).start[0].facts).filter(
      (key) => !['afterMs', 'shortages', 'misses'].includes(key),
    );
  assert.deepEqual(flags(stopped('worker-1')), []);
  assert.deepEqual(flags({ ...NO_QUORUM, ...stopped('director-1', 'director-2') }), ['isNeeded']);
  assert.deepEqual(flags({ ...NO_QUORUM, ...stopped('director-0', 'director-1', 'director-2') }), [
    'isNeeded',
    'isUnchecked',
  ]);
  assert.deepEqual(flags({ ...hung('worker-1'), ...DISK, ...restarted('worker-1', 'no help') }), [
    'wasRestarted',
    'deletes',
  ]);
  assert.equal(decide(retires('worker-1')).start[0].off.state, RETIRING_STATE);
});

describe('what the watch remembers', () => {
  const { memory: empty } = zoneNow({});
  const [replacement] = decide(stopped('worker-1')).start;
  const [question] = decide({ ...stopped('worker-1'), ...THREE_REPLACED }).start;
  const [restart] = decide({ ...stopped('worker-1'), ...DISK }).start;
  const [retirement] = decide(retires('worker-1')).start;
  const after = (repair, result, memory = empty, now = NOW) =>
    withOutcome(memory, repair, { result, error: result }, now);
  const attemptsIn = (memory) => memory.attempts['worker-1'];
  const starts = (situation: Situation, now = NOW) => decide(situation, now).start.map(textOf);

  test('only a replacement that has run unasked counts toward a daily limit', () => {
    const counts = ({ done, retired, restoredAt }) => [done.length, retired.length, restoredAt];
    assert.deepEqual(counts(after(replacement, 'done')), [1, 0, undefined]);
    assert.deepEqual(counts(after(retirement, 'done')), [0, 1, undefined]);
    for (const [repair, result] of [
      [replacement, 'not run'],
      [replacement, 'withdrawn'],
      [question, 'done'],
      [restart, 'done'],
    ] as const)
      assert.deepEqual(counts(after(repair, result)), [0, 0, undefined], `${textOf(repair)}: ${result}`);
    assert.deepEqual(counts(after(replacement, 'done', after(restart, 'no help'))), [1, 0, undefined]);
  });

  test('a new instance in the slot starts without the restarts and the count of the old one', () => {
    const attempts = { 'worker-1': { instanceId: 'i-old', isCounted: true } };
    assert.deepEqual(starts({ ...stopped('worker-1'), memory: { ...THREE_REPLACED.memory, attempts } }), [
      'ask to replace worker-1',
    ]);
    assert.equal(attemptsIn(after(replacement, 'done')).restart, undefined);
  });

  test('a machine that seemed to be up during a failed repair does not get five more minutes', () => {
    const situation = {
      ...stopped('worker-1'),
      downMs: { 'worker-1': 0 },
      memory: after(replacement, 'failed'),
    };
    assert.equal(decide(situation).because, 'the repair of worker-1 is tried again');
    assert.deepEqual(starts(situation, NOW + MINUTE), ['replace worker-1']);
  });

  test('the status keeps the error of the last repair that has run', () => {
    const failed = after(replacement, 'failed');
    const errors = [
      after(replacement, 'no help', failed),
      after(replacement, 'not run', failed),
      after(question, 'no help', failed),
    ];
    assert.deepEqual(
      errors.map((memory) => attemptsIn(memory).error),
      ['no help', 'failed', 'failed'],
    );
  });

  test('a failed restart or question says nothing about the time that a new machine needs', () => {
    assert.deepEqual(
      [restart, question].map((one) => attemptsIn(after(one, 'failed')).misses),
      [0, 0],
    );
  });

  test('a failed replacement does not bring back a restart that was no help', () => {
    const memory = after(replacement, 'failed', after(restart, 'no help'));
    assert.equal(attemptsIn(memory).restart.result, 'no help');
    assert.equal(attemptsIn(after(replacement, 'no help')).restart, undefined);
  });

  test('an attempt that could not run, or a restart that has failed, is repeated after a minute', () => {
    for (const memory of [after(replacement, 'not run'), after(restart, 'failed')])
      assert.equal(attemptsIn(memory).nextAt, NOW + MINUTE);
  });

  test('a restart that was no help is followed at once by the next step, and a second one within an hour after two minutes', () => {
    const waitAfter = (ms) =>
      attemptsIn(after(restart, 'no help', after(restart, 'no help'), NOW + ms)).nextAt - NOW - ms;
    assert.deepEqual([HOUR - 1, HOUR].map(waitAfter), [2 * MINUTE, 0]);
  });

  test('a rejected question is not repeated before it would have expired, and delays no repair for that long', () => {
    const asked = withQuestionAsked(
      { ...empty, ...THREE_REPLACED.memory, done: Array(3).fill(ago(0)) },
      question,
      NOW + HOUR,
    );
    const memory = after(question, 'aborted by a user', asked);
    assert.deepEqual(starts({ ...stopped('worker-1'), memory }, NOW + HOUR - 1), []);
    assert.deepEqual(starts({ ...stopped('worker-1'), memory }, NOW + HOUR), ['ask to replace worker-1']);
    assert.deepEqual(starts({ ...stopped('worker-1'), ...DISK, memory }, NOW + MINUTE), ['restart worker-1']);
  });

  test('a failed or aborted retirement delays no repair', () => {
    const [moving] = decide({ ...retires('worker-1'), ...DISK }).start;
    for (const memory of [after(retirement, 'failed'), after(moving, 'aborted by a user')])
      assert.deepEqual(starts({ ...stopped('worker-1'), memory }), ['replace worker-1']);
  });

  test('a machine that works again is forgotten, except for a restart within the last hour', () => {
    const failed = after(replacement, 'failed');
    const noHelp = after(restart, 'no help');
    assert.deepEqual(withoutRecovered(failed, ['worker-1'], NOW), failed);
    assert.deepEqual(withoutRecovered(failed, [], NOW).attempts, {});
    assert.equal(attemptsIn(withoutRecovered(noHelp, [], NOW + HOUR - 1)).restart.result, 'worked');
    assert.deepEqual(withoutRecovered(noHelp, [], NOW + HOUR).attempts, {});
  });

  test('every third attempt launches the recorded settings, and each gives the machine more time, up to 30 minutes', () => {
    assert.deepEqual(
      [0, 1, 2, 3].map((misses) => launchSettings(misses).provenSettings),
      [true, true, undefined, true],
    );
    assert.deepEqual(
      [0, 1, 2, 20].map((misses) => machineGiveUpMs(misses) / MINUTE),
      [6, 6, 9, 30],
    );
  });
});
