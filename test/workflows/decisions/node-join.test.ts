import assert from 'node:assert/strict';
import { threadReplies } from '../../../clients/slack/thread.ts';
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

const NO_CAPACITY = fails('CloudRefused', 'InsufficientInstanceCapacity: There is no capacity.');
const refusing = (...slots) =>
  Object.fromEntries(slots.map((slot) => [`instance.create machines/worker-${slot}/instance`, NO_CAPACITY]));
/** Slots 0, 3, 6… are in the first availability zone, and 1, 4, 7… in the second. */
const partsOf = (...slots) =>
  slots.flatMap((slot) => PARTS.map((step) => step.replace('-1/', `-${slot}/`))).toSorted();
const returns = (expected) => async (run) =>
  assert.partialDeepStrictEqual((await run.end()).result, expected);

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
      when: 'one replacement finds capacity in another availability zone, and the other nowhere',
      answers: refusing(2, 3, 5, 6, 7),
      then: 'done',
      left: partsOf(4),
      check: returns({ machines: ['worker-4'], notReplaced: [interrupted[1].instanceId] }),
    },
    {
      when: 'the first of two replacements never boots',
      answers: { 'machine-certificates.create machines/worker-2/certificates': fails('NotYet') },
      then: 'done',
      left: partsOf(3),
      check: returns({ machines: ['worker-3'], notReplaced: [interrupted[0].instanceId] }),
    },
    {
      when: 'another operation has replaced the spot node',
      input: { interrupted: [{ machine: 'worker-0', instanceId: 'i-0' }] },
      then: 'Conflict',
      changes: [],
    },
  ],
);

const scaling = activeZone({
  workers: [
    { instanceType: 't3.medium', count: 1 },
    { instanceType: 't3.large', count: 0, min: 0, max: 3 },
  ],
});
const [, second] = scaling.manifest.spec.availabilityZones;
const inSecond = { scaleUp: { count: 2, availabilityZones: [second] } };
const scaleUp = { role: 'worker', machine: 'pool-1', pool: 1, scaleUp: { count: 1 } };

const onFirstNode = (failure) => (check) => (check.name.includes('worker-1') ? failure : DEFAULT_REPLY);
const BAD_NODES = {
  'never boots': { [`machine-certificates.create ${WORKER}certificates`]: fails('NotYet') },
  'never registers': { [`node.create ${WORKER}node`]: fails('NotYet') },
  'never runs its test pod': { 'pod.answers': onFirstNode(fails('NotYet')) },
  'fails its health check': { 'pod.answers': onFirstNode(fails('GateFailed')) },
  'dies after its health check': { [`node-admission.create ${WORKER}admission`]: fails('NotYet') },
};

decisionTable({ type: 'NodeJoin', world: scaling, input: scaleUp }, [
  {
    when: 'a pool grows from zero, and has room for three of five nodes',
    input: { scaleUp: { count: 5 } },
    then: 'done',
    left: partsOf(1, 2, 3),
    check: returns({ machines: ['worker-3', 'worker-1', 'worker-2'] }),
  },
  { when: 'the nodes must be in one availability zone', input: inSecond, then: 'done', left: partsOf(1, 4) },
  {
    when: 'two availability zones have no capacity',
    answers: refusing(3, 1),
    then: 'done',
    left: partsOf(2),
  },
  {
    when: 'EC2 terminates the pending instance for lack of capacity',
    answers: {
      'instance.ready machines/worker-3/instance': fails(
        'MachineFailed',
        'Server.InsufficientInstanceCapacity: none',
      ),
    },
    then: 'done',
    left: partsOf(1),
  },
  {
    when: 'only one of two nodes has capacity',
    input: inSecond,
    answers: refusing(1),
    then: 'done',
    left: partsOf(4),
    check: async (run) =>
      assert.match((await run.end()).result.shortfall, /^1 of 2 nodes .*InsufficientInstanceCapacity/),
  },
  {
    when: 'EC2 terminates one of two pending instances because of an internal error',
    input: inSecond,
    answers: { [`instance.ready ${WORKER}instance`]: fails('MachineFailed', 'Server.InternalError: none') },
    then: 'done',
    left: partsOf(4),
    check: async (run) => assert.match((await run.end()).result.shortfall, /^1 of 2 nodes .*InternalError/),
  },
  {
    when: 'it is aborted after EC2 has terminated one of two pending instances',
    input: inSecond,
    answers: { [`instance.ready ${WORKER}instance`]: fails('MachineFailed', 'Server.InternalError: none') },
    aborted: 'pod.answers',
    then: 'Aborted',
  },
  {
    when: 'EC2 terminates every pending instance because of a wrong KMS key',
    answers: { 'instance.ready': fails('MachineFailed', 'Client.InternalError: none') },
    then: 'MachineFailed',
    message: /Client\.InternalError.*everything was undone/,
    check: ({ cloud }) =>
      assert.equal(cloud.calls.filter((call) => call.startsWith('instance.create')).length, 1),
  },
  {
    when: 'no availability zone has capacity',
    answers: refusing(1, 2, 3),
    then: 'CloudRefused',
    message: /InsufficientInstanceCapacity.*everything was undone/,
  },
  {
    when: 'EC2 refuses for another reason',
    answers: {
      'instance.create machines/worker-3/instance': fails('CloudRefused', 'UnauthorizedOperation: no'),
    },
    then: 'CloudRefused',
  },
  {
    when: 'a new node of the pool is unhealthy',
    answers: { 'pod.answers': fails('GateFailed') },
    then: 'GateFailed',
    // A running kubelet would register its node again.
    check: ({ cloud }) => assert.match(cloud.calls.join(), /instance\.delete.*,node\.delete/),
  },
  ...Object.entries(BAD_NODES).map(([problem, answers]) => ({
    when: `one of two nodes ${problem}`,
    input: inSecond,
    answers,
    then: 'done',
    left: partsOf(4),
    async check(run) {
      const { machines, shortfall } = (await run.end()).result;
      assert.deepEqual(machines, ['worker-4']);
      assert.match(shortfall, /^worker-1 did not become healthy: /);
      const progress = await run.handle.query('progress');
      const missing = progress.steps.find(({ step }) => step === 'missing nodes');
      assert.match(missing.error, /^worker-1 did not become/);
      const slackThread = threadReplies(await run.handle.query('explain'), progress, undefined);
      assert.match(slackThread.at(-1).text, /missing nodes.*worker-1 did not become healthy/s);
      // A wait polls once a minute, and gives up by itself after 30 minutes.
      const polls = run.cloud.calls.filter((call) => call in answers);
      assert.ok(polls.length < 6, `the healthy node has waited for ${polls.length} polls`);
    },
  })),
  {
    when: 'no node of the batch boots',
    input: inSecond,
    answers: { 'machine-certificates.create': fails('NotYet') },
    then: 'GaveUp',
    message: /everything was undone/,
  },
  {
    when: 'a failed node cannot be terminated',
    input: inSecond,
    answers: { ...BAD_NODES['never boots'], [`instance.delete ${WORKER}instance`]: fails('CloudRefused') },
    asks: { 'failure-1': 'leave' },
    then: 'Leftover',
    left: [`${WORKER}instance`],
  },
  {
    when: 'the zone lock is lost during the health check of one node',
    input: inSecond,
    answers: { 'pod.answers': onFirstNode(fails('Fenced')) },
    then: 'Fenced',
  },
  {
    when: 'it is aborted in the second availability zone',
    answers: refusing(3),
    aborted: `instance.create ${WORKER}instance`,
    then: 'Aborted',
  },
  {
    when: 'no node registers within the time that the pool watch allows',
    input: { scaleUp: { ...inSecond.scaleUp, giveUpMs: 300_000 } },
    answers: { 'node.create': fails('NotYet') },
    then: 'GaveUp',
    message: /no node of the batch became healthy within 5 min/,
  },
  {
    when: 'the nodes are healthy within the time that the pool watch allows',
    input: { scaleUp: { ...inSecond.scaleUp, giveUpMs: 300_000 } },
    then: 'done',
    left: partsOf(1, 4),
  },
  {
    when: 'the pool has a fixed size',
    input: { pool: 0 },
    then: 'Conflict',
    message: /fixed "count"/,
    changes: [],
  },
  {
    when: 'the pool does not have the availability zone',
    input: { scaleUp: { count: 1, availabilityZones: ['mars-1a'] } },
    then: 'InvalidInput',
    changes: [],
  },
]);

const full = activeZone({ workers: [{ instanceType: 't3.medium', count: 2, min: 1, max: 2 }] });

decisionTable({ type: 'NodeJoin', world: full, input: { ...scaleUp, pool: 0 } }, [
  { when: 'the pool is at its maximum', then: 'Conflict', message: /"max" of 2/, changes: [] },
]);
