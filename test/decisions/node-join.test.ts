import { fails, inTurn, USUAL, type Script } from './cloud.ts';
import { decisions, type Case } from './decisions.ts';
import { NOBODY_ANSWERS } from './run.ts';
import { activeZone } from './zones.ts';

const world = activeZone();
const WORKER = 'machines/worker-1/';
const larger = activeZone({ workers: [{ instanceType: 't3.medium', count: 2 }] });
const PARTS = [...larger.stepsBelow(WORKER), `${WORKER}node`].toSorted();

const phases = [
  'apiserver.ready',
  `instance.create ${WORKER}instance`,
  `machine-certificates.create ${WORKER}certificates`,
  'node.ready',
  'pod.answers',
  `node-admission.create ${WORKER}admission`,
];

const USELESS: Script = { 'node.ready': fails('GateFailed'), 'instance.delete': fails('CloudRefused') };
const GOES_LATE = inTurn(fails('CloudRefused'), USUAL);

decisions({ type: 'NodeJoin', world, input: { role: 'worker', machine: 'worker-1' } }, [
  { when: 'all is well', then: 'done', left: PARTS },
  { when: 'nobody approves it', asks: { approve: NOBODY_ANSWERS }, then: 'Declined', changes: [] },
  { when: 'its slot is taken', input: { machine: 'worker-0' }, then: 'Conflict', changes: [] },
  {
    when: 'the API server is silent, and nobody answers',
    answers: { 'apiserver.ready': fails('NotYet') },
    asks: { 'failure-1': NOBODY_ANSWERS },
    then: 'GaveUp',
  },
  {
    when: 'EC2 refuses the machine',
    answers: { 'instance.create': fails('CloudRefused') },
    asks: { 'failure-1': 'roll-back' },
    then: 'CloudRefused',
    says: /everything was undone/,
  },
  {
    when: 'EC2 refuses the machine at first',
    answers: { 'instance.create': inTurn(fails('CloudRefused'), USUAL) },
    asks: { 'failure-1': 'retry' },
    then: 'done',
    left: PARTS,
  },
  {
    when: 'no pod on it answers, and nobody answers',
    answers: { 'pod.answers': fails('NotYet') },
    asks: { 'failure-1': NOBODY_ANSWERS },
    then: 'GaveUp',
  },
  {
    when: 'no pod on it answers, and it is kept',
    answers: { 'pod.answers': fails('NotYet') },
    asks: { 'failure-1': 'keep' },
    then: 'GaveUp',
    left: PARTS.filter((step) => step !== `${WORKER}admission`),
  },

  // What was made cannot be taken away.
  {
    when: 'it is of no use and stays, and nobody answers',
    answers: USELESS,
    asks: { 'failure-1': 'roll-back', 'failure-2': NOBODY_ANSWERS },
    then: 'Leftover',
    left: [`${WORKER}instance`],
  },
  {
    when: 'it is of no use and goes at last',
    answers: { ...USELESS, 'instance.delete': GOES_LATE },
    asks: { 'failure-1': 'roll-back', 'failure-2': 'retry' },
    then: 'GateFailed',
  },
  ...phases.map((during): Case<'NodeJoin'> => ({
    when: `aborted during ${during}`,
    aborted: during,
    then: 'Aborted',
  })),
  { when: 'cancelled while a pod is asked', cancelled: 'pod.answers', then: 'Aborted' },
]);

decisions({ type: 'NodeJoin', world, input: { role: 'director', machine: 'director-1' } }, [
  {
    when: 'etcd takes nobody, and nobody answers',
    answers: { 'etcd.admits': fails('GateFailed') },
    asks: { 'failure-1': NOBODY_ANSWERS },
    then: 'GateFailed',
  },
  { when: 'aborted while the member catches up', aborted: 'apiserver.ready', then: 'Aborted' },
]);
