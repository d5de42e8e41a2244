/** Server-side S3 copies of objects that exceed the size limit of CopyObject. */
import { GetObjectCommand, ListMultipartUploadsCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { after, before, test } from 'node:test';
import { snapshotCopyHandler } from '../../activities/etcd/backup-handlers.ts';
import { REVISION_BUMP_METADATA_KEY } from '../../domain/machine-config.ts';
import { QUICK } from '../sandbox/aws-proxy-fixture.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { handlerRunner, uniqueOwner } from './run-handler.ts';

const MIB = 1024 ** 2;
let cloud: Cloud;
before(async () => {
  cloud = await startCloud({ ...QUICK, copyBytes: 6 * MIB });
});
after(() => cloud.stop());

test('copies a large snapshot in parts, once, and leaves no incomplete upload', async () => {
  const { s3 } = cloud.clients;
  const bucket = await cloud.bucket('copies');
  const Body = randomBytes(12 * MIB);
  const { VersionId: versionId = '' } = await s3.send(
    new PutObjectCommand({ Bucket: bucket, Key: 'a large/one', Body }),
  );
  const plan = {
    bucket,
    from: { key: 'a large/one', versionId },
    bytes: Body.length,
    bumpRevision: 7,
    sha256: createHash('sha256').update(Body).digest('hex'),
    roleId: 'AROA1',
    instanceId: 'i-1',
    storePrefix: '',
  };
  const { signal } = new AbortController();
  const inOneCall = snapshotCopyHandler({ s3 }, { bucket }).create(plan, { tags: {}, signal } as never);
  await assert.rejects(inOneCall, {
    name: 'InvalidRequest',
    message: /larger than the maximum allowable size for a copy source: 6291456/,
  });

  const handler = snapshotCopyHandler({ s3 }, { bucket }, 5 * MIB);
  const copies = handlerRunner('snapshot-copy', handler);
  const input = { owner: uniqueOwner('snapshot'), plan };
  const ref = await copies.create(input);
  assert.deepEqual(await copies.create(input, { attempt: 2 }), ref);
  const late = handler.create(plan, { tags: {}, signal } as never);
  await assert.rejects(late, { name: 'PreconditionFailed' });
  const copy = await s3.send(new GetObjectCommand({ Bucket: bucket, Key: ref.id }));
  assert.ok(Body.equals((await copy.Body?.transformToByteArray()) ?? new Uint8Array()));
  assert.equal(copy.Metadata?.[REVISION_BUMP_METADATA_KEY], '7');
  assert.deepEqual((await s3.send(new ListMultipartUploadsCommand({ Bucket: bucket }))).Uploads ?? [], []);
  await copies.delete(input);
  assert.deepEqual(await copies.describe(input), []);
});
