/** AWS clients for the CLI and the Slack bot, which mostly only read from AWS. Changes are made by Temporal workers. */
import { createRequire } from 'node:module';
import type { EC2Client } from '@aws-sdk/client-ec2';
import type { IAMClient } from '@aws-sdk/client-iam';
import type { KMSClient } from '@aws-sdk/client-kms';
import { Route53Client } from '@aws-sdk/client-route-53';
import type { S3Client } from '@aws-sdk/client-s3';
import { STSClient } from '@aws-sdk/client-sts';
import type { ZonewrightContext } from './contexts.ts';
import { ClientError } from './errors.ts';
import { awsConnectionOf, replicaConnectionOf, withReloadedCredentials, type Connection } from './roles.ts';
import type { ReplicaSettings } from '../domain/context.ts';
import type { WorkerRole } from '../domain/aws/worker-roles.ts';
import { createS3Client } from './backups/s3-client.ts';
import { TRANSFER_IDLE_MS } from '../domain/transfers.ts';

export interface AwsClients {
  readonly ec2: EC2Client;
  readonly iam: IAMClient;
  readonly kms: KMSClient;
  readonly route53: Route53Client;
  readonly s3: S3Client;
  readonly sts: STSClient;
}

const CONNECT_MS = 5_000;
const REQUEST_MS = 30_000;

/** SDK client settings for a context: region, endpoint, credentials, proxy and timeouts. */
export const awsClientConfig = (context: Pick<ZonewrightContext, 'aws'>, role?: WorkerRole) =>
  withTimeouts(awsConnectionOf(context, role));

function withTimeouts(connection: Connection) {
  return {
    ...connection,
    requestHandler: {
      ...connection.requestHandler,
      connectionTimeout: CONNECT_MS,
      requestTimeout: REQUEST_MS,
      throwOnRequestTimeout: true,
      socketTimeout: TRANSFER_IDLE_MS,
    },
  };
}

/**
 * Runs `body` with the AWS clients of a context, then closes them.
 *
 * @param role assume this Temporal worker's IAM role (default: use the context's own credentials)
 * @throws {ClientError} if AWS is unreachable or rejects the credentials
 */
export const withAws = <T>(
  context: ZonewrightContext,
  body: (aws: AwsClients) => Promise<T>,
  role?: WorkerRole,
): Promise<T> => withClients(context, awsClientConfig(context, role), body);

/**
 * Like `withAws`, for a server beside the Temporal workers. It reads renewed credentials, and uses the `aws` worker's role
 * if it can assume that role, because the machine's own credentials might allow nothing else.
 */
export async function withServerAws<T>(
  context: ZonewrightContext,
  body: (aws: AwsClients) => Promise<T>,
): Promise<T> {
  const own = withReloadedCredentials(awsConnectionOf(context));
  const asRole = withReloadedCredentials(awsConnectionOf(context, 'aws'));
  const credentials: typeof own.credentials = () =>
    asRole
      .credentials()
      .catch((error: Error) => (NOT_PERMITTED.has(error.name) ? own.credentials() : Promise.reject(error)));
  return withClients(context, withTimeouts({ ...own, credentials }), body);
}

/** Like `withAws`, for the region and account of the context's replica. */
export const withReplicaAws = <T>(
  context: ZonewrightContext,
  replica: ReplicaSettings,
  body: (aws: AwsClients) => Promise<T>,
  role?: WorkerRole,
): Promise<T> => withClients(context, withTimeouts(replicaConnectionOf(context, replica, role)), body);

async function withClients<T>(
  context: ZonewrightContext,
  config: ReturnType<typeof withTimeouts>,
  body: (aws: AwsClients) => Promise<T>,
): Promise<T> {
  let ec2: EC2Client | undefined;
  let iam: IAMClient | undefined;
  let kms: KMSClient | undefined;
  const clients = {
    route53: new Route53Client(config),
    s3: createS3Client(config),
    sts: new STSClient(config),
  };
  try {
    return await body({
      ...clients,
      get ec2() {
        return (ec2 ??= new (loadEc2Sdk().EC2Client)(config));
      },
      get iam() {
        return (iam ??= new (loadIamSdk().IAMClient)(config));
      },
      get kms() {
        return (kms ??= new (loadKmsSdk().KMSClient)(config));
      },
    });
  } catch (error) {
    throw asClientError({ ...context, aws: { ...context.aws, region: config.region } }, error);
  } finally {
    for (const client of [ec2, iam, kms, ...Object.values(clients)]) client?.destroy();
  }
}

/**
 * Loads the EC2 package on first use: it is slower to load than S3, STS and Route 53 together, and half of the commands
 * do not need it. Uses `require`, because `import` would parse its 2 MB a second time to find the exports.
 */
export const loadEc2Sdk = () =>
  createRequire(import.meta.url)('@aws-sdk/client-ec2') as typeof import('@aws-sdk/client-ec2');

/** Loads the IAM SDK package on first use, because few commands need it. */
export const loadIamSdk = () =>
  createRequire(import.meta.url)('@aws-sdk/client-iam') as typeof import('@aws-sdk/client-iam');
export const loadKmsSdk = () =>
  createRequire(import.meta.url)('@aws-sdk/client-kms') as typeof import('@aws-sdk/client-kms');

const UNREACHABLE = new Set(['ECONNREFUSED', 'ENOTFOUND', 'EHOSTUNREACH', 'ETIMEDOUT', 'TimeoutError']);
const BAD_CREDENTIALS = new Set([
  'AuthFailure',
  'CredentialsProviderError',
  'ExpiredToken',
  'ExpiredTokenException',
  'InvalidAccessKeyId',
  'InvalidClientTokenId',
  'RequestExpired',
  'SignatureDoesNotMatch',
  'UnrecognizedClientException',
]);
const NOT_PERMITTED = new Set([
  'AccessDenied',
  'AccessDeniedException',
  'UnauthorizedOperation',
  'Forbidden',
]);

/** Whether AWS refused a request for lack of permission. `withAws` wraps such errors. */
export const isAccessDenied = (error: unknown): boolean =>
  error instanceof Error && (NOT_PERMITTED.has(error.name) || isAccessDenied(error.cause));

/** Whether there are no credentials, or AWS has rejected them. */
export const areCredentialsBad = (error: unknown): boolean =>
  error instanceof Error && (BAD_CREDENTIALS.has(error.name) || areCredentialsBad(error.cause));

/** The SDK cannot prompt for an MFA code, and would need a new code for each command. The AWS CLI caches the session. */
const MFA_ADVICE =
  'a second profile with "credential_process = aws configure export-credentials --profile <the profile with mfa_serial>"';

/** Converts network, credential and permission errors to `ClientError`. Returns any other error unchanged. */
export function asClientError(context: ZonewrightContext, error: unknown): unknown {
  if (!(error instanceof Error) || error instanceof ClientError) return error;
  const code = 'code' in error && typeof error.code === 'string' ? error.code : error.name;
  const where = `(context "${context.name}")`;
  if (UNREACHABLE.has(code) || UNREACHABLE.has(error.name)) {
    const { endpoint, region } = context.aws;
    const target = endpoint === undefined ? `AWS in "${region}"` : `"${endpoint}"`;
    return new ClientError('usage', `Cannot reach ${target} ${where}`, { cause: error });
  }
  if (/^(UNABLE_TO_(VERIFY|GET)|SELF_SIGNED_|DEPTH_ZERO_)/.test(code))
    return new ClientError(
      'usage',
      `Cannot verify the certificate of "${context.aws.endpoint ?? 'AWS'}" ${where}`,
      {
        cause: error,
        expectation: 'the certificate of its CA in --store-cacert, "aws.caFile" or AWS_CA_BUNDLE',
      },
    );
  if (error.name === 'PermanentRedirect')
    return new ClientError(
      'usage',
      `Cannot use bucket "${context.store.bucket}": it is not in "${context.aws.region}" ${where}`,
      {
        expectation: `the bucket's region in --store-region or "aws.region"`,
      },
    );
  if (BAD_CREDENTIALS.has(error.name)) {
    return new ClientError('usage', `Cannot use the AWS credentials of context "${context.name}"`, {
      cause: error,
      expectation: /multi-factor/.test(error.message)
        ? MFA_ADVICE
        : `valid credentials${context.aws.profile === undefined ? '' : ` in profile "${context.aws.profile}"`}; if they have expired, run "zonewright context login"`,
    });
  }
  if (NOT_PERMITTED.has(error.name)) {
    return new ClientError('refused', `AWS denied the request ${where}`, { cause: error });
  }
  return error;
}
