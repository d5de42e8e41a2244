import assert from 'node:assert/strict';
import type { ProofRecord } from '../../domain/etcd/backup.ts';
import { fails, inTurn, USUAL } from './cloud.ts';
import { decisions } from './decisions.ts';
import { NOBODY_ANSWERS } from './run.ts';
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

decisions({ type: 'EtcdBackupRestore', world, input: {} }, [
  { when: 'it is proven', then: 'done', left: [BACKUP] },
  {
    when: 'not everything could be compared',
    answers: { 'etcd.prove': IN_PART },
    then: 'done',
    left: [BACKUP],
  },
  {
    when: 'a border of 0.1.0 calls it proven without comparing everything',
    answers: { 'etcd.prove': { ...IN_PART, verdict: 'proven' } },
    then: 'done',
    left: [BACKUP],
    also: async (run) =>
      assert.partialDeepStrictEqual((await run.end()).result, { verdict: 'partly proven' }),
  },
  {
    when: 'it is not proven, and nobody answers',
    answers: { 'etcd.prove': DAMAGED },
    asks: { 'failure-1': NOBODY_ANSWERS },
    then: 'GateFailed',
    says: /everything was undone/,
  },
  {
    when: 'it is not proven, and is kept',
    answers: { 'etcd.prove': DAMAGED },
    asks: { 'failure-1': 'keep' },
    then: 'GateFailed',
    left: [BACKUP],
  },
  {
    when: 'it is proven the second time',
    answers: { 'etcd.prove': inTurn(DAMAGED, USUAL) },
    asks: { 'failure-1': 'retry' },
    then: 'done',
    left: [BACKUP],
  },
  {
    when: 'it is not proven, and a schedule made it',
    answers: { 'etcd.prove': DAMAGED },
    input: { actor: 'schedule:nightly' },
    then: 'GateFailed',
  },
  {
    when: 'older ones cannot be removed',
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
    also: ({ cloud }) => {
      assert.ok(!cloud.calls.includes('backup.retain'));
      assert.match(JSON.stringify(cloud.world.records), /beyond 52 weeks/);
    },
  },
  { when: 'aborted while etcd is streamed', aborted: 'etcd.snapshot', then: 'Aborted' },
  { when: 'cancelled while it is proven', cancelled: 'etcd.prove', then: 'Aborted' },
]);
