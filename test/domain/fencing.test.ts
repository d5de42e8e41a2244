/** Which operation gets or loses a lock, and what its fencing token may write. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MINUTE } from '../../domain/durations.ts';
import { staleEpochReason, temporalNamespaceOwningZone } from '../../domain/lock/epoch.ts';
import { isSameFence, lockCoversKey, zoneToLockForStoreKey } from '../../domain/lock/fence.ts';
import {
  fencingTokenOf,
  holdsLock,
  initialLockState,
  isFenceValid,
  isJoinBesideRoll,
  isServiceLockRevoked,
  nextLockState,
} from '../../domain/lock/leases.ts';
import { lockScopeOf } from '../../domain/lock/scope.ts';
import { losesLease, shouldPreempt, urgencyOf, withRevocations } from '../../domain/lock/urgency.ts';

const LEASE = { zone: 'zone01', epoch: 2, number: 5, operation: 'a' };
const turn = { number: 1, operation: 'a' };

test('a token is outdated if any of its parts differs', () => {
  assert.ok(isSameFence(LEASE, { ...LEASE }) && isFenceValid(LEASE, LEASE));
  for (const change of [{ epoch: 1 }, { number: 4 }, { operation: 'b' }, { turn }]) {
    assert.ok(!isSameFence(LEASE, { ...LEASE, ...change }));
    assert.ok(!isFenceValid(LEASE, { ...LEASE, ...change }));
  }
});

test('under service locks, only the token of a lock that has not been revoked is valid', () => {
  const revoked = { number: 2, operation: 'b' };
  const state = { ...LEASE, holders: [{ turn }, { turn: revoked, over: 'noon' }] };
  assert.deepEqual(
    [turn, revoked, undefined].map((one) => isFenceValid(state, { ...LEASE, turn: one })),
    [true, false, false],
  );
});

test('a roll and a join never write the same document', () => {
  const all = ['services.json', 'revisions/web.json', 'manifest.json'];
  for (const prefix of ['', 'prod/']) {
    const written = (lock) =>
      all.filter((name) => lockCoversKey({ turn: lock }, `${prefix}zones/zone01/${name}`));
    assert.deepEqual(
      [written(undefined), written(turn), written({ joins: true })],
      [all, all.slice(0, 2), ['manifest.json']],
    );
  }
});

test('every document of a zone needs its lock, except backups', () => {
  assert.deepEqual(
    ['zones/zone01/manifest.json', 'prod/zones/zone01/services.json', 'zones/zone01/backups/a'].map(
      zoneToLockForStoreKey,
    ),
    ['zone01', 'zone01', undefined],
  );
});

test('an operation on no service or on over ten locks all services', () => {
  const scope = (length) => lockScopeOf({ changes: Array.from({ length }, (_, at) => `s${at}`) });
  assert.deepEqual([scope(0), scope(11)], [{ part: 'services' }, { part: 'services' }]);
  assert.equal(scope(10).services.length, 10);
  assert.deepEqual(lockScopeOf({ service: 'web' }), { services: ['web'] });
});

test('another Temporal namespace gets the lock only to adopt a zone, or to restore an attached cluster', () => {
  const isAdmitted = (type, zone) =>
    staleEpochReason({ zone, namespace: 'old' }, { type, zone }, 'new') === undefined;
  assert.ok(isAdmitted('AdoptZone', 'zone01') && isAdmitted('RestoreObjects', 'legacy'));
  assert.ok(!isAdmitted('RestoreObjects', 'zone01') && !isAdmitted('MaintainEtcd', 'legacy'));
  assert.deepEqual(
    [1, 2].map((epoch) => temporalNamespaceOwningZone({ epoch: 1, namespace: 'old' }, { epoch }, 'new')),
    ['old', 'new'],
  );
});

test('an operation that started before an adoption is refused, however late it asks', () => {
  const reason = (startedAt) =>
    staleEpochReason(
      { adopted: '2026-01-02' },
      { type: 'NodeJoin', startedAt, askedAt: '2026-01-03' },
      'own',
    );
  assert.match(reason('2026-01-01'), /it was adopted/);
  assert.equal(reason('2026-01-02'), undefined);
});

const request = (operation, more = {}) => ({ operation, workflowId: operation, askedAt: '', ...more });
const roll = (service, more = {}) => request(service, { services: [service], ...more });
function afterRequests(state, ...requests) {
  const lives = new Map([...state.holders, ...requests].map(({ operation }) => [operation, 'at work']));
  return nextLockState(state, requests, { lives, at: 'noon' });
}
const heldBy = (first) => afterRequests(initialLockState('zone01'), first);

test("a child operation gets its parent's lock, and no wider one", () => {
  const withChild = (parent) => afterRequests(heldBy(parent), request('child', { under: parent.workflowId }));
  const whole = withChild(request('update'));
  assert.ok(holdsLock(whole, request('child')) && isFenceValid(whole, fencingTokenOf(whole)));
  assert.equal(whole.holders[1].since, undefined);
  const [parent, child] = withChild(roll('web')).holders;
  assert.deepEqual([child.turn, child.services], [parent.turn, ['web']]);
});

test('a revoked or released lock is held neither by its operation nor by a new child', () => {
  const state = afterRequests(heldBy(roll('web')), roll('api'));
  state.holders[0].over = 'noon';
  assert.deepEqual(state.holders.map(isServiceLockRevoked), [true, false]);
  assert.ok(!holdsLock(state, roll('web')));
  assert.ok(!holdsLock({ ...state, operation: '' }, roll('api')));
  assert.equal(afterRequests(state, request('child', { under: 'web' })), state);
});

test('a join passes the queue only beside a running roll, and a waiting rollback does not stop it', () => {
  const join = request('join', { part: 'joins' });
  const ended = roll('api', { over: 'noon' });
  assert.ok(isJoinBesideRoll(join, [ended, roll('web')]));
  assert.ok(!isJoinBesideRoll(join, [ended]) && !isJoinBesideRoll(join, [request('update')]));
  const rollback = request('rollback', { services: ['web'], urgent: true, interrupts: 'any' });
  assert.ok(holdsLock(afterRequests(heldBy(roll('web')), rollback, join), join));
});

test('the lock records whether its holder is urgent', () => {
  assert.equal(heldBy(request('restore', { interrupts: 'any' })).holders[0].interrupts, 'any');
  assert.ok(!('interrupts' in heldBy(request('update')).holders[0]));
});

test('restores and the replacement of a spot node preempt, and a routine replacement only goes first', () => {
  assert.equal(urgencyOf('RestoreObjects', {}).interrupts, 'any');
  assert.equal(urgencyOf('NodeRemove', { terminatesAt: 'noon' }).interrupts, 'idle');
  assert.deepEqual(urgencyOf('NodeReplace', { urgent: false }), { urgent: true });
  assert.deepEqual(urgencyOf('NodeJoin', {}), {});
});

const preempts = (holder, type = 'NodeReplace', interrupts = 'idle') =>
  shouldPreempt(
    { type: 'UpdateZone', state: 'blocked', ...holder },
    { type, interrupts },
    { waitedMs: 0, nowMs: 0 },
  );

test('a rollback is preempted, but not the creation or destruction of a zone, or a question in its last minute', () => {
  assert.ok(preempts({ state: 'undoing' }));
  for (const type of ['CreateZone', 'DestroyZone', 'WipeZone', 'AdoptZone']) assert.ok(!preempts({ type }));
  assert.ok(!preempts({ question: { id: 'failure', deadline: new Date(MINUTE).toISOString() } }));
});

test('the removal of a spot node does not preempt a blocked release', () => {
  for (const type of ['RollingServiceUpdate', 'ApplyServices']) {
    assert.ok(!preempts({ type }, 'NodeRemove'));
    assert.ok(preempts({ type }) && preempts({ type }, 'NodeRemove', 'any'));
  }
  assert.ok(preempts({}, 'NodeRemove'));
});

test('a repair gives a rollback ten minutes, and only a running operation revokes a lease', () => {
  assert.ok(!losesLease({ state: 'undoing' }, { type: 'NodeReplace' }, 10 * MINUTE - 1));
  const after = (restore, holder) =>
    withRevocations(new Map(Object.entries({ restore, holder })), [
      request('restore', { revokes: ['holder'] }),
    ]).get('holder');
  assert.deepEqual(
    [after('at work', 'at work'), after('ended', 'at work'), after('at work', 'ended')],
    ['lost', 'at work', 'ended'],
  );
});
