/** When a backup counts as proven, which lets retention delete older backups. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DAY } from '../../domain/durations.ts';
import {
  backupOf,
  contentsOf,
  isProven,
  isSafetyBackup,
  latestBackupFirst,
} from '../../domain/etcd/catalogue.ts';
import { checkRestoredSnapshot, failedChecksText, proofVerdict } from '../../domain/etcd/proof.ts';
import { backup } from './backup-fixture.ts';

const { snapshot, claim, startedAt } = backup();
const compacted = { because: 'compacted' };
const canary = { revision: '39', sha256: 'c' };
const checksOf = ({ record, restored, ...evidence }) =>
  checkRestoredSnapshot(
    { ...snapshot, ...record },
    { object: snapshot, restored: { ...snapshot, ...restored }, ...evidence },
  );

for (const [verdict, cases] of Object.entries({
  proven: {
    'everything matches': {},
    'it has the last possible revision': { restored: { revision: '41' } },
    'it is read-only and etcd was full': {
      record: { readOnly: true, nonce: undefined, alarms: ['NOSPACE'] },
    },
    'a sample matches in place of the hash': {
      record: { sample: 's' },
      restored: { sample: 's', hash: compacted },
    },
    'no API server was asked for its Secret': { record: { canary } },
    'it recorded no Secret': { canary },
  },
  'partly proven': {
    'its source has a caveat': { record: { caveats: ['no leader'] } },
    'it is read-only and etcd was corrupt': { record: { readOnly: true, alarms: ['CORRUPT'] } },
    'no nonce could be written': { record: { nonce: undefined } },
    'the keys cannot be counted': { restored: { keys: compacted } },
    'the sample cannot be read': { restored: { sample: compacted } },
    'etcd was compacted meanwhile': { restored: { hash: { hash: '2', compactRevision: '30' } } },
  },
  'not proven': {
    'its object is gone': { object: undefined },
    'etcd refuses it': { refused: 'bad page' },
    'its revision is too old': { restored: { revision: '39' } },
    'its revision is too new': { restored: { revision: '42' } },
    'it lacks the nonce': { restored: { nonce: undefined } },
    'it lacks a key': { restored: { keys: '11' } },
    'its sample differs': { record: { sample: 's' }, restored: { sample: 't' } },
    'its Secret cannot be read': { record: { canary }, canary: { because: 'wrong key' } },
  },
}))
  for (const [when, found] of Object.entries(cases))
    test(`a backup is ${verdict} if ${when}`, () => assert.equal(proofVerdict(checksOf(found)), verdict));

test('each check says what it found', () => {
  const restored = { revision: '39' };
  assert.equal(failedChecksText(checksOf({ restored })), 'revision: it is 39, expected 40 to 41');
  assert.equal(
    checksOf({ record: { lastRevision: '40' } }).find(({ check }) => check === 'revision').text,
    '40, expected 40',
  );
  assert.deepEqual(checksOf({ restored: { hash: compacted } }).at(-1), {
    check: 'HashKV',
    outcome: 'not compared',
    text: 'compacted',
  });
  assert.match(
    checksOf({ record: { canary }, canary: { ...canary, isEncrypted: true } }).at(-1).text,
    /decrypted/,
  );
});

const read = (documents, ageMs = 0) =>
  backupOf(
    {
      ...backup(),
      storedAt: Date.parse(startedAt),
      unreadable: [],
      snapshotVersions: [{ versionId: 'v1' }],
      ...documents,
    },
    startedAt,
    Date.parse(startedAt) + ageMs,
  );
const withProof = (verdict, object) => ({
  proofs: [{ proof: { verdict, object: { ...snapshot, ...object } } }],
});

test('a proof counts only for the very object that it read', () => {
  assert.equal(read(withProof('proven')).state, 'proven');
  for (const field of ['key', 'versionId', 'sha256'])
    assert.equal(read(withProof('proven', { [field]: 'other' })).state, 'unproven', field);
  assert.equal(read(withProof('not proven', { sha256: 'other' })).state, 'damaged');
});

test('a backup whose documents belong to another folder is damaged', () => {
  const key = snapshot.key.replace('1a2b3c4d', 'ffffffff');
  for (const documents of [
    { claim: undefined },
    { claim: { ...claim, zone: 'zone04' } },
    { snapshot: { ...snapshot, key } },
  ])
    assert.equal(read(documents).state, 'damaged');
});

test('a backup is abandoned after a rollback or a day without a snapshot, but never if it is unreadable', () => {
  const running = read({ snapshot: undefined, claim: undefined }, DAY - 1);
  assert.deepEqual([running.state, 'snapshot' in running, 'claim' in running], ['under way', false, false]);
  assert.equal(read({ snapshot: undefined }, DAY).state, 'abandoned');
  assert.equal(read({ isRolledBack: true }).state, 'abandoned');
  assert.equal(read({ snapshot: undefined, unreadable: ['newer format'] }, DAY).state, 'unreadable');
});

test('backups are ordered by time, then by revision, then by name', () => {
  const one = (name, day, revision) => ({
    backup: name,
    startedAt: `2026-01-0${day}`,
    snapshot: { revision },
  });
  const ordered = [one('a', 2, '1'), one('b', 1, '3'), one('d', 1, '2'), one('c', 1, '2')];
  for (const given of [ordered, ordered.toReversed()])
    assert.deepEqual(given.toSorted(latestBackupFirst), ordered);
});

test('restorable backups, safety backups and listed contents are recognized', () => {
  assert.deepEqual(
    ['proven', 'partly proven', 'unproven'].map((state) => isProven({ state })),
    [true, true, false],
  );
  assert.deepEqual(
    [backup({}, { safety: true }), backup({ backup: 'restore-zone03.1' }), backup()].map(isSafetyBackup),
    [true, true, false],
  );
  assert.deepEqual(contentsOf({ proofs: [{}, { contents: { objects: 1 } }] }), { objects: 1 });
});
