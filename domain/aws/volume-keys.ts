import { partitionOf } from './partitions.ts';

/**
 * The KMS actions that EC2 performs on behalf of the caller to use an encrypted EBS volume.
 * https://docs.aws.amazon.com/ebs/latest/userguide/ebs-encryption-requirements.html
 */
export const VOLUME_KEY_ACTIONS: readonly string[] = [
  'kms:CreateGrant',
  'kms:Decrypt',
  'kms:DescribeKey',
  'kms:GenerateDataKeyWithoutPlaintext',
  'kms:ReEncryptFrom',
  'kms:ReEncryptTo',
];

/**
 * Lets EC2 use a volume's `kmsKey`, or the account's default EBS key, for the caller. It allows no direct call to KMS.
 */
export function ebsKmsPolicyStatement({ region }: { readonly region: string }) {
  return {
    Effect: 'Allow' as const,
    Action: [...VOLUME_KEY_ACTIONS],
    Resource: [`arn:${partitionOf(region)}:kms:${region}:*:key/*`],
    Condition: { StringLike: { 'kms:ViaService': [`ec2.${region}.*`] } },
  };
}
