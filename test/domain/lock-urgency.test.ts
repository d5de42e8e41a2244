import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { format } from 'node:util';
import { lockCoversKey } from '../../domain/lock/fence.ts';
import {
  fencingTokenOf,
  initialLockState,
  isFenceValid,
  nextLockState,
  withScaleUps,
} from '../../domain/lock/leases.ts';
import { LOCK_RULES, lockRule, requestKindOf } from '../../domain/lock/precedence.ts';
import { requestsToCheck, WaitingList } from '../../domain/lock/waiting-list.ts';
import { shouldPreempt, urgencyOf, losesLease } from '../../domain/lock/urgency.ts';

const NOW = '2026-01-01T00:00:00.000Z';

let second = 0;
const request = (operation, more = {}) => ({
  operation,
  workflowId: operation,
  type: operation,
  askedAt: new Date(++second * 1_000).toISOString(),
  ...more,
});

/** Decides as the lock manager does. Every operation is still running, except those in `closed`. */
function settle(state, requests, closed = {}, quiet = undefined) {
  const list = new WaitingList();
  for (const one of requests) list.add(one);
  const lives = new Map();
  const unchecked = () => requestsToCheck(state, list.front(), [], lives);
  for (let batch = [...state.holders, ...unchecked()]; batch.length > 0; batch = unchecked())
    for (const { operation } of batch) lives.set(operation, closed[operation] ?? 'at work');
  return nextLockState(state, list.front(), { lives, quiet, at: NOW });
}
const holders = (state) => state.holders.map(({ operation }) => operation);
const FREE = initialLockState('zone03');
const ROLLING = settle(FREE, [request('blocked', { services: ['web'] })]);

test('a restore goes before a long queue of routine work', () => {
  const routine = Array.from({ length: 80 }, (_, at) => request(`join-${at}`));
  assert.deepEqual(holders(settle(FREE, [...routine, request('restore', { urgent: true })])), ['restore']);
});

test('a queued drift check holds up no other service', () => {
  const queue = [request('CheckDrift'), request('other', { services: ['api'] })];
  assert.deepEqual(holders(settle(ROLLING, queue)), ['blocked', 'other']);
});

test('a rollback passes a queued update, but never shares a service with the holder', () => {
  const rollbacks = ['web', 'api'].map((name) => request(name, { services: [name], urgent: true }));
  const update = { ...request('UpdateZone'), askedAt: '' };
  assert.deepEqual(holders(settle(ROLLING, [update, ...rollbacks, request('db', { services: ['db'] })])), [
    'blocked',
    'api',
  ]);
});

const asks = (minutes, id = 'failure-1') => ({
  state: 'blocked',
  question: { id, deadline: new Date(minutes * 60_000).toISOString() },
});
const BY_WATCH = { machine: 'worker-0', repair: {} };
const BY_USER = { urgent: true };
for (const [type, input, holder, status, minutes, expected] of [
  ['NodeReplace', BY_WATCH, 'RotateKeys', { state: 'blocked' }, 0, true],
  ['NodeReplace', BY_WATCH, 'UpdateZone', { paused: {} }, 0, true],
  ['NodeReplace', BY_WATCH, 'UpdateZone', {}, 600, false],
  ['NodeJoin', { interrupted: [] }, 'RollingServiceUpdate', asks(10), 0, true],
  ['NodeJoin', { interrupted: [] }, 'RollingServiceUpdate', asks(10, 'canary-0123456789ab-5'), 600, false],
  ['NodeReplace', BY_WATCH, 'RollingServiceUpdate', asks(10, 'canary-0123456789ab'), 600, false],
  ['NodeReplace', BY_USER, 'RollingServiceUpdate', asks(10, 'canary-0123456789ab'), 0, true],
  ['NodeReplace', {}, 'RollingServiceUpdate', asks(60), 600, false],
  ['NodeReplace', BY_USER, 'RollingServiceUpdate', asks(0.5), 0, false],
  ['NodeReplace', BY_USER, 'NodeReplace', { state: 'blocked' }, 0, true],
  ['NodeReplace', BY_USER, 'NodeReplace', { state: 'blocked', interrupts: 'any' }, 9, false],
  ['NodeReplace', BY_USER, 'NodeReplace', { state: 'blocked', interrupts: 'any' }, 10, true],
  ['NodeReplace', BY_USER, 'NodeReplace', { interrupts: 'any' }, 600, false],
  ['NodeReplace', BY_USER, 'NodeReplace', asks(60), 0, true],
  ['RollingServiceUpdate', BY_USER, 'UpdateZone', {}, 9, false],
  ['RollingServiceUpdate', BY_USER, 'UpdateZone', {}, 10, true],
  ['EtcdRestore', {}, 'NodeReplace', {}, 0, false],
  ['EtcdRestore', {}, 'NodeReplace', {}, 1, true],
  ['EtcdRestore', {}, 'DestroyZone', asks(60), 600, false],
])
  test(
    format('%s %j makes way for %s %j after %d min: %s', holder, status, type, input, minutes, expected),
    () => {
      const times = { waitedMs: minutes * 60_000, nowMs: 0 };
      assert.equal(
        shouldPreempt({ type: holder, ...status }, { type, ...urgencyOf(type, input) }, times),
        expected,
      );
    },
  );

for (const [holder, state, request, minutes, loses] of [
  ['RollingServiceUpdate', 'undoing', 'EtcdRestore', 2, false],
  ['RollingServiceUpdate', 'undoing', 'EtcdRestore', 3, true],
  ['EtcdRestore', 'running', 'EtcdRestore', 600, false],
  ['EtcdRestore', 'undoing', 'NodeReplace', 600, false],
  ['NodeJoin', 'undoing', 'NodeReplace', 10, true],
  ['NodeJoin', 'running', 'NodeReplace', 600, false],
  ['NodeJoin', 'undoing', 'RollingServiceUpdate', 600, false],
])
  test(`${holder} (${state}) ${loses ? 'loses' : 'keeps'} its lease after ${request} has waited ${minutes} minutes`, () =>
    assert.equal(losesLease({ type: holder, state }, { type: request }, minutes * 60_000), loses));

const repairOf = (machine, repair, restart) => ({
  type: 'NodeReplace',
  ...urgencyOf('NodeReplace', { machine, repair, restart }),
});
const deadMachine = (machine) => ({
  type: 'NodeReplace',
  ...urgencyOf('NodeReplace', { machine, urgent: true }),
});

/** A request for each row of the manual's table. Mutation testing sees only the calls that are made inside a test. */
const tableRequests = () => ({
  'etcd restore': { type: 'EtcdRestore', ...urgencyOf('EtcdRestore', {}) },
  'urgent command': { type: 'RestoreObjects', ...urgencyOf('RestoreObjects', {}) },
  'dead border or director': deadMachine('border-0'),
  restart: repairOf('worker-0', {}, true),
  'needed border or director': repairOf('director-0', { isNeeded: true }),
  'needed worker node': repairOf('worker-0', { isNeeded: true }),
  'other repair': repairOf('border-1', {}),
  'spot removal': { type: 'NodeRemove', ...urgencyOf('NodeRemove', { terminatesAt: '' }) },
  'scale-up': { type: 'NodeJoin', part: 'joins', isScaleUp: true },
  'join of worker nodes': { type: 'NodeJoin', part: 'joins' },
  routine: repairOf('border-0', { isRetirement: true }, true),
});
const HOLDERS = ['RollingServiceUpdate', 'UpdateZone', 'RotateKeys', 'EtcdRestore', 'DestroyZone'];

/** What the lock does, in the words of the manual. */
function observed(asking, type) {
  const held = settle(FREE, [request('holder', { type, ...(type === HOLDERS[0] && { services: ['web'] }) })]);
  const allowing = type === 'UpdateZone' ? withScaleUps(held, 'holder', { allowed: true, at: 'now' }) : held;
  const isBeside = holders(settle(allowing, [request('asking', { ...asking, passes: ['holder'] })])).includes(
    'asking',
  );
  const when = [
    ['after 1 min', {}, 1],
    ['after 10 min', {}, 10],
    ['if blocked', { state: 'blocked' }, 1],
    ['if stopped', { paused: {} }, 1],
  ].find(([, status, minutes]) =>
    shouldPreempt({ type, ...status }, asking, { waitedMs: minutes * 60_000, nowMs: 0 }),
  );
  const steps = [
    isBeside && (asking.repairs ? 'passes' : 'shares'),
    when && `preempts ${when[0] as string}`,
  ].filter(Boolean);
  return steps.join(', or ') || 'waits';
}

test("the lock does what the manual's table says", () => {
  const page = readFileSync(new URL('../../docs/operate/troubleshooting.md', import.meta.url), 'utf8');
  const rows = page.slice(page.indexOf('| Request ')).split('\n\n')[0].split('\n').slice(2);
  assert.deepEqual(Object.keys(tableRequests()), Object.keys(LOCK_RULES));
  assert.deepEqual(
    Object.values(tableRequests()).map((asking) => HOLDERS.map((type) => observed(asking, type))),
    rows.map((row) =>
      row
        .split('|')
        .slice(2, -1)
        .map((cell) => cell.trim()),
    ),
  );
});

test('a scale-up shares the lock with every change of machines, and a join of worker nodes only with a roll', () => {
  const types = ['ApplyServices', 'NodeJoin', 'NodeRemove', 'NodeReplace', 'UpdateZone', 'RotateKeys'];
  const sharing = (more) =>
    types.filter((type) => lockRule(requestKindOf({ type: 'NodeJoin', ...more }), type).beside === 'shares');
  assert.deepEqual(sharing({ isScaleUp: true, part: 'joins' }), types.slice(0, -1));
  assert.deepEqual(sharing({ part: 'joins' }), ['ApplyServices']);
  assert.deepEqual(sharing({}), []);
});

test('`node replace` passes a roll for a dead border or director, and preempts it for a dead worker node', () =>
  assert.deepEqual(
    ['border-0', 'director-1', 'worker-2'].map((machine) =>
      observed(deadMachine(machine), 'RollingServiceUpdate'),
    ),
    ['passes', 'passes', 'preempts after 10 min'],
  ));

test('a repair passes an update only once that has agreed, and both keep a valid fence', () => {
  const updating = settle(FREE, [request('UpdateZone')]);
  const repair = request('repair', tableRequests().restart);
  assert.deepEqual(holders(settle(updating, [repair])), ['UpdateZone']);
  for (const before of [updating, settle(FREE, [request('ApplyServices', { services: ['web'] })])]) {
    const after = settle(before, [{ ...repair, passes: ['UpdateZone'] }]);
    const fences = after.holders.map(({ turn }) => fencingTokenOf(after, turn));
    assert.deepEqual(
      fences.map((fence) => isFenceValid(after, fence)),
      [true, true],
    );
    assert.ok(lockCoversKey(fences[1], 'zones/zone03/manifest.json'));
    assert.deepEqual(holders(settle(after, [request('other', { services: ['api'] })])), holders(after));
  }
});

for (const [input, minutes, expected] of [
  [repairOf('worker-0', { isNeeded: true }), 4, false],
  [repairOf('worker-0', { isNeeded: true }), 5, true],
  [repairOf('worker-0', {}), 9, false],
  [repairOf('worker-0', {}), 10, true],
])
  test(
    format('%j preempts a join that has waited %d min for its machine: %s', input.repairs, minutes, expected),
    () => {
      const waits = [{ since: new Date(0).toISOString(), until: 'later' }];
      assert.equal(
        shouldPreempt({ type: 'NodeJoin', state: 'waiting', waits }, input, {
          waitedMs: 0,
          nowMs: minutes * 60_000,
        }),
        expected,
      );
    },
  );

/** Whether a repair preempts a holder whose only wait began an hour ago. */
const isPreemptedAfterAnHour = (type, wait) =>
  shouldPreempt(
    { type, state: 'waiting', waits: [{ since: new Date(0).toISOString(), ...wait }] },
    repairOf('worker-0', {}),
    { waitedMs: 0, nowMs: 60 * 60_000 },
  );

test('a repair does not abort a roll for a long soak, or an update for a wait without a deadline', () => {
  assert.ok(isPreemptedAfterAnHour('UpdateZone', { until: 'later' }));
  assert.ok(!isPreemptedAfterAnHour('UpdateZone', {}));
  assert.ok(!isPreemptedAfterAnHour('RollingServiceUpdate', { until: 'later' }));
});

test('a blocked update gets time to let a restart pass, instead of being aborted at once', () => {
  const restart = repairOf('worker-0', {}, true);
  assert.ok(!shouldPreempt({ type: 'UpdateZone', state: 'blocked' }, restart, { waitedMs: 5_000, nowMs: 0 }));
});

test('a stuck rollback loses its lease to the repair of a needed machine after three minutes, and otherwise after ten', () => {
  const losesAfter = (repair) =>
    [2, 3, 9, 10].filter((minutes) =>
      losesLease({ type: 'NodeJoin', state: 'undoing' }, repairOf('border-0', repair), minutes * 60_000),
    );
  assert.deepEqual(losesAfter({ isNeeded: true }), [3, 9, 10]);
  assert.deepEqual(losesAfter({}), [10]);
});

/** @param passes the holders that have agreed, or whose API requests have finished since they closed */
const restartRequest = (operation, passes) =>
  request(operation, { ...repairOf('border-0', {}, true), passes });

const updateWithChild = () =>
  settle(settle(FREE, [request('UpdateZone')]), [request('NodeJoin', { under: 'UpdateZone' })]);

test("a repair passes an update only once the update's child operation has agreed too", () => {
  const holdersAfter = (passes) => holders(settle(updateWithChild(), [restartRequest('repair', passes)]));
  assert.deepEqual(holdersAfter(['UpdateZone']), ['UpdateZone', 'NodeJoin']);
  assert.deepEqual(holdersAfter(['UpdateZone', 'NodeJoin']), ['UpdateZone', 'NodeJoin', 'repair']);
});

test('a repair does not wait for a child operation that has ended normally', () => {
  const after = settle(updateWithChild(), [restartRequest('repair', ['UpdateZone'])], { NodeJoin: 'ended' });
  assert.deepEqual(holders(after), ['UpdateZone', 'NodeJoin', 'repair']);
});

test('a repair passes a terminated child operation only once its API requests have finished', () => {
  const isAdmitted = (passes) =>
    holders(settle(updateWithChild(), [restartRequest('repair', passes)], { NodeJoin: 'lost' })).includes(
      'repair',
    );
  assert.ok(!isAdmitted(['UpdateZone']));
  assert.ok(isAdmitted(['UpdateZone', 'NodeJoin']));
});

test('a repair waits for the API requests of a terminated roll, even if that roll had agreed', () => {
  const rolls = settle(settle(FREE, [request('web', { type: 'RollingServiceUpdate', services: ['web'] })]), [
    request('api', { type: 'RollingServiceUpdate', services: ['api'] }),
  ]);
  const queue = [restartRequest('repair', ['web', 'api'])];
  const closed = { api: 'lost' };
  const revoked = settle(rolls, queue, closed);
  assert.deepEqual(holders(settle(revoked, queue, closed)), ['web', 'api']);
  const quiet = settle(revoked, queue, closed, NOW);
  assert.deepEqual(holders(settle(quiet, queue, closed)), ['web', 'repair']);
});

test('the failed attempts of a repair do not make the lock object grow', () => {
  let state = settle(FREE, [request('UpdateZone')]);
  const closed = {};
  for (const attempt of ['first', 'second', 'third']) {
    state = settle(state, [restartRequest(attempt, ['UpdateZone'])], closed);
    assert.deepEqual(holders(state), ['UpdateZone', attempt]);
    closed[attempt] = 'ended';
  }
});

test('a replacement keeps the lock when a restart passes it', () => {
  const replacement = request('replacement', { ...deadMachine('director-0'), passes: ['UpdateZone'] });
  const replacing = settle(settle(FREE, [request('UpdateZone')]), [replacement]);
  const after = settle(replacing, [restartRequest('restart', ['UpdateZone', 'replacement'])]);
  assert.deepEqual(holders(after), ['UpdateZone', 'replacement', 'restart']);
});
