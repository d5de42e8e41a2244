import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import type { BackupState } from '../../domain/etcd/catalogue.ts';
import { planRetention, retentionSchema, type RetentionCandidate } from '../../domain/etcd/retention.ts';

const NONE = { last: 0, hourly: 0, daily: 0, weekly: 0 };
const HOUR = 3_600_000;
/** A Wednesday. */
const NOON = Date.parse('2026-07-15T12:30:00Z');

/**
 * Builds backups from names such as `p24`: proven, 24 hours old. The other states are `u` unproven, `h` partly proven,
 * `d` damaged, `w` under way and `a` abandoned.
 */
function candidates(...texts: string[]): RetentionCandidate[] {
  const states: Record<string, BackupState> = {
    p: 'proven',
    u: 'unproven',
    d: 'damaged',
    w: 'under way',
    a: 'abandoned',
    h: 'partly proven',
  };
  return texts.map((backup) => ({
    backup,
    state: states[backup[0] ?? ''] ?? 'proven',
    startedAt: new Date(NOON - Number(backup.slice(1)) * HOUR).toISOString(),
  }));
}

const CASES: readonly (readonly [
  what: string,
  rules: Partial<typeof NONE>,
  given: string,
  removed: string,
])[] = [
  ['removes nothing if there are no backups', { last: 1 }, '', ''],
  ['keeps the newest proven backup regardless of the rules', {}, 'p1 p2 p3', 'p3 p2'],
  ['keeps the newest proven backup if a newer one is damaged', {}, 'd1 p2 p3', 'p3'],
  ['keeps backups that are newer than the newest proven one', {}, 'u1 d2 p3 u6 d7', 'd7 u6'],
  ['keeps an unproven backup whose run may not have ended', {}, 'p1 u5 u6', 'u6'],
  ['removes only abandoned backups if none is proven', {}, 'u1 d2 u300 a30', 'a30'],
  ['keeps running backups of any age', {}, 'p1 w2 w400', ''],
  ['removes abandoned backups', { last: 9 }, 'p1 a25 p26', 'a25'],
  ['keeps the last N backups', { last: 2 }, 'p1 p2 p3 p4', 'p4 p3'],
  ['counts only proven backups towards the last N', { last: 2 }, 'u1 p2 d3 p4 p5', 'p5 d3'],
  ['does not count partly proven backups towards the last N', { last: 2 }, 'h0 h1 p2 h3 p4 p5', 'p5 h3'],
  ['does not remove recent partly proven or unproven backups early', { last: 3 }, 'p1 h2 u3 p4 p5 p6', 'p6'],
  ['keeps the latest backup of each hour', { hourly: 2 }, 'p0 p0.1 p0.4 p1 p1.4 p2', 'p2 p1.4 p0.4 p0.1'],
  ['does not count hours without a backup', { hourly: 3 }, 'p0 p7 p99 p100', 'p100'],
  ['keeps the latest backup of each day', { daily: 2 }, 'p0 p5 p12 p13 p20 p40', 'p40 p20 p12 p5'],
  [
    'keeps the latest backup of each week from Monday',
    { weekly: 2 },
    'p0 p60 p61 p200 p230',
    'p230 p200 p60',
  ],
  [
    'keeps a backup if any rule keeps it',
    { last: 1, daily: 2, weekly: 2 },
    'p0 p1 p13 p14 p61 p300',
    'p300 p14 p1',
  ],
];

suite('backup retention', () => {
  for (const [what, rules, given, removed] of CASES) {
    test(what, () => {
      const list = candidates(...given.split(' ').filter(Boolean));
      const { keep, remove } = planRetention(list, { rules: { ...NONE, ...rules }, pins: {} });
      assert.equal(remove.join(' '), removed);
      // The order of the list does not matter.
      assert.deepEqual(
        planRetention(list.toReversed(), { rules: { ...NONE, ...rules }, pins: {} }).remove,
        remove,
      );
      assert.deepEqual(
        [...keep.map(({ backup }) => backup), ...remove].toSorted(),
        list.map(({ backup }) => backup).toSorted(),
      );
    });
  }

  test('always keeps the newest proven, running and pinned backups, for random backups and rules', () => {
    let seed = 7;
    const random = (below: number) => (seed = (seed * 48_271) % 2_147_483_647) % below;
    for (let round = 0; round < 500; round++) {
      const texts = Array.from({ length: random(12) }, () => `${'pudwah'[random(6)]}${random(2_000) / 3}`);
      const list = candidates(...new Set(texts));
      const rules = { last: random(3), hourly: random(3), daily: random(3), weekly: random(3) };
      const [pinned = ''] = texts;
      const pins = { [pinned]: { actor: 'alice', reason: '', at: '2026-07-15T12:00:00Z' } };
      const { remove } = planRetention(list, { rules, pins });
      assert.ok(!remove.includes(pinned), texts.join(' '));
      const newest = list
        .filter(({ state }) => state === 'proven')
        .toSorted((a, b) => b.startedAt.localeCompare(a.startedAt))[0];
      assert.ok(newest === undefined || !remove.includes(newest.backup), texts.join(' '));
      assert.ok(!list.some(({ state, backup }) => state === 'under way' && remove.includes(backup)));
    }
  });

  test('gives the reasons for keeping each backup', () => {
    const rules = { last: 1, hourly: 0, daily: 1, weekly: 2 };
    const pins = { p99: { actor: 'alice', reason: 'audit', at: '2026-07-15T12:00:00Z' } };
    const { keep } = planRetention(candidates('p0', 'w1', 'p30', 'p99'), { rules, pins });
    assert.deepEqual(keep, [
      { backup: 'p0', because: ['newest proven', 'last', 'daily 2026-07-15', 'weekly 2026-07-13'] },
      { backup: 'w1', because: ['under way'] },
      { backup: 'p99', because: ['pinned by alice', 'weekly 2026-07-06'] },
    ]);
  });

  test('has default rules, and refuses negative counts and unknown keys', () => {
    assert.deepEqual(retentionSchema.parse({}), { last: 3, hourly: 24, daily: 7, weekly: 4 });
    assert.throws(() => retentionSchema.parse({ last: -1 }));
    assert.throws(() => retentionSchema.parse({ lasst: 1 }));
  });
});

test('a zone does not displace the backups of an earlier zone with its name', () => {
  const backups = ['old', 'old', 'new', 'new'].map((zoneCreatedAt, at) => ({
    backup: `${zoneCreatedAt}-${at}`,
    state: 'proven',
    startedAt: new Date(at * 60_000).toISOString(),
    claim: { zoneCreatedAt },
  }));
  const rules = { last: 1, hourly: 1, daily: 0, weekly: 0 };
  assert.deepEqual(planRetention(backups, { rules, pins: {} }).remove, ['old-0', 'new-2']);
});

test('retention keeps an old backup that it cannot read, which may be of a later release', () => {
  const backups = [
    { backup: 'unreadable', state: 'unreadable', startedAt: '2020-01-01T00:00:00.000Z' },
    { backup: 'older', state: 'proven', startedAt: '2021-01-01T00:00:00.000Z' },
    { backup: 'newest', state: 'proven', startedAt: '2022-01-01T00:00:00.000Z' },
  ];
  const rules = { last: 0, hourly: 0, daily: 0, weekly: 0 };
  assert.deepEqual(planRetention(backups, { rules, pins: {} }).remove, ['older']);
});
