import * as fc from 'fast-check';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  compareByArrival,
  initialLockState,
  nextLockState,
  type LockRequest,
  type LockState,
  type OperationLiveness,
} from '../../domain/lock/leases.ts';
import { scopesConflict, type LockScope } from '../../domain/lock/scope.ts';
import {
  ConflictCounter,
  queueCheckSlowdown,
  requestsToCheck,
  WaitingList,
} from '../../domain/lock/waiting-list.ts';

const requestOf = (name: number, atMs = name): LockRequest => ({
  operation: `join-${name}.01234567`,
  workflowId: `join-${name}`,
  firstRunId: `${name}`,
  type: 'NodeJoin',
  zone: 'zone03',
  askedAt: new Date(atMs).toISOString(),
  wait: true,
});

test('requests stay in order of arrival, however they are added, repeated and removed', async () => {
  const change = fc.record({ name: fc.nat(12), atMs: fc.option(fc.nat(5)) });
  await fc.assert(
    fc.property(fc.array(change, { size: 'medium' }), (changes) => {
      const list = new WaitingList();
      const expected = new Map<number, LockRequest>();
      for (const { name, atMs } of changes) {
        const request = requestOf(name, atMs ?? 0);
        if (atMs === null) list.remove(request.operation);
        else list.add(request);
        if (atMs === null) expected.delete(name);
        else expected.set(name, request);
      }
      assert.deepEqual(list.requests, [...expected.values()].toSorted(compareByArrival));
    }),
  );
});

test('a child operation and an adoption are at the front of a full queue, and never overflow', () => {
  const list = new WaitingList();
  const urgent = [
    { ...requestOf(600), under: 'parent' },
    { ...requestOf(601), type: 'AdoptZone' },
  ];
  for (const request of [...Array.from({ length: 501 }, (_, at) => requestOf(at)), ...urgent])
    list.add(request);
  assert.deepEqual(list.front().slice(0, 3), [...urgent, requestOf(0)]);
  assert.deepEqual(list.overflow(), [requestOf(500)]);
});

test('conflicts are counted as if each pair of scopes were compared', async () => {
  const services = fc.array(fc.constantFrom('web', 'api', 'db', 'mail'), { minLength: 1, maxLength: 3 });
  await fc.assert(
    fc.property(fc.array(fc.option(services)), (lists) => {
      const scopes = lists.map((list): LockScope => (list === null ? {} : { services: list }));
      const counter = new ConflictCounter();
      for (const [at, scope] of scopes.entries()) {
        assert.equal(
          counter.count(scope),
          scopes.slice(0, at).filter((one) => scopesConflict(one, scope)).length,
        );
        counter.add(scope);
      }
    }),
  );
});

test('625 queued operations check their requests less often than 12 at the front would', () => {
  const rates = Array.from({ length: 625 }, (_, position) => 1 / queueCheckSlowdown(position));
  assert.equal(rates[2], 1);
  assert.ok(rates.reduce((sum, rate) => sum + rate) < 12);
});

type Lives = ReadonlyMap<string, OperationLiveness>;

/** The part of `all` that `keeper.settle` looks up. */
function checkedOf(holding: LockState, requests: readonly LockRequest[], all: Lives): Lives {
  const lives = new Map<string, OperationLiveness>();
  let batch = [...holding.holders, ...requestsToCheck(holding, requests, [], lives)];
  for (; batch.length > 0; batch = requestsToCheck(holding, requests, [], lives))
    for (const { operation } of batch) lives.set(operation, all.get(operation) ?? 'ended');
  return lives;
}

test('a decision on 50 requests for the whole zone checks three operations', () => {
  const requests = Array.from({ length: 50 }, (_, at) => requestOf(at));
  const all: Lives = new Map(requests.map(({ operation }) => [operation, 'at work']));
  assert.equal(checkedOf(initialLockState('zone03'), requests, all).size, 3);
});

test('the lock is decided as if every queued operation were checked', async () => {
  const kind = fc.constantFrom<Partial<LockRequest>>(
    {},
    { services: ['web'] },
    { services: ['api'] },
    { services: ['web', 'db'] },
    { under: 'join-0' },
    { type: 'AdoptZone' },
  );
  // Each operation ends in a round of its own.
  const operations = fc.array(fc.record({ kind, atMs: fc.nat(20), endsIn: fc.nat(8) }), { size: 'medium' });
  await fc.assert(
    fc.property(operations, (list) => {
      const requests = list.map((one, at) => ({ ...requestOf(at, one.atMs), ...one.kind }));
      let holding = initialLockState('zone03');
      for (let step = 0; step < 27; step++) {
        const lives: Lives = new Map(
          list.map(({ endsIn }, at) => [requestOf(at).operation, step < 3 * endsIn ? 'at work' : 'ended']),
        );
        const expected = nextLockState(holding, requests, { lives, at: `${step}` });
        const checked = checkedOf(holding, requests, lives);
        assert.deepEqual(nextLockState(holding, requests, { lives: checked, at: `${step}` }), expected);
        holding = expected;
      }
    }),
  );
});
