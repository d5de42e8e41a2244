import { partitionOf } from '../aws/partitions.ts';

/** The account's key by which secrets of zones are sealed. */
export const SEALING_KEY = 'alias/zonewright';

/**
 * The zone store may be encrypted with any key of KMS: whoever reads or writes there lets S3 use it for objects of this bucket,
 * and can use none by themselves.
 */
export function storeKeys({ region, bucket }: { readonly region: string; readonly bucket: string }) {
  const partition = partitionOf(region);
  const store = `arn:${partition}:s3:::${bucket}`;
  return {
    Effect: 'Allow' as const,
    Action: ['kms:Decrypt', 'kms:GenerateDataKey'],
    Resource: [`arn:${partition}:kms:${region}:*:key/*`],
    Condition: {
      StringLike: {
        // In China it has one more label.
        'kms:ViaService': [`s3.${region}.amazonaws.com*`],
        // The object's, or with a key of the bucket's own the bucket's.
        'kms:EncryptionContext:aws:s3:arn': [store, `${store}/*`],
      },
    },
  };
}
