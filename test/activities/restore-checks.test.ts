/** The checks that refuse a restore before it stops anything. */
import { DeleteObjectCommand, HeadObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { Readable } from 'node:stream';
import { after, before, test } from 'node:test';
import { readObject } from '../../activities/cloud/store/objects.ts';
import { uploadStream } from '../../activities/cloud/store/upload.ts';
import { describeBackupToRestore, restoreQueries } from '../../activities/etcd/restore-queries.ts';
import { authorityHandler } from '../../activities/pki/authority-handler.ts';
import { keyQueries } from '../../activities/pki/key-queries.ts';
import { backupKeys, type SnapshotRecord } from '../../domain/etcd/backup.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { backup, CREATED } from '../domain/backup-fixture.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { handlerRunner, inActivity, uniqueOwner } from './run-handler.ts';

const zone = 'zone03';
const { signal } = new AbortController();
const { folder, claim, snapshot = assert.fail(), backup: name } = backup();
const keys = backupKeys(folder);
const DATA = Buffer.from('the snapshot');

let cloud: Cloud;
before(async () => {
  cloud = await startCloud();
});
after(() => cloud.stop());

const put = (Bucket: string, Key: string, Body: string | Buffer) =>
  cloud.clients.s3.send(new PutObjectCommand({ Bucket, Key, Body }));

const putManifest = (bucket: string, change: object) =>
  put(bucket, manifestKey(zone), JSON.stringify({ ...activeZone().manifest, createdAt: CREATED, ...change }));

/** Writes the documents of a backup whose proof covers this snapshot. */
async function putProven(bucket: string, change: Partial<SnapshotRecord>): Promise<void> {
  const record = { ...snapshot, ...change };
  const { key, versionId, sha256, bytes } = record;
  const proof = {
    format: 1,
    backup: name,
    operation: 'prove',
    verdict: 'proven',
    checks: [],
    object: { key, versionId, sha256, bytes },
    etcd: '3.7.3',
    startedAt: CREATED,
    endedAt: CREATED,
  };
  await put(bucket, keys.claim, JSON.stringify(claim));
  await put(bucket, keys.record, JSON.stringify(record));
  await put(bucket, keys.proof('one'), JSON.stringify(proof));
}

/** Creates a zone store with a zone, its image and a proven backup. */
async function createStore(bucketName: string) {
  const { s3 } = cloud.clients;
  const bucket = await cloud.bucket(bucketName);
  await putManifest(bucket, { imageId: cloud.front.sourceImageId });
  const stored = await uploadStream(s3, { bucket, key: snapshot.key }, Readable.from([DATA]), { signal });
  await putProven(bucket, stored);
  const check = () =>
    inActivity(() => restoreQueries(cloud.clients)['restore.check']({ bucket, zone, backup: name }));
  return { bucket, stored, check };
}

const refusal = (message: RegExp) => ({ type: 'InvalidInput', nonRetryable: true, message });

test('refuses a snapshot that is missing or differs from its proof, and accepts an intact copy', async () => {
  const { bucket, stored, check } = await createStore('snapshots');
  await check();
  const replaceWith = async (body: Buffer) => {
    const { VersionId: versionId = '' } = await put(bucket, snapshot.key, body);
    await putProven(bucket, { ...stored, versionId });
    return versionId;
  };
  await replaceWith(DATA);
  await check();
  await replaceWith(DATA.subarray(1));
  await assert.rejects(check(), refusal(/has 11 bytes, expected 12/));
  const other = Buffer.from('THE SNAPSHOT');
  const VersionId = await replaceWith(other);
  await assert.rejects(check(), refusal(new RegExp(`has SHA-256 ${hash('sha256', other)}, expected`)));
  await cloud.clients.s3.send(new DeleteObjectCommand({ Bucket: bucket, Key: snapshot.key, VersionId }));
  // Without the recorded version, as in a copy of the bucket, the current object counts.
  await put(bucket, snapshot.key, other);
  await assert.rejects(check(), refusal(/has SHA-256/));
  await put(bucket, snapshot.key, DATA);
  await check();
  await cloud.clients.s3.send(new DeleteObjectCommand({ Bucket: bucket, Key: snapshot.key }));
  await assert.rejects(check(), refusal(/its snapshot is not in the bucket/));
});

test('refuses a backup of a newer Kubernetes and a deregistered image, but not a damaged recovery set', async () => {
  const { bucket, check } = await createStore('versions');
  const set = { ...claim, collectedAt: CREATED, kubernetesVersion: '1.99.0', documents: [], missing: [] };
  await put(bucket, keys.recoverySet, JSON.stringify(set));
  await assert.rejects(check(), refusal(/it was taken with Kubernetes 1\.99\.0/));
  await put(bucket, keys.recoverySet, '{');
  await check();
  await putManifest(bucket, { imageId: 'ami-0123456789abcdef0' });
  await assert.rejects(check(), refusal(/image "ami-.*" is no longer available/));
});

test('resolves "latest" to a proven backup only', async () => {
  const { bucket } = await createStore('latest');
  const latest = () => describeBackupToRestore(cloud.clients.s3, { bucket, zone, backup: 'latest' }, signal);
  assert.equal((await latest()).backup, name);
  const proof = { Bucket: bucket, Key: keys.proof('one') };
  const { VersionId } = await cloud.clients.s3.send(new HeadObjectCommand(proof));
  await cloud.clients.s3.send(new DeleteObjectCommand({ ...proof, VersionId }));
  await assert.rejects(latest(), /it has no proven backup/);
});

test('refuses a CA that is missing, replaced or cannot be decrypted', async () => {
  const { s3 } = cloud.clients;
  const bucket = await cloud.bucket('keys');
  const plan = { bucket, prefix: `zones/${zone}/pki`, profile: 'etcd', zone };
  const owner = uniqueOwner('pki/etcd');
  const ref = await handlerRunner('authority', authorityHandler(cloud.clients, { bucket })).create({
    owner,
    plan,
  });
  const record = (change: object) =>
    putManifest(bucket, {
      made: [{ step: 'pki/etcd', kind: 'authority', owner, plan, ref: { ...ref, ...change } }],
    });
  const check = () => inActivity(() => keyQueries(cloud.clients, { bucket })['keys.ready']({ zone }));
  const refused = (message: RegExp) =>
    assert.rejects(check(), { type: 'GateFailed', nonRetryable: true, message });
  await record({ fingerprint: 'another' });
  await refused(/"pki\/etcd" of zone "zone03".*not the one that the manifest records/);
  await record({});
  await check();
  const Key = `${plan.prefix}/etcd/key.sealed`;
  const sealed = JSON.parse((await readObject(s3, { bucket, key: Key }, signal))?.text ?? '');
  const dataKey = Buffer.alloc(128).toString('base64');
  await put(bucket, Key, JSON.stringify({ ...sealed, key: { ...sealed.key, dataKey } }));
  // KMS answers InvalidCiphertextException; the emulator, AccessDeniedException.
  await refused(/InvalidCiphertext|AccessDenied/);
  await s3.send(new DeleteObjectCommand({ Bucket: bucket, Key }));
  await refused(/its certificate exists, its key does not/);
});
