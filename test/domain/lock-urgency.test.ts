import assert from 'node:assert/strict';
import { test } from 'node:test';
import { format } from 'node:util';
import { initialLockState, nextLockState } from '../../domain/lock/leases.ts';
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
