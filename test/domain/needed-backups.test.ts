/** The ways in which retention or `latest` could lose the backup that a user needs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DAY, HOUR, MINUTE } from '../../domain/durations.ts';
import { withLossesPinned } from '../../domain/etcd/content-loss.ts';
import {
  latestBackup,
  latestBackupWarnings,
  mayHaveNamespace,
  whereNamespaceIs,
} from '../../domain/etcd/latest.ts';
import { retentionRecordSchema, withBackupUnpinned } from '../../domain/etcd/retention-record.ts';
import { backup, CREATED } from './backup-fixture.ts';
import { lossPinsOf } from '../../domain/etcd/findings.ts';
import { assessBackups, planDeletions } from '../../domain/etcd/assessment.ts';

const START = Date.parse('2026-02-02T00:00:00Z');
const ONLY_NEWEST = { last: 0, hourly: 0, daily: 0, weekly: 0 };

/** A bucket in which each backup ends with retention, as in the workflow. */
class Bucket {
  backups = [];
  record;
  now = START;

  constructor(rules = {}) {
    this.record = retentionRecordSchema.parse({ format: 1, rules });
  }

  /** `objects: null` is a backup of a release that did not list contents. */
  add(
    name,
    {
      after = HOUR,
      objects = 1_000,
      applications = 700,
      namespaces = ['shop'],
      state = 'proven',
      keys = objects,
      retains = true,
      ...claim
    } = {},
  ) {
    this.now += after;
    const contents =
      objects === null || state === 'unproven'
        ? undefined
        : { objects, applicationObjects: applications, namespaces };
    const snapshot = { ...backup().snapshot, keys: String(keys) };
    const startedAt = new Date(this.now).toISOString();
    this.backups.unshift(backup({ backup: name, state, startedAt, snapshot, proofs: [{ contents }] }, claim));
    if (!retains) return this;
    const assessment = assessBackups({
      backups: this.backups,
      record: this.record,
      now: this.now,
      zone: 'zone03',
      proven: name,
    });
    this.record = assessment.record;
    const { remove } = planDeletions(assessment, this.record.rules);
    this.backups = this.backups.filter((one) => !remove.includes(one.backup));
    return this;
  }

  get names() {
    return this.backups.map((one) => one.backup);
  }

  get pinned() {
    return lossPinsOf(this.record).map((pin) => pin.backup);
  }
}

const EMPTIED = { objects: 300, applications: 2 };

test('the last backup before a loss outlasts every rule, until it is unpinned', () => {
  const bucket = new Bucket().add('older').add('last-good');
  for (let n = 0; n < 100; n++) bucket.add(`empty-${n}`, { ...EMPTIED, after: DAY });
  assert.deepEqual(lossPinsOf(bucket.record), [
    { backup: 'last-good', reason: 'the number of objects fell from 1000 to 300' },
  ]);
  assert.ok(bucket.names.includes('last-good'));
  bucket.record = withBackupUnpinned(bucket.record, 'last-good');
  assert.ok(!bucket.add('next', EMPTIED).names.includes('last-good'));
});

test('a backup that is unpinned at once is not pinned again for the same loss', () => {
  const bucket = new Bucket().add('good').add('empty', EMPTIED);
  bucket.record = withBackupUnpinned(bucket.record, 'good');
  assert.deepEqual(bucket.add('later', EMPTIED).pinned, []);
});

for (const [what, build, pinned] of [
  [
    'the applications of a small cluster are deleted',
    (b) => b.add('a', { objects: 233, applications: 48 }).add('b', { objects: 187, applications: 2 }),
    ['a'],
  ],
  [
    'a sixth is lost each hour',
    (b) => b.add('a').add('b', { objects: 830 }).add('c', { objects: 690 }).add('d', { objects: 570 }),
    ['a'],
  ],
  [
    'a second loss follows',
    (b) => b.add('a').add('b', { objects: 600 }).add('c', { objects: 610 }).add('d', EMPTIED),
    ['a', 'c'],
  ],
  [
    'retention did not run after the loss',
    (b) =>
      b
        .add('a')
        .add('b', { ...EMPTIED, retains: false })
        .add('c', { ...EMPTIED, after: 3 * DAY }),
    ['a'],
  ],
  [
    'the earlier backup is of an older release',
    (b) => b.add('a', { objects: null, keys: 2_000 }).add('b', { keys: 700 }),
    ['a'],
  ],
  [
    'proofs could not run before the loss',
    (b) => b.add('a').add('b', { state: 'unproven' }).add('c', EMPTIED),
    ['a', 'b'],
  ],
  [
    'etcd has had an alarm all along',
    (b) => b.add('a', { state: 'partly proven' }).add('b', { ...EMPTIED, state: 'partly proven' }),
    ['a'],
  ],
  [
    'a restore has repaired the loss',
    (b) =>
      b
        .add('a')
        .add('b', { ...EMPTIED, safety: true, retains: false })
        .add('c'),
    [],
  ],
  [
    'a larger backup of that day had few applications',
    (b) =>
      b
        .add('a', { objects: 1_100, applications: 2 })
        .add('b', { applications: 50 })
        .add('c', { applications: 2 }),
    ['b'],
  ],
  ['a fifth is deleted', (b) => b.add('a').add('b', { objects: 800, applications: 500 }), []],
  [
    'a few objects of a tiny cluster are deleted',
    (b) => b.add('a', { applications: 9 }).add('b', { applications: 2 }),
    [],
  ],
  [
    'the cluster shrinks over weeks',
    (b) =>
      b
        .add('a')
        .add('b', { objects: 800, after: 7 * DAY })
        .add('c', { objects: 620, after: 7 * DAY }),
    [],
  ],
  [
    'another cluster is attached under the name',
    (b) => b.add('a').add('b', { ...EMPTIED, zoneCreatedAt: 'later' }),
    [],
  ],
] as const)
  test(`if ${what}, the check pins ${pinned.join(' and ') || 'nothing'}`, () =>
    assert.deepEqual(build(new Bucket()).pinned, pinned));

test("a user's pin stays the user's", () => {
  const bucket = new Bucket().add('good');
  bucket.record.pins.good = { actor: 'alice', reason: 'audit', at: CREATED };
  assert.equal(bucket.add('empty', EMPTIED).record.pins.good.actor, 'alice');
});

test('a backup that is dated in the future hides no later loss', () => {
  const bucket = new Bucket().add('future', { after: 400 * DAY, retains: false });
  bucket.now = START;
  bucket.add('good', { retains: false }).backups.reverse();
  bucket.record = withLossesPinned(bucket.record, bucket.backups, bucket.now, CREATED);
  assert.equal(bucket.record.contentCheck.upTo, bucket.backups[1].startedAt);
});

test('backups in quick succession keep the last copy of a deleted namespace for a day', () => {
  const bucket = new Bucket().add('with', { namespaces: ['shop', 'blog'], after: MINUTE });
  for (let n = 0; n < 5; n++) bucket.add(`without-${n}`, { after: MINUTE });
  assert.deepEqual(bucket.names, ['without-4', 'without-3', 'without-2', 'with']);
  assert.ok(!bucket.add('next-day', { after: DAY + HOUR }).names.includes('with'));
});

test('unproven backups do not displace partly proven ones', () => {
  const bucket = new Bucket({ ...ONLY_NEWEST, last: 2 }).add('no-quorum', { state: 'partly proven' });
  bucket.add('a', { state: 'unproven' }).add('b', { state: 'unproven' }).add('proven');
  assert.ok(bucket.names.includes('no-quorum'));
});

test("a new cluster under the same name does not displace the earlier one's newest backup", () => {
  const bucket = new Bucket(ONLY_NEWEST).add('old').add('new', { zoneCreatedAt: 'later' });
  assert.deepEqual(bucket.names, ['new', 'old']);
});

test('only what a one-shot command has left is removed early, and only after a later backup is proven', () => {
  const bucket = new Bucket()
    .add('served', { state: 'under way' })
    .add('killed', { state: 'under way', oneShot: true });
  bucket.add('unproven', { state: 'unproven', oneShot: true });
  assert.deepEqual(bucket.names, ['unproven', 'killed', 'served']);
  bucket
    .add('proven', { after: 4 * HOUR, retains: false })
    .add('running', { state: 'under way', oneShot: true });
  assert.deepEqual(bucket.names, ['running', 'proven', 'served']);
});

test('latest is not the state that a restore has discarded, unless there is nothing else', () => {
  const bucket = new Bucket().add('safe', { safety: true });
  assert.equal(latestBackup(bucket.backups)?.backup, 'safe');
  bucket.add('regular').add('by-mark', { safety: true }).add('restore-zone03.of-0-4-0');
  const latest = latestBackup(bucket.backups);
  assert.equal(latest?.backup, 'regular');
  assert.match(
    latestBackupWarnings(latest, bucket.backups, []).join(),
    /^restore-\S+ is newer .* safety backup/,
  );
});

test('latest warns of the backup from before a loss, and of a newer one that it skips', () => {
  const { backups, record } = new Bucket()
    .add('good')
    .add('empty', EMPTIED)
    .add('no-quorum', { ...EMPTIED, state: 'partly proven' });
  assert.deepEqual(latestBackupWarnings(latestBackup(backups), backups, lossPinsOf(record)), [
    'the number of objects fell from 1000 to 300; good is the last backup from before that',
    'no-quorum is newer than empty, but partly proven',
  ]);
});

test('a missing namespace is looked for in the other backups, and unknown contents are not taken for absence', () => {
  const blog = { namespaces: ['blog'] };
  const { backups } = new Bucket()
    .add('unlisted', { objects: null, keys: 1_000 })
    .add('older', blog)
    .add('newer', blog)
    .add('latest');
  assert.deepEqual(
    backups.map((one) => mayHaveNamespace(one, 'blog')),
    [false, true, true, true],
  );
  assert.match(whereNamespaceIs('blog', backups[0], backups), /^the newest backup that has it is newer,/);
  assert.match(whereNamespaceIs('wiki', backups[0], backups), /1 other backups do not list.* unlisted$/);
  assert.equal(whereNamespaceIs('wiki', backups[0], backups.slice(0, 3)), 'no other proven backup has it');
});
