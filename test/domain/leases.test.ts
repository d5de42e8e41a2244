import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { owningNamespace, staleEpochReason } from '../../domain/lock/epoch.ts';
import {
  fenceOf,
  isHolder,
  isFenceValid,
  nextLockState,
  initialLockState,
  type AdmissionRequest,
  type LockObservations,
  type LockState,
  type Liveness,
} from '../../domain/lock/leases.ts';

const AT = '2026-01-01T12:00:00.000Z';

/** A request of the second `at`. */
const request = (name: string, at = 0, more: Partial<AdmissionRequest> = {}): AdmissionRequest => ({
  operation: `${name}.1`,
  workflowId: name,
  firstRunId: `run-${name}`,
  type: 'NodeJoin',
  zone: 'zone03',
  wait: true,
  askedAt: `2026-01-01T12:00:0${at}.000Z`,
  ...more,
});

/** What is found out about operations; who is not named is at work. */
const found = (lives: Readonly<Record<string, Liveness>> = {}, quiet?: string): LockObservations => ({
  lives: { get: (operation: string) => lives[operation] ?? 'at work' } as ReadonlyMap<string, Liveness>,
  quiet,
  at: AT,
});

/** As the keeper goes on: until nothing changes. */
function settled(holding: LockState, requests: readonly AdmissionRequest[], findings = found()): LockState {
  const then = nextLockState(holding, requests, findings);
  return then === holding ? holding : settled(then, requests, findings);
}
const heldBy = (...requests: AdmissionRequest[]): LockState => settled(initialLockState('zone03'), requests);
const holders = ({ holders: all }: LockState) => all.map(({ operation }) => operation);

describe('admission', () => {
  test('of several the one who asked first comes in, and nobody beside it', () => {
    const holding = heldBy(request('c', 3), request('a', 1), request('b', 2));
    assert.deepEqual(fenceOf(holding), { zone: 'zone03', epoch: 1, number: 1, operation: 'a.1' });
    assert.deepEqual(holders(holding), ['a.1']);
    assert.equal(isHolder(holding, request('b')), false);
  });

  test('who holds the zone keeps its lease when it asks again', () => {
    const holding = heldBy(request('a'));
    assert.equal(nextLockState(holding, [request('a'), request('b', 1)], found()), holding);
    assert.equal(isHolder(holding, request('a')), true);
  });

  test('a later run of the same workflow id is somebody else', () => {
    const later = request('a', 1, { operation: 'a.2' });
    assert.equal(isHolder(settled(heldBy(request('a')), [later]), later), false);
  });

  test('who closed while it stood in line does not come in', () => {
    const holding = settled(
      initialLockState('zone03'),
      [request('a'), request('b', 1)],
      found({ 'a.1': 'lost' }),
    );
    assert.deepEqual(holders(holding), ['b.1']);
  });
});

describe('an adoption', () => {
  const adoption = request('adoption', 5, { type: 'AdoptZone' });

  test('waits for who is at work, comes in before all others, and begins a new epoch', () => {
    const held = heldBy(request('a'));
    assert.equal(nextLockState(held, [request('b', 1), adoption], found()), held);
    const then = settled(held, [request('b', 1), adoption], found({ 'a.1': 'ended' }));
    assert.deepEqual(fenceOf(then), { zone: 'zone03', epoch: 2, number: 3, operation: 'adoption.1' });
    assert.equal(then.adopted, AT);
  });

  test('takes the zone from another Temporal with its lease, and not before', () => {
    const theirs = { ...heldBy(request('a')), namespace: 'theirs' };
    const letGo = nextLockState(theirs, [adoption], found({ 'a.1': 'lost' }));
    assert.deepEqual([letGo.operation, owningNamespace(theirs, letGo, 'mine')], ['', 'theirs']);
    const given = nextLockState(letGo, [adoption], found({ 'a.1': 'lost' }, letGo.since));
    assert.deepEqual([given.operation, owningNamespace(letGo, given, 'mine')], ['adoption.1', 'mine']);
    assert.equal(owningNamespace(initialLockState('zone03'), heldBy(request('a')), 'mine'), 'mine');
  });

  test('closes the zone to whoever was started before, and to other Temporals', () => {
    const now = { zone: 'zone03', adopted: AT, namespace: 'mine' };
    const later = { type: 'NodeJoin', askedAt: '2026-01-01T12:00:09.000Z' };
    assert.equal(staleEpochReason(now, later, 'mine'), undefined);
    assert.match(staleEpochReason(now, later, 'yours') ?? '', /another Temporal keeps it/);
    const waited = { ...later, startedAt: '2026-01-01T11:59:59.000Z' };
    assert.match(staleEpochReason(now, waited, 'mine') ?? '', /it was adopted at 2026-01-01T12:00:00.000Z/);
    assert.equal(staleEpochReason(now, adoption, 'yours'), undefined);
  });
});

describe('a child', () => {
  const child = request('child', 1, { under: 'parent' });
  const family = settled(heldBy(request('parent')), [child]);

  test('works under the fence of its parent, also when that has ended before it', () => {
    assert.deepEqual(holders(family), ['parent.1', 'child.1']);
    assert.equal(settled(family, [request('next', 2)], found({ 'parent.1': 'ended' })), family);
    assert.deepEqual(fenceOf(family), fenceOf(heldBy(request('parent'))));
  });

  test('whose parent holds nothing stands in line like anybody', () => {
    assert.equal(isHolder(settled(heldBy(request('other')), [child]), child), false);
  });
});

describe('the end of a lease', () => {
  const held = heldBy(request('a'));
  const b = request('b', 1);

  test('locks out who carried it before anybody else comes in', () => {
    const letGo = nextLockState(held, [b], found({ 'a.1': 'ended' }));
    assert.deepEqual([letGo.operation, letGo.number, holders(letGo)], ['', 2, ['a.1']]);
    const then = nextLockState(letGo, [b], found({ 'a.1': 'ended' }));
    assert.deepEqual([then.operation, then.number, holders(then)], ['b.1', 3, ['b.1']]);
  });

  test('raises the fence also when nobody waits: who is reset afterwards acts no more', () => {
    const free = settled(held, [], found({ 'a.1': 'ended' }));
    assert.deepEqual([free.operation, free.number, holders(free)], ['', 2, []]);
  });

  test('leaves the zone closed while requests of who was lost may be under way', () => {
    const lost = found({ 'a.1': 'lost' });
    const letGo = settled(held, [b], lost);
    assert.deepEqual([letGo.operation, letGo.number], ['', 2]);
    assert.equal(
      settled(letGo, [b], { ...lost, quiet: 'long ago' }),
      letGo,
      'the quiet after an earlier lease says nothing',
    );
    assert.deepEqual(holders(settled(letGo, [b], { ...lost, quiet: AT })), ['b.1']);
  });

  test('counts anew when somebody was reset in the moment in which it ended', () => {
    const letGo = nextLockState(held, [b], found({ 'a.1': 'ended' }));
    assert.equal(nextLockState(letGo, [b], found({ 'a.1': 'at work' })), letGo);
  });

  test('asks for quiet for one child that was lost, too', () => {
    const family = settled(heldBy(request('p')), [request('c', 1, { under: 'p' })]);
    const letGo = settled(family, [b], found({ 'p.1': 'ended', 'c.1': 'lost' }));
    assert.deepEqual([letGo.operation, holders(letGo)], ['', ['p.1', 'c.1']]);
  });
});

describe('operations on services', () => {
  const on = (name: string, at: number, ...services: string[]) => request(name, at, { services });
  const [web, api, again] = [on('web', 1, 'web'), on('api', 2, 'api'), on('again', 3, 'web')];
  const both = heldBy(web, api, again);
  const turnOf = (holding: LockState, name: string) =>
    holding.holders.find(({ operation }) => operation === `${name}.1`)?.turn;

  test('work side by side, each on its own, under one lease of the zone', () => {
    assert.deepEqual(holders(both), ['web.1', 'api.1']);
    assert.deepEqual([both.operation, both.number], ['web.1', 1]);
    assert.deepEqual(turnOf(both, 'api'), { number: 2, operation: 'api.1' });
  });

  test('keep out who wants one of theirs, or the zone, and are kept out by it', () => {
    assert.deepEqual(holders(settled(both, [on('more', 4, 'new', 'api'), request('zone', 5)])), [
      'web.1',
      'api.1',
    ]);
    assert.deepEqual(holders(heldBy(request('zone'), web, api)), ['zone.1']);
  });

  test('do not pass by who waits for the zone', () => {
    const holding = settled(heldBy(web), [request('zone', 1), api]);
    assert.deepEqual(holders(holding), ['web.1']);
  });

  test('end one by one, and the next on the same service comes in while the others go on', () => {
    const over = nextLockState(both, [again], found({ 'web.1': 'ended' }));
    const carried = fenceOf(both, turnOf(both, 'web'));
    assert.deepEqual([isFenceValid(both, carried), isFenceValid(over, carried)], [true, false]);
    const then = settled(over, [again], found({ 'web.1': 'ended' }));
    assert.deepEqual(holders(then), ['api.1', 'again.1']);
    assert.deepEqual(turnOf(then, 'again'), { number: 4, operation: 'again.1' });
    assert.ok(isFenceValid(then, fenceOf(both, turnOf(both, 'api'))), 'who goes on notices nothing');
  });

  test('leave their service closed while requests of who was lost may be under way', () => {
    const lost = found({ 'web.1': 'lost' });
    const waits = settled(both, [again, on('other', 4, 'other')], lost);
    assert.deepEqual(holders(waits), ['web.1', 'api.1', 'other.1']);
    assert.deepEqual(holders(settled(waits, [again], { ...lost, quiet: AT })), [
      'api.1',
      'other.1',
      'again.1',
    ]);
  });

  test('are closed to a fence of the whole zone, as an earlier release would give it', () => {
    assert.equal(isFenceValid(both, fenceOf(both)), false);
  });

  test('leave the zone free when the last of them has ended', () => {
    const free = settled(both, [], found({ 'web.1': 'ended', 'api.1': 'ended' }));
    assert.deepEqual([free.operation, holders(free)], ['', []]);
    assert.deepEqual(holders(settled(free, [request('zone')])), ['zone.1']);
  });

  test('are at most so many at a time that who holds a zone is a small document', () => {
    const many = Array.from({ length: 40 }, (_, n) => on(`s${n}`, 1, `service-${n}`));
    const holding = heldBy(...many);
    assert.equal(holding.holders.length, 20);
    assert.ok(JSON.stringify(holding).length < 8_000);
  });
});
