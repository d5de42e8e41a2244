import { fails, inSequence, DEFAULT_REPLY, type Script } from './cloud.ts';
import { decisionTable, type Case } from './decisions.ts';
import { NO_ANSWER } from './run.ts';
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

const UNHEALTHY_AND_STUCK: Script = {
  'node.ready': fails('GateFailed'),
  'instance.delete': fails('CloudRefused'),
};
const DELETED_ON_RETRY = inSequence(fails('CloudRefused'), DEFAULT_REPLY);

decisionTable({ type: 'NodeJoin', world, input: { role: 'worker', machine: 'worker-1' } }, [
  { when: 'every step passes', then: 'done', left: PARTS },
  { when: 'the plan is not approved', asks: { approve: NO_ANSWER }, then: 'Declined', changes: [] },
  { when: 'its slot is taken', input: { machine: 'worker-0' }, then: 'Conflict', changes: [] },
  {
    when: 'the API server is not responding and the question times out',
    answers: { 'apiserver.ready': fails('NotYet') },
    asks: { 'failure-1': NO_ANSWER },
    then: 'GaveUp',
  },
  {
    when: 'EC2 refuses the machine',
    answers: { 'instance.create': fails('CloudRefused') },
    asks: { 'failure-1': 'roll-back' },
    then: 'CloudRefused',
    message: /everything was undone/,
  },
  {
    when: 'EC2 refuses the machine once and the user retries',
    answers: { 'instance.create': inSequence(fails('CloudRefused'), DEFAULT_REPLY) },
    asks: { 'failure-1': 'retry' },
    then: 'done',
    left: PARTS,
  },
  {
    when: 'the test pod does not respond and the question times out',
    answers: { 'pod.answers': fails('NotYet') },
    asks: { 'failure-1': NO_ANSWER },
    then: 'GaveUp',
  },
  {
    when: 'the test pod does not respond and the user keeps the node',
    answers: { 'pod.answers': fails('NotYet') },
    asks: { 'failure-1': 'keep' },
    then: 'GaveUp',
    left: PARTS.filter((step) => step !== `${WORKER}admission`),
  },

  // The rollback fails.
  {
    when: 'the node is unhealthy, its instance cannot be terminated and the question times out',
    answers: UNHEALTHY_AND_STUCK,
    asks: { 'failure-1': 'roll-back', 'failure-2': NO_ANSWER },
    then: 'Leftover',
    left: [`${WORKER}instance`],
  },
  {
    when: 'the node is unhealthy and its instance is terminated on a retry',
    answers: { ...UNHEALTHY_AND_STUCK, 'instance.delete': DELETED_ON_RETRY },
    asks: { 'failure-1': 'roll-back', 'failure-2': 'retry' },
    then: 'GateFailed',
  },
  ...phases.map((during): Case<'NodeJoin'> => ({
    when: `it is aborted during ${during}`,
    aborted: during,
    then: 'Aborted',
  })),
  { when: 'it is cancelled while waiting for the test pod', cancelled: 'pod.answers', then: 'Aborted' },
]);

decisionTable({ type: 'NodeJoin', world, input: { role: 'director', machine: 'director-1' } }, [
  {
    when: 'etcd cannot accept a member and the question times out',
    answers: { 'etcd.admits': fails('GateFailed') },
    asks: { 'failure-1': NO_ANSWER },
    then: 'GateFailed',
  },
  {
    when: 'the old director fails after the new one has a vote, and no question is answered',
    answers: { 'etcd.health': fails('NotYet'), 'etcd.releases': fails('NotYet', 'no leader') },
    asks: { 'failure-1': NO_ANSWER, 'failure-2': NO_ANSWER },
    then: 'GaveUp',
    message: /would delete director-1, but etcd may need it/,
    left: [
      'certificates',
      'etcd-member-discovery',
      'etcd-member-kubernetes',
      'etcd-voter-discovery',
      'etcd-voter-kubernetes',
      'instance',
    ].map((step) => `machines/director-1/${step}`),
  },
  {
    when: 'a rollback cannot remove the vote of the new director',
    answers: { 'etcd-voter.delete': fails('CloudRefused') },
    aborted: 'etcd.health',
    asks: { 'failure-1': 'leave' },
    then: 'Leftover',
    left: [
      'certificates',
      'etcd-member-discovery',
      'etcd-member-kubernetes',
      'etcd-voter-discovery',
      'etcd-voter-kubernetes',
      'instance',
    ].map((step) => `machines/director-1/${step}`),
  },
  { when: 'it is aborted while the etcd member catches up', aborted: 'apiserver.ready', then: 'Aborted' },
]);

const spot = activeZone({ workers: [{ instanceType: 't3.medium', count: 2, spot: true }] });
const interrupted = ['worker-0', 'worker-1'].map((machine) => ({
  machine,
  instanceId: spot.idOf(`machines/${machine}/instance`),
}));

decisionTable(
  {
    type: 'NodeJoin',
    world: spot,
    input: { role: 'worker', machine: 'worker-0', interrupted, actor: 'watch:zone03' },
  },
  [
    {
      when: 'two spot nodes are interrupted',
      then: 'done',
      left: ['worker-2', 'worker-3'].flatMap((name) => PARTS.map((step) => step.replace('worker-1', name))),
    },
    {
      when: 'another operation has replaced the spot node',
      input: { interrupted: [{ machine: 'worker-0', instanceId: 'i-0' }] },
      then: 'Conflict',
      changes: [],
    },
  ],
);
