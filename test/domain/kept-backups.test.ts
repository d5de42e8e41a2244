/** Which backups retention and the content check keep. The rules are those of docs/operate/backups.md. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DAY, HOUR, MINUTE } from '../../domain/durations.ts';
import { withLossesPinned } from '../../domain/etcd/content-loss.ts';
import {
  retentionRecordSchema,
  withBackupPinned,
  withBackupUnpinned,
} from '../../domain/etcd/retention-record.ts';
import { mergeRetentionRules, planRetention, withRules } from '../../domain/etcd/retention.ts';
import { lossPinsOf } from '../../domain/etcd/findings.ts';

const NOW = Date.parse('2026-03-20T12:00:00Z');
const SINCE = '2026-01-01T00:00:00Z';
const NO_RULES = { last: 0, hourly: 0, daily: 0, weekly: 0 };
const EMPTY = retentionRecordSchema.parse({ format: 1 });

const taken = (backup, ageMs, state = 'proven', more = {}) => ({
  backup,
  state,
  startedAt: new Date(NOW - ageMs).toISOString(),
  ...more,
});
const ofCluster = (zoneCreatedAt, oneShot) => ({ claim: { zoneCreatedAt, oneShot } });
const plan = (backups, rules = {}) =>
  planRetention(backups, { rules: { ...NO_RULES, ...rules }, pins: {} }, NOW);
const removed = (backups, rules) => plan(backups, rules).remove;

test("an interrupted backup is deleted only for the same cluster's proven backup of the next 24 hours", () => {
  const goes = (laterMs, cluster, state = 'unproven') =>
    removed(
      [
        taken('old', 2 * DAY, state, ofCluster('a', true)),
        taken('new', 2 * DAY - laterMs, 'proven', cluster),
      ],
      { last: 3 },
    ).includes('old');
  assert.ok(goes(5 * HOUR, ofCluster('a')));
  assert.ok(goes(5 * HOUR, {}));
  assert.ok(!goes(5 * HOUR, ofCluster('b')));
  assert.ok(!goes(DAY, ofCluster('a')));
  assert.ok(!goes(4 * HOUR, ofCluster('a')), 'it may still be running');
  assert.ok(!goes(0, ofCluster('a')));
  assert.ok(!goes(5 * HOUR, ofCluster('a'), 'proven'));
});

test('only a later, proven backup shows that a one-shot command was killed', () => {
  const killed = [taken('now', 0, 'unproven'), taken('killed', 9 * HOUR, 'under way', ofCluster('a', true))];
  for (const ageMs of [9 * HOUR, 10 * HOUR])
    assert.deepEqual(removed([...killed, taken('proven', ageMs)]), []);
});

test('a doubtful backup does not displace the newest proven backup without a doubt', () => {
  assert.deepEqual(
    removed([
      taken('copy', 0, 'proven', { isDoubtful: true }),
      taken('damaged', HOUR, 'damaged'),
      taken('good', DAY),
    ]),
    ['damaged'],
  );
});

test('a better-verified backup displaces an older, worse one', () => {
  assert.deepEqual(removed([taken('new', 0), taken('old', HOUR, 'partly proven')], { last: 1 }), ['old']);
  assert.deepEqual(removed([taken('new', 0), taken('old', 5 * HOUR, 'unproven')], { last: 1 }), ['old']);
  const backups = [
    taken('new', 0, 'partly proven'),
    taken('old', 2 * DAY, 'unproven'),
    taken('proven', 3 * DAY),
  ];
  assert.deepEqual(removed(backups, { last: 1 }), ['old']);
});

test('unproven backups after the newest proven backup are kept for a day', () => {
  const backups = [
    taken('now', 0, 'unproven'),
    taken('a day', DAY, 'unproven'),
    taken('longer', DAY + 1, 'unproven'),
    taken('partly', 2 * DAY, 'partly proven'),
    taken('proven', 3 * DAY),
  ];
  assert.deepEqual(removed(backups), ['longer']);
  for (const state of ['unproven', 'partly proven'])
    assert.deepEqual(removed([taken('proven', 0), taken('simultaneous', 0, state)]), []);
});

test('a running backup is kept as such, and a clock may be five seconds ahead', () => {
  const reasons = (one) => plan([one]).keep[0].because;
  assert.deepEqual(reasons(taken('a', 0, 'under way')), ['under way']);
  assert.deepEqual(reasons(taken('a', -5_000)), ['newest proven']);
  assert.deepEqual(reasons(taken('a', -5_001)), ['dated in the future']);
});

test('a rule of a newer release keeps every backup', () => {
  assert.deepEqual(removed([taken('new', 0), taken('old', DAY)], { yearly: 1 }), []);
});

test("a backup that names no cluster counts as the latest cluster's", () => {
  assert.deepEqual(removed([taken('new', 0), taken('old', DAY, 'proven', ofCluster('a'))]), ['old']);
});

test('of an earlier cluster the newest proven backup stays, and not a damaged one', () => {
  const backups = [
    taken('new', 0, 'proven', ofCluster('b')),
    taken('damaged', DAY, 'damaged', ofCluster('a')),
    taken('proven', 2 * DAY, 'proven', ofCluster('a')),
  ];
  assert.deepEqual(removed(backups), ['damaged']);
});

test('the last backup with a namespace is kept for a day, unless the later list of namespaces is incomplete', () => {
  const holding = (name, ageMs, contents) => taken(name, ageMs, 'proven', { proofs: [{ contents }] });
  const stays = (goneForMs, unlisted) =>
    !removed([
      holding('new', 0, { namespaces: [], unlisted }),
      holding('gone', goneForMs, { namespaces: [], unlisted }),
      holding('old', 2 * DAY, { namespaces: ['shop'] }),
    ]).includes('old');
  assert.deepEqual([stays(DAY - 1), stays(DAY), stays(HOUR, 1)], [true, false, false]);
});

test('the monthly rule keeps the newest backup of each month', () => {
  const backups = [
    taken('March', 0),
    taken('late February', 21 * DAY),
    taken('February', 30 * DAY),
    taken('January', 60 * DAY),
  ];
  assert.deepEqual(removed(backups, { monthly: 2 }), ['January', 'February']);
});

test('merged rules keep what either keeps, and a monthly rule of 0 is not stored', () => {
  assert.deepEqual(
    mergeRetentionRules({ ...NO_RULES, last: 5, daily: 1 }, { ...NO_RULES, last: 1, monthly: 2 }),
    { ...NO_RULES, last: 5, daily: 1, monthly: 2 },
  );
  assert.deepEqual(withRules({ ...NO_RULES, monthly: 2 }, { monthly: 0 }), NO_RULES);
});

test('a backup cannot be pinned while it is being removed', () => {
  const record = { ...EMPTY, removing: ['old'] };
  const pin = { actor: 'alice' };
  assert.throws(() => withBackupPinned(record, 'old', pin), { type: 'Conflict' });
  assert.deepEqual(withBackupPinned(record, 'new', pin).pins, { new: pin });
  assert.equal(withBackupUnpinned(record, 'new'), record);
  assert.deepEqual(withBackupUnpinned(withBackupPinned(record, 'new', pin), 'new'), record);
});

const sized = (name, ageMs, { keys, objects, state }) =>
  taken(name, ageMs, state, { snapshot: { keys }, proofs: objects ? [{ contents: { objects } }] : [] });
const pinned = (backups, record = {}) =>
  Object.keys(withLossesPinned({ ...EMPTY, ...record }, backups, NOW, SINCE).pins);
const SMALL = sized('small', 0, { keys: 100 });
const LARGE = sized('large', HOUR, { keys: 200 });

test('a loss pins the previous backup, also if backups are more than a day apart', () => {
  const record = { ...EMPTY, pins: { other: { actor: 'alice', reason: '' } } };
  assert.deepEqual(
    lossPinsOf(withLossesPinned(record, [SMALL, sized('weekly', 7 * DAY, { keys: 200 })], NOW, SINCE)),
    [{ backup: 'weekly', reason: 'the number of etcd keys fell from 200 to 100' }],
  );
});

test('a gradual loss counts over 24 hours', () => {
  const over = (ms) =>
    pinned([SMALL, sized('between', HOUR, { keys: 150 }), sized('large', ms, { keys: 200 })]);
  assert.deepEqual([over(DAY), over(DAY + 1)], [['large'], []]);
});

test('a backup whose objects were not counted is no loss', () => {
  assert.deepEqual(pinned([SMALL, sized('counted', HOUR, { keys: 100, objects: 90 })]), []);
});

test('the pin goes to the newest backup that has 95% of the largest content', () => {
  const choice = (newer, older) =>
    pinned([
      sized('small', 0, { keys: 10, objects: 10 }),
      sized('newer', HOUR, newer),
      sized('older', 2 * HOUR, older),
    ]).join();
  assert.equal(choice({ keys: 100, objects: 95 }, { keys: 100, objects: 100 }), 'newer');
  assert.equal(choice({ keys: 100, objects: 94 }, { keys: 100, objects: 100 }), 'older');
  assert.equal(choice({ keys: 94, objects: 90 }, { keys: 100 }), 'older');
});

test('an unproven backup is pinned too only if it is clearly from before the loss', () => {
  const around = (keys) => pinned([SMALL, sized('unproven', MINUTE, { keys, state: 'unproven' }), LARGE]);
  assert.deepEqual(pinned([SMALL, sized('damaged', MINUTE, { keys: 200, state: 'damaged' }), LARGE]), [
    'large',
  ]);
  assert.deepEqual(pinned([SMALL, { ...LARGE, state: 'unproven' }, sized('same', DAY, { keys: 100 })]), []);
  assert.deepEqual([around(125), around(126)], [['large'], ['large', 'unproven']]);
});

test('only a proven backup that is new to the check can show a loss', () => {
  assert.deepEqual(pinned([{ ...SMALL, state: 'damaged' }, LARGE]), []);
  assert.deepEqual(pinned([SMALL, LARGE], { contentCheck: { upTo: SMALL.startedAt } }), []);
  assert.deepEqual(pinned([sized('ahead', -5_000, { keys: 100 }), LARGE]), ['large']);
  assert.deepEqual(withLossesPinned(EMPTY, [LARGE], NOW, SINCE).contentCheck, {
    upTo: LARGE.startedAt,
    levels: {},
    lastingNamespaces: [],
    bursts: [],
  });
});

test('two losses in a row pin two backups, but none that is being removed', () => {
  const backups = [SMALL, LARGE, sized('largest', 2 * HOUR, { keys: 400 })];
  assert.deepEqual(pinned(backups), ['largest', 'large']);
  assert.deepEqual(pinned(backups, { removing: ['largest'] }), ['large']);
});
