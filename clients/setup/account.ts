/** Sets up an AWS account for an environment. A CloudFormation stack creates what is missing; the rest is untouched. */
import { DescribeStackResourcesCommand, type CloudFormationClient } from '@aws-sdk/client-cloudformation';
import { GetPolicyCommand, NoSuchEntityException } from '@aws-sdk/client-iam';
import { DescribeKeyCommand, NotFoundException } from '@aws-sdk/client-kms';
import { HeadBucketCommand, S3ServiceException } from '@aws-sdk/client-s3';
import type { AwsClients } from '../../connections/aws.ts';
import { type ZonewrightContext, assertContextHasDomain } from '../../connections/contexts.ts';
import {
  accountStackTemplate,
  STACK_NAME,
  TRUSTED_ARNS_PARAMETER,
  type RetainedResource,
  type StackTemplate,
} from '../../domain/iam/account-stack.ts';
import { permissionsBoundaryArn, workerRoleName } from '../../domain/aws/account-names.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { payloadKmsKeysOf } from '../../domain/payload-encryption.ts';
import { SECRETS_KMS_KEY_ALIAS } from '../../domain/store/keys.ts';
import { getCallerIdentity } from '../../planning/account/account.ts';
import { findHostedZoneId } from '../../planning/account/delegation.ts';
import { hasSealedData } from '../../planning/secrets/sealing.ts';
import { createChangeSet, waitForStableStack, type ChangeSet } from './change-set.ts';
import {
  changeAllowedNetworks,
  networkIdsOfZone,
  type AllowedNetworkChanges,
} from '../../domain/iam/allowed-networks.ts';
import { readAllowedNetworks } from '../../planning/account/allowed-networks.ts';
import { listZoneManifests } from '../../planning/zones/zone-manifests.ts';

export interface AccountSetup {
  /** The name of the CloudFormation stack. */
  readonly stack: string;
  readonly accountId: string;
  /** What the user must know before approving the changes. */
  readonly warnings: readonly string[];
  readonly template: StackTemplate;
  /** Resources that already exist outside the stack. */
  readonly present: readonly RetainedResource[];
}

export interface AccountSetupReport {
  readonly accountId: string;
  /** Resources that already existed outside the stack. */
  readonly present: readonly RetainedResource[];
  readonly changes: readonly {
    /** `add`, `modify`, `replace` or `remove`. */
    readonly change: string;
    /** Resource type, e.g. `IAM Role`. */
    readonly type: string;
    readonly name: string;
  }[];
  /** Name servers to delegate the environment's domain to. Present if the stack created the hosted zone. */
  readonly nameServers?: readonly string[];
}

/**
 * Builds the CloudFormation template that sets up the account, leaving out resources that already exist.
 *
 * @throws {InvalidInput} if the account is set up for another zone store, or cannot use the context's bucket
 */
export async function planAccountSetup(
  cloudFormation: CloudFormationClient,
  aws: AwsClients,
  context: ZonewrightContext,
  networks: AllowedNetworkChanges = {},
): Promise<AccountSetup> {
  const { bucket } = context.store;
  assertContextHasDomain(context);
  const { domain, publicDomain = true } = context.environment;
  const { accountId } = await getCallerIdentity(aws);
  const stack = await waitForStableStack(cloudFormation, STACK_NAME);
  const storeExists = await hasStore(aws, context, accountId);
  const other = stack?.Outputs?.find(({ OutputKey }) => OutputKey === 'Bucket')?.OutputValue ?? bucket;
  // An earlier release may have recorded a bucket that the account could never use.
  if (other !== bucket && (await bucketStatus(aws, other, accountId)) === 'own') {
    const expected = `"${other}", which account ${accountId} is set up for; another environment needs its own account`;
    throw new InvalidInput(`context "${context.name}"`, [{ path: 'store.bucket', value: bucket, expected }]);
  }
  const own = stack === undefined ? [] : await stackResourceIds(cloudFormation, STACK_NAME);
  const found = await presentIn(aws, storeExists, domain);
  const present = found.filter((one) => !own.includes(one));
  // CloudFormation does not notice that a resource was deleted, and creates it again only after it has left the stack.
  const lost = (other === bucket ? RECREATED : (['SealingKey'] as const)).filter(
    (one) => own.includes(one) && !found.includes(one),
  );
  const { region } = context.aws;
  const regionalNames = stack
    ? stack.Outputs?.some(({ OutputKey }) => OutputKey === 'RegionalNames') === true
    : await exists(
        aws.iam.send(new GetPolicyCommand({ PolicyArn: permissionsBoundaryArn({ region, accountId }) })),
      );
  const named = await readAllowedNetworks(aws, workerRoleName('aws', { region, regionalNames }));
  const allowedNetworks = changeAllowedNetworks(
    named ?? (storeExists ? await networksInUse(aws, bucket) : []),
    networks,
  );
  const template = accountStackTemplate({
    ...context.store,
    payloadKmsKeys: payloadKmsKeysOf(context),
    region,
    regionalNames,
    accountId,
    domain,
    allowedNetworks,
    present: [...present, ...lost, ...(publicDomain ? [] : (['Domain'] as const))],
  });
  const warnings = lost.map((one) => lostResourceWarning(one, bucket));
  if (storeExists && !found.includes('SealingKey') && (await hasSealedData(aws, bucket)))
    warnings.push(REPLACED_KEY_WARNING);
  if (allowedNetworks.length > 0)
    warnings.push(`The aws worker may connect zones to: ${allowedNetworks.join(', ')}`);
  return { stack: STACK_NAME, accountId, template, present, warnings };
}

/** Only for a role that has no list yet. The `aws` worker writes the zone manifests, so they must not extend its list. */
async function networksInUse(aws: AwsClients, bucket: string): Promise<string[]> {
  // A damaged zone manifest must not stop the setup. A plan names the ids that are then missing.
  const zones = await listZoneManifests(aws, bucket, () => undefined);
  return zones.filter(({ state }) => state !== 'destroyed').flatMap(({ spec }) => networkIdsOfZone(spec));
}

const lostResourceWarning = (one: RetainedResource, bucket: string): string =>
  `The ${one === 'Store' ? `bucket "${bucket}"` : `KMS key "${SECRETS_KMS_KEY_ALIAS}"`} no longer exists. This run removes it from the stack; run "zonewright aws setup" again to create a new one.`;

/** The resources that `aws setup` creates again if they were lost. */
const RECREATED = ['Store', 'SealingKey'] as const;

const REPLACED_KEY_WARNING = `Warning: the zone store holds keys and secrets that were encrypted with the missing KMS key "${SECRETS_KMS_KEY_ALIAS}", and a new key cannot open them. If the old key still exists, point the alias at it instead. Otherwise continue, then run "zonewright etcd import ZONE latest --zone-state" for each zone.`;

/**
 * Creates the CloudFormation change set for the account setup, without executing it.
 *
 * @param trusted ARNs that are allowed to assume the workers' roles besides EC2; undefined keeps the current list
 */
export const createSetupChangeSet = (
  aws: CloudFormationClient,
  { stack, template }: AccountSetup,
  trusted: readonly string[] | undefined,
): Promise<ChangeSet> =>
  createChangeSet(aws, stack, {
    template,
    parameters:
      TRUSTED_ARNS_PARAMETER in template.Parameters ? { [TRUSTED_ARNS_PARAMETER]: trusted?.join(',') } : {},
  });

export async function stackResourceIds(
  aws: CloudFormationClient,
  StackName: string,
): Promise<(string | undefined)[]> {
  const { StackResources = [] } = await aws.send(new DescribeStackResourcesCommand({ StackName }));
  return StackResources.map(({ LogicalResourceId }) => LogicalResourceId);
}

async function presentIn(aws: AwsClients, storeExists: boolean, domain: string): Promise<RetainedResource[]> {
  const checks: Readonly<Record<RetainedResource, Promise<boolean>>> = {
    Store: Promise.resolve(storeExists),
    SealingKey: exists(aws.kms.send(new DescribeKeyCommand({ KeyId: SECRETS_KMS_KEY_ALIAS }))),
    Domain: findHostedZoneId(aws, domain).then((id) => id !== undefined),
  };
  const found = await Promise.all(
    Object.entries(checks).map(async ([resource, isPresent]) => ((await isPresent) ? [resource] : [])),
  );
  return found.flat() as RetainedResource[];
}

export async function exists(request: Promise<unknown>): Promise<boolean> {
  try {
    await request;
    return true;
  } catch (error) {
    if (error instanceof NotFoundException || error instanceof NoSuchEntityException) return false;
    throw error;
  }
}

/** Whether the zone store exists. @throws {InvalidInput} if its bucket is in another account or region */
async function hasStore(aws: AwsClients, context: ZonewrightContext, accountId: string): Promise<boolean> {
  const { bucket } = context.store;
  const status = await bucketStatus(aws, bucket, accountId);
  if (status === 'own' || status === 'missing') return status === 'own';
  const expected =
    status === 'forbidden'
      ? 'another name: bucket names are global, and another account owns it or you may not list it'
      : `a bucket in "${context.aws.region}", or another name: this one is in another region`;
  throw new InvalidInput(`context "${context.name}"`, [{ path: 'store.bucket', value: bucket, expected }]);
}

const BUCKET_STATUSES = { 301: 'other region', 403: 'forbidden', 404: 'missing' } as const;

export async function bucketStatus(
  { s3 }: AwsClients,
  Bucket: string,
  ExpectedBucketOwner: string,
): Promise<'own' | (typeof BUCKET_STATUSES)[keyof typeof BUCKET_STATUSES]> {
  try {
    await s3.send(new HeadBucketCommand({ Bucket, ExpectedBucketOwner }));
    return 'own';
  } catch (error) {
    // A HEAD response has no body, and therefore no error code.
    const status = error instanceof S3ServiceException ? error.$metadata.httpStatusCode : undefined;
    if (status === 301 || status === 403 || status === 404) return BUCKET_STATUSES[status];
    throw error;
  }
}
