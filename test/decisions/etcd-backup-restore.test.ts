import assert from 'node:assert/strict';
import type { ProofRecord } from '../../domain/etcd/backup.ts';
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
const world = activeZone();

decisionTable({ type: 'EtcdBackupRestore', world, input: {} }, [
  { when: 'the backup is proven', then: 'done', left: [BACKUP] },
  {
    when: 'not everything could be compared',
    answers: { 'etcd.prove': IN_PART },
    then: 'done',
    left: [BACKUP],
  },
  {
    when: 'a border of 0.1.0 reports the backup as proven without comparing everything',
    answers: { 'etcd.prove': { ...IN_PART, verdict: 'proven' } },
    then: 'done',
    left: [BACKUP],
    check: async (run) =>
      assert.partialDeepStrictEqual((await run.end()).result, { verdict: 'partly proven' }),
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
  { when: 'it is aborted while the snapshot is streamed', aborted: 'etcd.snapshot', then: 'Aborted' },
  { when: 'it is cancelled during the proof', cancelled: 'etcd.prove', then: 'Aborted' },
]);
