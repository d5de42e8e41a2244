/** Plans the CloudFormation stack of the context's replica. Existing buckets and keys are left as they are. */
import type { CloudFormationClient } from '@aws-sdk/client-cloudformation';
import { DescribeKeyCommand } from '@aws-sdk/client-kms';
import type { AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { InvalidInput } from '../../domain/errors.ts';
import type { RetainedResource } from '../../domain/iam/account-stack.ts';
import { replicaStackName, replicaStackTemplate } from '../../domain/iam/replica-stack.ts';
import { getCallerIdentity } from '../../planning/account/account.ts';
import { requireReplica } from '../etcd/replica.ts';
import { bucketStatus, exists, stackResourceIds, type AccountSetup } from './account.ts';
import { waitForStableStack } from './change-set.ts';
import { parseArn } from '../../domain/aws/identifiers.ts';

/** The context with the replica's region. Its credentials stay, because the replica's role may not exist yet. */
export const contextForReplicaSetup = (context: ZonewrightContext): ZonewrightContext => ({
  ...context,
  aws: { ...context.aws, region: requireReplica(context).region },
});

/**
 * Builds the replica's template.
 *
 * @param trusted ARNs that may assume the replica's role; undefined keeps the current list
 * @throws {InvalidInput} if the credentials, the bucket or the key do not fit the replica's settings
 */
export async function planReplicaSetup(
  cloudFormation: CloudFormationClient,
  aws: AwsClients,
  context: ZonewrightContext,
  trusted: readonly string[] | undefined,
): Promise<AccountSetup> {
  const replica = requireReplica(context);
  const { bucket, kmsKey, role, region } = replica;
  const invalid = (key: string, value: string, expected: string): InvalidInput =>
    new InvalidInput(`context "${context.name}"`, [{ path: `store.replica.${key}`, value, expected }]);
  const { accountId } = await getCallerIdentity(aws);
  if (role !== undefined && parseArn(role).accountId !== accountId)
    throw invalid('role', role, `credentials of that account for this command; these belong to ${accountId}`);
  const status = await bucketStatus(aws, bucket, accountId);
  if (status === 'forbidden')
    throw invalid('bucket', bucket, `an unused name, or a bucket of account ${accountId}`);
  if (status === 'other region')
    throw invalid('bucket', bucket, `an unused name, or a bucket in "${region}"`);
  const hasKey = await exists(aws.kms.send(new DescribeKeyCommand({ KeyId: kmsKey })));
  if (!hasKey && kmsKey.startsWith('arn:'))
    throw invalid('kmsKey', kmsKey, 'an existing key, or an alias for a new one');
  const stack = replicaStackName(replica);
  const isFirst = (await waitForStableStack(cloudFormation, stack)) === undefined;
  checkTrust(role, trusted, isFirst);
  const own = isFirst ? [] : await stackResourceIds(cloudFormation, stack);
  const found: RetainedResource[] = [];
  if (status === 'own') found.push('Store');
  if (hasKey) found.push('SealingKey');
  const present = found.filter((one) => !own.includes(one));
  const warnings = present.includes('Store')
    ? [`Bucket "${bucket}" already exists and is left unchanged. "zonewright doctor" checks its settings.`]
    : [];
  const template = replicaStackTemplate({ replica, accountId, present });
  return { stack, accountId, template, present, warnings };
}

function checkTrust(
  role: string | undefined,
  trusted: readonly string[] | undefined,
  isFirst: boolean,
): void {
  if (role === undefined && trusted !== undefined)
    throw new ClientError('usage', 'Cannot use --trust: the replica has no role', {
      expectation: '"store.replica.role" in the context, or no --trust',
    });
  if (role !== undefined && trusted === undefined && isFirst)
    throw new ClientError('usage', `Cannot create role "${role}": no principal may assume it`, {
      expectation: "--trust with the ARNs of the pki worker's role and of the users who import backups",
    });
}
