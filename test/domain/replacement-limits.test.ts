/** The limits of the automatic replacement of machines, and of changes to etcd members. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DAY, HOUR } from '../../domain/durations.ts';
import { predictQuorumAfterChange, whyMemberOutageLosesQuorum } from '../../domain/etcd/quorum.ts';
import { decideReplacement, findDownMachines } from '../../domain/compat/watch-by-events.ts';
import { outageReason } from '../../domain/zone/state/witnesses.ts';

const NOW = Date.parse('2026-01-05');
const ago = (ms) => new Date(NOW - ms).toISOString();
const down = (machine, ms = HOUR, more = {}) => ({
  machine,
  instanceId: machine,
  state: 'stopped',
  since: ago(ms),
  ...more,
});
const decide = (seen, done = []) =>
  decideReplacement({ afterMs: HOUR, most: 1 }, { machines: 10, ...seen }, { done, failed: {} }, NOW);

test('the only director is replaced before a machine that has been down for longer', () => {
  assert.equal(
    decide({ off: [down('worker-1', DAY), down('director-0')], lostDirector: 'director-0' }).replace.machine,
    'director-0',
  );
});

test('without an API server a stopped machine is replaced, but a silent machine needs a user', () => {
  assert.ok(decide({ isBlind: true, off: [down('worker-1')] }).replace);
  const silent = down('worker-1', HOUR, { state: 'silent', witnesses: ['EC2', 'border'] });
  const { ask, replace } = decide({ isBlind: true, off: [silent] });
  assert.deepEqual([ask, replace], [silent, undefined]);
});

test('a replacement counts toward the daily limit for 24 hours', () => {
  assert.ok(!decide({ off: [down('worker-1')] }, [ago(DAY - 1)]).replace);
  assert.ok(decide({ off: [down('worker-1')] }, [ago(DAY)]).replace);
});

test('a machine is counted once, however many sources report it', () => {
  const states = { off: [down('a')], names: { a: 'a', b: 'b' }, impaired: ['a', 'b'] };
  assert.deepEqual(
    findDownMachines(states, { silent: { border: ['b'] } }).map(
      ({ machine, state }) => `${machine} ${state}`,
    ),
    ['a stopped', 'b silent'],
  );
});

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
