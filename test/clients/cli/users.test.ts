/** A team's commands through the zone proxy, with the product's processes and IAM roles. */
import assert from 'node:assert/strict';
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { CreateVpcCommand } from '@aws-sdk/client-ec2';
import { PutRolePolicyCommand } from '@aws-sdk/client-iam';
import { parse } from 'yaml';
import { contextForLogin } from '../../../clients/access/login.ts';
import { listenAddresses } from '../../../clients/serve/processes.ts';
import { borderTemporalEndpoint } from '../../../connections/contexts.ts';
import { findFreeLocalPort } from '../../../connections/free-port.ts';
import { createFilePayloadKey } from '../../../connections/payloads/keys.ts';
import { awsConnectionOf } from '../../../connections/roles.ts';
import { contextSchema } from '../../../domain/context.ts';
import { createIamRolesForTemporalWorkers, workerRoleArns } from '../../../sandbox/worker-roles.ts';
import { sessionArn, signIn } from '../../activities/aws-sessions.ts';
import { startCloud } from '../../activities/emulator.ts';
import { skipWithout } from '../../optional-tools.ts';
import { ACCOUNT, REGION } from '../../sandbox/aws-proxy-fixture.ts';
import { untilValue } from '../../waiting.ts';
import { realServer } from '../../workflows/toy-runtime.ts';
import { zonewright } from './cli.ts';
import { TemporalUiPage } from './temporal-ui-page.ts';

const bucket = 'team-store';
const folder = mkdtempSync(join(tmpdir(), 'zonewright-team-'));
const contextFile = (user: string) => join(folder, user, 'contexts/prod.yaml');
const children: ChildProcess[] = [];
const sessions = {};
let cloud, temporal, server, proxy;

const envOf = (user: string) => ({
  ZONEWRIGHT_HOME: join(folder, user),
  ZONEWRIGHT_SANDBOX_HOME: join(folder, 'none'),
  ZONEWRIGHT_CONTEXT: user === 'server' ? 'prod' : '',
  ZONEWRIGHT_POLL_MS: '100',
  ZONEWRIGHT_CONSISTENCY_WINDOW_MS: '100',
  AWS_CONFIG_FILE: join(folder, 'none'),
  AWS_SHARED_CREDENTIALS_FILE: join(folder, 'none'),
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_ENDPOINT_URL: cloud.front.url,
  AWS_REGION: REGION,
  AWS_ACCESS_KEY_ID: sessions[user].accessKeyId,
  AWS_SECRET_ACCESS_KEY: sessions[user].secretAccessKey,
  AWS_SESSION_TOKEN: sessions[user].sessionToken,
});

async function run(user: string, command: string, code = 0): Promise<string> {
  const result = await zonewright(command.split(' '), { env: envOf(user) });
  assert.equal(result.code, code, result.stderr);
  return result.stdout + result.stderr;
}

async function launch(user: string, command: string, ready: RegExp) {
  const options = { cwd: join(import.meta.dirname, '../../..'), env: { ...process.env, ...envOf(user) } };
  const child = spawn(process.execPath, command.split(' '), options);
  children.push(child);
  const launched = { child, log: '', exited: once(child, 'exit') };
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (launched.log += text));
  await untilValue(
    () => launched.log,
    (log) => ready.test(log) || child.exitCode !== null,
    120,
  );
  assert.match(launched.log, ready);
  return launched;
}
const launchProxy = () => launch('server', 'workers/zone-proxy.ts', /zone proxy ready/);

before(async () => {
  const uiPort = await findFreeLocalPort();
  const port = await findFreeLocalPort();
  [cloud, temporal] = await Promise.all([startCloud(), realServer([], uiPort)]);
  await cloud.bucket(bucket);
  for (const user of ['server', 'alice', 'bob', 'vera']) sessions[user] = await signIn(cloud, user);
  const place = { region: REGION, accountId: ACCOUNT, bucket, domain: 'prod.example.com' };
  await createIamRolesForTemporalWorkers(awsConnectionOf({ aws: structuredClone(cloud.aws) }), place);
  const key = await createFilePayloadKey(join(folder, 'payload.key'));
  const files = ['certFile', 'keyFile', 'caFile', 'caKeyFile'].map((name) => [name, join(folder, name)]);
  const users = { address: `127.0.0.1:${port}`, listen: `127.0.0.1:${port}` };
  const zones = `127.0.0.1:${await findFreeLocalPort()}`;
  server = {
    temporal: { address: temporal.address, namespace: 'default', ui: `http://localhost:${uiPort}` },
    zoneProxy: { address: zones, listen: zones, ...Object.fromEntries(files), users },
    aws: { ...cloud.aws, roles: { 'zone-proxy': workerRoleArns(place)['zone-proxy'] } },
    store: { bucket },
    environment: { name: 'prod', domain: place.domain },
    payloadEncryption: { keys: [key] },
    people: Object.fromEntries(
      ['alice', 'bob', 'vera'].map((name) => [name, { aws: sessionArn(name), may: 'view' }]),
    ),
    approvals: {
      rules: [
        { who: ['alice'], start: ['*'] },
        { who: ['bob'], approve: ['*'] },
      ],
    },
  };
  mkdirSync(join(folder, 'server/contexts'), { recursive: true });
  writeFileSync(contextFile('server'), JSON.stringify(server));
  const PolicyDocument = await run('server', 'aws policy --for user');
  await cloud.clients.iam.send(
    new PutRolePolicyCommand({ RoleName: 'platform', PolicyName: 'user', PolicyDocument }),
  );
  [proxy] = await Promise.all([launchProxy(), launch('server', 'workers/main.ts', /worker ready/)]);
});
after(async () => {
  for (const child of children) if (child.kill('SIGKILL')) await once(child, 'exit');
  await Promise.all([cloud.stop(), temporal.teardown()]);
  rmSync(folder, { recursive: true });
});

function writeContext(user: string, name?: string, options = { bucket }) {
  Object.assign(process.env, envOf(user));
  return contextForLogin(name, options);
}

test("the bucket's name is enough to log in, and to tell a new zone about the proxy", async () => {
  const output = await run('alice', `context login --bucket ${bucket}`);
  assert.match(output, /You are "alice".*may start every operation/s);
  assert.doesNotMatch(output, /warning/i);
  const text = readFileSync(contextFile('alice'), 'utf8');
  assert.deepEqual(borderTemporalEndpoint(parse(text)), borderTemporalEndpoint(server));
  assert.deepEqual(parse(text).payloadEncryption, server.payloadEncryption);
  assert.doesNotMatch(text, /credentials|roles|people|keyFile/i);
  assert.match(await run('alice', 'serve', 2), /logs in to the control plane/);
  for (const user of ['alice', 'bob', 'vera']) await writeContext(user);
});

test("a login never replaces an administrator's context, and names bad input", async () => {
  await assert.rejects(writeContext('server'), /"context login" did not write it/);
  assert.deepEqual(JSON.parse(readFileSync(contextFile('server'), 'utf8')), server);
  await writeContext('server', 'second');
  appendFileSync(join(folder, 'server/contexts/second.yaml'), `people: ${JSON.stringify(server.people)}\n`);
  await assert.rejects(writeContext('server', 'second'), /has an administrator's settings/);
  await assert.rejects(writeContext('vera', '../prod'), /only letters/);
  await assert.rejects(writeContext('vera', 'x', { bucket: 's3://x' }), /Invalid --bucket "s3:\/\/x"/);
  await assert.rejects(
    writeContext('vera', 'x', { bucket: 'missing' }),
    /Cannot read "missing\/control-plane/,
  );
  await assert.rejects(writeContext('vera', 'x', { region: REGION }), /--region without --bucket/);
});

test("the listener's settings are checked before a server starts", () => {
  const issues = (more) =>
    contextSchema.safeParse({ ...server, ...more }).error.issues.map(({ path }) => path.join('.'));
  const { zoneProxy } = server;
  const users = { address: 'other.example.com:7235', listen: zoneProxy.listen };
  assert.deepEqual(issues({ zoneProxy: { ...zoneProxy, users } }), [
    'zoneProxy.users.address',
    'zoneProxy.users.listen',
  ]);
  assert.deepEqual(issues({ temporal: { ...server.temporal, awsIdentity: true } }), ['temporal.tls']);
  assert.ok(issues({ zoneProxy: { address: zoneProxy.address } }).includes('zoneProxy.keyFile'));
  assert.ok(listenAddresses({ context: server }).some(({ address }) => address === zoneProxy.users.listen));
});

test('one user follows an operation across a killed proxy, and another inspects and approves it', async (t) => {
  const tags = { environment: 'prod.example.com', zone: 'zone03', operation: 'create-zone03.1', step: 'vpc' };
  const Tags = Object.entries(tags).map(([key, Value]) => ({ Key: `zonewright:${key}`, Value }));
  await cloud.clients.ec2.send(
    new CreateVpcCommand({ CidrBlock: '10.3.0.0/16', TagSpecifications: [{ ResourceType: 'vpc', Tags }] }),
  );
  const wipe = await launch('alice', 'clients/cli/main.ts zone wipe zone03 --ask', /May approve: bob/);
  proxy.child.kill('SIGKILL');
  await proxy.exited;
  proxy = await launchProxy();

  const ui = await launch('bob', 'clients/cli/main.ts temporal ui --port 0', /http:\S+\n/);
  const [url] = /http:\S+/.exec(ui.log);
  await t.test(
    'the Temporal UI shows it, queries it and signals it',
    { skip: await skipWithout('chromium') },
    async (browsing) => {
      const browser = await TemporalUiPage.open(browsing);
      await browser.page.route(
        ({ href }) => !href.startsWith(url),
        (route) => route.abort(),
      );
      await browser.openFromList(url, 'wipe-zone03');
      await browser.sendSignal('approve');
      await browser.readCurrentDetails(/Signal refused.*requires a signed request/s);
      const update = await fetch(`${url}api/v1/namespaces/default/workflows/wipe-zone03/update/approve`, {
        method: 'POST',
        body: '{}',
        headers: { origin: new URL(url).origin },
      });
      assert.match(await update.text(), /requires a signed request/);
    },
  );
  ui.child.kill('SIGINT');
  assert.deepEqual(await ui.exited, [0, null]);

  assert.match(await run('vera', 'op abort wipe-zone03 --yes', 3), /does not let vera send "abort"/);
  await run('bob', 'op approve wipe-zone03');
  assert.deepEqual(await wipe.exited, [0, null], wipe.log);
  assert.match(await run('vera', 'op list --all'), /wipe-zone03.* done +alice +bob +yes/);
  assert.match(proxy.log, /refused UpdateWorkflowExecution of vera.*bob called UpdateWorkflowExecution/s);
  assert.ok(!proxy.log.includes(sessions.bob.sessionToken));
});
