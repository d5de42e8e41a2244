import assert from 'node:assert/strict';
import type { ProofRecord } from '../../domain/etcd/backup.ts';
import { fails, inTurn, USUAL, type Script } from './cloud.ts';
import { decisions, type Case } from './decisions.ts';
import { NOBODY_ANSWERS } from './run.ts';
import { activeZone } from './zones.ts';

const world = activeZone();
const OLD = world.stepsBelow('machines/director-0/');
const FRESH = OLD.map((step) => step.replace('director-0', 'director-1'));
/** The safety backup stays, whatever it is of. */
const BACKUP = 'folder';

/** Only the check that names no members asks the etcd that is replaced. */
const SILENT: Script = {
  'etcd.answers': fails('NotYet', 'no answer'),
};
const DAMAGED: Partial<ProofRecord> = {
  verdict: 'not proven',
  checks: [{ check: 'keys', outcome: 'differs', text: '3 of 4' }],
};

const damaged = world.copy();
damaged.backups = 'damaged';
decisions({ type: 'EtcdRestore', world: damaged, input: { backup: 'nightly' } }, [
  {
    when: 'the backup is damaged',
    then: 'InvalidInput',
    changes: [],
    says: /it is damaged, expected a proven one/,
  },
]);

const WORKERS = [world.idOf('machines/worker-0/instance')];
const admitted: unknown[] = [];

const untilItWorks = [
  'etcd.snapshot',
  'etcd.prove',
  'instance.create machines/director-1/instance',
  'instance-halt.create machines/director-0/halt',
  'snapshot-copy.create machines/director-1/snapshot',
  'etcd.restored',
  'pod.answers',
];

decisions({ type: 'EtcdRestore', world, input: { backup: 'nightly' } }, [
  { when: 'etcd answers', then: 'done', gone: OLD, left: [BACKUP, ...FRESH] },
  {
    when: 'its workers have registered by themselves',
    then: 'done',
    gone: OLD,
    left: [BACKUP, ...FRESH],
    answers: {
      'nodes.list': WORKERS,
      'restored.add': ({ kind, plans }) => {
        if (kind === 'node-admission')
          admitted.push(...plans.map((plan) => 'instanceId' in plan && plan.instanceId));
        return USUAL;
      },
    },
    also: () => assert.deepEqual(admitted, WORKERS),
  },
  { when: 'nobody approves it', asks: { approve: NOBODY_ANSWERS }, then: 'Declined', changes: [] },

  // What is there cannot be backed up first.
  {
    when: 'etcd is silent, and nobody answers',
    answers: SILENT,
    asks: { 'no-safety-backup': NOBODY_ANSWERS },
    then: 'Declined',
  },
  {
    when: 'etcd is silent',
    answers: SILENT,
    asks: { 'no-safety-backup': 'abort' },
    then: 'Declined',
  },
  {
    when: 'etcd is silent, and it is restored all the same',
    answers: SILENT,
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
    says: /is not proven: /,
  },
  {
    when: 'the safety backup is proven at last',
    answers: { 'etcd.prove': inTurn(DAMAGED, USUAL) },
    asks: { 'failure-1': 'retry' },
    then: 'done',
    gone: OLD,
    left: [BACKUP, ...FRESH],
  },

  // The zone does not come back.
  {
    when: 'the restored etcd holds something else',
    answers: { 'etcd.restored': fails('GateFailed') },
    asks: { 'failure-1': 'roll-back' },
    then: 'GateFailed',
    says: /everything was undone/,
  },
  {
    when: 'no pod answers',
    answers: { 'pod.answers': fails('NotYet') },
    asks: { 'failure-1': 'roll-back' },
    then: 'GaveUp',
    says: /everything was undone/,
  },
  {
    when: 'the old director stands still already',
    answers: { 'instance.look': { state: 'stopped' } },
    then: 'done',
    gone: OLD,
    left: [BACKUP, ...FRESH],
  },

  ...untilItWorks.flatMap((during): Case<'EtcdRestore'>[] => [
    { when: `aborted during ${during}`, aborted: during, then: 'Aborted' },
  ]),
  { when: 'cancelled while it is proven', cancelled: 'etcd.restored', then: 'Aborted' },
  {
    when: 'no abort counts once the old director goes',
    aborted: 'instance.delete machines/director-0/instance',
    then: 'done',
    gone: OLD,
    left: [BACKUP, ...FRESH],
  },
]);
