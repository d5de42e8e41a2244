import assert from 'node:assert/strict';
import { zoneFacts, zoneSpec } from '../../domain/zone-fixtures.ts';
import { fails, inSequence, DEFAULT_REPLY } from './cloud.ts';
import { decisionTable, type Case } from './decisions.ts';
import { NO_ANSWER } from './run.ts';
import { World } from './world.ts';
import { activeZone } from './zones.ts';

const zone = activeZone();
const PARTS = zone.stepsBelow('');
/** The account's delegation set is kept for the next zone. */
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

decisionTable({ type: 'CreateZone', world: new World(), input }, [
  { when: 'every step passes', then: 'done', left: PARTS },
  {
    when: 'the zone watch cannot be started, and keeps the zone',
    input: { spec: zoneSpec({ selfReplace: {} }) },
    answers: { 'zone.watched': fails('CloudRefused') },
    then: 'CloudRefused',
    left: PARTS,
    zone: 'active',
  },
  {
    when: 'the zone file schedules backups',
    input: {
      spec: zoneSpec({ backups: { cron: '0 3 * * *', timeZone: 'Europe/Berlin', keep: { monthly: 6 } } }),
    },
    then: 'done',
    left: PARTS,
    check: ({ cloud: { changes } }) =>
      assert.deepEqual(
        changes.filter((call) => call.endsWith('.set')),
        ['retention.set', 'schedule.set'],
      ),
  },
  {
    when: 'the backups cannot be scheduled, and keeps the zone',
    input: { spec: zoneSpec({ backups: { every: '1h' } }) },
    answers: { 'schedule.set': fails('CloudRefused') },
    then: 'CloudRefused',
    left: PARTS,
    zone: 'active',
  },
  {
    when: 'a user adds the NS records that it shows',
    input: { spec: zoneSpec({ dns: { delegation: 'manual' } }) },
    answers: { 'dns.delegated': inSequence(fails('NotYet'), fails('NotYet'), DEFAULT_REPLY) },
    then: 'done',
    zone: 'active',
    left: PARTS.filter((step) => step !== 'dns/delegation'),
    check: async (run) => {
      const { calls } = run.cloud;
      assert.equal(calls.filter((call) => call === 'dns.delegated').length, 3);
      assert.ok(
        calls.lastIndexOf('dns.delegated') < calls.findIndex((call) => call.startsWith('instance.create')),
      );
      const wait = (await run.explained()).flatMap(({ waits }) => waits).find(({ toAdd }) => toAdd);
      assert.match(wait?.what ?? '', /the DNS administrator of prod\.example\.com/);
      const { ref } = run.cloud.world.manifest?.made.find(({ kind }) => kind === 'hosted-zone') ?? {};
      const values = (ref as { nameServers?: string[] }).nameServers;
      assert.deepEqual(wait?.toAdd, [
        { name: 'zone03.prod.example.com', type: 'NS', ttlSeconds: 3_600, values },
      ]);
    },
  },
  { when: 'the probe reaches the zone proxy', input: { probeZoneProxy: true }, then: 'done', left: PARTS },
  {
    when: 'the probe does not reach the zone proxy',
    input: { probeZoneProxy: true },
    answers: {
      'bake.result': {
        ok: true,
        seconds: 30,
        checks: [{ check: 'zone proxy', ok: false, problem: 'timed out' }],
      },
    },
    then: 'GateFailed',
  },
  { when: 'the plan is not approved', asks: { approve: NO_ANSWER }, then: 'Declined', changes: [] },
  {
    when: 'the credentials belong to another account',
    answers: { 'account.identity': { accountId: '210987654321' } },
    then: 'CloudRefused',
    changes: [],
  },
  {
    when: 'the zone store is not writable, before asking for approval',
    answers: { 'manifest.writable': fails('CloudRefused') },
    asks: { 'failure-1': NO_ANSWER },
    then: 'CloudRefused',
    changes: [],
  },
  {
    when: 'EC2 refuses a machine and the question times out',
    answers: { 'instance.create': fails('CloudRefused') },
    asks: { 'failure-1': NO_ANSWER },
    then: 'CloudRefused',
    left: SHARED,
  },
  {
    when: 'EC2 refuses the VPC once and the user retries',
    answers: { 'vpc.create': inSequence(fails('CloudRefused'), DEFAULT_REPLY) },
    asks: { 'failure-1': 'retry' },
    then: 'done',
    left: PARTS,
  },
  {
    when: 'an initial resource never becomes ready and the user keeps the zone',
    input: { facts: zoneFacts({ resources: [{ ...metrics, stages: 2 }] }) },
    answers: { 'resources.ready': fails('NotYet', 'waiting for Deployment metrics') },
    asks: { 'failure-1': 'keep' },
    then: 'GaveUp',
    message: /metrics to be ready/,
    left: PARTS,
  },
  {
    when: 'the border reads initial resources from the store and a hook fails',
    input: { facts: zoneFacts({ resources: [{ ...metrics, stages: 3 }] }) },
    answers: { 'resources.ready': fails('GateFailed', 'Job "migrate" has failed') },
    asks: { 'failure-1': 'keep' },
    then: 'GateFailed',
    message: /Job "migrate" has failed/,
    left: PARTS,
  },
  {
    when: 'the test pod does not respond and the user keeps the zone',
    answers: { 'pod.answers': fails('NotYet') },
    asks: { 'failure-1': 'keep' },
    then: 'GaveUp',
    message: /created resources were kept/,
    left: PARTS,
  },
  ...phases.map((during): Case<'CreateZone'> => ({
    when: `it is aborted during ${during}`,
    aborted: during,
    then: 'Aborted',
    left: SHARED,
  })),
  {
    when: 'it is cancelled while waiting for the test pod',
    cancelled: 'pod.answers',
    then: 'Aborted',
    left: SHARED,
  },
]);

const dns = { public: false };

decisionTable(
  { type: 'CreateZone', world: new World(), input: { spec: zoneSpec({ dns }), facts: input.facts } },
  [
    {
      when: 'the zone has no public domain, and needs no public name to resolve',
      answers: {
        'dns.delegated': fails('GateFailed'),
        'pod.answers': ({ names }) => (names.length === 0 ? DEFAULT_REPLY : fails('GateFailed')),
      },
      then: 'done',
      left: activeZone({ dns }).stepsBelow(''),
      check: async ({ handle }) => assert.deepEqual((await handle.result()).borders, ['192.0.2.1']),
    },
  ],
);
