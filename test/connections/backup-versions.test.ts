/** The listing of backups on a real S3 server. What only AWS does is added to its responses, as S3's API reference describes it. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { DeleteObjectCommand, PutBucketVersioningCommand, S3Client } from '@aws-sdk/client-s3';
import { versionReaders } from '../../connections/backups/versions.ts';
import { BUCKET as Bucket, CREDENTIALS, openTestStore, REGION } from '../machine/stand-ins.ts';

const store = await openTestStore();
after(() => store[Symbol.asyncDispose]());
await store.client.send(
  new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }),
);
for (const name of ['a', 'hidden', ...Array(9).fill('retention.json'), 'z'])
  await store.put(`backups/${name}`, name);
await store.client.send(new DeleteObjectCommand({ Bucket, Key: 'backups/hidden' }));

/** @param handle sends each request that lists versions */
function readers(handle) {
  const s3 = new S3Client({
    region: REGION,
    endpoint: store.endpoint,
    forcePathStyle: true,
    credentials: CREDENTIALS,
  });
  s3.middlewareStack.add(
    (next, { commandName }) =>
      (args) =>
        commandName === 'ListObjectVersionsCommand'
          ? handle(args.input, (input) => next({ ...args, input }))
          : next(args),
    { step: 'initialize' },
  );
  return versionReaders(s3, Bucket);
}

const currentKeys = (versions) => [
  ...new Set(versions.filter(({ isCurrent }) => isCurrent).map(({ key }) => key)),
];
const VISIBLE = ['backups/a', 'backups/retention.json', 'backups/z'];

for (const MaxKeys of [2, 3, 4, 5, 1_000])
  test(
    `pages of ${MaxKeys} versions have every object, also below a delete marker`,
    { timeout: 30_000 },
    async () => {
      const bucket = readers((input, send) => send({ ...input, MaxKeys }));
      const versions = await bucket.listVersions('backups/');
      assert.deepEqual(currentKeys(versions), VISIBLE);
      assert.equal(await bucket.readVersion(versions.find(({ key }) => key === 'backups/hidden')), 'hidden');
    },
  );

test('without the permission to list versions, the current objects are listed', async () => {
  const bucket = readers(() =>
    Promise.reject(Object.assign(new Error('Access Denied'), { name: 'AccessDenied' })),
  );
  assert.deepEqual(currentKeys(await bucket.listVersions('backups/')), VISIBLE);
});

for (const [StorageClass, RestoreStatus, isArchived] of [
  ['GLACIER_IR', undefined, false],
  ['GLACIER', undefined, true],
  ['DEEP_ARCHIVE', { IsRestoreInProgress: true }, true],
  ['DEEP_ARCHIVE', { IsRestoreInProgress: false, RestoreExpiryDate: new Date('2100-01-01') }, false],
] as const)
  test(`an object in ${StorageClass} with the restore status ${JSON.stringify(RestoreStatus)} is ${isArchived ? 'archived' : 'readable'}`, async () => {
    const bucket = readers(async (input, send) => {
      const result = await send(input);
      Object.assign(
        result.output.Versions[0],
        { StorageClass },
        input.OptionalObjectAttributes && { RestoreStatus },
      );
      return result;
    });
    assert.equal((await bucket.listVersions('backups/a'))[0].isArchived, isArchived);
  });
