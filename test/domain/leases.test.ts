import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { temporalNamespaceOwningZone, staleEpochReason } from '../../domain/lock/epoch.ts';
import {
  fencingTokenOf,
  holdsLock,
  isFenceValid,
  nextLockState,
  initialLockState,
  type LockRequest,
  type LockObservations,
  type LockState,
  type OperationLiveness,
} from '../../domain/lock/leases.ts';

const AT = '2026-01-01T12:00:00.000Z';

/** A lock request made at second `at`. */
const request = (name: string, at = 0, more: Partial<LockRequest> = {}): LockRequest => ({
  operation: `${name}.1`,
  workflowId: name,
  firstRunId: `run-${name}`,
  type: 'NodeJoin',
  zone: 'zone03',
  wait: true,
  askedAt: `2026-01-01T12:00:0${at}.000Z`,
  ...more,
});

/** Observed states of operations. Operations that are not listed are running. */
const observed = (
  lives: Readonly<Record<string, OperationLiveness>> = {},
  quiet?: string,
): LockObservations => ({
  lives: { get: (operation: string) => lives[operation] ?? 'at work' } as ReadonlyMap<
    string,
    OperationLiveness
  >,
  quiet,
  at: AT,
});

/** Applies `nextLockState` until nothing changes, as the lock manager does. */
function settled(lock: LockState, requests: readonly LockRequest[], observations = observed()): LockState {
  const next = nextLockState(lock, requests, observations);
  return next === lock ? lock : settled(next, requests, observations);
}
const heldBy = (...requests: LockRequest[]): LockState => settled(initialLockState('zone03'), requests);
const holders = ({ holders: all }: LockState) => all.map(({ operation }) => operation);

describe('admission', () => {
  test('only the earliest of several requests gets the lock', () => {
    const lock = heldBy(request('c', 3), request('a', 1), request('b', 2));
    assert.deepEqual(fencingTokenOf(lock), { zone: 'zone03', epoch: 1, number: 1, operation: 'a.1' });
    assert.deepEqual(holders(lock), ['a.1']);
    assert.equal(holdsLock(lock, request('b')), false);
  });

  test('the holder keeps its lease when it repeats its request', () => {
    const lock = heldBy(request('a'));
    assert.equal(nextLockState(lock, [request('a'), request('b', 1)], observed()), lock);
    assert.equal(holdsLock(lock, request('a')), true);
  });

  test('a later run of the same workflow id is a different operation', () => {
    const later = request('a', 1, { operation: 'a.2' });
    assert.equal(holdsLock(settled(heldBy(request('a')), [later]), later), false);
  });

  test('an operation that closed while queued does not get the lock', () => {
    const lock = settled(
      initialLockState('zone03'),
      [request('a'), request('b', 1)],
      observed({ 'a.1': 'lost' }),
    );
    assert.deepEqual(holders(lock), ['b.1']);
  });
});

describe('an adoption', () => {
  const adoption = request('adoption', 5, { type: 'AdoptZone' });

  test('waits for the running operation, goes ahead of the queue, and starts a new epoch', () => {
    const held = heldBy(request('a'));
    assert.equal(nextLockState(held, [request('b', 1), adoption], observed()), held);
    const next = settled(held, [request('b', 1), adoption], observed({ 'a.1': 'ended' }));
    assert.deepEqual(fencingTokenOf(next), { zone: 'zone03', epoch: 2, number: 3, operation: 'adoption.1' });
    assert.equal(next.adopted, AT);
  });

  test('takes the zone from another Temporal namespace only when it gets its lease', () => {
    const theirs = { ...heldBy(request('a')), namespace: 'theirs' };
    const released = nextLockState(theirs, [adoption], observed({ 'a.1': 'lost' }));
    assert.deepEqual(
      [released.operation, temporalNamespaceOwningZone(theirs, released, 'mine')],
      ['', 'theirs'],
    );
    const given = nextLockState(released, [adoption], observed({ 'a.1': 'lost' }, released.since));
    assert.deepEqual(
      [given.operation, temporalNamespaceOwningZone(released, given, 'mine')],
      ['adoption.1', 'mine'],
    );
    assert.equal(
      temporalNamespaceOwningZone(initialLockState('zone03'), heldBy(request('a')), 'mine'),
      'mine',
    );
  });

  test('locks out operations that started earlier or run in another namespace', () => {
    const now = { zone: 'zone03', adopted: AT, namespace: 'mine' };
    const later = { type: 'NodeJoin', askedAt: '2026-01-01T12:00:09.000Z' };
    assert.equal(staleEpochReason(now, later, 'mine'), undefined);
    assert.match(staleEpochReason(now, later, 'yours') ?? '', /another Temporal namespace manages it/);
    const waited = { ...later, startedAt: '2026-01-01T11:59:59.000Z' };
    assert.match(staleEpochReason(now, waited, 'mine') ?? '', /it was adopted at 2026-01-01T12:00:00.000Z/);
    assert.equal(staleEpochReason(now, adoption, 'yours'), undefined);
  });
});

describe('a child operation', () => {
  const child = request('child', 1, { under: 'parent' });
  const family = settled(heldBy(request('parent')), [child]);

  test("runs under its parent's fence, even after the parent has ended", () => {
    assert.deepEqual(holders(family), ['parent.1', 'child.1']);
    assert.equal(settled(family, [request('next', 2)], observed({ 'parent.1': 'ended' })), family);
    assert.deepEqual(fencingTokenOf(family), fencingTokenOf(heldBy(request('parent'))));
  });

  test('is queued normally if its parent does not hold the lock', () => {
    assert.equal(holdsLock(settled(heldBy(request('other')), [child]), child), false);
  });
});

describe('the end of a lease', () => {
  const held = heldBy(request('a'));
  const b = request('b', 1);

  test('fences off the old holder before the next one gets the lock', () => {
    const released = nextLockState(held, [b], observed({ 'a.1': 'ended' }));
    assert.deepEqual([released.operation, released.number, holders(released)], ['', 2, ['a.1']]);
    const next = nextLockState(released, [b], observed({ 'a.1': 'ended' }));
    assert.deepEqual([next.operation, next.number, holders(next)], ['b.1', 3, ['b.1']]);
  });

  test('increments the fence even with an empty queue, so that a later reset cannot mutate', () => {
    const free = settled(held, [], observed({ 'a.1': 'ended' }));
    assert.deepEqual([free.operation, free.number, holders(free)], ['', 2, []]);
  });

  test('keeps the zone locked while a lost operation may have requests in flight', () => {
    const lost = observed({ 'a.1': 'lost' });
    const released = settled(held, [b], lost);
    assert.deepEqual([released.operation, released.number], ['', 2]);
    assert.equal(
      settled(released, [b], { ...lost, quiet: 'long ago' }),
      released,
      'a wait that followed an earlier lease does not count',
    );
    assert.deepEqual(holders(settled(released, [b], { ...lost, quiet: AT })), ['b.1']);
  });

  test('does not pass the lock on if the old holder was reset just as it ended', () => {
    const released = nextLockState(held, [b], observed({ 'a.1': 'ended' }));
    assert.equal(nextLockState(released, [b], observed({ 'a.1': 'at work' })), released);
  });

  test('also waits for the in-flight requests of a lost child operation', () => {
    const family = settled(heldBy(request('p')), [request('c', 1, { under: 'p' })]);
    const released = settled(family, [b], observed({ 'p.1': 'ended', 'c.1': 'lost' }));
    assert.deepEqual([released.operation, holders(released)], ['', ['p.1', 'c.1']]);
  });
});

describe('operations on services', () => {
  const on = (name: string, at: number, ...services: string[]) => request(name, at, { services });
  const web = on('web', 1, 'web');
  const api = on('api', 2, 'api');
  const again = on('again', 3, 'web');
  const both = heldBy(web, api, again);
  const turnOf = (lock: LockState, name: string) =>
    lock.holders.find(({ operation }) => operation === `${name}.1`)?.turn;

  test('run concurrently on different services, under one zone lease', () => {
    assert.deepEqual(holders(both), ['web.1', 'api.1']);
    assert.deepEqual([both.operation, both.number], ['web.1', 1]);
    assert.deepEqual(turnOf(both, 'api'), { number: 2, operation: 'api.1' });
  });

  test('exclude operations on the same service or the whole zone, and are excluded by a zone operation', () => {
    assert.deepEqual(holders(settled(both, [on('more', 4, 'new', 'api'), request('zone', 5)])), [
      'web.1',
      'api.1',
    ]);
    assert.deepEqual(holders(heldBy(request('zone'), web, api)), ['zone.1']);
  });

  test('do not overtake a queued operation on the whole zone', () => {
    const lock = settled(heldBy(web), [request('zone', 1), api]);
    assert.deepEqual(holders(lock), ['web.1']);
  });

  test('end individually, and the next operation on that service starts while the others continue', () => {
    const over = nextLockState(both, [again], observed({ 'web.1': 'ended' }));
    const carried = fencingTokenOf(both, turnOf(both, 'web'));
    assert.deepEqual([isFenceValid(both, carried), isFenceValid(over, carried)], [true, false]);
    const next = settled(over, [again], observed({ 'web.1': 'ended' }));
    assert.deepEqual(holders(next), ['api.1', 'again.1']);
    assert.deepEqual(turnOf(next, 'again'), { number: 4, operation: 'again.1' });
    assert.ok(
      isFenceValid(next, fencingTokenOf(both, turnOf(both, 'api'))),
      "the other operation's fence stays valid",
    );
  });

  test('keep their service locked while a lost operation may have requests in flight', () => {
    const lost = observed({ 'web.1': 'lost' });
    const waits = settled(both, [again, on('other', 4, 'other')], lost);
    assert.deepEqual(holders(waits), ['web.1', 'api.1', 'other.1']);
    assert.deepEqual(holders(settled(waits, [again], { ...lost, quiet: AT })), [
      'api.1',
      'other.1',
      'again.1',
    ]);
  });

  test('reject a zone-wide fence, such as an older release would issue', () => {
    assert.equal(isFenceValid(both, fencingTokenOf(both)), false);
  });

  test('release the zone when the last of them ends', () => {
    const free = settled(both, [], observed({ 'web.1': 'ended', 'api.1': 'ended' }));
    assert.deepEqual([free.operation, holders(free)], ['', []]);
    assert.deepEqual(holders(settled(free, [request('zone')])), ['zone.1']);
  });

  test('are limited to 20 at a time, which keeps the lock document small', () => {
    const many = Array.from({ length: 40 }, (_, n) => on(`s${n}`, 1, `service-${n}`));
    const lock = heldBy(...many);
    assert.equal(lock.holders.length, 20);
    assert.ok(JSON.stringify(lock).length < 8_000);
  });
});
