/** Checks how the zone store's code reads S3's answers about deleted objects, missing buckets and KMS keys. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { S3, S3ServiceException, type DeleteObjectCommandInput } from '@aws-sdk/client-s3';
import { createAwsClients } from '../../activities/cloud/aws/clients.ts';
import { fromCloudError } from '../../activities/cloud/aws/errors.ts';
import { s3BackupStore } from '../../activities/cloud/store/backups.ts';
import { writeLockRecord } from '../../activities/cloud/store/locks.ts';
import {
  deletePrefixes,
  deleteS3ObjectVersion,
  deleteS3ObjectVersions,
  deleteVersionUnlessLocked,
  listObjectVersions,
  readObject,
  writeIfUnchanged,
} from '../../activities/cloud/store/objects.ts';
import { removeBackup } from '../../activities/etcd/backup-handlers.ts';
import { deleteObject, writeTextIfUnchanged } from '../../connections/zone-store.ts';
import { initialLockState } from '../../domain/lock/leases.ts';
import { ADMIN, clientSettings } from '../sandbox/aws-proxy-fixture.ts';
import { startCloud } from './emulator.ts';
import { inActivity } from './run-handler.ts';

const cloud = await startCloud();
after(() => cloud.stop());
const { s3 } = cloud.clients;
const settings = clientSettings(cloud.front, { ...ADMIN });
const admin = new S3({ ...settings, forcePathStyle: true });
const bucket = await cloud.bucket('answers');
const { signal } = new AbortController();

const put = (Key: string, Body = 'x', Bucket = bucket) => admin.putObject({ Bucket, Key, Body });

async function versionsIn(Bucket: string, Prefix: string) {
  const { Versions = [], DeleteMarkers = [] } = await admin.listObjectVersions({ Bucket, Prefix });
  return [...Versions, ...DeleteMarkers].map(({ VersionId }) => VersionId);
}

/** Returns a client whose deletes of a version fail with the status that `refuse` returns, if any. */
function refusingDeletes(refuse: () => number | undefined) {
  const { s3: client } = createAwsClients({ ...settings, requestTimeoutMs: 20_000 });
  client.middlewareStack.add(
    (next, { commandName }) =>
      (args) => {
        const { VersionId } = args.input as DeleteObjectCommandInput;
        const httpStatusCode = commandName === 'DeleteObjectCommand' && VersionId ? refuse() : undefined;
        if (httpStatusCode === undefined) return next(args);
        throw new S3ServiceException({ name: 'Refused', $fault: 'client', $metadata: { httpStatusCode } });
      },
    { step: 'build' },
  );
  return client;
}

test('a missing bucket is not a lost race for the lock', async () => {
  const holding = initialLockState('zone03');
  await assert.rejects(writeLockRecord(s3, 'missing', holding, { holding, etag: undefined }, signal), {
    name: 'NoSuchBucket',
  });
});

test('a missing bucket is not an absent object', async () => {
  assert.equal(await readObject(s3, { bucket, key: 'absent' }, signal), undefined);
  await assert.rejects(readObject(s3, { bucket: 'missing', key: 'absent' }, signal), {
    name: 'NoSuchBucket',
  });
});

test('a missing KMS key is not an absent object, and the failure says what to check', async () => {
  await put('sealed');
  await cloud.front.fault({
    match: { service: 's3', action: 'GetObject' },
    effect: { kind: 'error', code: 'KMS.NotFoundException', status: 400 },
  });
  const outcome = await readObject(s3, { bucket, key: 'sealed' }, signal).catch((error: unknown) => error);
  await cloud.front.clearFaults();
  assert.match(fromCloudError('read', outcome)?.message ?? '', /check that the key exists and is enabled/);
});

test('a delete between a read and a conditional write is a lost race', async () => {
  const name = { bucket, key: 'raced' };
  const { ETag } = await put(name.key);
  await deleteObject({ s3 }, bucket, name.key);
  assert.equal(await writeTextIfUnchanged({ s3 }, name, '{}', ETag), false);
  assert.equal(await s3BackupStore(s3, bucket, signal).write(name.key, '{}', ETag), false);
  await assert.rejects(
    inActivity(() => writeIfUnchanged(s3, name, {}, ETag)),
    /modified concurrently/,
  );
});

test('deleting the version from before versioning removes it, and leaves the newer version current', async () => {
  const Bucket = 'versioned-later';
  await admin.createBucket({ Bucket });
  const deletes = {
    single: (key: string) => deleteS3ObjectVersion(s3, { bucket: Bucket, key }, 'null', signal),
    unlocked: (key: string) => deleteVersionUnlessLocked(s3, { bucket: Bucket, key }, 'null', signal),
    batch: (key: string) => deleteS3ObjectVersions(s3, Bucket, [{ key, versionId: 'null' }], signal),
  };
  for (const key of [...Object.keys(deletes), 'refused']) await put(key, 'old', Bucket);
  await admin.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } });
  for (const [key, remove] of Object.entries(deletes)) {
    const { VersionId } = await put(key, 'new', Bucket);
    await remove(key);
    assert.deepEqual(await versionsIn(Bucket, key), [VersionId], key);
  }
  await put('refused', 'new', Bucket);
  await assert.rejects(
    deletePrefixes(
      refusingDeletes(() => 403),
      Bucket,
      ['refused'],
      signal,
    ),
    { name: 'Refused' },
  );
  assert.equal((await versionsIn(Bucket, 'refused')).length, 2);
});

for (const status of [undefined, 400, 403, 501])
  test(`an unversioned object is deleted, twice, if the version id "null" gets status ${status ?? 204}`, async () => {
    const name = { bucket: `unversioned-${status}`, key: 'a' };
    await admin.createBucket({ Bucket: name.bucket });
    await put(name.key, 'x', name.bucket);
    const client = refusingDeletes(() => status);
    await deleteS3ObjectVersion(client, name, 'null', signal);
    await deleteS3ObjectVersion(client, name, 'null', signal);
    assert.deepEqual(await versionsIn(name.bucket, ''), []);
  });

test('an interrupted delete leaves the newest value current', async () => {
  const key = 'interrupted/value';
  for (const remove of [
    (client: typeof s3) => deleteObject({ s3: client }, bucket, key),
    (client: typeof s3) => removeBackup(client, bucket, 'interrupted/', signal),
  ]) {
    for (const text of ['first', 'second', 'third']) await put(key, text);
    let deletes = 0;
    await assert.rejects(remove(refusingDeletes(() => (++deletes > 2 ? 500 : undefined))), {
      name: 'Refused',
    });
    assert.equal((await readObject(s3, { bucket, key }, signal))?.text, 'third');
    await remove(s3);
    assert.deepEqual(await versionsIn(bucket, key), []);
  }
});

test('a batch ignores a version that is already gone', async () => {
  for (const text of ['first', 'second']) await put('batch', text);
  const older = (await listObjectVersions(s3, bucket, 'batch', signal)).slice(1);
  await deleteS3ObjectVersions(s3, bucket, older, signal);
  await deleteS3ObjectVersions(s3, bucket, older, signal);
  assert.equal((await versionsIn(bucket, 'batch')).length, 1);
});
