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
import { LOCK_RULES } from '../../domain/lock/precedence.ts';
import { requestsToCheck, WaitingList } from '../../domain/lock/waiting-list.ts';
import { shouldPreempt, urgencyOf, losesLease } from '../../domain/lock/urgency.ts';

let second = 0;
const request = (operation, more = {}) => ({
  operation,
  workflowId: operation,
  type: operation,
  askedAt: new Date(++second * 1_000).toISOString(),
  ...more,
});

/** Decides as the lock manager does, with every operation still running. */
function settle(state, requests) {
  const list = new WaitingList();
  for (const one of requests) list.add(one);
  const lives = new Map();
  const unchecked = () => requestsToCheck(state, list.front(), [], lives);
  for (let batch = [...state.holders, ...unchecked()]; batch.length > 0; batch = unchecked())
    for (const { operation } of batch) lives.set(operation, 'at work');
  return nextLockState(state, list.front(), { lives, at: '' });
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
const [BY_WATCH, BY_USER] = [{ onlyOff: true }, { urgent: true }];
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
const REQUESTS = {
  'etcd restore': { type: 'EtcdRestore', ...urgencyOf('EtcdRestore', {}) },
  'urgent command': { type: 'RestoreObjects', ...urgencyOf('RestoreObjects', {}) },
  'dead border or director': {
    type: 'NodeReplace',
    ...urgencyOf('NodeReplace', { machine: 'border-0', urgent: true }),
  },
  restart: repairOf('worker-0', {}, true),
  'needed border or director': repairOf('director-0', { isNeeded: true }),
  'needed worker node': repairOf('worker-0', { isNeeded: true }),
  'other repair': repairOf('border-1', {}),
  'spot removal': { type: 'NodeRemove', ...urgencyOf('NodeRemove', { terminatesAt: '' }) },
  'scale-up': { type: 'NodeJoin', part: 'joins', isScaleUp: true },
  'join of worker nodes': { type: 'NodeJoin', part: 'joins' },
  routine: repairOf('border-0', { isRetirement: true }, true),
};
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
  assert.deepEqual(Object.keys(REQUESTS), Object.keys(LOCK_RULES));
  assert.deepEqual(
    Object.values(REQUESTS).map((asking) => HOLDERS.map((type) => observed(asking, type))),
    rows.map((row) =>
      row
        .split('|')
        .slice(2, -1)
        .map((cell) => cell.trim()),
    ),
  );
});

test('a repair passes an update only once that has agreed, and both keep a valid fence', () => {
  const updating = settle(FREE, [request('UpdateZone')]);
  const repair = request('repair', REQUESTS.restart);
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
