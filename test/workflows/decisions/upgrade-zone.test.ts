import assert from 'node:assert/strict';
import { zoneFacts, zoneSpec } from '../../domain/zone-fixtures.ts';
import { fails, inSequence, DEFAULT_REPLY } from './cloud.ts';
import { decisionTable, type Case } from './decisions.ts';
import { NO_ANSWER } from './run.ts';
import { servicesOf, withServices } from './running-services.ts';
import { activeZone } from './zones.ts';
import { Context } from '@temporalio/activity';

const world = withServices(activeZone(), servicesOf({ web: 'web:1' }));
world.recordSets = [
  {
    Name: String.raw`\052.prod.example.com.`,
    Type: 'CNAME',
    TTL: 60,
    ResourceRecords: [{ Value: 'border.zone03.prod.example.com' }],
  },
];
/** Every resource except those that are shared with the next zone. */
const GONE = world.stepsBelow('').filter((step) => world.manifest?.shared.includes(step) !== true);
const NAMES = 'environment/names';
const metrics = { name: 'metrics', digest: 'a'.repeat(64), kinds: { Deployment: 1 } };
const input = { spec: zoneSpec({ zone: 4 }), facts: zoneFacts() };

/** The new zone is destroyed, and the DNS records point at the old zone again. */
const ROLLED_BACK = { then: 'Aborted', message: /everything was undone/, successor: 'destroyed' } as const;

/** One call from each child operation, in order. */
const PHASES = ['instance.create machines/worker-0/instance', 'service.grow', 'etcd.answers'] as const;

/** Fails in one zone, after some successful calls there. */
const failsIn =
  (zone, message, successes = 0) =>
  () =>
    Context.current().info.taskQueue.endsWith(zone) && successes-- <= 0
      ? fails('GateFailed', message)
      : DEFAULT_REPLY;

decisionTable({ type: 'UpgradeZone', world, input, isAlone: true }, [
  {
    when: 'every step passes',
    asks: { destroy: 'approve' },
    then: 'done',
    gone: GONE,
    zone: 'destroyed',
    successor: 'active',
    check: ({ cloud }) => {
      const order = ['zone.carryOver', `environment-names.create ${NAMES}`, 'schedules.remove'];
      assert.deepEqual(
        cloud.changes.filter((call) => order.includes(call)),
        order,
      );
    },
  },
  {
    when: 'it carries the objects over, from a new backup and before traffic moves',
    input: { carryObjects: true },
    answers: {
      'objects.source': ({ zone, sourceZone, backup }) =>
        zone === 'zone04' && sourceZone === 'zone03' && backup.startsWith('backup-zone03-before-upgrade.')
          ? DEFAULT_REPLY
          : fails('InvalidInput'),
    },
    asks: { destroy: 'keep' },
    then: 'done',
    left: ['folder'],
    successor: 'active',
    check: ({ cloud }) => {
      const order = ['etcd.prove', 'objects.restore', `environment-names.create ${NAMES}`];
      assert.deepEqual(
        cloud.calls.filter((call) => order.includes(call)),
        order,
      );
    },
  },
  {
    when: 'a service instance restarts during the soak',
    input: { onFailure: 'roll-back', soakMs: 2_000 },
    answers: {
      'service.instances': inSequence(
        ...[0, 1].map((restarts) => [{ instance: 1, healthy: true, routed: true, restarts }]),
      ),
    },
    then: 'GateFailed',
    message: /web@1 did not stay healthy.*service logs zone04 web/,
    left: [NAMES],
    successor: 'destroyed',
  },
  {
    when: 'the objects cannot be restored, and moves no traffic',
    input: { carryObjects: true, onFailure: 'roll-back' },
    answers: { 'objects.restore': { failed: { count: 1, first: ['Secret shop/db: forbidden'] } } },
    then: 'GateFailed',
    message: /Secret shop\/db: forbidden/,
    left: ['folder'],
    successor: 'destroyed',
  },
  {
    when: 'the objects would move to an older Kubernetes',
    input: {
      carryObjects: true,
      spec: { ...input.spec, kubernetes: { ...input.spec.kubernetes, version: '1.33.0' } },
    },
    then: 'Conflict',
    message: /from Kubernetes \S+ to 1\.33\.0/,
    changes: [],
  },
  {
    when: 'the promoted zone would lose its public domain',
    input: { spec: zoneSpec({ zone: 4, dns: { public: false } }) },
    then: 'Conflict',
    message: /\*\.prod\.example\.com point at it, and the new zone has no public domain/,
    changes: [],
  },
  { when: 'the plan is not approved', asks: { approve: NO_ANSWER }, then: 'Declined', changes: [] },
  {
    when: 'the question about destroying the old zone times out',
    asks: { destroy: NO_ANSWER },
    then: 'done',
    zone: 'active',
    successor: 'active',
  },
  {
    when: 'the user rolls back to the old zone, which leaves a backup of the new one',
    check: ({ cloud }) => assert.deepEqual(cloud.others.get('zone04').stepsBelow('folder'), ['folder']),
    asks: { destroy: 'roll-back' },
    then: 'Declined',
    message: /everything was undone/,
    left: [NAMES],
    successor: 'destroyed',
  },
  {
    when: 'the old zone is down at the rollback: both zones stay, and DNS still points at the new one',
    answers: { 'apiserver.ready': failsIn('zone03', 'no answer') },
    asks: { destroy: 'roll-back', 'failure-1': NO_ANSWER },
    then: 'Leftover',
    message: /would promote zone03, but zone03 is not healthy: .*no answer/,
    successor: 'active',
    check: ({ cloud }) => assert.equal(cloud.calls.filter((call) => call === 'dns.leads').length, 1),
  },
  {
    when: 'the new zone cannot be backed up, and the user continues the rollback',
    answers: { 'etcd.snapshot': fails('GateFailed', 'disk full') },
    asks: { destroy: 'roll-back', 'failure-1': 'continue' },
    questionText: /would destroy zone04, but it cannot be backed up: disk full/,
    then: 'Declined',
    left: [NAMES],
    successor: 'destroyed',
  },
  {
    when: 'a manually created DNS record points at the old zone',
    answers: { 'names.led': { names: ['shop.prod.example.com'] } },
    asks: { destroy: 'approve', 'destroy-2': NO_ANSWER },
    questionText:
      /still point at zone03: shop\.prod\.example\.com\. Point them at border\.zone04\.prod\S+ first/,
    then: 'done',
    zone: 'active',
    successor: 'active',
  },
  {
    when: 'externally hosted DNS records are switched while the question is open',
    answers: {
      'names.led': inSequence({ names: ['*.prod.example.com'], elsewhere: 'answered' }, DEFAULT_REPLY),
    },
    asks: { destroy: 'approve' },
    questionText: /still point at zone03: \*\.prod.* are hosted elsewhere/,
    then: 'done',
    gone: GONE,
    zone: 'destroyed',
    successor: 'active',
  },
  {
    when: 'volumes would be lost',
    answers: { 'cluster.made': { volumes: 1, kept: 'pv-1 of default/db' } },
    then: 'Conflict',
    message: /pv-1 of default\/db/,
    changes: [],
  },
  {
    when: 'the new zone is unhealthy before its promotion',
    answers: { 'apiserver.ready': failsIn('zone04', 'it has fallen ill', 1) },
    asks: { 'failure-1': NO_ANSWER },
    then: 'GateFailed',
    message: /it has fallen ill/,
    successor: 'destroyed',
  },
  {
    when: 'an initial controller of the new zone fails after the promotion',
    input: { facts: zoneFacts({ resources: [metrics] }) },
    answers: {
      'objects.ready': inSequence(
        DEFAULT_REPLY,
        DEFAULT_REPLY,
        fails('NotYet', 'waiting for Deployment metrics'),
      ),
    },
    asks: { 'failure-1': NO_ANSWER },
    then: 'GateFailed',
    message: /not healthy: .*Deployment metrics/,
    left: [NAMES],
    successor: 'destroyed',
  },
  {
    when: 'it is aborted while resolvers still cache the old records',
    aborted: 'dns.leads',
    left: [NAMES],
    ...ROLLED_BACK,
  },
  ...PHASES.map((during): Case<'UpgradeZone'> => ({
    when: `it is aborted during ${during}`,
    aborted: during,
    ...ROLLED_BACK,
  })),
]);

const dns = { public: false };

const unnamed = withServices(activeZone({ dns }), servicesOf({ web: 'web:1' }));
const toUnnamed = { spec: zoneSpec({ zone: 4, dns }), facts: input.facts };
const answers = { 'names.led': ({ zone }) => ({ names: [], ingress: `203.0.113.${zone.at(-1)}` }) };

decisionTable({ type: 'UpgradeZone', world: unnamed, input: toUnnamed, isAlone: true }, [
  {
    when: 'the user has moved the clients to the new address',
    answers,
    asks: { destroy: 'approve' },
    questionText:
      /no traffic was moved\. Point your clients at 203\.0\.113\.4 first.*may still use 203\.0\.113\.3/,
    then: 'done',
    gone: unnamed.stepsBelow(''),
    zone: 'destroyed',
    successor: 'active',
  },
  {
    when: 'the new zone has a public domain, and the question about the clients times out',
    input: { spec: zoneSpec({ zone: 4 }) },
    asks: { destroy: NO_ANSWER },
    questionText: /Point your clients at border\.zone04\.prod\.example\.com first/,
    then: 'done',
    zone: 'active',
    successor: 'active',
  },
  {
    when: 'a rollback would destroy the zone that clients may have moved to, and keeps both',
    asks: { destroy: 'roll-back', 'failure-1': NO_ANSWER },
    then: 'Leftover',
    message: /clients may already use zone04/,
    successor: 'active',
  },
  {
    when: 'the user has moved the clients back',
    asks: { destroy: 'roll-back', 'failure-1': 'continue' },
    then: 'Declined',
    successor: 'destroyed',
  },
]);
