import assert from 'node:assert/strict';
import type { ProofRecord } from '../../../domain/etcd/backup.ts';
import { fails, inSequence, DEFAULT_REPLY, type Script } from './cloud.ts';
import { decisionTable, type Case } from './decisions.ts';
import { NO_ANSWER } from './run.ts';
import { servicesOf, withServices } from './running-services.ts';
import { activeZone } from './zones.ts';

const world = activeZone();
const OLD = world.stepsBelow('machines/director-0/');
const FRESH = OLD.map((step) => step.replace('director-0', 'director-1'));
/** The safety backup, which is kept after the restore. */
const BACKUP = 'folder';

/** Only `etcd.answers` queries the etcd that is being replaced. */
const UNRESPONSIVE: Script = {
  'etcd.answers': fails('NotYet', 'no answer'),
};
const DAMAGED: Partial<ProofRecord> = {
  verdict: 'not proven',
  checks: [{ check: 'keys', outcome: 'differs', text: '3 of 4' }],
};

const damaged = world.copy();
damaged.backups = 'damaged';
decisionTable({ type: 'EtcdRestore', world: damaged, input: { backup: 'nightly' } }, [
  {
    when: 'the backup is damaged',
    then: 'InvalidInput',
    changes: [],
    message: /it is damaged, expected a proven one/,
  },
]);

const WORKERS = [world.idOf('machines/worker-0/instance')];
const admitted: unknown[] = [];

const pinCalls = ({ calls }) => calls.filter((call) => call.endsWith('pin'));

const beforeCommit = [
  'etcd.snapshot',
  'etcd.prove',
  'instance.create machines/director-1/instance',
  'instance-halt.create machines/director-0/halt',
  'snapshot-copy.create machines/director-1/snapshot',
  'etcd.restored',
  'pod.answers',
];

decisionTable({ type: 'EtcdRestore', world, input: { backup: 'nightly' } }, [
  { when: 'the old etcd responds', then: 'done', gone: OLD, left: [BACKUP, ...FRESH] },
  {
    when: 'it is paused while the old director stops',
    paused: 'instance-halt.create machines/director-0/halt',
    then: 'done',
    gone: OLD,
    left: [BACKUP, ...FRESH],
    check: (run) => assert.ok(run.callsBeforePause.includes('pod.answers'), 'the restored zone works'),
  },
  {
    when: 'a rollback cannot terminate the new director',
    answers: { 'instance.delete': fails('CloudRefused') },
    aborted: 'etcd.restored',
    asks: { 'failure-1': 'leave' },
    then: 'Leftover',
    left: [BACKUP, 'machines/director-0/halt', 'machines/director-1/instance'],
  },
  {
    when: 'the workers have already registered',
    then: 'done',
    gone: OLD,
    left: [BACKUP, ...FRESH],
    answers: {
      'nodes.list': WORKERS,
      'restored.add': ({ kind, plans }) => {
        if (kind === 'node-admission')
          admitted.push(...plans.map((plan) => 'instanceId' in plan && plan.instanceId));
        return DEFAULT_REPLY;
      },
    },
    check: () => assert.deepEqual(admitted, WORKERS),
  },
  { when: 'the plan is not approved', asks: { approve: NO_ANSWER }, then: 'Declined', changes: [] },

  // The safety backup cannot be taken.
  {
    when: 'etcd is not responding and the question times out',
    answers: UNRESPONSIVE,
    asks: { 'no-safety-backup': NO_ANSWER },
    then: 'Declined',
  },
  {
    when: 'etcd is not responding and the user aborts',
    answers: UNRESPONSIVE,
    asks: { 'no-safety-backup': 'abort' },
    then: 'Declined',
  },
  {
    when: 'etcd is not responding and the user restores anyway',
    answers: UNRESPONSIVE,
    asks: { 'no-safety-backup': 'restore' },
    then: 'done',
    gone: OLD,
    left: FRESH,
  },
  {
    when: 'the safety backup is not proven',
    answers: { 'etcd.prove': DAMAGED },
    asks: { 'failure-1': 'roll-back' },
    then: 'GateFailed',
    message: /is not proven: /,
    check: ({ cloud }) => assert.deepEqual(pinCalls(cloud), ['recovery.pin']),
  },
  {
    when: 'the safety backup cannot be proven and the user skips that: it stays pinned, like the source',
    answers: { 'etcd.prove': fails('GateFailed', 'disk full') },
    asks: { 'failure-1': 'skip' },
    questionText: /disk full.*"skip" to continue without a proven safety backup/,
    then: 'done',
    gone: OLD,
    left: [BACKUP, ...FRESH],
    check: ({ cloud }) => assert.deepEqual(pinCalls(cloud), ['recovery.pin', 'recovery.pin']),
  },
  {
    when: 'the safety backup is proven on a retry',
    answers: { 'etcd.prove': inSequence(DAMAGED, DEFAULT_REPLY) },
    asks: { 'failure-1': 'retry' },
    then: 'done',
    gone: OLD,
    left: [BACKUP, ...FRESH],
  },

  // The zone does not come back.
  {
    when: 'the restored etcd contains unexpected data',
    answers: { 'etcd.restored': fails('GateFailed') },
    asks: { 'failure-1': 'roll-back' },
    then: 'GateFailed',
    message: /everything was undone/,
  },
  {
    when: 'the test pod does not respond',
    answers: { 'pod.answers': fails('NotYet') },
    asks: { 'failure-1': 'roll-back' },
    then: 'GaveUp',
    message: /everything was undone/,
  },
  {
    when: 'the old director is already stopped',
    answers: { 'instance.look': { state: 'stopped' } },
    then: 'done',
    gone: OLD,
    left: [BACKUP, ...FRESH],
  },

  ...beforeCommit.flatMap((during): Case<'EtcdRestore'>[] => [
    { when: `it is aborted during ${during}`, aborted: during, then: 'Aborted' },
  ]),
  {
    when: 'it is cancelled while the restored etcd is verified',
    cancelled: 'etcd.restored',
    then: 'Aborted',
  },
  {
    when: 'an abort arrives while the old director is being terminated',
    aborted: 'instance.delete machines/director-0/instance',
    then: 'done',
    gone: OLD,
    left: [BACKUP, ...FRESH],
  },
]);

const serving = withServices(world, servicesOf({ web: 'web:1' }));
const [committed] = serving.services.web.generations;
const midRoll = { generations: [committed, { generation: 2, version: 'rejected', first: 4, count: 3 }] };
decisionTable({ type: 'EtcdRestore', world: serving, input: { backup: 'nightly' } }, [
  {
    when: 'the backup holds a rejected version, which gets no traffic before it is aborted',
    answers: {
      'services.look': { web: midRoll },
      'recovery.serviceRecords': { web: { ...serving.services.web, ...midRoll } },
    },
    aborted: 'discovery.loaded',
    then: 'Aborted',
    // The model has one discovery etcd. In a zone, the split goes with the new director.
    left: ['services/web/traffic'],
    check: ({ cloud }) => {
      assert.deepEqual(cloud.world.of('service-traffic', 'web'), [{ service: 'web', first: 4, percent: 0 }]);
      const split = cloud.calls.indexOf('service-traffic.create services/web/traffic');
      assert.ok(split < cloud.calls.indexOf('services.projected'), 'before the routers get access');
    },
  },
]);

const withoutWorkers = Object.assign(world.copy(), { off: WORKERS });
const RESTORED_WITHOUT_WORKERS = {
  then: 'done',
  gone: OLD,
  left: [BACKUP, ...FRESH],
  check: async (run) => assert.deepEqual((await run.end()).result.down, ['worker-0']),
};
decisionTable({ type: 'EtcdRestore', world: withoutWorkers, input: { backup: 'nightly' } }, [
  {
    when: 'every worker node is stopped',
    answers: { 'pod.answers': fails('NotYet') },
    ...RESTORED_WITHOUT_WORKERS,
  },
]);
decisionTable({ type: 'EtcdRestore', world, input: { backup: 'nightly' } }, [
  {
    when: 'every worker node hangs, and the user continues without them',
    answers: { 'nodes.ready': fails('NotYet'), 'pod.answers': fails('NotYet') },
    asks: { 'failure-1': 'skip' },
    ...RESTORED_WITHOUT_WORKERS,
  },
  {
    when: 'an add-on was updated after the backup, and says so',
    answers: { 'recovery.changedResources': ['ingress'] },
    then: 'done',
    gone: OLD,
    left: [BACKUP, ...FRESH],
    check: async (run) => assert.match((await run.end()).result.problems.join(), /ingress.*--reapply/),
  },
]);
