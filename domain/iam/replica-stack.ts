/**
 * The CloudFormation template of the replica: its bucket, its KMS key and, in another account, its role.
 * https://docs.aws.amazon.com/AWSCloudFormation/latest/TemplateReference/aws-resource-s3-bucket.html
 */
import { workerRoleName } from '../aws/account-names.ts';
import { partitionOf } from '../aws/partitions.ts';
import { WORKER_ROLES } from '../aws/worker-roles.ts';
import type { ReplicaSettings } from '../context.ts';
import {
  bucketResources,
  keyResources,
  TRUSTED_ARNS_PARAMETER,
  type RetainedResource,
  type StackResource,
  type StackTemplate,
} from './account-stack.ts';
import { replicaBucketArn, replicaRoleStatements } from './replica-policies.ts';

/** One account can hold the replicas of several environments, so the stack is named after the bucket. */
export const replicaStackName = ({ bucket }: ReplicaSettings): string =>
  `zonewright-replica-${bucket.replaceAll('.', '-')}`;

const DEFAULT_KEEP_DAYS = 14;

/** The number of days after which a copy expires. */
export const replicaKeepDays = ({ keepDays, objectLock }: ReplicaSettings): number =>
  keepDays ?? Math.max(DEFAULT_KEEP_DAYS, objectLock?.days ?? 0);

export interface ReplicaStackSpec {
  readonly replica: ReplicaSettings;
  /** The account that holds the replica. */
  readonly accountId: string;
  /** Resources that already exist outside the stack. The template leaves them out. */
  readonly present: readonly RetainedResource[];
}

export function replicaStackTemplate({ replica, accountId, present }: ReplicaStackSpec): StackTemplate {
  const { bucket, kmsKey, role } = replica;
  const createsKey = kmsKey.startsWith('alias/') && !present.includes('SealingKey');
  const trusted = {
    Type: 'CommaDelimitedList',
    Description:
      "ARNs of the IAM principals that may assume the role: the pki worker's role, and users who import backups",
  };
  return {
    AWSTemplateFormatVersion: '2010-09-09',
    Description: `The replica ${bucket}, which holds copies of zonewright's backups`,
    Parameters: role === undefined ? {} : { [TRUSTED_ARNS_PARAMETER]: trusted },
    Resources: {
      ...(present.includes('Store')
        ? {}
        : bucketResources(replica, bucketProperties(replica), [denyToWorkers(replica)])),
      ...(createsKey ? keyResources(kmsKey, 'Seals secrets in copies of backups') : {}),
      ...(role === undefined ? {} : { Role: roleResource(replica, role, accountId) }),
    },
    Outputs: { Bucket: { Value: bucket } },
  };
}

function bucketProperties(replica: ReplicaSettings): object {
  const { objectLock } = replica;
  const rule = { Status: 'Enabled', Prefix: 'zones/' };
  const Rules = [
    {
      ...rule,
      Id: 'expire-copies',
      ExpirationInDays: replicaKeepDays(replica),
      // S3 never expires a version that is still locked.
      NoncurrentVersionExpiration: { NoncurrentDays: 1 },
      AbortIncompleteMultipartUpload: { DaysAfterInitiation: 1 },
    },
    { ...rule, Id: 'remove-delete-markers', ExpiredObjectDeleteMarker: true },
  ];
  return {
    LifecycleConfiguration: { Rules },
    ...(objectLock && {
      ObjectLockEnabled: true,
      ObjectLockConfiguration: {
        ObjectLockEnabled: 'Enabled',
        Rule: { DefaultRetention: { Mode: objectLock.mode.toUpperCase(), Days: objectLock.days } },
      },
    }),
  };
}

/** Keeps zonewright's roles from removing a copy even if their own policies are widened later. */
function denyToWorkers(replica: ReplicaSettings): object {
  const roles = [...WORKER_ROLES.map((role) => `${workerRoleName(role)}*`), 'zonewright/*'].map(
    (name) => `arn:${partitionOf(replica.region)}:iam::*:role/${name}`,
  );
  return {
    Effect: 'Deny',
    Principal: '*',
    Action: [
      's3:BypassGovernanceRetention',
      's3:DeleteBucket',
      's3:DeleteBucketPolicy',
      's3:DeleteObject',
      's3:DeleteObjectVersion',
      's3:PutBucketObjectLockConfiguration',
      's3:PutBucketPolicy',
      's3:PutBucketVersioning',
      's3:PutLifecycleConfiguration',
      's3:PutObjectRetention',
    ],
    Resource: [replicaBucketArn(replica), `${replicaBucketArn(replica)}/*`],
    Condition: { ArnLike: { 'aws:PrincipalArn': [...roles, ...(replica.role ? [replica.role] : [])] } },
  };
}

function roleResource(replica: ReplicaSettings, arn: string, accountId: string): StackResource {
  const [, Path, RoleName] = /:role(.*\/)([^/]+)$/.exec(arn) ?? [];
  const Version = '2012-10-17';
  const trust = {
    Effect: 'Allow',
    Principal: { AWS: { Ref: TRUSTED_ARNS_PARAMETER } },
    Action: 'sts:AssumeRole',
  };
  return {
    Type: 'AWS::IAM::Role',
    Properties: {
      RoleName,
      Path,
      AssumeRolePolicyDocument: { Version, Statement: [trust] },
      Policies: [
        {
          PolicyName: 'replica',
          PolicyDocument: { Version, Statement: replicaRoleStatements(replica, accountId) },
        },
      ],
    },
  };
}
