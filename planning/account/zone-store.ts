/** Checks that an S3 bucket is suitable as the zone store, so that a plan fails before anything is created. */
import {
  GetBucketEncryptionCommand,
  GetBucketPolicyCommand,
  GetBucketVersioningCommand,
  GetPublicAccessBlockCommand,
  HeadBucketCommand,
  S3ServiceException,
} from '@aws-sdk/client-s3';
import type { AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';

type S3 = Pick<AwsClients, 's3'>;
type Place = Pick<ZonewrightContext, 'store' | 'aws'>;

/** @throws {InvalidInput} listing every problem with the context's zone store */
export async function assertUsableZoneStore(
  aws: S3,
  context: ZonewrightContext,
  accountId: string,
): Promise<void> {
  const issues = await zoneStoreIssues(aws, context, accountId);
  if (issues.length > 0) throw new InvalidInput(`context "${context.name}"`, issues);
}

/** Lists the problems that make a bucket unsuitable as the account's zone store. */
export async function zoneStoreIssues(aws: S3, place: Place, accountId: string): Promise<InputIssue[]> {
  const { bucket } = place.store;
  const problem = await locationProblem(aws, place, accountId);
  if (problem !== undefined) return [{ path: 'store.bucket', value: bucket, expected: problem }];
  const settings = await Promise.all([
    versioning(aws, bucket),
    publicAccess(aws, bucket),
    encryption(aws, bucket),
    ...(place.aws.endpoint?.startsWith('http:') ? [] : [transport(aws, bucket)]),
  ]);
  return settings.flatMap((issue) => issue ?? []);
}

/** Returns the unmet requirement if the bucket is missing, in another region or owned by another account. */
async function locationProblem(
  { s3 }: S3,
  { store, aws: { region } }: Place,
  accountId: string,
): Promise<string | undefined> {
  const here = `a bucket in "${region}"`;
  const command = new HeadBucketCommand({ Bucket: store.bucket, ExpectedBucketOwner: accountId });
  try {
    const { BucketRegion = region } = await s3.send(command);
    return BucketRegion === region ? undefined : `${here}; it is in "${BucketRegion}"`;
  } catch (error) {
    // A HEAD response has no body, and therefore no error code.
    const status = error instanceof S3ServiceException ? error.$metadata.httpStatusCode : undefined;
    if (status === 404) return 'a bucket that exists; "zonewright aws setup" creates one';
    if (status === 403) return `a bucket of account ${accountId} that you may list`;
    if (status === 301) return here;
    throw error;
  }
}

async function versioning({ s3 }: S3, Bucket: string): Promise<InputIssue | undefined> {
  const { Status: value = 'never enabled' } = await s3.send(new GetBucketVersioningCommand({ Bucket }));
  const expected = 'Enabled, because backups are identified by their object version';
  return value === 'Enabled' ? undefined : { path: 'versioning of the zone store bucket', value, expected };
}

async function publicAccess({ s3 }: S3, Bucket: string): Promise<InputIssue | undefined> {
  const response = s3.send(new GetPublicAccessBlockCommand({ Bucket }));
  const { PublicAccessBlockConfiguration: block = {} } = await orUnset(response);
  const { BlockPublicAcls, IgnorePublicAcls, BlockPublicPolicy, RestrictPublicBuckets } = block;
  if (BlockPublicAcls && IgnorePublicAcls && BlockPublicPolicy && RestrictPublicBuckets) return undefined;
  const expected = 'all four settings that block public access';
  return { path: 'public access to the zone store bucket', value: block, expected };
}

/** Checks that the bucket has default encryption. AWS has had it since 2023, but S3-compatible stores might not. */
async function encryption({ s3 }: S3, Bucket: string): Promise<InputIssue | undefined> {
  const response = s3.send(new GetBucketEncryptionCommand({ Bucket }));
  const { ServerSideEncryptionConfiguration: { Rules = [] } = {} } = await orUnset(response);
  if (Rules.some(({ ApplyServerSideEncryptionByDefault: by }) => by?.SSEAlgorithm !== undefined))
    return undefined;
  const expected = 'a default encryption rule, with an S3-managed or KMS key';
  return { path: 'encryption of the zone store bucket', value: 'none', expected };
}

/** Checks that the bucket policy requires TLS. Not called for an HTTP endpoint (the sandbox), which it would block. */
async function transport({ s3 }: S3, Bucket: string): Promise<InputIssue | undefined> {
  const { Policy } = await orUnset(s3.send(new GetBucketPolicyCommand({ Bucket })));
  const { Statement = [] } = JSON.parse(Policy ?? '{}') as { readonly Statement?: object | object[] };
  const refusesPlain = [Statement].flat().some((statement) => {
    const { Effect, Condition } = statement as { readonly Effect?: string; readonly Condition?: object };
    return Effect === 'Deny' && /"aws:SecureTransport":\[?"?false"?/.test(JSON.stringify(Condition ?? {}));
  });
  if (refusesPlain) return undefined;
  const expected = 'a statement that denies requests with "aws:SecureTransport": "false"';
  return {
    path: 'policy of the zone store bucket',
    value: Policy === undefined ? 'none' : Statement,
    expected,
  };
}

/** Maps the 404 that S3 returns for an unset bucket setting to an empty result. */
export async function orUnset<T extends object>(call: Promise<T>): Promise<Partial<T>> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof S3ServiceException && error.$metadata.httpStatusCode === 404) return {};
    throw error;
  }
}
