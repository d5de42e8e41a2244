/** `context login` and signed requests, with the product's workers, a real Temporal server and the AWS emulator. */
import assert from 'node:assert/strict';
import { spawn, type ChildProcess } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { CreateVpcCommand } from '@aws-sdk/client-ec2';
import { PutRolePolicyCommand } from '@aws-sdk/client-iam';
import { Connection, type ConnectionOptions } from '@temporalio/client';
import type { TestWorkflowEnvironment } from '@temporalio/testing';
import { authorityHandler } from '../../../activities/pki/authority-handler.ts';
import { requestZoneCredentials } from '../../../clients/access/credentials.ts';
import { controlOperation } from '../../../clients/runs/controls.ts';
import { TASK_PICKUP_MS } from '../../../connections/pollers.ts';
import { withTemporal } from '../../../connections/session.ts';
import { TAG_PREFIX } from '../../../domain/resources/resource.ts';
import { sessionArn, signIn, type SessionCredentials } from '../../activities/aws-sessions.ts';
import { startCloud, type Cloud } from '../../activities/emulator.ts';
import { handlerRunner, uniqueOwner } from '../../activities/run-handler.ts';
import { ACCOUNT, REGION } from '../../sandbox/aws-proxy-fixture.ts';
import { realServer, waitForExplanation } from '../../workflows/toy-runtime.ts';
import { zonewright } from './cli.ts';
import { untilValue } from '../../waiting.ts';

const bucket = 'login-store';
const folder = mkdtempSync(join(tmpdir(), 'zonewright-login-'));
const home = { ZONEWRIGHT_HOME: folder, ZONEWRIGHT_SANDBOX_HOME: join(folder, 'no-sandbox') };
/** Only the workers' context has these keys. */
const POLICY = {
  people: {
    admin: { aws: `arn:aws:iam::${ACCOUNT}:user/sandbox-admin`, may: 'cluster-admin' },
    alice: { aws: sessionArn('alice'), may: 'cluster-admin' },
    bob: { aws: sessionArn('bob'), may: 'view' },
  },
  approvals: {
    rules: [
      { who: ['admin', 'alice'], start: ['*'], approve: ['*'] },
      { who: ['bob'], approve: ['WipeZone'], zones: ['zone03'] },
    ],
  },
};

let cloud: Cloud;
let temporal: TestWorkflowEnvironment;
let workers: ChildProcess;
let alice: SessionCredentials;
let bob: SessionCredentials;

function writeContext(name: string, more: object = {}, aws: object = {}): void {
  const context = {
    temporal: { address: temporal.address, namespace: 'default' },
    aws: { region: REGION, endpoint: cloud.front.url, ...aws },
    store: { bucket },
    environment: { name: 'prod', domain: 'prod.example.com' },
    ...more,
  };
  mkdirSync(join(folder, 'contexts'), { recursive: true });
  writeFileSync(join(folder, 'contexts', `${name}.yaml`), JSON.stringify(context));
}

/** The environment of a user with these AWS credentials and no AWS config files. */
const as = (credentials?: SessionCredentials): Record<string, string> => ({
  ...home,
  ZONEWRIGHT_CONTEXT: 'prod',
  AWS_CONFIG_FILE: join(folder, 'none'),
  AWS_SHARED_CREDENTIALS_FILE: join(folder, 'none'),
  AWS_ACCESS_KEY_ID: credentials?.accessKeyId ?? '',
  AWS_SECRET_ACCESS_KEY: credentials?.secretAccessKey ?? '',
  AWS_SESSION_TOKEN: credentials?.sessionToken ?? '',
});

before(async () => {
  [cloud, temporal] = await Promise.all([startCloud(), realServer()]);
  await cloud.bucket(bucket);
  [alice, bob] = [await signIn(cloud, 'alice'), await signIn(cloud, 'bob')];
  // The only permission that signing needs.
  const Statement = [
    { Effect: 'Allow', Action: 's3:GetObject', Resource: `arn:aws:s3:::${bucket}/approvals/public-key.json` },
  ];
  const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement });
  await cloud.clients.iam.send(
    new PutRolePolicyCommand({ RoleName: 'platform', PolicyName: 'sign', PolicyDocument }),
  );
  writeContext('prod');
  writeContext('workers', POLICY, cloud.aws);
  const env = {
    ...process.env,
    ...home,
    ZONEWRIGHT_CONTEXT: 'workers',
    ZONEWRIGHT_POLL_MS: '100',
    ZONEWRIGHT_CONSISTENCY_WINDOW_MS: '100',
  };
  workers = spawn(process.execPath, [join(import.meta.dirname, '../../../workers/main.ts')], { env });
  let log = '';
  for (const stream of [workers.stdout, workers.stderr]) stream?.on('data', (chunk) => (log += chunk));
  await untilValue(
    () => log,
    (text) => text.includes('worker ready') || workers.exitCode !== null,
    120,
  );
  assert.equal(workers.exitCode, null, log);
});
after(async () => {
  if (workers.kill('SIGKILL')) await once(workers, 'exit');
  await Promise.all([cloud.stop(), temporal.teardown()]);
  rmSync(folder, { recursive: true, force: true });
});

/** The bytes of all payloads in a workflow's history, and its other fields as JSON. */
async function historyText(workflowId: string): Promise<string> {
  const history = await temporal.client.workflow.getHandle(workflowId).fetchHistory();
  const texts: string[] = [];
  const visit = (value: unknown): void => {
    if (value instanceof Uint8Array) texts.push(Buffer.from(value).toString());
    else if (typeof value === 'string') texts.push(value);
    else if (typeof value === 'object' && value !== null) Object.values(value).forEach(visit);
  };
  visit(history);
  return texts.join('\n');
}

function assertNoCredential(history: string, { sessionToken, accessKeyId }: SessionCredentials): void {
  for (const secret of [sessionToken, accessKeyId, 'Signature=', 'AWS4-HMAC'])
    assert.ok(!history.includes(secret), `the history contains "${secret}"`);
}

test("shows who you are according to the workers' context", async () => {
  const text = await zonewright(['context', 'login'], { env: as(bob) });
  assert.deepEqual([text.code, text.stderr], [0, '']);
  assert.deepEqual(text.stdout.trimEnd().split('\n'), [
    `Logged in as ${sessionArn('bob')}`,
    'You are "bob" in environment "prod", with view access to its zones',
    'You may approve WipeZone in zone03',
  ]);
  const unlisted = await zonewright(['context', 'login', '--json'], { env: as(await signIn(cloud, 'eve')) });
  assert.deepEqual(JSON.parse(unlisted.stdout), {
    format: 'login/1',
    context: 'prod',
    environment: 'prod',
    aws: sessionArn('eve'),
    person: null,
    permissions: ['may not start or approve any operation'],
    warnings: [],
  });
});

test('other commands point to the login when credentials have expired', async () => {
  const env = as(await signIn(cloud, 'bob', 1));
  await new Promise((resolve) => setTimeout(resolve, 1_000));
  const listed = await zonewright(['zone', 'list'], { env });
  assert.equal(listed.code, 2);
  assert.match(
    listed.stderr,
    /expected: valid credentials; if they have expired, run "zonewright context login"/,
  );
  const login = await zonewright(['context', 'login'], { env });
  assert.equal(login.code, 2);
  assert.match(login.stderr, /expected: an SSO profile in "aws.profile"/);
});

test('logs in to an SSO profile with the AWS CLI, only when the session has ended', async (t) => {
  const expiration = Date.now() + 900_000;
  // Stands in for GetRoleCredentials of IAM Identity Center.
  const portal = createServer((request, response) => {
    const isValid = request.headers['x-amz-sso_bearer_token'] === 'fresh';
    response.writeHead(isValid ? 200 : 401, isValid ? {} : { 'x-amzn-errortype': 'UnauthorizedException' });
    const refusal = { message: 'Session token not found or invalid' };
    response.end(JSON.stringify(isValid ? { roleCredentials: { ...alice, expiration } } : refusal));
  }).listen(0, '127.0.0.1');
  t.after(() => portal.close());
  await once(portal, 'listening');
  const bin = join(folder, 'bin');
  const cache = join(folder, '.aws/sso/cache');
  const config = join(folder, 'aws-config');
  for (const path of [bin, cache]) mkdirSync(path, { recursive: true });
  writeFileSync(
    config,
    `[profile work]\nsso_session = company\nsso_account_id = ${ACCOUNT}\nsso_role_name = platform\n` +
      `[sso-session company]\nsso_region = ${REGION}\nsso_start_url = https://sso.example.com/start\n`,
  );
  writeContext('sso', {}, { profile: 'work' });
  const AWS_ENDPOINT_URL = `http://127.0.0.1:${(portal.address() as AddressInfo).port}`;
  const env = { ...as(), HOME: folder, PATH: bin, AWS_CONFIG_FILE: config, AWS_ENDPOINT_URL };
  const login = () => zonewright(['context', 'login', 'sso', '--json'], { env });

  const missing = await login();
  assert.equal(missing.code, 2);
  assert.match(missing.stderr, /cannot run "aws".*expected: version 2 of the AWS CLI on PATH/s);

  // Stands in for the AWS CLI, which caches the token under the SHA-1 of the session's name.
  const tokenFile = join(cache, `${createHash('sha1').update('company').digest('hex')}.json`);
  const token = (accessToken: string): string =>
    JSON.stringify({ accessToken, expiresAt: new Date(expiration).toISOString() });
  const calls = join(folder, 'calls');
  const script = `echo "$@" >> '${calls}'\necho 'Open this URL'\necho '${token('fresh')}' > '${tokenFile}'`;
  writeFileSync(join(bin, 'aws'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const first = await login();
  assert.equal(first.code, 0, first.stderr);
  assert.equal(first.stderr, 'Open this URL\n');
  assert.partialDeepStrictEqual(JSON.parse(first.stdout), {
    person: 'alice',
    expiresAt: new Date(expiration).toISOString(),
  });
  assert.equal((await login()).code, 0);
  assert.equal(readFileSync(calls, 'utf8'), 'sso login --profile work\n');

  writeFileSync(tokenFile, token('revoked'));
  writeFileSync(join(bin, 'aws'), '#!/bin/sh\nexit 255\n');
  const failed = await login();
  assert.equal(failed.code, 1);
  assert.match(failed.stderr, /"aws sso login --profile work" ended with exit code 255/);
});

test('access to a zone leaves no credential in a history', async (t) => {
  const authorities = handlerRunner('authority', authorityHandler(cloud.clients, { bucket }));
  for (const profile of ['kubernetes', 'ssh-hosts', 'ssh-people']) {
    const plan = { bucket, prefix: 'zones/zone04/pki', profile, zone: 'zone04.prod.example.com' };
    await authorities.create({ owner: uniqueOwner(`pki/${profile}`), plan });
  }
  // The client deletes these workflows when they end, so read each history at that moment.
  const histories: string[] = [];
  const read = async ({ workflowExecution }: { workflowExecution: { workflowId: string } }): Promise<void> =>
    void histories.push(await historyText(workflowExecution.workflowId));
  const connect = Connection.connect.bind(Connection);
  t.mock.method(Connection, 'connect', async (options: ConnectionOptions) => {
    const connection = await connect(options);
    Object.defineProperty(connection.workflowService, 'deleteWorkflowExecution', { value: read });
    return connection;
  });
  Object.assign(process.env, as(bob));
  assert.partialDeepStrictEqual(await requestZoneCredentials('zone04'), { person: 'bob', may: 'view' });
  assert.match(histories.join(), /BEGIN CERTIFICATE/);
  assertNoCredential(histories.join(), bob);
});

test('a signed start and a signed approval count, are listed as verified, and leave no credential', async () => {
  const run = (user: SessionCredentials | undefined, ...args: string[]) =>
    zonewright(args, { env: as(user) });
  const tags = { environment: 'prod.example.com', zone: 'zone03', operation: 'create-zone03.1', step: 'vpc' };
  const Tags = Object.entries(tags).map(([key, Value]) => ({ Key: `${TAG_PREFIX}${key}`, Value }));
  const TagSpecifications = [{ ResourceType: 'vpc' as const, Tags }];
  await cloud.clients.ec2.send(new CreateVpcCommand({ CidrBlock: '10.3.0.0/16', TagSpecifications }));
  writeContext('admin', {}, cloud.aws);
  const env = { ...as(), ZONEWRIGHT_CONTEXT: 'admin' };
  const started = await zonewright(['zone', 'wipe', 'zone03', '--ask', '--detach'], { env });
  assert.equal(started.code, 0, started.stderr);
  const handle = temporal.client.workflow.getHandle('wipe-zone03');
  await waitForExplanation({ handle }, ({ question }) => question !== undefined);

  const unsigned = await run(undefined, 'op', 'approve', 'wipe-zone03');
  assert.equal(unsigned.code, 3);
  assert.match(unsigned.stderr, /requires a signed request.*sent unsigned \(Cannot use the AWS credentials/s);
  const paused = await run(undefined, 'op', 'pause', 'wipe-zone03');
  assert.equal(paused.code, 0, paused.stderr);
  const resume = { actor: 'anyone', reason: '' };
  Object.assign(process.env, as(bob));
  // Verifying takes longer than a client waits for a worker to pick the update up.
  const match = { service: 'sts', action: 'GetCallerIdentity', times: 1 };
  await cloud.front.fault({ match, effect: { kind: 'latency', ms: TASK_PICKUP_MS + 1_000 } });
  await withTemporal(async ({ client }) => {
    for (const attempt of [1, 2])
      assert.equal(
        await controlOperation(client, 'wipe-zone03', 'resume', resume, 'once'),
        'resumed',
        `${attempt}`,
      );
  });
  const approved = await run(bob, 'op', 'approve', 'wipe-zone03');
  assert.equal(approved.code, 0, approved.stderr);
  await handle.result();

  const actors = { actor: 'admin', verified: true, approvedBy: { actor: 'bob', verified: true } };
  const listed = await zonewright(['op', 'list', '--all'], { env });
  assert.match(listed.stdout, /^wipe-zone03\S* +WipeZone +zone03 +done +admin +bob +yes /m);
  const exported = JSON.parse((await zonewright(['op', 'export'], { env })).stdout);
  assert.partialDeepStrictEqual(exported, {
    ...actors,
    record: { verified: true, approvedBy: actors.approvedBy },
  });
  const history = await historyText('wipe-zone03');
  assert.match(history, /"action":"start".*"action":"decide"/s);
  assertNoCredential(history, bob);
});
