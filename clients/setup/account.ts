/** Sets an account up for an environment: what it lacks is made by a stack of CloudFormation, what is there stays as it is. */
import { DescribeStackResourcesCommand, type CloudFormationClient } from '@aws-sdk/client-cloudformation';
import { DescribeKeyCommand, NotFoundException } from '@aws-sdk/client-kms';
import { HeadBucketCommand, S3ServiceException } from '@aws-sdk/client-s3';
import type { AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import {
  accountStack,
  STACK,
  TRUSTED,
  type Lasting,
  type StackTemplate,
} from '../../domain/iam/account-stack.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { SEALING_KEY } from '../../domain/store/keys.ts';
import { callerOf } from '../account.ts';
import { hostedZoneOf } from '../delegation.ts';
import { proposeChanges, settledStack, type ChangeSet } from './change-set.ts';

export interface Setup {
  readonly accountId: string;
  readonly template: StackTemplate;
  /** There without the stack's doing. */
  readonly present: readonly Lasting[];
}

export interface SetupDocument {
  readonly accountId: string;
  /** Parts that were there, made by somebody else. */
  readonly present: readonly Lasting[];
  readonly changes: readonly {
    /** `add`, `modify`, `replace` or `remove`. */
    readonly change: string;
    /** `IAM Role` */
    readonly type: string;
    readonly name: string;
  }[];
  /** Of the environment's domain, for its parent; where the domain was made. */
  readonly nameServers?: readonly string[];
}

/** @throws {InvalidInput} if the account is set up for another store, or cannot use the context's bucket */
export async function setupOf(
  cloudFormation: CloudFormationClient,
  aws: AwsClients,
  context: ZonewrightContext,
): Promise<Setup> {
  const { bucket } = context.store;
  const { domain } = context.environment;
  const { accountId } = await callerOf(aws);
  const stack = await settledStack(cloudFormation, STACK);
  const isStoreThere = await hasStore(aws, context, accountId);
  const other = stack?.Outputs?.find(({ OutputKey }) => OutputKey === 'Bucket')?.OutputValue ?? bucket;
  // An earlier release may have recorded a bucket that the account could never use.
  if (other !== bucket && (await bucketStatus(aws, other, accountId)) === 'own') {
    const expected = `"${other}", which account ${accountId} is set up for; another environment takes an account of its own`;
    throw new InvalidInput(`context "${context.name}"`, [{ path: 'store.bucket', value: bucket, expected }]);
  }
  const own = stack === undefined ? [] : await partsOf(cloudFormation);
  const found = await presentIn(aws, isStoreThere, domain);
  const present = found.filter((one) => !own.includes(one));
  const template = accountStack({ region: context.aws.region, accountId, bucket, domain, present });
  return { accountId, template, present };
}

/** @param trusted who may take on the workers' roles beside EC2 instances: ARNs; as it is where undefined */
export const proposeSetup = (
  aws: CloudFormationClient,
  { template }: Setup,
  trusted: readonly string[] | undefined,
): Promise<ChangeSet> =>
  proposeChanges(aws, STACK, { template, parameters: { [TRUSTED]: trusted?.join(',') } });

async function partsOf(aws: CloudFormationClient): Promise<(string | undefined)[]> {
  const { StackResources = [] } = await aws.send(new DescribeStackResourcesCommand({ StackName: STACK }));
  return StackResources.map(({ LogicalResourceId }) => LogicalResourceId);
}

async function presentIn(aws: AwsClients, isStoreThere: boolean, domain: string): Promise<Lasting[]> {
  const looks: Readonly<Record<Lasting, Promise<boolean>>> = {
    Store: Promise.resolve(isStoreThere),
    SealingKey: isThere(aws.kms.send(new DescribeKeyCommand({ KeyId: SEALING_KEY }))),
    Domain: hostedZoneOf(aws, domain).then((id) => id !== undefined),
  };
  const found = await Promise.all(
    Object.entries(looks).map(async ([part, there]) => ((await there) ? [part] : [])),
  );
  return found.flat() as Lasting[];
}

async function isThere(look: Promise<unknown>): Promise<boolean> {
  try {
    await look;
    return true;
  } catch (error) {
    if (error instanceof NotFoundException) return false;
    throw error;
  }
}

/** @throws {InvalidInput} if the bucket's name is taken by another account, or by a bucket in another region */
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

async function bucketStatus(
  { s3 }: AwsClients,
  Bucket: string,
  ExpectedBucketOwner: string,
): Promise<'own' | (typeof BUCKET_STATUSES)[keyof typeof BUCKET_STATUSES]> {
  try {
    await s3.send(new HeadBucketCommand({ Bucket, ExpectedBucketOwner }));
    return 'own';
  } catch (error) {
    // The answer to a HEAD has no body, and hence no code.
    const status = error instanceof S3ServiceException ? error.$metadata.httpStatusCode : undefined;
    if (status === 301 || status === 403 || status === 404) return BUCKET_STATUSES[status];
    throw error;
  }
}
