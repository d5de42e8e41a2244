/** A wrong clock changes neither which backup is the latest nor which ones retention removes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { chooseBackup } from '../../planning/etcd/backups.ts';
import { DAY, HOUR, MINUTE } from '../../domain/durations.ts';
import { backupFolder, backupKeys } from '../../domain/etcd/backup.ts';
import { readBackups } from '../../connections/backups/catalogue.ts';
import { isProven, type Backup } from '../../domain/etcd/catalogue.ts';
import { planRetention } from '../../domain/etcd/retention.ts';
import { backup, SHA256 } from './backup-fixture.ts';

const NOW = Date.parse('2026-07-15T12:30:00Z');
const iso = (ms: number): string => new Date(ms).toISOString();

interface BackupSetup {
  /** The backup's true age. */
  readonly age: number;
  /** How far each clock was ahead when the backup was taken. */
  readonly temporal?: number;
  readonly border?: number;
  readonly store?: number;
  /** Verification results, an hour apart, each with how far the border's clock was ahead. */
  readonly proofs?: readonly (readonly [verdict: string, ahead: number])[];
  readonly unfinished?: true;
}

function objectsOf(name: string, setup: BackupSetup): { key: string; text: string; modifiedAt: Date }[] {
  const { age, temporal = 0, border = 0, store = 0, proofs = [['proven', border]] } = setup;
  const at = NOW - age;
  const keys = backupKeys(backupFolder('zone03', name));
  const { claim, snapshot } = backup({}, { backup: name, startedAt: iso(at + temporal) });
  const key = keys.snapshot('1-1');
  const stored = (key: string, document: unknown, later = 0) => ({
    key,
    text: JSON.stringify(document),
    versionId: 'v1',
    isCurrent: true,
    modifiedAt: new Date(at + store + later),
  });
  if (setup.unfinished) return [stored(keys.claim, claim)];
  const object = { key, versionId: 'v1', sha256: SHA256, bytes: 4096 };
  return [
    stored(keys.claim, claim),
    stored(key, ''),
    stored(keys.record, { ...snapshot, key, revision: String(at / 1_000), startedAt: iso(at + border) }),
    ...proofs.map(([verdict, ahead], place) => {
      const time = iso(at + place * HOUR + ahead);
      const proof = { format: 1, backup: name, operation: name, verdict, checks: [], object, etcd: '3' };
      return stored(keys.proof(`${place}`), { ...proof, startedAt: time, endedAt: time }, place * HOUR);
    }),
  ];
}

function catalogue(backups: Readonly<Record<string, BackupSetup>>): Promise<Backup[]> {
  const objects = Object.entries(backups).flatMap(([name, setup]) => objectsOf(name, setup));
  const read = (key: string) => ({ text: objects.find((one) => one.key === key)?.text ?? '', etag: '' });
  return readBackups(
    { listVersions: async () => objects, read: async (key) => read(key), write: () => assert.fail() },
    'zone03',
    NOW,
  );
}

const RULES = { rules: { last: 1, hourly: 0, daily: 2, weekly: 0 }, pins: {} };
const latest = (backups: readonly Backup[]): string =>
  chooseBackup(backups, 'latest', 'zone03', { isFit: isProven, what: 'proven backup' }).backup;

const AGES = { oldest: 2 * DAY, yesterday: DAY, earlier: 2 * MINUTE, fresh: MINUTE };

for (const clocks of [['temporal'], ['border'], ['temporal', 'border']])
  for (const error of [365 * DAY, 3 * MINUTE, -3 * MINUTE, -365 * DAY])
    test(`the clock of ${clocks.join(' and ')} is off by ${error / MINUTE} minutes during one backup`, async () => {
      for (const wrong of Object.keys(AGES)) {
        const errors = Object.fromEntries(clocks.map((clock) => [clock, error]));
        const setup = Object.entries(AGES).map(([name, age]) => [
          name,
          { age, ...(name === wrong && errors) },
        ]);
        const backups = await catalogue(Object.fromEntries(setup) as Record<string, BackupSetup>);
        assert.equal(latest(backups), 'fresh', wrong);
        assert.deepEqual(planRetention(backups, RULES, NOW).remove, ['oldest', 'earlier'], wrong);
      }
    });

test('backups keep their dates when the bucket is copied in any order', async () => {
  const copied = Object.entries(AGES).map(([name, age], place) => [
    name,
    { age, store: age - place * 1_000 },
  ]);
  const backups = await catalogue(Object.fromEntries(copied) as Record<string, BackupSetup>);
  assert.deepEqual(
    backups.map(({ startedAt }) => NOW - Date.parse(startedAt)),
    Object.values(AGES).toReversed(),
  );
});

test('the most recently stored verification result counts, regardless of its timestamp', async () => {
  for (const [first, second] of [
    [365 * DAY, 0],
    [0, -365 * DAY],
  ] as const) {
    const proofs = [['proven', first] as const, ['not proven', second] as const];
    const backups = await catalogue({ whole: { age: 2 * DAY }, rotten: { age: DAY, proofs } });
    assert.equal(latest(backups), 'whole');
    assert.deepEqual(planRetention(backups, RULES, NOW).remove, []);
  }
});

test('the age of an unfinished backup comes from its S3 modification time', async () => {
  const backups = await catalogue({
    running: { age: MINUTE, temporal: -365 * DAY, unfinished: true },
    dead: { age: 2 * DAY, temporal: 365 * DAY, unfinished: true },
  });
  assert.deepEqual(planRetention(backups, RULES, NOW).remove, ['dead']);
});

test('a backup dated in the future is kept and does not displace other backups', () => {
  const backups = Object.entries({ ahead: -365 * DAY, ...AGES }).map(([name, age]) =>
    backup({ backup: name, startedAt: iso(NOW - age) }),
  );
  const { keep, remove } = planRetention(backups, RULES, NOW);
  assert.deepEqual(keep[0], { backup: 'ahead', because: ['dated in the future'] });
  assert.deepEqual(remove, ['oldest', 'earlier']);
  assert.deepEqual(planRetention(backups, RULES, NOW - 365 * DAY).remove, []);
});
