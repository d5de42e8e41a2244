/** Prunes a versioned bucket on a real S3 server. */
import { PutBucketVersioningCommand } from '@aws-sdk/client-s3';
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { listObjectVersions } from '../../activities/cloud/store/objects.ts';
import { accessAuditRecordKey } from '../../domain/access.ts';
import { DAY, YEAR } from '../../domain/durations.ts';
import { planKey } from '../../domain/store/plan.ts';
import { expiredRecords, supersededVersions } from '../../domain/store/pruning.ts';
import { pruneStore } from '../../workers/store-pruning.ts';
import { BUCKET, openTestStore, type TestStore } from '../machine/stand-ins.ts';
import { bundleKey } from '../../domain/services/spec/deployment.ts';

const MANIFEST = 'zones/zone03/manifest.json';
const RECORDS = [
  accessAuditRecordKey('zone03', { issuedAt: new Date().toISOString(), serial: '1f' }),
  'operations/ended.aaaaaaaa/1.json',
  planKey('ended.aaaaaaaa'),
];
const NEEDED = [
  planKey('running.bbbbbbbb'),
  'operations/running.bbbbbbbb/run-1-0.txt',
  `operations/ended.aaaaaaaa/${'0'.repeat(64)}.txt`,
];
const NEEDED_IN_EVERY_VERSION = [
  'zones/zone03/backups/b1/snapshot.db',
  'zones/zone03/backups/b1/recovery.json',
  'zones/zone03/pki/kubernetes/key.sealed',
];

const { signal } = new AbortController();
let store: TestStore;
before(async () => {
  store = await openTestStore();
  await store.put(MANIFEST, 'written before versioning was enabled');
  await store.client.send(
    new PutBucketVersioningCommand({ Bucket: BUCKET, VersioningConfiguration: { Status: 'Enabled' } }),
  );
  for (const key of [...RECORDS, ...NEEDED]) await store.put(key, '{}');
  for (let n = 1; n <= 3; n++)
    for (const key of [MANIFEST, ...NEEDED_IN_EVERY_VERSION]) await store.put(key, String(n));
});
after(() => store[Symbol.asyncDispose]());

const prune = (
  afterMs: number,
  settings: { readonly keepOldVersionsDays?: number; readonly keepRecordsDays?: number } = {},
) => pruneStore(store.client, { bucket: BUCKET, ...settings }, signal, Date.now() + afterMs);
const storedKeys = async (): Promise<string[]> =>
  (await listObjectVersions(store.client, BUCKET, '', signal)).map(({ key }) => key).toSorted();

test('by default nothing is deleted', async () => {
  const all = await storedKeys();
  assert.equal(await prune(10 * YEAR), 0);
  assert.deepEqual(await storedKeys(), all);
});

test('keepOldVersionsDays deletes old versions of the manifest, and nothing of a record, a backup or a key', async () => {
  const all = await storedKeys();
  assert.equal(await prune(29 * DAY, { keepOldVersionsDays: 30 }), 0);
  assert.equal(await prune(10 * YEAR, { keepOldVersionsDays: 30 }), 2);
  assert.deepEqual(await storedKeys(), all.toSpliced(all.indexOf(MANIFEST), 2));
  assert.equal(await store.get(MANIFEST), '3');
});

test('keepRecordsDays deletes records, and nothing of a running operation, a backup or a key', async () => {
  const all = await storedKeys();
  assert.equal(await prune(89 * DAY, { keepRecordsDays: 90 }), 0);
  assert.equal(await prune(91 * DAY, { keepRecordsDays: 90 }), RECORDS.length);
  assert.deepEqual(
    await storedKeys(),
    all.filter((key) => !RECORDS.includes(key)),
  );
});

test('sealed manifests go a week after their last plan, unless a record, a revision or a backup names them', async () => {
  const [record, revision, backup, replaced, planned] = ['a', 'b', 'c', 'd', 'e'].map((one) =>
    one.repeat(64),
  );
  await store.put('secrets/manifests/digest-key', '"key"');
  for (const digest of [record, revision, backup, replaced, planned, record])
    await store.put(bundleKey(digest), '{}');
  for (const digest of [replaced, record])
    await store.put('zones/zone03/services.json', `{"bundle":"${digest}"}`);
  await store.put('zones/zone04/revisions/web.json', `{"bundle":"${revision}"}`);
  await store.put('zones/zone03/backups/b2/recovery.json', `{"key":"${bundleKey(backup)}"}`);
  assert.equal(await prune(6 * DAY), 1, 'the earlier upload of the same manifests');
  await prune(8 * DAY);
  assert.deepEqual(
    (await storedKeys()).filter((key) => key.startsWith('secrets/')),
    [...[record, revision, backup].map(bundleKey), 'secrets/manifests/digest-key'],
  );
});

const version = (key: string, daysAgo: number) => ({
  key,
  versionId: '1',
  modifiedAt: new Date(Date.now() - daysAgo * DAY),
});

test('age counts from the end of an operation, and from the replacement of a version', () => {
  const operation = [version(planKey('long.aaaaaaaa'), 200), version('operations/long.aaaaaaaa/1.json', 1)];
  assert.deepEqual(expiredRecords(operation, 90, Date.now()), []);
  const versions = [version(MANIFEST, 1), version(MANIFEST, 200), version(MANIFEST, 300)];
  assert.deepEqual(supersededVersions(versions, 30, Date.now()), [versions[2]]);
});
