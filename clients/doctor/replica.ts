/** Checks the replica, and the KMS key that seals the zone store. */
import {
  GetBucketLifecycleConfigurationCommand,
  GetBucketVersioningCommand,
  GetObjectLockConfigurationCommand,
} from '@aws-sdk/client-s3';
import { loadKmsSdk, withReplicaAws, type AwsClients, isAccessDenied } from '../../connections/aws.ts';
import type { ReplicaSettings } from '../../domain/context.ts';
import type { InputIssue } from '../../domain/errors.ts';
import { replicaBucketIssues } from '../../domain/backups/replica.ts';
import { LOST_KEY_REMEDY, SECRETS_KMS_KEY_ALIAS } from '../../domain/store/keys.ts';
import { getCallerIdentity } from '../../planning/account/account.ts';
import { hasSealedData, keyProblemOf, tryKey } from '../../planning/secrets/sealing.ts';
import { orUnset } from '../../planning/account/zone-store.ts';
import type { DoctorContext } from './permissions.ts';
import { type SkippedCheckReporter } from './skipping.ts';

/** Checks that the replica is reachable, protects copies as the context asks, expires them, and has a usable key. */
export const findReplicaIssues = (
  { context, onWorker }: DoctorContext,
  replica: ReplicaSettings,
  skip: SkippedCheckReporter,
): Promise<InputIssue[]> =>
  withReplicaAws(
    context,
    replica,
    async (aws) => {
      const issues = await bucketIssues(aws, replica, skip);
      const problem = await tryKey(aws, replica.kmsKey).catch((error: unknown) => {
        if (!onWorker || !isAccessDenied(error)) throw error;
        skip("these credentials may not decrypt with the replica's key");
        return undefined;
      });
      if (problem === undefined) return issues;
      const expected = `a usable KMS key in "${replica.region}"; it is ${problem}`;
      return [...issues, { path: 'store.replica.kmsKey', value: replica.kmsKey, expected }];
    },
    onWorker ? 'pki' : undefined,
  );

async function bucketIssues(
  aws: AwsClients,
  replica: ReplicaSettings,
  skip: SkippedCheckReporter,
): Promise<InputIssue[]> {
  const { bucket: Bucket, region } = replica;
  const { accountId: ExpectedBucketOwner } = await getCallerIdentity(aws);
  const found = await aws.s3
    .send(new GetBucketVersioningCommand({ Bucket, ExpectedBucketOwner }))
    .catch((error: Error) => {
      if (error.name === 'NoSuchBucket' || error.name === 'PermanentRedirect') return undefined;
      throw error;
    });
  if (found === undefined) {
    const expected = `a bucket in "${region}"; "zonewright aws setup --replica" creates one`;
    return [{ path: 'store.replica.bucket', value: Bucket, expected }];
  }
  const lock = await orUnset(aws.s3.send(new GetObjectLockConfigurationCommand({ Bucket })));
  const defaultRetention = lock.ObjectLockConfiguration?.Rule?.DefaultRetention;
  return [
    ...replicaBucketIssues(replica, { versioning: found.Status, defaultRetention }),
    ...(await expiryIssues(aws, Bucket, skip)),
  ];
}

async function expiryIssues(
  { s3 }: AwsClients,
  Bucket: string,
  skip: SkippedCheckReporter,
): Promise<InputIssue[]> {
  try {
    const { Rules = [] } = await orUnset(s3.send(new GetBucketLifecycleConfigurationCommand({ Bucket })));
    const enabled = Rules.filter(({ Status }) => Status === 'Enabled');
    if (
      enabled.some((rule) => rule.Expiration?.Days) &&
      enabled.some((rule) => rule.NoncurrentVersionExpiration)
    )
      return [];
  } catch (error) {
    if (!isAccessDenied(error)) throw error;
    skip("these credentials may not read the replica's lifecycle rules");
    return [];
  }
  const expected =
    'a rule that expires current and noncurrent versions, because zonewright never deletes a copy';
  return [{ path: 'lifecycle of the replica bucket', value: 'no expiry', expected }];
}

/** Reports a sealing key that is unusable although the zone store needs it. Most callers may not describe the key. */
export async function findSealingKeyIssues({ aws, context }: DoctorContext): Promise<InputIssue[]> {
  try {
    const state = await aws.kms
      .send(new (loadKmsSdk().DescribeKeyCommand)({ KeyId: SECRETS_KMS_KEY_ALIAS }))
      .then(
        ({ KeyMetadata }) => KeyMetadata?.KeyState,
        (error: unknown) => keyProblemOf(error) ?? Promise.reject(error as Error),
      );
    if (state === 'Enabled' || !(await hasSealedData(aws, context.store.bucket))) return [];
    const expected = `the key that sealed the zone store's keys and secrets: ${LOST_KEY_REMEDY}`;
    return [{ path: `KMS key ${SECRETS_KMS_KEY_ALIAS}`, value: state, expected }];
  } catch (error) {
    if (isAccessDenied(error)) return [];
    throw error;
  }
}
