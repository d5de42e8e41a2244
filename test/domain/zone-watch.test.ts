/** The rules with which the open runs of a zone watch from before 0.7.0 replay. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HOUR, MINUTE } from '../../domain/durations.ts';
import {
  decideReplacement,
  findDownMachines,
  mergeDownMachineObservations,
} from '../../domain/compat/watch-by-events.ts';
import { NO_INSTANCE_STATE, type DownMachine } from '../../domain/zone/state/witnesses.ts';

const NOW = Date.parse('2026-01-02T12:00:00Z');
const before = (ms: number) => new Date(NOW - ms).toISOString();
const off = (number: number, ms: number): DownMachine => ({
  machine: `worker-${number}`,
  instanceId: `i-${number}`,
  state: 'stopped',
  since: before(ms),
});
const RULES = { afterMs: 5 * MINUTE, most: 2 };
const decide = (
  found: readonly DownMachine[],
  machines = 10,
  past: Partial<Parameters<typeof decideReplacement>[2]> = {},
) => decideReplacement(RULES, { machines, off: found }, { done: [], failed: {}, ...past }, NOW);

test('a machine is replaced after it has been down long enough, longest outage first', () => {
  assert.deepEqual(decide([]), {});
  assert.equal(decide([off(1, MINUTE)]).againMs, 4 * MINUTE);
  assert.equal(decide([off(1, 5 * MINUTE), off(2, 6 * MINUTE)]).replace?.machine, 'worker-2');
});

test('a single down machine is replaced even in a small zone; several at once are left to the operator', () => {
  assert.equal(decide([off(1, HOUR)], 3).replace?.machine, 'worker-1');
  const several = decide([off(1, HOUR), off(2, HOUR)], 4);
  assert.deepEqual([several.replace, several.againMs], [undefined, undefined]);
  assert.match(several.because ?? '', /^2 of 4 machines are off at once/);
});

test('replacements are limited per day, and a failed replacement is not retried', () => {
  const done = [before(30 * HOUR), before(20 * HOUR), before(HOUR)];
  const late = decide([off(1, HOUR)], 10, { done });
  assert.deepEqual([late.replace, late.againMs], [undefined, 4 * HOUR]);
  assert.equal(decide([off(1, HOUR)], 10, { done: done.slice(0, 2) }).replace?.machine, 'worker-1');
  assert.deepEqual(decide([off(1, HOUR)], 10, { failed: { 'i-1': 'no free slot' } }), {});
});

test('an empty slot is reported and left to the operator', () => {
  const empty = { ...off(3, HOUR), state: NO_INSTANCE_STATE };
  assert.deepEqual(decide([empty]), { because: '"zonewright node replace" gives worker-3 another machine' });
  assert.equal(decide([empty, off(1, HOUR)]).replace?.machine, 'worker-1');
});

test('a machine counts as down from when it was first seen down until it recovers', () => {
  const { since, ...one } = off(1, HOUR);
  const { since: _, ...other } = off(2, 0);
  assert.deepEqual(mergeDownMachineObservations([off(1, HOUR)], { off: [one, other] }, before(0)), [
    off(1, HOUR),
    off(2, 0),
  ]);
  assert.deepEqual(mergeDownMachineObservations([off(1, HOUR)], { off: [] }, before(0)), []);
  assert.ok(since < before(0));
});

const names = Object.fromEntries(Array.from({ length: 10 }, (_, at) => [`i-${at}`, `worker-${at}`]));
const fresh = { done: [], failed: {} };

test('a running machine is replaced only if two sources report it and an API server is reachable', () => {
  const silent = (impaired: string[], isBlind = false) => {
    const seen = { active: true, machines: 10, off: [], names, impaired };
    const found = findDownMachines(seen, { layers: [], silent: { border: ['i-1', 'i-of-no-manifest'] } });
    return decideReplacement(
      RULES,
      { ...seen, isBlind, off: mergeDownMachineObservations([], { off: found }, before(HOUR)) },
      fresh,
      NOW,
    );
  };
  assert.deepEqual(silent([]), { because: 'a machine that runs is replaced by the word of two witnesses' });
  assert.equal(silent(['i-2']).replace, undefined, 'the two sources report different machines');
  assert.deepEqual(silent(['i-1']).replace?.witnesses, ['EC2', 'border']);
  const blind = silent(['i-1'], true);
  assert.deepEqual([blind.replace, blind.ask?.machine], [undefined, 'worker-1']);
});

test('the loss of a whole availability zone needs a decision, however few machines it has', () => {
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

test('if hundreds of machines are unresponsive, only some are tracked and none is replaced', () => {
  const ids = Array.from({ length: 500 }, (_, at) => `i-${at}`);
  const names = Object.fromEntries(ids.map((id, at) => [id, `worker-${at}`]));
  const silent = { Kubernetes: ids.slice(0, 100), border: ids.slice(90, 110) };
  const found = findDownMachines({ active: true, machines: 500, off: [], names }, { layers: [], silent });
  assert.equal(found.length, 51);
  const { replace, ask, because } = decide(
    mergeDownMachineObservations([], { off: found }, before(HOUR)),
    500,
  );
  assert.deepEqual([replace, ask?.machine], [undefined, 'worker-90']);
  assert.match(because ?? '', /^more than 50 of 500 machines are off at once/);
});

test("EC2's status checks alone condemn only the only border or director", () => {
  const decideAbout = (more, silent = {}) => {
    const found = findDownMachines(
      { active: true, machines: 3, off: [], names: { 'i-1': 'border-0' }, ...more },
      { layers: [], silent },
    );
    const seen = { machines: 3, isBlind: true, off: found.map((one) => ({ ...one, since: before(HOUR) })) };
    return decideReplacement(RULES, seen, { done: [], failed: {} }, NOW).replace?.machine;
  };
  const [impaired, soleRepairs] = [['i-1'], { 'i-1': 'replace' }];
  assert.equal(decideAbout({ impaired, soleRepairs }), 'border-0');
  assert.equal(decideAbout({ impaired }), undefined);
  assert.equal(decideAbout({ soleRepairs }, { border: ['i-1'], discovery: ['i-1'] }), undefined);
});

test('a retirement waits for a working zone and for the daily limit, and is tried once', () => {
  const replaced = (seen, past = {}) =>
    decideReplacement(
      RULES,
      { machines: 9, off: [], retiring: [off(7, 0)], ...seen },
      { done: [], failed: {}, ...past },
      NOW,
    ).replace?.machine;
  assert.equal(replaced({}), 'worker-7');
  assert.equal(replaced({ isBlind: true }), undefined);
  assert.equal(replaced({ off: [off(1, HOUR)] }, { failed: { 'i-1': 'no capacity' } }), undefined);
  assert.equal(replaced({}, { failed: { 'i-7': 'no capacity' } }), undefined);
  assert.equal(replaced({}, { done: [before(1), before(2)] }), undefined);
});

test('any other machine is described as it is in recorded histories', () => {
  const stopped = [{ machine: 'worker-1', instanceId: 'i-2', state: 'stopped' }];
  assert.deepEqual(
    findDownMachines(
      { active: true, machines: 3, off: stopped, soleRepairs: { 'i-1': 'replace' } },
      undefined,
    ),
    stopped,
  );
});
