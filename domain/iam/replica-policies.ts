/**
 * The IAM statements for the replica. Writers add objects and nothing else: the bucket's default retention locks each
 * copy and its lifecycle rule deletes it, so no worker needs a permission that deletes or unlocks one.
 */
import { partitionOf } from '../aws/partitions.ts';
import type { ReplicaSettings } from '../context.ts';

export const replicaBucketArn = ({ bucket, region }: ReplicaSettings): string =>
  `arn:${partitionOf(region)}:s3:::${bucket}`;

/** The statements of the `pki` worker, which makes the copies. It cannot decrypt them. */
export const replicaWorkerStatements = (
  replica: ReplicaSettings,
  { region, accountId, bucket }: Readonly<Record<'region' | 'accountId' | 'bucket', string>>,
) => [
  {
    Effect: 'Allow' as const,
    Action: ['s3:GetObjectVersion'],
    Resource: [`arn:${partitionOf(region)}:s3:::${bucket}/zones/*/backups/*`],
  },
  ...(replica.role === undefined
    ? replicaStatements(replica, accountId, [], [])
    : [{ Effect: 'Allow' as const, Action: ['sts:AssumeRole'], Resource: [replica.role] }]),
];

/** The statements of the role in the replica's account. Users assume it too, for `doctor` and `etcd import`. */
export const replicaRoleStatements = (replica: ReplicaSettings, accountId: string) =>
  replicaStatements(replica, accountId, ['s3:GetLifecycleConfiguration'], ['kms:Decrypt']);

function replicaStatements(
  replica: ReplicaSettings,
  accountId: string,
  moreOnBucket: readonly string[],
  moreOnKey: readonly string[],
) {
  const { kmsKey, region } = replica;
  const bucket = replicaBucketArn(replica);
  const key = kmsKey.startsWith('arn:')
    ? { Resource: [kmsKey] }
    : {
        Resource: [`arn:${partitionOf(region)}:kms:${region}:${accountId}:key/*`],
        Condition: { 'ForAnyValue:StringEquals': { 'kms:ResourceAliases': [kmsKey] } },
      };
  const Effect = 'Allow' as const;
  return [
    {
      Effect,
      Action: [
        's3:GetBucketObjectLockConfiguration',
        's3:GetBucketVersioning',
        's3:ListBucketVersions',
        ...moreOnBucket,
      ],
      Resource: [bucket],
    },
    {
      Effect,
      Action: ['s3:AbortMultipartUpload', 's3:GetObjectVersion', 's3:PutObject'],
      Resource: [`${bucket}/zones/*/backups/*`],
    },
    { Effect, Action: ['kms:Encrypt', ...moreOnKey], ...key },
  ];
}
