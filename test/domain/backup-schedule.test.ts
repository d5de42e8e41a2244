/** Tests the rules for scheduled backups: cron expressions, the zone file's section, health warnings and carry-over. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseCron } from '../../domain/cron.ts';
import { DAY, HOUR, MINUTE } from '../../domain/durations.ts';
import type { BackupState } from '../../domain/etcd/catalogue.ts';
import { backupWarnings } from '../../domain/backups/freshness.ts';
import {
  DEFAULT_RETENTION,
  mergeRetentionRules,
  planRetention,
  withRules,
} from '../../domain/etcd/retention.ts';
import { parse } from '../../domain/input/parse.ts';
import { scheduleOf } from '../../domain/scheduled-operation.ts';
import { cronCadence, type Cadence } from '../../domain/schedules.ts';
import { backupsChangeLines } from '../../domain/plans/zone/backup-settings.ts';
import { planCarryOver } from '../../domain/plans/zone/carry-over.ts';
import { planZone } from '../../domain/plans/zone/create.ts';
import { zoneSpecSchema, type ZoneSpecInput } from '../../domain/zone/spec/spec.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { zoneFacts, zoneSpec } from './zone-fixtures.ts';

const createdAt = '2026-01-01T00:00:00.000Z';
const scheduleWith = (cadence: Cadence) =>
  scheduleOf('backup-zone03', {
    type: 'EtcdBackupRestore',
    zone: 'zone03',
    cadence,
    input: { zone: 'zone03' },
  });
const backupAt = (startedAt: string, state: BackupState = 'proven') => ({
  backup: startedAt,
  startedAt,
  state,
});

test('a cron expression takes lists, ranges, steps and names', () => {
  const { minute, hour, month, dayOfWeek } = parseCron(' 5/20  9-17/4,23 * JAN-mar fri-7 ');
  assert.deepEqual(
    [minute, hour, month, dayOfWeek],
    [
      [5, 25, 45],
      [9, 13, 17, 23],
      [1, 2, 3],
      [0, 5, 6],
    ],
  );
});

test('the interval of a cron schedule is its shortest gap, also across hours and days', () => {
  for (const [cron, gapMs] of [
    ['30 2 * * *', DAY],
    ['*/25 * * * *', 10 * MINUTE],
    ['0 1,23 * * *', 2 * HOUR],
    ['0 1,23 * * mon', 22 * HOUR],
    ['0 0 1 * *', 28 * DAY],
    ['0 0 1,31 * *', DAY],
  ] as const)
    assert.equal(cronCadence(cron).everyMs, gapMs, cron);
});

for (const [backups, message] of [
  [{}, /backups: .*exactly one of "every" and "cron"/],
  [{ every: '1h', cron: '0 * * * *' }, /exactly one of "every" and "cron"/],
  [{ every: '9m' }, /backups\.every: "9m" — expected an interval of at least 10 minutes/],
  [{ every: 3_600 }, /backups\.every: 3600 — expected an interval/],
  [{ every: '1h', timeZone: 'UTC' }, /backups\.timeZone: .*"cron" instead of "every"/],
  [{ cron: '@reboot' }, /backups\.cron: "@reboot" — expected five cron fields/],
  [{ cron: '0 24 * * *' }, /whose hour is .* within 0-23, not "24"/],
  [{ cron: '*/0 * * * *' }, /whose minute is .* not "\*\/0"/],
  [{ cron: '0, 5-1 * * *' }, /whose minute is .* not ""/],
  [{ cron: '0 0 30 2 *' }, /whose day exists in its month/],
  [{ cron: '0 0 1 * mon' }, /either the day of the month or the day of the week/],
  [{ cron: '*/11 * * * *' }, /at least 10 minutes apart, not 5/],
  ...['Mars/Olympus', 'europe/berlin', 'Europe/BERLIN', 'PST', '+01:00'].map(
    (timeZone) => [{ cron: '0 0 * * *', timeZone }, /backups\.timeZone: .*IANA time zone/] as const,
  ),
  [{ every: '1h', keep: { monthly: -1 } }, /backups\.keep\.monthly: -1 — expected a whole number/],
] as const)
  test(`the zone file refuses backups: ${JSON.stringify(backups)}`, () =>
    assert.throws(() => parse(zoneSpecSchema, { ...zoneSpec(), backups }, 'zone.yaml'), { message }));

test('the approval of a new zone covers its backups, which change none of its steps', () => {
  const planOf = (changes = {}) => planZone(zoneSpec(changes), zoneFacts(), nodeUserData);
  const plain = planOf();
  const backedUp = planOf({ backups: { every: '1h' } });
  assert.notEqual(backedUp.hash, plain.hash);
  assert.deepEqual(backedUp.steps, plain.steps);
});

test('an update changes only the settings that changed in the file', () => {
  const before = { every: '1h', keep: { daily: 30, weekly: 8, monthly: 6 } };
  assert.deepEqual(backupsChangeLines({ before, after: { every: '60m', keep: { weekly: 8, last: 5 } } }), [
    'retention keeps last 5, daily 7, monthly 0',
  ]);
  assert.deepEqual(backupsChangeLines({ after: { cron: '0 3 * * *' } }), [
    'etcd is backed up at "0 3 * * *" UTC',
  ]);
  assert.deepEqual(backupsChangeLines({ before: { every: '1d' } }), [
    'the backup schedule is deleted; existing backups are kept',
  ]);
});

test('the monthly rule keeps the latest backup of each month, and is stored only while it is in use', () => {
  const rules = withRules({ last: 0, hourly: 0, daily: 0, weekly: 0 }, { monthly: 2 });
  const backups = ['2026-04-02', '2026-04-01', '2026-01-31', '2026-01-01', '2025-12-31'].map((day) =>
    backupAt(day),
  );
  const { keep } = planRetention(backups, { rules, pins: {} });
  assert.deepEqual(keep, [
    { backup: '2026-04-02', because: ['newest proven', 'monthly 2026-04'] },
    { backup: '2026-01-31', because: ['monthly 2026-01'] },
  ]);
  assert.equal(mergeRetentionRules(DEFAULT_RETENTION, rules).monthly, 2);
  assert.deepEqual(withRules({ ...DEFAULT_RETENTION, monthly: 2 }, { monthly: 0 }), DEFAULT_RETENTION);
});

test('while proofs cannot run, unproven backups are kept for a day and then by the rules, beside the proven ones', () => {
  const policy = { rules: { last: 2, hourly: 0, daily: 0, weekly: 0, monthly: 2 }, pins: {} };
  const unproven = ['01-30T00', '01-31T00', '02-01T00', '02-02T01', '02-02T02', '02-02T03'].map((at) =>
    backupAt(`2026-${at}:00Z`, 'unproven'),
  );
  const backups = [backupAt('2026-01-01'), backupAt('2026-01-02'), ...unproven];
  assert.deepEqual(planRetention(backups, policy).remove, ['2026-01-30T00:00Z', '2026-02-01T00:00Z']);
});

const warningsAt = (now: string, cadence: Cadence, ...backups: ReturnType<typeof backupAt>[]) =>
  backupWarnings({ zone: 'zone03', createdAt }, scheduleWith(cadence), backups, Date.parse(now)).join('\n');

test('health warns when the newest proven backup of this zone is older than two intervals', () => {
  const hourly = { everyMs: HOUR };
  const backups = [backupAt('2026-01-02T00:00Z'), backupAt('2026-01-02T01:00Z', 'unproven')];
  assert.equal(warningsAt('2026-01-02T01:59Z', hourly, ...backups), '');
  assert.match(
    warningsAt('2026-01-02T02:01Z', hourly, ...backups),
    /newest proven backup of zone03 is 2 h 1 min old/,
  );
  assert.equal(warningsAt('2026-01-01T01:00Z', hourly), '');
  const others = [backupAt('2025-12-31T23:59Z'), backupAt('2030-01-01T00:00Z')];
  assert.match(
    warningsAt('2026-01-01T03:00Z', hourly, ...others),
    /created 3 h 0 min ago and has no proven backup/,
  );
});

test('health counts the runs of a cron schedule in its time zone, so a weekend is no reason to warn', () => {
  const weekdays = cronCadence('0 9,17 * * mon-fri', 'America/New_York');
  const fridayEvening = backupAt('2026-01-09T22:00:01Z');
  assert.equal(warningsAt('2026-01-12T21:59Z', weekdays, fridayEvening), '');
  assert.match(warningsAt('2026-01-12T22:01Z', weekdays, fridayEvening), /is 3 d 0 h old/);
});

test("an upgrade carries the old zone's live settings, except those that the new file changes", () => {
  const inFile = { backups: { every: '1h', keep: { daily: 14 } }, selfReplace: {} };
  const place = { zone: 'zone03', environment: 'prod', bucket: 'store' };
  const watch = { ...place, createdAt, approvedBy: 'alice', afterMs: MINUTE, most: 9 };
  const schedules = [scheduleWith({ everyMs: 20 * MINUTE })];
  const carry = (next: Partial<ZoneSpecInput>, zoneCreatedAt = createdAt) => {
    const old = { zone: 'zone03', spec: zoneSpec(inFile), createdAt: zoneCreatedAt };
    const rules = { ...DEFAULT_RETENTION, daily: 90, monthly: 6 };
    const carried = planCarryOver(old, { schedules, rules, watch }, zoneSpec({ ...next, zone: 4 }));
    return [carried.schedules[0]?.everyMs, carried.rules.daily, carried.rules.monthly, carried.watch?.most];
  };
  assert.deepEqual(carry(inFile), [20 * MINUTE, 90, 6, 9]);
  const changed = { backups: { every: '6h', keep: { daily: 30 } }, selfReplace: { most: 1 } };
  assert.deepEqual(carry(changed), [undefined, 30, 6, undefined]);
  assert.deepEqual(carry({}), [20 * MINUTE, 90, 6, undefined], 'a file without "backups" does not end them');
  assert.equal(carry(inFile, '2026-02-01T00:00:00.000Z')[3], undefined, 'the watch of an earlier zone');
});
