import assert from 'node:assert/strict';
import { DEFAULT_REPLY, fails, inSequence, type Script } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import { CREATING_PLAN } from './object-responses.ts';
import { NO_ANSWER, type Run } from './run.ts';
import { activeZone } from './zones.ts';

const world = activeZone();
const input = { backup: 'nightly', namespace: 'shop' };
/** The step of the safety backup. */
const BACKUP = 'folder';

const OVERWRITING: Script = { 'objects.plan': { overwritten: { count: 1, first: ['Secret shop/db'] } } };
const REFUSED = { failed: { count: 1, first: ['Secret shop/db (403 Forbidden)'] } };

const writesNothing = ({ cloud }: Run): void => assert.ok(!cloud.calls.includes('objects.restore'));

decisionTable({ type: 'RestoreObjects', world, input }, [
  {
    when: 'it only creates objects, which needs no safety backup',
    input: { approvedPlan: CREATING_PLAN.hash },
    then: 'done',
    changes: ['backup.deliverKey', 'recovery.pin', 'backup.deliverKey', 'objects.restore'],
  },
  {
    when: 'it overwrites objects, after a safety backup',
    answers: OVERWRITING,
    asks: { approve: 'approve' },
    questionText: /create 2 and overwrite 1 objects in zone03/,
    then: 'done',
    left: [BACKUP],
    check: ({ cloud: { calls } }) => {
      assert.deepEqual(
        calls.filter((call) => /^(etcd.prove|objects.restore|backup.retain)/.test(call)),
        ['etcd.prove', 'objects.restore'],
      );
    },
  },
  { when: 'the plan is rejected', asks: { approve: 'reject' }, then: 'Declined', check: writesNothing },
  {
    when: 'the zone changes while the user decides',
    answers: { 'objects.plan': inSequence(DEFAULT_REPLY, { hash: 'ab'.repeat(32) }) },
    then: 'Declined',
    message: /review the plan again/,
    check: writesNothing,
  },
  {
    when: 'the backup is refused',
    answers: { 'objects.source': fails('InvalidInput', 'it is damaged') },
    then: 'InvalidInput',
    message: /it is damaged \(nothing was created\)/,
    changes: [],
  },
  {
    when: 'the comparison never ends in an attached cluster, which has no border',
    answers: { 'objects.source': { attached: true }, 'objects.plan': fails('NotYet') },
    input: { limitMs: 60_000 },
    then: 'GaveUp',
    message: /waiting for the Temporal worker to compare the backup with zone03/,
  },
  {
    when: 'the key cannot be opened',
    answers: { 'backup.deliverKey': fails('CloudRefused') },
    then: 'CloudRefused',
    check: writesNothing,
  },
  {
    when: 'the safety backup is damaged',
    answers: { ...OVERWRITING, 'etcd.prove': { verdict: 'not proven' } },
    asks: { 'failure-1': 'roll-back' },
    then: 'GateFailed',
    check: writesNothing,
  },
  {
    when: 'it is aborted while it writes',
    answers: OVERWRITING,
    aborted: 'objects.restore',
    then: 'Aborted',
    message:
      /some objects may have been restored \(backup .* has their previous state\), and that is not undone/,
    left: [BACKUP],
  },
  {
    when: 'an object is refused and the question times out',
    answers: { 'objects.restore': REFUSED },
    asks: { 'refused-objects-1': NO_ANSWER },
    then: 'GateFailed',
    message: /Cannot restore 1 of the objects: Secret shop\/db \(403 Forbidden\)/,
  },
  {
    when: 'an object is refused and the operation is unattended',
    input: { onFailure: 'roll-back' },
    answers: { 'objects.restore': REFUSED },
    then: 'GateFailed',
    message: /Cannot restore 1 of the objects/,
  },
  {
    when: 'a refused object is accepted on a retry',
    answers: { 'objects.restore': inSequence(REFUSED, DEFAULT_REPLY) },
    asks: { 'refused-objects-1': 'retry' },
    then: 'done',
    check: ({ cloud }) => assert.equal(cloud.calls.filter((call) => call === 'objects.restore').length, 2),
  },
  {
    when: 'the user does without a refused object',
    answers: { 'objects.restore': REFUSED },
    asks: { 'refused-objects-1': 'continue' },
    then: 'done',
    check: ({ cloud }) => assert.partialDeepStrictEqual(cloud.world.records[0], { result: REFUSED }),
  },
]);

const fromOtherZone = { ...input, sourceZone: 'zone02', approvedPlan: CREATING_PLAN.hash };
const withCopy = (...calls: string[]): string[] => ['objects.copyBackup', ...calls, 'objects.deleteCopy'];
const PLANNING = withCopy('backup.deliverKey');
const WRITING = ['recovery.pin', ...withCopy('backup.deliverKey', 'objects.restore')];

decisionTable({ type: 'RestoreObjects', world, input: fromOtherZone }, [
  { when: "it reads a copy of another zone's backup", then: 'done', changes: [...PLANNING, ...WRITING] },
  {
    when: 'the copy fails halfway',
    answers: { 'objects.copyBackup': fails('CloudRefused') },
    then: 'CloudRefused',
    changes: withCopy(),
  },
  {
    when: "the border's disk is too small for the copy",
    answers: { 'objects.plan': fails('GateFailed') },
    then: 'GateFailed',
    changes: PLANNING,
  },
  {
    when: 'it is aborted while it writes from the copy',
    aborted: 'objects.restore',
    then: 'Aborted',
    changes: [...PLANNING, ...WRITING],
  },
  {
    when: 'it loses the zone lock',
    answers: { 'objects.restore': fails('Fenced') },
    then: 'Fenced',
    changes: [...PLANNING, ...WRITING],
  },
]);
