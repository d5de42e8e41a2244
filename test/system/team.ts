/** A colleague and a GitHub pipeline in a sandbox, with the IAM policies that `aws policy --for` prints. */
import assert from 'node:assert/strict';
import { generateKeyPairSync, sign } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { CreateRoleCommand, PutRolePolicyCommand } from '@aws-sdk/client-iam';
import { AssumeRoleCommand, AssumeRoleWithWebIdentityCommand, type Credentials } from '@aws-sdk/client-sts';
import { parse } from 'yaml';
import { createAwsClients, type WorkerAwsClients } from '../../activities/cloud/aws/clients.ts';
import { setUpTokenIssuer } from '../../clients/setup/token-issuer.ts';
import { writeObjectText } from '../../connections/zone-store.ts';
import { ISSUER_KEYS_KEY, tokenIssuerBucket, tokenIssuerUrl } from '../../domain/aws/token-issuer.ts';
import type { SandboxState } from '../../sandbox/state.ts';

type Account = Pick<SandboxState, 'region' | 'accountId' | 'awsEndpoint' | 'accessKeyId' | 'secretAccessKey'>;
type GithubEvent = 'pull_request' | 'push';

/** https://docs.github.com/en/actions/reference/security/oidc#example-subject-claims */
const SUBJECTS = {
  pull_request: 'repo:acme/hello:pull_request',
  push: 'repo:acme/hello:ref:refs/heads/main',
};

async function asAdministrator<T>(account: Account, work: (aws: WorkerAwsClients) => Promise<T>) {
  const { region, awsEndpoint: endpoint, accessKeyId, secretAccessKey } = account;
  const aws = createAwsClients({
    region,
    endpoint,
    credentials: { accessKeyId, secretAccessKey },
    requestTimeoutMs: 60_000,
  });
  try {
    return await work(aws);
  } finally {
    for (const client of Object.values(aws)) client.destroy();
  }
}

const createRole = (account: Account, RoleName: string, trust: string, PolicyDocument: string) =>
  asAdministrator(account, async ({ iam }) => {
    const { Role } = await iam.send(new CreateRoleCommand({ RoleName, AssumeRolePolicyDocument: trust }));
    await iam.send(new PutRolePolicyCommand({ RoleName, PolicyName: 'zonewright', PolicyDocument }));
    return Role?.Arn;
  });

const environmentOf = ({ region, awsEndpoint }: Account, credentials: Credentials | undefined) => ({
  AWS_REGION: region,
  AWS_ENDPOINT_URL: awsEndpoint,
  AWS_ACCESS_KEY_ID: credentials?.AccessKeyId ?? '',
  AWS_SECRET_ACCESS_KEY: credentials?.SecretAccessKey ?? '',
  AWS_SESSION_TOKEN: credentials?.SessionToken ?? '',
});

/** Returns the colleague's entry for `people`, and variables with credentials for an hour. */
export async function createColleague(account: Account, policy: string, name = 'bob') {
  const Principal = { AWS: `arn:aws:iam::${account.accountId}:root` };
  const trust = {
    Version: '2012-10-17',
    Statement: [{ Effect: 'Allow', Principal, Action: 'sts:AssumeRole' }],
  };
  const RoleArn = await createRole(account, name, JSON.stringify(trust), policy);
  const session = await asAdministrator(account, ({ sts }) =>
    sts.send(new AssumeRoleCommand({ RoleArn, RoleSessionName: name })),
  );
  return {
    people: { [name]: { aws: session.AssumedRoleUser?.Arn, may: 'cluster-admin' } },
    env: environmentOf(account, session.Credentials),
  };
}

/** The sandbox's STS reads an issuer's keys only from its own S3, so a bucket stands in for GitHub's host. */
async function createIssuer(account: Account) {
  const place = { ...account, bucket: 'github' };
  const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const keys = [{ ...publicKey.export({ format: 'jwk' }), kid: 'github', alg: 'RS256', use: 'sig' }];
  await asAdministrator(account, async (aws) => {
    await setUpTokenIssuer(aws, place);
    await writeObjectText(aws, tokenIssuerBucket(place.bucket), ISSUER_KEYS_KEY, JSON.stringify({ keys }));
  });
  const iss = tokenIssuerUrl(place);
  const tokenFor = (sub: string) => {
    const claims = { iss, sub, aud: 'sts.amazonaws.com', exp: Math.floor(Date.now() / 1_000) + 300 };
    const signed = [{ alg: 'RS256', kid: 'github' }, claims]
      .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
      .join('.');
    return `${signed}.${sign('sha256', Buffer.from(signed), privateKey).toString('base64url')}`;
  };
  return { host: new URL(iss).host, tokenFor };
}

/** Creates an issuer and the pipeline's role. `trust` is the trust policy for the repository `acme/hello`. */
export async function createPipeline(account: Account, { policy, trust }: { policy: string; trust: string }) {
  const { host, tokenFor } = await createIssuer(account);
  const RoleArn = await createRole(
    account,
    'hello-pipeline',
    trust.replaceAll('token.actions.githubusercontent.com', host),
    policy,
  );
  const person = (event: GithubEvent) => ({
    aws: `arn:aws:sts::${account.accountId}:assumed-role/hello-pipeline/${event}`,
    may: 'none',
  });
  return {
    people: { pipeline: person('push'), 'pull-request': person('pull_request') },
    /** Does what `aws-actions/configure-aws-credentials` does: exchanges the job's token for variables. */
    async env(event: GithubEvent, subject = SUBJECTS[event]) {
      const request = { RoleArn, RoleSessionName: event, WebIdentityToken: tokenFor(subject) };
      const session = await asAdministrator(account, ({ sts }) =>
        sts.send(new AssumeRoleWithWebIdentityCommand(request)),
      );
      return environmentOf(account, session.Credentials);
    },
  };
}

/** The `approvals` of docs/services/pipelines.md. */
export const pipelineApprovals = (administrators: readonly string[], zone = 'zone01') => ({
  rules: [
    { who: administrators, start: ['*'], approve: ['*'] },
    { who: ['pipeline'], start: ['*'], approve: ['*'], zones: [zone], services: ['hello'] },
    { who: ['pull-request'], zones: [zone], services: ['hello'] },
  ],
});

/** The `zonewright` command lines that the example workflow runs for an event. */
export function workflowCommands(event: GithubEvent, bucket: string): string[] {
  const text = readFileSync(join(import.meta.dirname, '../../examples/github-workflow.yml'), 'utf8');
  assert.doesNotMatch(text, /secrets\./);
  assert.ok(text.includes('role-session-name: ${{ github.event_name }}'));
  const steps: { run?: string; if?: string }[] = parse(text).jobs.release.steps;
  return steps
    .filter((step) => step.if === undefined || step.if === `github.event_name == '${event}'`)
    .flatMap(({ run = '' }) =>
      run.startsWith('zonewright ') ? run.replace('${{ vars.ZONEWRIGHT_BUCKET }}', bucket) : [],
    );
}
