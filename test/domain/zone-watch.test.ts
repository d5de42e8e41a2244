import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HOUR, MINUTE } from '../../domain/durations.ts';
import { decideReplacement, trackDownMachines } from '../../domain/zone/operations/watch.ts';
import { NO_MACHINE, findDownMachines, type MachineOff } from '../../domain/zone/state/witnesses.ts';

const NOW = Date.parse('2026-01-02T12:00:00Z');
const before = (ms: number) => new Date(NOW - ms).toISOString();
const off = (number: number, ms: number): MachineOff => ({
  machine: `worker-${number}`,
  instanceId: `i-${number}`,
  state: 'stopped',
  since: before(ms),
});
const RULES = { afterMs: 5 * MINUTE, most: 2 };
const judged = (
  found: readonly MachineOff[],
  machines = 10,
  past: Partial<Parameters<typeof decideReplacement>[2]> = {},
) => decideReplacement(RULES, { machines, off: found }, { done: [], failed: {}, ...past }, NOW);

test('a machine is replaced once it has been off for long enough, the one that has been so for longest first', () => {
  assert.deepEqual(judged([]), {});
  assert.equal(judged([off(1, MINUTE)]).againMs, 4 * MINUTE);
  assert.equal(judged([off(1, 5 * MINUTE), off(2, 6 * MINUTE)]).replace?.machine, 'worker-2');
});

test('the only one of few machines is replaced, several at once are left to people', () => {
  assert.equal(judged([off(1, HOUR)], 3).replace?.machine, 'worker-1');
  const several = judged([off(1, HOUR), off(2, HOUR)], 4);
  assert.deepEqual([several.replace, several.againMs], [undefined, undefined]);
  assert.match(several.because ?? '', /^2 of 4 machines are off at once/);
});

test('no more are replaced within a day than allowed, and none again that could not be', () => {
  const done = [before(30 * HOUR), before(20 * HOUR), before(HOUR)];
  const late = judged([off(1, HOUR)], 10, { done });
  assert.deepEqual([late.replace, late.againMs], [undefined, 4 * HOUR]);
  assert.equal(judged([off(1, HOUR)], 10, { done: done.slice(0, 2) }).replace?.machine, 'worker-1');
  assert.deepEqual(judged([off(1, HOUR)], 10, { failed: { 'i-1': 'no free slot' } }), {});
});

test('a slot whose machine is gone is said, and left to people', () => {
  const empty = { ...off(3, HOUR), state: NO_MACHINE };
  assert.deepEqual(judged([empty]), { because: '"zonewright node replace" gives worker-3 another machine' });
  assert.equal(judged([empty, off(1, HOUR)]).replace?.machine, 'worker-1');
});

test('a machine is off since it was first seen so, until it is on again', () => {
  const { since, ...one } = off(1, HOUR);
  const { since: _, ...other } = off(2, 0);
  assert.deepEqual(trackDownMachines([off(1, HOUR)], { off: [one, other] }, before(0)), [
    off(1, HOUR),
    off(2, 0),
  ]);
  assert.deepEqual(trackDownMachines([off(1, HOUR)], { off: [] }, before(0)), []);
  assert.ok(since < before(0));
});

const names = Object.fromEntries(Array.from({ length: 10 }, (_, at) => [`i-${at}`, `worker-${at}`]));
const fresh = { done: [], failed: {} };

test('one that runs is replaced by the word of two witnesses, and not while no API server is reached', () => {
  const silent = (impaired: string[], isBlind = false) => {
    const seen = { active: true, machines: 10, off: [], names, impaired };
    const found = findDownMachines(seen, { layers: [], silent: { border: ['i-1', 'i-of-no-manifest'] } });
    return decideReplacement(
      RULES,
      { ...seen, isBlind, off: trackDownMachines([], { off: found }, before(HOUR)) },
      fresh,
      NOW,
    );
  };
  assert.deepEqual(silent([]), { because: 'a machine that runs is replaced by the word of two witnesses' });
  assert.equal(silent(['i-2']).replace, undefined, 'each speaks of another');
  assert.deepEqual(silent(['i-1']).replace?.witnesses, ['EC2', 'border']);
  const blind = silent(['i-1'], true);
  assert.deepEqual([blind.replace, blind.ask?.machine], [undefined, 'worker-1']);
});

test('a whole availability zone is asked about, however few machines it has', () => {
  const lost = (numbers: number[], ms = HOUR) =>
    decideReplacement(
      RULES,
      { machines: 10, names, off: numbers.map((number) => off(number, ms)) },
      fresh,
      NOW,
    );
  assert.equal(lost([1, 4, 8]).replace?.machine, 'worker-1');
  const { replace, ask, because } = lost([1, 4, 7]);
  assert.deepEqual([replace, ask?.machine], [undefined, 'worker-1']);
  assert.match(because ?? '', /^all 3 machines of one availability zone/);
  assert.deepEqual(lost([1, 4, 7], MINUTE), { because, againMs: 4 * MINUTE });
});

test('of hundreds that are silent only some are named, and none is replaced', () => {
  const ids = Array.from({ length: 500 }, (_, at) => `i-${at}`);
  const names = Object.fromEntries(ids.map((id, at) => [id, `worker-${at}`]));
  const silent = { Kubernetes: ids.slice(0, 100), border: ids.slice(90, 110) };
  const found = findDownMachines({ active: true, machines: 500, off: [], names }, { layers: [], silent });
  assert.equal(found.length, 51);
  const { replace, ask, because } = judged(trackDownMachines([], { off: found }, before(HOUR)), 500);
  assert.deepEqual([replace, ask?.machine], [undefined, 'worker-90']);
  assert.match(because ?? '', /^more than 50 of 500 machines are off at once/);
});
