/** The limits of the automatic replacement of machines, and of changes to etcd members. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { predictQuorumAfterChange, whyMemberOutageLosesQuorum } from '../../domain/etcd/quorum.ts';
import { outageReason } from '../../domain/zone/state/witnesses.ts';

const down = (machine) => ({ machine, instanceId: machine, state: 'stopped' });

test('over 50 machines are an outage in any zone, but not the only machine of an availability zone', () => {
  const reason = (length) =>
    outageReason({ machines: 900, off: Array.from({ length }, (_, slot) => down(`worker-${slot}`)) });
  assert.deepEqual([50, 51].filter(reason), [51]);
  assert.equal(outageReason({ machines: 3, off: [down('worker-1')], names: { a: 'worker-1' } }), undefined);
});

const member = (id, more = {}) => ({
  id,
  name: id,
  peerUrls: [],
  isLearner: false,
  started: true,
  healthy: true,
  ...more,
});
const VOTERS = ['a', 'b', 'c'].map((id) => member(id));

test('three voters tolerate one failure, and a broken learner is removed before a broken voter', () => {
  assert.equal(predictQuorumAfterChange(VOTERS, { change: 'remove', id: 'a' }).before.tolerates, 1);
  const members = [
    ...VOTERS,
    member('voter', { healthy: false }),
    member('learner', { healthy: false, isLearner: true }),
  ];
  assert.deepEqual(
    predictQuorumAfterChange(members, { change: 'add-learner', name: 'new', peerUrl: 'new' }).first,
    ['learner', 'voter'],
  );
});

test('a member that has not started does not vote, and blocks a new member', () => {
  const { before, first } = predictQuorumAfterChange([...VOTERS, member('d', { started: false })], {
    change: 'add-learner',
    name: 'new',
    peerUrl: 'new',
  });
  assert.deepEqual([before.healthy, first], [3, ['d']]);
});

test('without a quorum no voter may be stopped, but a learner may', () => {
  const members = [
    member('a'),
    member('b', { healthy: false }),
    member('c', { healthy: false }),
    member('d', { isLearner: true }),
  ];
  assert.equal(whyMemberOutageLosesQuorum(members, 'b'), '1 of 3 voters would be healthy (c not), 2 needed');
  assert.equal(whyMemberOutageLosesQuorum(members, 'd'), undefined);
});
