/** The warning about lifecycle rules, on a real S3 server that does not have the call. `attached/buckets` sets rules on MinIO. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GetBucketLifecycleConfigurationCommand } from '@aws-sdk/client-s3';
import { expiryRuleWarnings } from '../../connections/backups/lifecycle.ts';
import { createS3Client } from '../../connections/backups/s3-client.ts';
import { BUCKET, CREDENTIALS, openTestStore, REGION } from '../machine/stand-ins.ts';

test('a store that lacks the call, or refuses it, causes neither a warning nor a failure', async () => {
  await using store = await openTestStore();
  for (const [credentials, status] of [
    [CREDENTIALS, 501],
    [{ ...CREDENTIALS, secretAccessKey: 'wrong' }, 403],
  ] as const) {
    const s3 = createS3Client({ region: REGION, endpoint: store.endpoint, credentials });
    await assert.rejects(
      s3.send(new GetBucketLifecycleConfigurationCommand({ Bucket: BUCKET })),
      ({ $metadata }) => $metadata.httpStatusCode === status,
    );
    assert.deepEqual(await expiryRuleWarnings(s3, BUCKET, 'prod'), []);
  }
});
