/** Obtains the AWS credentials of a context, and finds out who the user is in its environment. */
import { spawnSync } from 'node:child_process';
import { GetCallerIdentityCommand } from '@aws-sdk/client-sts';
import { withAws } from '../../connections/aws.ts';
import { loadContext, type ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { readProofPublicKey } from '../../connections/proofs.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import type { ActorDescription, Login } from '../../domain/access.ts';
import { PROOF_PUBLIC_KEY } from '../../domain/approvals/proof-store.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { describeActor } from './credentials.ts';
import { writeUserContext, type BucketLogin } from './user-context.ts';

/** Loads the context to log in to or, given a bucket, writes it. */
export async function contextForLogin(
  name: string | undefined,
  { bucket, region }: Partial<BucketLogin>,
): Promise<ZonewrightContext> {
  if (bucket !== undefined)
    return withSsoLogin(name ?? bucket, undefined, () => writeUserContext({ bucket, region, name }));
  if (region !== undefined) throw new ClientError('usage', 'Cannot use --region without --bucket');
  return loadContext(name);
}

/** Runs `body`, and again after a login if the user's SSO session has ended. */
const withSsoLogin = <T>(name: string, profile: string | undefined, body: () => Promise<T>): Promise<T> =>
  body().catch((error: unknown) => {
    if (!needsSsoLogin(error)) throw error;
    runSsoLogin(name, profile);
    return body();
  });

/** @throws {ClientError} if there are no valid AWS credentials, even after a login to IAM Identity Center (SSO) */
export async function logIn(context: ZonewrightContext): Promise<Login> {
  const identity = await withSsoLogin(context.name, context.aws.profile, () => awsIdentity(context));
  const known = { context: context.name, environment: context.environment.name, ...identity };
  const description = await askPkiWorkers(context, identity.aws);
  if (typeof description === 'string')
    return { ...known, warnings: [`Cannot tell who you are in the environment: ${description}`] };
  const { person = null, may, permissions, keyProblem } = description;
  const problem = keyProblem ?? (permissions === undefined ? undefined : await signingProblem(context));
  return {
    ...known,
    person,
    ...(may === undefined ? {} : { may }),
    ...(permissions === undefined ? {} : { permissions }),
    warnings: problem === undefined ? [] : [problem],
  };
}

const awsIdentity = (context: ZonewrightContext): Promise<Pick<Login, 'aws' | 'expiresAt'>> =>
  withAws(context, async ({ sts }) => {
    const { Arn: aws = '' } = await sts.send(new GetCallerIdentityCommand({}));
    const { expiration } = await sts.config.credentials();
    return { aws, ...(expiration === undefined ? {} : { expiresAt: expiration.toISOString() }) };
  }).catch((error: unknown) => {
    // The usual advice is to run this command.
    if (!(error instanceof ClientError) || error.expectation?.includes('context login') !== true) throw error;
    throw new ClientError(error.kind, error.message, {
      cause: error.cause,
      expectation: 'an SSO profile in "aws.profile" of the context, or valid credentials from another source',
    });
  });

/** The AWS SDK has no error type for an SSO session that is missing, expired or revoked, only these messages. */
const needsSsoLogin = (error: unknown): boolean =>
  error instanceof Error &&
  (/aws sso login|Session token not found or invalid/.test(error.message) || needsSsoLogin(error.cause));

function runSsoLogin(name: string, profile: string | undefined): void {
  const args = ['sso', 'login', ...(profile === undefined ? [] : ['--profile', profile])];
  // The AWS CLI prints its instructions on stdout, which is reserved for the result.
  const { error, status, signal } = spawnSync('aws', args, { stdio: ['inherit', 2, 2] });
  if (error !== undefined) {
    throw new ClientError('usage', `Cannot log in to context "${name}": cannot run "aws"`, {
      cause: error,
      expectation: 'version 2 of the AWS CLI on PATH, which logs in to an SSO profile',
    });
  }
  if (status !== 0) {
    throw new ClientError(
      'failed',
      `Cannot log in to context "${name}": "aws ${args.join(' ')}" ended with ${signal ?? `exit code ${status}`}`,
    );
  }
}

/** Returns the reason as text if the workers cannot be asked. The login itself has succeeded by then. */
async function askPkiWorkers(context: ZonewrightContext, aws: string): Promise<ActorDescription | string> {
  try {
    const client = await connectTemporal(context);
    return await describeActor(client, aws).finally(() => client.connection.close());
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return error.message;
  }
}

async function signingProblem(context: ZonewrightContext): Promise<string | undefined> {
  const { bucket } = context.store;
  const reason = await withAws(context, (aws) => readProofPublicKey(aws, bucket)).then(
    (key) => (key === undefined ? 'it does not exist' : undefined),
    reasonOf,
  );
  return (
    reason && `Cannot read "${bucket}/${PROOF_PUBLIC_KEY}", so your requests will be unsigned: ${reason}`
  );
}

export function loginText(
  { aws, expiresAt, environment, person, may, permissions }: Login,
  { temporal }: ZonewrightContext,
): string {
  const lines = [`Logged in as ${aws}${expiresAt === undefined ? '' : ` until ${expiresAt}`}`];
  if (person === undefined) return lines.join('\n');
  lines.push(
    person === null
      ? `You are not listed under "people" in environment "${environment}", so you have no access to its zones`
      : `You are "${person}" in environment "${environment}", with ${may ?? 'no'} access to its zones`,
    ...(permissions?.map((line) => `You ${line}`) ?? [
      temporal.awsIdentity
        ? 'There is no approval policy: only cluster-admin users may start and approve operations'
        : 'There is no approval policy: every user of Temporal may start and approve operations, unverified',
    ]),
  );
  return lines.join('\n');
}
