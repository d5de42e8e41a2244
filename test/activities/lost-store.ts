/** Loses a zone store's bucket or KMS key in the emulated AWS. */
import {
  CreateAliasCommand,
  CreateKeyCommand,
  DeleteAliasCommand,
  DescribeKeyCommand,
  ScheduleKeyDeletionCommand,
} from '@aws-sdk/client-kms';
import {
  CreateBucketCommand,
  DeleteBucketCommand,
  DeleteObjectCommand,
  ListObjectVersionsCommand,
  PutBucketVersioningCommand,
} from '@aws-sdk/client-s3';
import pMap from 'p-map';
import type { AwsClients } from '../../connections/aws.ts';
import { BOUNDED_CONCURRENCY } from '../../domain/pagination.ts';
import { SECRETS_KMS_KEY_ALIAS } from '../../domain/store/keys.ts';

/** Deletes a bucket with all its object versions, and creates an empty one with the same name. */
export async function replaceBucket({ s3 }: Pick<AwsClients, 's3'>, Bucket: string): Promise<void> {
  for (;;) {
    const { Versions = [], DeleteMarkers = [] } = await s3.send(new ListObjectVersionsCommand({ Bucket }));
    const byKey = Map.groupBy([...Versions, ...DeleteMarkers], ({ Key }) => Key);
    if (byKey.size === 0) break;
    const remove = async ([Key, versions]: [string | undefined, { VersionId?: string | undefined }[]]) => {
      for (const { VersionId } of versions)
        await s3.send(new DeleteObjectCommand({ Bucket, Key, VersionId }));
    };
    await pMap(byKey, remove, BOUNDED_CONCURRENCY);
  }
  await s3.send(new DeleteBucketCommand({ Bucket }));
  await s3.send(new CreateBucketCommand({ Bucket }));
  await s3.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }));
}

/** Makes the sealing key unusable and removes its alias. */
export async function loseSealingKey({ kms }: Pick<AwsClients, 'kms'>): Promise<void> {
  const { KeyMetadata } = await kms.send(new DescribeKeyCommand({ KeyId: SECRETS_KMS_KEY_ALIAS }));
  await kms.send(new DeleteAliasCommand({ AliasName: SECRETS_KMS_KEY_ALIAS }));
  await kms.send(new ScheduleKeyDeletionCommand({ KeyId: KeyMetadata?.KeyId, PendingWindowInDays: 7 }));
}

export async function createSealingKey({ kms }: Pick<AwsClients, 'kms'>): Promise<void> {
  const { KeyMetadata } = await kms.send(new CreateKeyCommand({}));
  await kms.send(
    new CreateAliasCommand({ AliasName: SECRETS_KMS_KEY_ALIAS, TargetKeyId: KeyMetadata?.KeyId }),
  );
}

/** Loses the sealing key, and creates a new one with the same alias. */
export async function replaceSealingKey(aws: Pick<AwsClients, 'kms'>): Promise<void> {
  await loseSealingKey(aws);
  await createSealingKey(aws);
}
