/** A control plane with an approval policy and a listener for users, the AWS emulator, and a zone without machines. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CreateAliasCommand, CreateKeyCommand } from '@aws-sdk/client-kms';
import { Worker } from '@temporalio/worker';
import { createSigningRequest } from '../../agents/host/key-pairs.ts';
import { decryptForMachine } from '../../agents/host/open-sealed.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { readObjectText, writeObjectText } from '../../connections/zone-store.ts';
import { zoneStoreKeysOfMachine } from '../../domain/machine-config.ts';
import { zoneQueue } from '../../domain/queues.ts';
import { startCloud } from '../activities/emulator.ts';
import { zonewright } from '../clients/cli/cli.ts';
import { ACCOUNT, ADMIN, REGION } from '../sandbox/aws-proxy-fixture.ts';
import { createColleague, createPipeline, pipelineApprovals } from '../system/team.ts';
import { untilValue } from '../waiting.ts';
import { realServer } from '../workflows/toy-runtime.ts';
import { SOURCE_IMAGE_OWNER } from '../../sandbox/aws/ec2/images.ts';
import { LOGIN_SETTINGS_KEY } from '../../domain/users/login-settings.ts';

export const RESOLVER = '127.65.0.53';
export const bucket = 'pipeline-store';

/** @param checkout the source of the zone's agents and activities */
export async function startZone(
  { clients },
  temporal,
  defer,
  checkout = join(import.meta.dirname, '../..'),
  options = {},
) {
  const load = (path) => import(join(checkout, path));
  const { createFencingTokenReader, createZoneLockCheckCache } = await load('activities/cloud/fences.ts');
  const { createZoneActivities } = await load('activities/zone.ts');
  const { recordHollowZone } = await load('sandbox/hollow-zone/store.ts');
  const { HollowZone, INSTANCE_IDS } = await load('sandbox/hollow-zone/zone.ts');
  const zone = await HollowZone.make(options);
  defer(() => zone.stop());
  await zone.start();
  const startedAt = new Date().toISOString();
  const state = {
    accountId: ACCOUNT,
    bucket,
    temporalAddress: temporal.address,
    namespace: 'default',
    startedAt,
  };
  const keys = zoneStoreKeysOfMachine(`simulated:${INSTANCE_IDS['border-0']}`);
  const key = generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({
    type: 'pkcs8',
    format: 'pem',
  });
  await writeObjectText(clients, bucket, keys.request('operator'), createSigningRequest(key, 'operator'));
  const readDelivered = async (id) =>
    decryptForMachine(JSON.parse(await readObjectText(clients, bucket, keys.secrets(id))), id, key);
  const permits = createZoneLockCheckCache(createFencingTokenReader(clients.s3, bucket));
  const worker = await Worker.create({
    connection: temporal.nativeConnection,
    taskQueue: zoneQueue(await recordHollowZone(clients.s3, state)),
    activities: createZoneActivities(
      { ...zone.access, readDelivered, backups: { s3: clients.s3, scratch: {} } },
      { consistencyWindowMs: 0, pollMs: 200, permits },
    ),
  });
  const running = worker.run();
  defer(() => (worker.shutdown(), running));
  return zone;
}

function startProcess(env, defer, file, ...args) {
  const timings = { ZONEWRIGHT_POLL_MS: '100', ZONEWRIGHT_CONSISTENCY_WINDOW_MS: '100' };
  const main = join(import.meta.dirname, '../../workers', file);
  const child = spawn(process.execPath, [main, ...args], { env: { ...process.env, ...timings, ...env } });
  defer(() => child.kill('SIGKILL') && once(child, 'exit'));
  let log = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (log += chunk));
  return () => (assert.equal(child.exitCode, null, log), log);
}

async function startControlPlane({ clients }, env, defer) {
  const proxyLog = startProcess(env, defer, 'zone-proxy.ts');
  await untilValue(() => (proxyLog(), readObjectText(clients, bucket, LOGIN_SETTINGS_KEY)), Boolean, 60);
  const workersLog = startProcess(env, defer, 'main.ts', '--host', 'workflows,aws,keeper,pki');
  await untilValue(workersLog, (text) => text.includes('worker ready'), 120);
}

async function serverContext(folder, cloud, temporal) {
  const listener = async () => {
    const address = `127.0.0.1:${await findFreeLocalPort()}`;
    return { address, listen: address };
  };
  const files = ['certFile', 'keyFile', 'caFile', 'caKeyFile'].map((key) => [key, join(folder, key)]);
  return {
    temporal: { address: temporal.address, namespace: 'default' },
    zoneProxy: {
      ...(await listener()),
      users: await listener(),
      checkReachability: false,
      ...Object.fromEntries(files),
    },
    dns: { resolvers: [RESOLVER] },
    aws: cloud.aws,
    sourceImage: `${SOURCE_IMAGE_OWNER}/debian-12-source`,
    store: { bucket },
    environment: { name: 'dev', domain: 'dev.zonewright.test' },
  };
}

/** Temporal, and the AWS emulator with a zone store and its KMS key. */
export async function startServers(defer) {
  const [cloud, temporal] = await Promise.all([startCloud(), realServer()]);
  defer(() => Promise.all([cloud.stop(), temporal.teardown()]));
  await cloud.bucket(bucket);
  const { KeyMetadata } = await cloud.clients.kms.send(new CreateKeyCommand({}));
  await cloud.clients.kms.send(
    new CreateAliasCommand({ AliasName: 'alias/zonewright', TargetKeyId: KeyMetadata.KeyId }),
  );
  return { cloud, temporal };
}

/** bob may do everything. The pipeline may release the service `hello` and the application `shop` in zone03. lead may approve `hello`. */
export async function startTeam(defer, zoneOptions = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-pipeline-'));
  defer(() => rmSync(folder, { recursive: true, force: true }));
  const { cloud, temporal } = await startServers(defer);

  const envs = { server: { ZONEWRIGHT_CONTEXT: 'server' } };
  const envOf = (user) => ({
    ZONEWRIGHT_HOME: join(folder, user),
    ZONEWRIGHT_SANDBOX_HOME: join(folder, 'none'),
    ZONEWRIGHT_CONTEXT: '',
    ZONEWRIGHT_ACTOR: user,
    ...envs[user],
  });
  const run = (user, line) => zonewright(line.split(' '), { env: envOf(user) });
  const good = async (user, line) => {
    const { code, stdout, stderr } = await run(user, line);
    assert.equal(code, 0, `${user}: ${line}\n${stderr}\n${stdout}`);
    return stdout;
  };
  const context = await serverContext(folder, cloud, temporal);
  const contexts = join(folder, 'server/contexts');
  mkdirSync(contexts, { recursive: true });
  writeFileSync(join(contexts, 'server.yaml'), JSON.stringify(context));

  const account = { ...ADMIN, region: REGION, accountId: ACCOUNT, awsEndpoint: cloud.front.url };
  const bob = await createColleague(account, await good('server', 'aws policy --for user'));
  const lead = await createColleague(
    account,
    await good('server', 'aws policy --for pipeline --zone zone03'),
    'lead',
  );
  const pipeline = await createPipeline(account, {
    policy: await good('server', 'aws policy --for pipeline --zone zone03'),
    trust: await good('server', 'aws policy --for pipeline --github acme/hello'),
  });
  Object.assign(envs, {
    bob: bob.env,
    lead: lead.env,
    push: await pipeline.env('push'),
    pull_request: await pipeline.env('pull_request'),
  });
  const rules = pipelineApprovals(['bob'], 'zone03').rules.map((rule) =>
    rule.services ? { ...rule, applications: ['shop'] } : rule,
  );
  rules.push({
    who: ['pipeline'],
    start: ['*'],
    approve: ['*'],
    zones: ['zone03'],
    applications: ['chart'],
    imagesOnly: true,
  });
  rules.push({ who: ['lead'], approve: ['*'], services: ['hello'] });
  const people = { ...bob.people, lead: { ...lead.people.lead, may: 'view' }, ...pipeline.people };
  writeFileSync(join(contexts, 'server.yaml'), JSON.stringify({ ...context, people, approvals: { rules } }));
  await startControlPlane(cloud, envOf('server'), defer);
  const zone = await startZone(cloud, temporal, defer, undefined, zoneOptions);
  return { folder, cloud, temporal, zone, pipeline, envs, envOf, run, good };
}
