import assert from 'node:assert/strict';
import type { ProofRecord } from '../../../domain/etcd/backup.ts';
import { fails, inSequence, DEFAULT_REPLY } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import { NO_ANSWER } from './run.ts';
import { activeZone } from './zones.ts';

const DAMAGED: Partial<ProofRecord> = {
  verdict: 'not proven',
  checks: [{ check: 'keys', outcome: 'differs', text: '3 of 4' }],
};
const IN_PART: Partial<ProofRecord> = {
  verdict: 'partly proven',
  checks: [{ check: 'nonce', outcome: 'not compared', text: 'NOSPACE on member 1' }],
};
const BACKUP = 'folder';
const REPLICA = { 'backup.replica': { bucket: 'copies' } };
const LOSS = { problems: [{ kind: 'loss', text: 'much is lost' }] };
const assertNoPing = ({ cloud }) => assert.ok(!cloud.calls.includes('backup.ping'));
const world = activeZone();

decisionTable({ type: 'EtcdBackupRestore', world, input: {} }, [
  {
    when: 'the backup is proven with the key from its recovery set',
    answers: { 'etcd.prove': ({ apiServer }) => (apiServer?.keyId === undefined ? DAMAGED : DEFAULT_REPLY) },
    then: 'done',
    left: [BACKUP],
    check: ({ cloud }) =>
      assert.deepEqual(
        cloud.calls.filter((call) => /^(backup|etcd)\./.test(call)),
        [
          'backup.cluster',
          'etcd.snapshot',
          'backup.collect',
          'backup.settle',
          'backup.deliverKey',
          'etcd.prove',
          'backup.proven',
          'backup.retain',
          'backup.replica',
          'backup.ping',
        ],
      ),
  },
  {
    when: 'a scheduled backup fails after a restore of the database',
    input: { actor: 'schedule:backup-zone03' },
    restored: 'etcd.snapshot',
    answers: { 'backup.collect': fails('CloudRefused', 'access denied') },
    then: 'CloudRefused',
    message: /created resources were kept; .* may remain/,
    left: [BACKUP],
  },
  {
    when: 'it finds that it had already stored a snapshot, after a restore that was not noticed',
    answers: { 'backup.settle': fails('Conflict', 'it exists with other content') },
    then: 'Conflict',
    message: /already had a snapshot, and that is not undone/,
    left: [BACKUP],
  },
  {
    when: 'a step fails after a restore of the database, and the user chooses a rollback',
    restored: 'etcd.snapshot',
    answers: { 'etcd.snapshot': fails('CloudRefused', 'access denied') },
    asks: { 'failure-1': 'roll-back' },
    then: 'CloudRefused',
  },
  {
    when: 'the border is replaced after the delivery of the key',
    answers: {
      'etcd.prove': (_, { calls }) =>
        calls.filter((call) => call === 'backup.deliverKey').length > 1
          ? DEFAULT_REPLY
          : fails('NotYet', 'waiting for a border that has the key'),
    },
    then: 'done',
    left: [BACKUP],
  },
  {
    when: 'etcd holds another cluster than the expected one',
    answers: {
      'etcd.snapshot': ({ cluster, acceptsOtherCluster }) =>
        cluster?.uid === 'the-uid' && !acceptsOtherCluster
          ? fails('Conflict', 'another cluster')
          : DEFAULT_REPLY,
    },
    then: 'Conflict',
    check: ({ cloud }) =>
      assert.ok(!cloud.calls.includes('backup.retain') && !cloud.calls.includes('backup.ping')),
  },
  {
    when: 'the outside monitor is down',
    answers: {
      'backup.ping': fails('CloudRefused', 'HTTP 404'),
    },
    then: 'done',
    left: [BACKUP],
    check: async (run) => assert.match(JSON.stringify((await run.end()).result), /"notPinged":".*HTTP 404/),
  },
  {
    when: 'the backups have an open problem',
    answers: { 'backup.retain': LOSS },
    then: 'done',
    left: [BACKUP],
    check: assertNoPing,
  },
  ...Object.entries({
    'the backups have an open problem': { 'backup.retain': LOSS },
    'content is lost and a deletion fails': { 'backup.retain': fails('CloudRefused'), 'backup.assess': LOSS },
    'content is lost and a restore is open': { 'restores.open': true, 'backup.assess': LOSS },
  }).map(([what, answers]) => ({
    when: `it is strict and ${what}`,
    input: { strict: true },
    answers,
    then: 'GateFailed',
    message: /much is lost/,
    left: [BACKUP],
    check: assertNoPing,
  })),
  {
    when: 'it is strict and the backups cannot be assessed',
    input: { strict: true },
    answers: { 'backup.retain': fails('CloudRefused'), 'backup.assess': fails('CloudRefused') },
    then: 'GateFailed',
    message: /cannot check the backups/,
    left: [BACKUP],
    check: assertNoPing,
  },
  {
    when: 'a strict backup is only partly proven',
    input: { strict: true },
    answers: { 'etcd.prove': IN_PART },
    then: 'GateFailed',
    message: /is only partly proven: nonce/,
    left: [BACKUP],
  },
  {
    when: 'the snapshot has no canary, so that no key is needed',
    answers: { 'etcd.snapshot': { canary: undefined }, 'backup.deliverKey': fails('CloudRefused') },
    then: 'done',
    left: [BACKUP],
    check: ({ cloud }) => assert.ok(cloud.calls.includes('backup.collect')),
  },
  {
    when: 'the API server is down and the recovery set lacks a document',
    answers: {
      'etcd.prove': { secretNotRead: 'refused' },
      'backup.collect': { missing: ['secrets/a.json'] },
    },
    then: 'done',
    left: [BACKUP],
    check: async (run) =>
      assert.partialDeepStrictEqual((await run.end()).result, {
        verdict: 'proven',
        secretNotRead: 'refused',
        missingFromRecoverySet: ['secrets/a.json'],
      }),
  },
  {
    when: 'the recovery set cannot be stored',
    answers: { 'backup.collect': fails('CloudRefused') },
    input: { actor: 'schedule:nightly' },
    then: 'CloudRefused',
    message: /everything was undone/,
  },
  {
    when: 'the border has no disk space for the proof of a scheduled backup',
    answers: { 'etcd.prove': fails('GateFailed', '9 bytes of disk space are needed') },
    input: { actor: 'schedule:nightly' },
    then: 'GateFailed',
    message: /disk space are needed.*is kept as unproven/,
    left: [BACKUP],
    check: ({ cloud }) =>
      assert.deepEqual(
        ['backup.proven', 'backup.retain'].map((call) => cloud.calls.includes(call)),
        [false, true],
      ),
  },
  {
    when: 'the proof times out and the question does too',
    answers: { 'etcd.prove': fails('GaveUp') },
    asks: { 'failure-1': NO_ANSWER },
    then: 'GaveUp',
    message: /is kept as unproven/,
    left: [BACKUP],
  },
  {
    when: 'the key cannot be delivered',
    answers: { 'backup.deliverKey': fails('CloudRefused') },
    asks: { 'failure-1': 'roll-back' },
    then: 'CloudRefused',
    message: /is kept as unproven/,
    left: [BACKUP],
  },
  {
    when: 'not everything could be compared',
    answers: { 'etcd.prove': IN_PART },
    then: 'done',
    left: [BACKUP],
    check: ({ cloud }) => assert.ok(!cloud.calls.includes('backup.ping')),
  },
  {
    when: 'the proof fails and the question times out',
    answers: { 'etcd.prove': DAMAGED },
    asks: { 'failure-1': NO_ANSWER },
    then: 'GateFailed',
    message: /everything was undone/,
  },
  {
    when: 'the proof fails and the user keeps the backup',
    answers: { 'etcd.prove': DAMAGED },
    asks: { 'failure-1': 'keep' },
    then: 'GateFailed',
    left: [BACKUP],
  },
  {
    when: 'the proof passes on a retry',
    answers: { 'etcd.prove': inSequence(DAMAGED, DEFAULT_REPLY) },
    asks: { 'failure-1': 'retry' },
    then: 'done',
    left: [BACKUP],
  },
  {
    when: 'the proof of a scheduled backup fails',
    answers: { 'etcd.prove': DAMAGED },
    input: { actor: 'schedule:nightly' },
    then: 'GateFailed',
  },
  {
    when: 'a restore awaits its approval, so that no backup may expire',
    answers: { 'restores.open': true },
    then: 'done',
    left: [BACKUP],
    check: ({ cloud }) => assert.ok(!cloud.calls.includes('backup.retain')),
  },
  {
    when: 'expired backups cannot be deleted',
    answers: { 'backup.retain': fails('CloudRefused') },
    then: 'done',
    left: [BACKUP],
  },
  {
    when: 'a schedule of 0.1.0 gives its own retention',
    input: { actor: 'schedule:backup-zone03', retention: { weekly: 52 } },
    answers: { 'backup.retainAtLeast': ({ rules }) => ({ removed: [`beyond ${rules.weekly} weeks`] }) },
    then: 'done',
    left: [BACKUP],
    check: ({ cloud }) => {
      assert.ok(!cloud.calls.includes('backup.retain'));
      assert.match(JSON.stringify(cloud.world.records), /beyond 52 weeks/);
    },
  },
  {
    when: 'the context has a replica',
    answers: REPLICA,
    then: 'done',
    left: [BACKUP],
    check: async (run) => {
      assert.ok(run.cloud.changes.includes('backup.replicate'));
      assert.partialDeepStrictEqual((await run.end()).result, { replica: 'copies' });
    },
  },
  {
    when: 'the replica refuses the copy',
    answers: { ...REPLICA, 'backup.replicate': fails('CloudRefused') },
    then: 'CloudRefused',
    message: /is kept, but was not copied to the replica "copies"/,
    left: [BACKUP],
    check: ({ cloud }) => assert.ok(cloud.calls.includes('backup.retain')),
  },
  {
    when: 'the copy of a scheduled backup does not finish in time',
    input: { actor: 'schedule:nightly' },
    answers: { ...REPLICA, 'backup.replicate': fails('NotYet') },
    then: 'GaveUp',
    message: /was not copied/,
    left: [BACKUP],
  },
  {
    when: 'it is aborted during the copy',
    answers: REPLICA,
    aborted: 'backup.replicate',
    then: 'Aborted',
    left: [BACKUP],
  },
  { when: 'it is aborted while the snapshot is streamed', aborted: 'etcd.snapshot', then: 'Aborted' },
  { when: 'it is aborted while the key is delivered', aborted: 'backup.deliverKey', then: 'Aborted' },
  { when: 'it is cancelled during the proof', cancelled: 'etcd.prove', then: 'Aborted' },
]);
