import assert from 'node:assert/strict';
import type { EtcdUsage } from '../../../domain/etcd/upkeep.ts';
import type { MaintainEtcdResult } from '../../../domain/operations/etcd.ts';
import { etcdUsage, threeMembers, withAlarm } from '../../domain/etcd-usage-fixture.ts';
import { DEFAULT_REPLY, fails, inSequence, type Script } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import { NO_ANSWER, type Run } from './run.ts';
import { activeZone } from './zones.ts';

const FRAGMENTED = threeMembers(500, 100);
const FULL = withAlarm(threeMembers(2048, 100), 'NOSPACE');
const CORRUPT = withAlarm(threeMembers(9, 9), 'CORRUPT');
const THREE = ['etcd.defragment', 'etcd.defragment', 'etcd.defragment'];

const kubernetesIs = (usage: EtcdUsage): Script => ({
  'etcd.usage': ({ cluster }) => (cluster === 'kubernetes' ? usage : DEFAULT_REPLY),
});
const inOrder = (expected: string) => async (run: Run) => {
  const { defragmented } = (await run.end()).result as MaintainEtcdResult;
  assert.equal(defragmented.map(({ member }) => member.at(-1)).join(''), expected);
};
const ledBy = (leader: string): EtcdUsage => ({
  ...FRAGMENTED,
  members: FRAGMENTED.members.map((member) => ({ ...member, isLeader: member.name === leader })),
});
const world = activeZone();

decisionTable({ type: 'MaintainEtcd', world, input: { task: 'defrag' } }, [
  { when: 'no member would shrink enough', then: 'done', changes: [] },
  {
    when: 'it is forced',
    input: { force: true },
    then: 'done',
    changes: ['etcd.defragment', 'etcd.defragment'],
  },
  {
    when: 'all members would shrink',
    answers: kubernetesIs(FRAGMENTED),
    then: 'done',
    check: inOrder('120'),
  },
  {
    when: 'the leader changes meanwhile',
    input: { cluster: 'kubernetes' },
    answers: { 'etcd.usage': inSequence(FRAGMENTED, FRAGMENTED, ledBy('director-2')) },
    then: 'done',
    check: inOrder('102'),
  },
  { when: 'the plan is not approved', asks: { approve: NO_ANSWER }, then: 'Declined', changes: [] },
  {
    when: 'a member does not recover',
    input: { cluster: 'kubernetes' },
    answers: {
      'etcd.usage': inSequence(FRAGMENTED, FRAGMENTED, fails('NotYet', 'director-1 has no leader')),
    },
    asks: { 'failure-1': 'roll-back' },
    then: 'GaveUp',
    message: /director-1 has no leader/,
    changes: ['etcd.defragment'],
  },
  {
    when: 'it is aborted during the first member',
    answers: kubernetesIs(FRAGMENTED),
    aborted: 'etcd.defragment',
    then: 'Aborted',
    changes: ['etcd.defragment'],
  },
  {
    when: 'a member is corrupt',
    input: { force: true },
    answers: kubernetesIs(CORRUPT),
    then: 'Conflict',
    changes: [],
  },
]);

decisionTable({ type: 'MaintainEtcd', world, input: { task: 'disarm' } }, [
  { when: 'there is no alarm', answers: kubernetesIs(FRAGMENTED), then: 'done', changes: [] },
  {
    when: 'defragmenting makes room',
    input: { cluster: 'kubernetes' },
    answers: { 'etcd.usage': inSequence(FULL, threeMembers(100, 100)) },
    then: 'done',
    changes: [...THREE, 'etcd.disarm'],
  },
  {
    when: 'live data fills the quota',
    answers: kubernetesIs(FULL),
    then: 'GateFailed',
    message: /live data takes 2.0 GiB .* delete Kubernetes objects/,
    changes: THREE,
  },
  {
    when: 'CORRUPT may not be cleared',
    answers: kubernetesIs(CORRUPT),
    then: 'Conflict',
    message: /--corrupt/,
    changes: [],
  },
  {
    when: 'CORRUPT may be cleared',
    input: { corrupt: true },
    answers: kubernetesIs(CORRUPT),
    then: 'done',
    changes: ['etcd.disarm'],
  },
]);

const startsNoChild = async ({ handle }: Run) => {
  const { events } = await handle.fetchHistory();
  assert.ok(events?.every((event) => !event.startChildWorkflowExecutionInitiatedEventAttributes));
};

decisionTable(
  { type: 'EtcdBackupRestore', world, input: { actor: 'schedule:backup-zone03' }, isAlone: true },
  [
    {
      when: 'a user starts it',
      input: { actor: 'alice' },
      answers: kubernetesIs(FRAGMENTED),
      then: 'done',
      left: ['folder'],
      check: startsNoChild,
    },
    {
      when: 'the only member is far from its quota',
      answers: kubernetesIs(etcdUsage([[500, 100]])),
      then: 'done',
      left: ['folder'],
      check: startsNoChild,
    },
    {
      when: 'the size of etcd cannot be read',
      answers: { 'etcd.usage': fails('CloudRefused') },
      then: 'done',
      left: ['folder'],
      check: startsNoChild,
    },
  ],
);
