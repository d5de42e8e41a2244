/** Selects AWS credentials: the context's own, or those of the IAM role that it configures for a Temporal worker. */
import {
  AssumeRoleCommand,
  GetCallerIdentityCommand,
  STSClient,
  type STSClientConfig,
} from '@aws-sdk/client-sts';
import { isSessionOfRole } from '../domain/aws/account-names.ts';
import type { ContextFile, ReplicaSettings } from '../domain/context.ts';
import type { WorkerRole } from '../domain/aws/worker-roles.ts';
import type { ZonewrightContext } from './contexts.ts';
import { awsProxySettings, type AwsProxySettings } from './proxy.ts';

export interface Connection extends AwsProxySettings {
  readonly region: string;
  readonly endpoint?: string;
  readonly profile?: string;
  readonly caFile?: string;
  readonly credentials?: NonNullable<STSClientConfig['credentials']>;
}

/** Connection settings for any AWS client. The SDK renews the session of an assumed role before it expires. */
export function awsConnectionOf(
  { aws, awsCredentials }: Pick<ZonewrightContext, 'aws' | 'awsCredentials'>,
  role?: WorkerRole,
): Connection {
  const { roles, permissionsBoundary: _, ...own } = aws;
  const RoleArn = role && roles?.[role];
  const connection = {
    ...own,
    ...awsProxySettings(own.caFile),
    ...(awsCredentials && { credentials: awsCredentials }),
  };
  return RoleArn === undefined ? connection : { ...connection, credentials: () => assumeRole(own, RoleArn) };
}

/** Connection settings for the replica's region. If the replica has a role, the caller or the worker's role assumes it. */
export function replicaConnectionOf(
  context: Pick<ContextFile, 'aws'>,
  { region, role: RoleArn }: ReplicaSettings,
  role?: WorkerRole,
): Connection {
  const own = { ...awsConnectionOf(context, role), region };
  return RoleArn === undefined ? own : { ...own, credentials: () => assumeRole(own, RoleArn) };
}

/** The SDK renews credentials five minutes before they expire, so this makes it read them again each minute. */
const ASSUMED_LIFETIME_MS = 6 * 60_000;

/** The SDK otherwise reads the credentials file only once in a process. */
function stsWithCurrentFiles(own: Connection): STSClient {
  const config = { ...own, ...awsProxySettings(own.caFile), ignoreCache: true };
  return new STSClient(config);
}

/** For a long-running process. Credentials in a file have no expiry, but their user can replace them. */
export function withReloadedCredentials(
  connection: Connection,
): Connection & Pick<STSClient['config'], 'credentials'> {
  const credentials = async () => {
    const sts = stsWithCurrentFiles(connection);
    const found = await sts.config.credentials().finally(() => sts.destroy());
    return { ...found, expiration: found.expiration ?? new Date(Date.now() + ASSUMED_LIFETIME_MS) };
  };
  return { ...connection, credentials };
}

async function assumeRole(own: Connection, RoleArn: string) {
  const sts = stsWithCurrentFiles(own);
  try {
    // The process might already run in this role through an instance profile, and AWS refuses a role that assumes itself.
    const { Arn: caller = '' } = await sts.send(new GetCallerIdentityCommand({}));
    if (isSessionOfRole(caller, RoleArn)) return await sts.config.credentials();
    const { Credentials } = await sts.send(
      new AssumeRoleCommand({ RoleArn, RoleSessionName: `zonewright-${process.pid}` }),
    );
    const { AccessKeyId, SecretAccessKey, SessionToken, Expiration } = Credentials ?? {};
    if (!AccessKeyId || !SecretAccessKey || !SessionToken || !Expiration)
      throw new Error(`STS returned incomplete credentials for role "${RoleArn}"`);
    return {
      accessKeyId: AccessKeyId,
      secretAccessKey: SecretAccessKey,
      sessionToken: SessionToken,
      expiration: Expiration,
    };
  } finally {
    sts.destroy();
  }
}
