import { fails } from './cloud.ts';
import { decisions } from './decisions.ts';
import { NOBODY_ANSWERS } from './run.ts';
import { activeZone } from './zones.ts';

const LABELS = 'machines/worker-0/labels';
const input = { machine: 'worker-0', labels: { 'example.com/team': 'shop', 'example.com/old': null } };
const LABELLED = ['manifest.hold', `node-labels.create ${LABELS}`];

decisions({ type: 'LabelNode', world: activeZone(), input }, [
  { when: 'all is well', then: 'done', left: [LABELS], changes: [...LABELLED, 'manifest.note'] },
  { when: 'nobody approves it', asks: { approve: NOBODY_ANSWERS }, then: 'Declined', changes: [] },
  { when: 'the machine is no node', input: { machine: 'border-0' }, then: 'Conflict', changes: [] },
  {
    when: 'somebody else labels it meanwhile',
    answers: { 'node-labels.create': fails('ForeignResource') },
    asks: { 'failure-1': 'roll-back' },
    then: 'ForeignResource',
  },
  {
    when: 'aborted while it is labelled',
    aborted: `node-labels.create ${LABELS}`,
    then: 'Aborted',
    changes: [...LABELLED, `node-labels.delete ${LABELS}`],
  },
]);
