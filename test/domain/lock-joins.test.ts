/** Which operations hold the zone lock together with a join of worker nodes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { holderOf, lockCoversKey } from '../../domain/lock/fence.ts';
import {
  fencingTokenOf,
  holderAllowingScaleUps,
  initialLockState,
  isFenceValid,
  lockStateSchema,
  nextLockState,
  withScaleUps,
} from '../../domain/lock/leases.ts';
import {
  isScaleUp,
  lockScopeOf,
  scopesConflict,
  WORKER_JOIN_SCOPE as JOIN,
} from '../../domain/lock/scope.ts';
import { shouldPreempt } from '../../domain/lock/urgency.ts';
import { ConflictCounter, requestsToCheck } from '../../domain/lock/waiting-list.ts';

const ZONE = {};
const WEB = lockScopeOf({ service: 'web' });
const MANY = lockScopeOf({ changes: 'abcdefghijk'.split('') });

/** Queues the requests in this order, and decides as `keeper.settle` does. */
function settle(scopes, lock = initialLockState('z'), ended = []) {
  const requests = Object.entries(scopes).map(([name, scope], at) => ({
    operation: name,
    workflowId: name,
    firstRunId: name,
    type: 'Toy',
    zone: 'z',
    wait: true,
    askedAt: new Date(at).toISOString(),
    ...scope,
  }));
  const lives = new Map();
  let batch = lock.holders;
  do {
    for (const { operation } of batch) lives.set(operation, ended.includes(operation) ? 'ended' : 'at work');
    batch = requestsToCheck(lock, requests, [], lives);
  } while (batch.length > 0);
  const next = nextLockState(lock, requests, { lives, at: 'now' });
  return next === lock ? lock : settle(scopes, lockStateSchema.parse(next), ended);
}

const holders = (...args) =>
  settle(...args)
    .holders.map(({ operation }) => operation)
    .join(' ');

test('a join runs beside rolls, but not beside another join or an operation on the zone', () => {
  assert.equal(holders({ roll: WEB, join: JOIN, second: JOIN }), 'roll join');
  assert.equal(holders({ join: JOIN, apply: MANY, roll: WEB }), 'join apply');
  assert.equal(holders({ roll: WEB, apply: lockScopeOf({}), join: JOIN }), 'roll join');
  assert.equal(holders({ update: ZONE, join: JOIN }), 'update');
  assert.equal(holders({ join: JOIN, update: ZONE }), 'join');
});

test('a join passes the operations that wait for a roll, until the roll ends', () => {
  const queue = {
    update: ZONE,
    b: ZONE,
    c: ZONE,
    d: ZONE,
    api: { services: ['api'] },
    join: JOIN,
    second: JOIN,
  };
  assert.equal(holders({ roll: WEB, ...queue }), 'roll join');
  assert.equal(holders(queue, settle({ roll: WEB, ...queue }), ['roll', 'join']), 'update');
});

test('a join passes the removal of a spot node, but not a restore', () => {
  const behind = (interrupts) =>
    holders({ first: { urgent: true, interrupts }, join: JOIN }, settle({ roll: WEB }));
  assert.equal(behind('idle'), 'roll join');
  assert.equal(behind('any'), 'roll');
});

test('a join runs although rolls fill the lock', () => {
  const rolls = Object.fromEntries(
    Array.from({ length: 25 }, (_, at) => [`r${at}`, { services: [`s${at}`] }]),
  );
  assert.match(holders({ ...rolls, join: JOIN }), / r19 join$/);
});

test('a join cannot write the state of services, nor an apply the zone manifest', () => {
  const lock = settle({ apply: MANY, join: JOIN });
  const keys = ['manifest.json', 'services.json', 'revisions/web.json'];
  assert.deepEqual(
    lock.holders.map(({ turn }) =>
      keys.filter((key) => lockCoversKey(fencingTokenOf(lock, turn), `zones/z/${key}`)),
    ),
    [['services.json', 'revisions/web.json'], ['manifest.json']],
  );
});

test('a request is told how many earlier requests conflict with it', () => {
  const all = [ZONE, WEB, WEB, { services: ['api'] }, MANY, JOIN, JOIN];
  const counter = new ConflictCounter();
  for (const scope of all) counter.add(scope);
  for (const scope of all)
    assert.equal(counter.count(scope), all.filter((one) => scopesConflict(one, scope)).length);
});

test('the removal of a spot node does not preempt a roll that waits for room', () => {
  const preempts = (type) =>
    shouldPreempt(
      { type, state: 'blocked' },
      { type: 'NodeRemove', interrupts: 'idle' },
      { waitedMs: 0, nowMs: 0 },
    );
  assert.deepEqual(['RollingServiceUpdate', 'UpdateZone'].map(preempts), [false, true]);
});

const SCALE_UP = { ...JOIN, isScaleUp: true };
const allowing = (lock, allowed = true, at = '1') => withScaleUps(lock, 'slow', { allowed, at });

for (const [name, scope] of Object.entries({ drain: ZONE, join: JOIN })) {
  const held = settle({ slow: scope });
  const queue = { a: ZONE, b: ZONE, c: ZONE, d: ZONE, join: JOIN, first: SCALE_UP, second: SCALE_UP };

  test(`a slow ${name} shares its fence with one scale-up at a time, and with nothing else`, () => {
    assert.equal(holders(queue, held), 'slow');
    const shared = settle(queue, allowing(held));
    assert.equal(holders(queue, shared), 'slow first');
    const fence = fencingTokenOf(held, held.holders[0].turn);
    assert.deepEqual(fencingTokenOf(shared, shared.holders[1].turn), fence);
    assert.ok(isFenceValid(shared, fence));
    assert.equal(holders(queue, shared, ['first']), 'slow first second');
  });

  test(`the queue waits for a scale-up that outlasts the ${name}`, () => {
    const shared = settle(queue, allowing(held));
    assert.equal(holders(queue, shared, ['slow']), 'slow first');
    assert.equal(holders(queue, shared, ['slow', 'first']), 'a');
  });

  test(`no scale-up starts once the ${name} goes on, or a restore waits`, () => {
    for (const at of ['1', '2']) {
      const stopped = allowing(allowing(held), false, at);
      assert.equal(holders(queue, stopped), 'slow');
      assert.equal(holders(queue, allowing(stopped)), 'slow', 'after a late attempt');
      assert.equal(holders(queue, allowing(stopped, true, '3')), 'slow first');
    }
    assert.equal(holders({ ...queue, restore: { urgent: true, interrupts: 'any' } }, allowing(held)), 'slow');
  });
}

test('a scale-up shares the lock of the join, also beside an urgent rollback of a service', () => {
  const held = allowing(settle({ roll: WEB, slow: JOIN }));
  assert.equal(holders({}, held), 'roll slow');
  const shared = settle({ rollback: { ...WEB, urgent: true, interrupts: 'any' }, first: SCALE_UP }, held);
  assert.deepEqual(
    shared.holders.map(({ turn }) => holderOf(fencingTokenOf(shared, turn))),
    ['roll', 'slow', 'slow'],
  );
});

test('an urgent holder can allow scale-ups while its own request is still listed', () => {
  const slow = { urgent: true, interrupts: 'any' };
  assert.equal(holders({ slow, first: SCALE_UP }, allowing(settle({ slow }))), 'slow first');
});

test('a repeated or late attempt writes nothing', () => {
  const allowed = allowing(settle({ slow: ZONE }));
  const stopped = allowing(allowed, false);
  assert.equal(allowing(allowed), allowed);
  assert.equal(allowing(allowed, false, '0'), allowed);
  assert.equal(allowing(stopped, false), stopped);
});

test('an operation that has lost its lock allows no scale-up', () => {
  const lives = new Map([
    ['roll', 'at work'],
    ['slow', 'lost'],
  ]);
  const [released, revoked] = [{ slow: ZONE }, { roll: WEB, slow: JOIN }].map((scopes) =>
    nextLockState(allowing(settle(scopes)), [], { lives, at: 'later' }),
  );
  for (const lock of [released, revoked]) assert.equal(allowing(lock, true, '2'), lock);
  assert.equal(holderAllowingScaleUps(revoked.holders), undefined);
});

test("a user's join is no scale-up", () => {
  assert.deepEqual([{ scaleUp: { count: 1 } }, { scaleUp: undefined }, {}].map(isScaleUp), [
    true,
    false,
    false,
  ]);
});
