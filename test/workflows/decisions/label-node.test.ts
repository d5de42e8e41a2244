import { fails } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import { NO_ANSWER } from './run.ts';
import { activeZone } from './zones.ts';

const LABELS = 'machines/worker-0/labels';
const input = { machine: 'worker-0', labels: { 'example.com/team': 'shop', 'example.com/old': null } };
const LABELLED = ['manifest.hold', `node-labels.create ${LABELS}`];

decisionTable({ type: 'LabelNode', world: activeZone(), input }, [
  { when: 'every step passes', then: 'done', left: [LABELS], changes: [...LABELLED, 'manifest.note'] },
  { when: 'the plan is not approved', asks: { approve: NO_ANSWER }, then: 'Declined', changes: [] },
  {
    when: 'it may have been revived and the question times out',
    mayBeRevived: true,
    asks: { revived: NO_ANSWER },
    then: 'Declined',
    changes: [],
  },
  {
    when: 'it may have been revived and the user continues it',
    mayBeRevived: true,
    asks: { revived: 'continue' },
    then: 'done',
    left: [LABELS],
  },
  {
    when: "Temporal's database is restored midway and the question times out",
    restored: 'manifest.hold',
    asks: { 'revived-midway': NO_ANSWER },
    then: 'Declined',
    changes: ['manifest.hold'],
  },
  {
    when: "Temporal's database is restored midway and the user continues it",
    restored: 'manifest.hold',
    asks: { 'revived-midway': 'continue' },
    then: 'done',
    left: [LABELS],
  },
  {
    when: 'the machine is not a Kubernetes node',
    input: { machine: 'border-0' },
    then: 'Conflict',
    changes: [],
  },
  {
    when: 'another client changes the labels at the same time',
    answers: { 'node-labels.create': fails('ForeignResource') },
    asks: { 'failure-1': 'roll-back' },
    then: 'ForeignResource',
  },
  {
    when: 'it is aborted while the labels are applied',
    aborted: `node-labels.create ${LABELS}`,
    then: 'Aborted',
    changes: [...LABELLED, `node-labels.delete ${LABELS}`],
  },
]);
