import { partitionOf } from '../aws/partitions.ts';

/** The alias of the account's KMS key that encrypts the secrets of zones. */
export const SECRETS_KMS_KEY_ALIAS = 'alias/zonewright';

/** The zone store's folders that can hold data encrypted with that key. */
export const SEALED_FOLDERS = ['zones/', 'secrets/'] as const;

/** Whether the object with this zone store key holds data encrypted with that key. */
export const holdsSealedData = (key: string): boolean =>
  /^secrets\/(?!manifests\/digest-key)|\/(key\.sealed|recovery\.json)$/.test(key);

/** What the user can do when that key is unusable. */
export const LOST_KEY_REMEDY =
  'enable it, cancel its deletion or point the alias at it again. If it is lost for good, create a new key with "zonewright aws setup", then run "zonewright etcd import ZONE latest --zone-state" for each zone';

/**
 * Returns the IAM statement that lets S3 use any KMS key on the caller's behalf, only for objects in the zone store's
 * bucket. The bucket can be encrypted with any key. The statement allows no direct call to KMS.
 */
export function storeKmsPolicyStatement({
  region,
  bucket,
}: {
  readonly region: string;
  readonly bucket: string;
}) {
  const partition = partitionOf(region);
  const store = `arn:${partition}:s3:::${bucket}`;
  return {
    Effect: 'Allow' as const,
    Action: ['kms:Decrypt', 'kms:GenerateDataKey'],
    Resource: [`arn:${partition}:kms:${region}:*:key/*`],
    Condition: {
      StringLike: {
        // In China the service name ends with ".cn".
        'kms:ViaService': [`s3.${region}.amazonaws.com*`],
        // The context is the object's ARN, or the bucket's if S3 Bucket Keys are enabled.
        'kms:EncryptionContext:aws:s3:arn': [store, `${store}/*`],
      },
    },
  };
}
