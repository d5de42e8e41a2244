import assert from 'node:assert/strict';
import { zoneFacts, zoneSpec } from '../domain/zone-fixtures.ts';
import { fails, inTurn, USUAL } from './cloud.ts';
import { decisions, type Case } from './decisions.ts';
import { NOBODY_ANSWERS } from './run.ts';
import { World } from './world.ts';
import { activeZone } from './zones.ts';

const zone = activeZone();
const PARTS = zone.stepsBelow('');
/** The delegation set of the account stays for the next zone. */
const SHARED = zone.manifest?.shared ?? [];
const input = { spec: zoneSpec(), facts: zoneFacts() };

const metrics = { name: 'metrics', digest: 'a'.repeat(64), kinds: { Deployment: 1 } };

const phases = [
  'vpc.create network/vpc',
  'dns.delegated',
  'instance.create machines/worker-0/instance',
  'machine-certificates.create machines/director-0/certificates',
  'etcd.health',
  'pod.answers',
];

decisions({ type: 'CreateZone', world: new World(), input }, [
  { when: 'all is well', then: 'done', left: PARTS },
  {
    when: 'its watch cannot begin, the zone stays',
    input: { spec: zoneSpec({ selfReplace: {} }) },
    answers: { 'zone.watched': fails('CloudRefused') },
    then: 'CloudRefused',
    left: PARTS,
    zone: 'active',
  },
  {
    when: 'a person adds its NS records after a while, as it shows them',
    input: { spec: zoneSpec({ dns: { delegation: 'manual' } }) },
    answers: { 'dns.delegated': inTurn(fails('NotYet'), fails('NotYet'), USUAL) },
    then: 'done',
    zone: 'active',
    left: PARTS.filter((step) => step !== 'dns/delegation'),
    also: async (run) => {
      const { calls } = run.cloud;
      assert.equal(calls.filter((call) => call === 'dns.delegated').length, 3);
      assert.ok(
        calls.lastIndexOf('dns.delegated') < calls.findIndex((call) => call.startsWith('instance.create')),
      );
      const wait = (await run.explained()).flatMap(({ waits }) => waits).find(({ toAdd }) => toAdd);
      assert.match(wait?.what ?? '', /whoever keeps the records of prod\.example\.com/);
      const { ref } = run.cloud.world.manifest?.made.find(({ kind }) => kind === 'hosted-zone') ?? {};
      const values = (ref as { nameServers?: string[] }).nameServers;
      assert.deepEqual(wait?.toAdd, [
        { name: 'zone03.prod.example.com', type: 'NS', ttlSeconds: 3_600, values },
      ]);
    },
  },
  { when: 'nobody approves it', asks: { approve: NOBODY_ANSWERS }, then: 'Declined', changes: [] },
  {
    when: 'the credentials are of another account',
    answers: { 'account.identity': { accountId: '210987654321' } },
    then: 'CloudRefused',
    changes: [],
  },
  {
    when: 'the zone store cannot be written, nobody is asked to approve anything',
    answers: { 'manifest.writable': fails('CloudRefused') },
    asks: { 'failure-1': NOBODY_ANSWERS },
    then: 'CloudRefused',
    changes: [],
  },
  {
    when: 'EC2 refuses a machine, and nobody answers',
    answers: { 'instance.create': fails('CloudRefused') },
    asks: { 'failure-1': NOBODY_ANSWERS },
    then: 'CloudRefused',
    left: SHARED,
  },
  {
    when: 'EC2 refuses the network at first',
    answers: { 'vpc.create': inTurn(fails('CloudRefused'), USUAL) },
    asks: { 'failure-1': 'retry' },
    then: 'done',
    left: PARTS,
  },
  {
    when: 'what the zone begins with is never ready, and the zone is kept',
    input: { facts: zoneFacts({ resources: [metrics] }) },
    answers: { 'objects.ready': fails('NotYet', 'waiting for Deployment metrics') },
    asks: { 'failure-1': 'keep' },
    then: 'GaveUp',
    says: /metrics to be ready/,
    left: PARTS,
  },
  {
    when: 'the border reads its resources from the store, and a hook fails',
    input: { facts: zoneFacts({ resources: [{ ...metrics, stages: 3 }] }) },
    answers: { 'resources.ready': fails('GateFailed', 'Job "migrate" has failed') },
    asks: { 'failure-1': 'keep' },
    then: 'GateFailed',
    says: /Job "migrate" has failed/,
    left: PARTS,
  },
  {
    when: 'no pod answers, and the zone is kept',
    answers: { 'pod.answers': fails('NotYet') },
    asks: { 'failure-1': 'keep' },
    then: 'GaveUp',
    says: /what was made is kept/,
    left: PARTS,
  },
  ...phases.map((during): Case<'CreateZone'> => ({
    when: `aborted during ${during}`,
    aborted: during,
    then: 'Aborted',
    left: SHARED,
  })),
  { when: 'cancelled while a pod is asked', cancelled: 'pod.answers', then: 'Aborted', left: SHARED },
]);
