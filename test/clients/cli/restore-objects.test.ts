/**
 * Runs `etcd restore --namespace` from the CLI to the API server, without machines. Temporal, etcd, the API servers and
 * all activities are real, Secrets are encrypted, and the workers and borders have their real IAM policies.
 */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { CreateRoleCommand, PutRolePolicyCommand } from '@aws-sdk/client-iam';
import { Worker } from '@temporalio/worker';
import { stringify } from 'yaml';
import { createAwsClients, type WorkerAwsClients } from '../../../activities/cloud/aws/clients.ts';
import { createFencingTokenReader, createZoneLockCheckCache } from '../../../activities/cloud/fences.ts';
import { connectKubernetes } from '../../../activities/cloud/kubernetes/client.ts';
import { listObjectVersions, putObject, readObject } from '../../../activities/cloud/store/objects.ts';
import { authorityHandler } from '../../../activities/pki/authority-handler.ts';
import { loadCaKeyPair } from '../../../activities/pki/authority-store.ts';
import { encryptionConfigurationFor } from '../../../activities/pki/secrets-encryption.ts';
import { createZoneActivities } from '../../../activities/zone.ts';
import { createSigningRequest, generateKey } from '../../../agents/host/key-pairs.ts';
import { awsConnectionOf } from '../../../connections/roles.ts';
import { zoneStoreKeysOfMachine } from '../../../domain/machine-config.ts';
import { borrowedBackupsPrefix } from '../../../domain/objects/source.ts';
import { zoneQueue } from '../../../domain/queues.ts';
import { ZONEWRIGHT_VERSION } from '../../../domain/release.ts';
import {
  manifestKey,
  type ManifestEntry,
  type ZoneManifest,
} from '../../../domain/zone/state/zone-manifest.ts';
import { iamRoleStep } from '../../../domain/zone/steps/access-steps.ts';
import { adminArn } from '../../../sandbox/aws/iam/identity.ts';
import { createIamRolesForTemporalWorkers, workerRoleArns } from '../../../sandbox/worker-roles.ts';
import { backupKeyReader } from '../../../workers/backup-keys.ts';
import { startApiServer } from '../../activities/api-server-fixture.ts';
import { startCloud, type Cloud } from '../../activities/emulator.ts';
import { startEtcd } from '../../activities/etcd-fixture.ts';
import { handlerRunner, SETTINGS, uniqueOwner } from '../../activities/run-handler.ts';
import { activeZone, planOf, zoneFacts } from '../../domain/zone-fixtures.ts';
import { ACCOUNT, ADMIN, REGION } from '../../sandbox/aws-proxy-fixture.ts';
import { startWorker } from '../../workers/worker.ts';
import { realServer } from '../../workflows/toy-runtime.ts';
import { runWithEnv } from './in-process.ts';

const { bucket } = zoneFacts();
const place = { region: REGION, accountId: ACCOUNT, bucket };
const { signal } = new AbortController();
const PASSWORD = 'correct-horse-battery';
const PRICE = 'twelve-euros';
const namespace = 'shop';
const home = mkdtempSync(join(tmpdir(), 'zonewright-objects-'));
const env = {
  ZONEWRIGHT_HOME: home,
  ZONEWRIGHT_SANDBOX_HOME: join(home, 'sandbox'),
  ZONEWRIGHT_CONTEXT: 'cloud',
  AWS_ACCESS_KEY_ID: ADMIN.accessKeyId,
  AWS_SECRET_ACCESS_KEY: ADMIN.secretAccessKey,
};

let cloud: Cloud;
let temporal: Awaited<ReturnType<typeof realServer>>;
let source: Awaited<ReturnType<typeof startZone>>;
let target: typeof source;
const stops: (() => unknown)[] = [];

const read = async (key: string) => (await readObject(cloud.clients.s3, { bucket, key }, signal))?.text;
const put = (key: string, text: string) =>
  putObject(cloud.clients.s3, { bucket, key }, text, undefined, { signal });

function clientsOfRole(arn: string): WorkerAwsClients {
  const aws = { ...cloud.aws, roles: { aws: arn } };
  const clients = createAwsClients({ ...awsConnectionOf({ aws }, 'aws'), requestTimeoutMs: 60_000 });
  stops.push(() => Object.values(clients).map((client) => client.destroy()));
  return clients;
}

async function startBorderWorker(zone: string, activities: object): Promise<void> {
  const connection = temporal.nativeConnection;
  const worker = await Worker.create({ connection, taskQueue: zoneQueue(zone), activities });
  const running = worker.run();
  stops.push(() => (worker.shutdown(), running));
}

/** Creates a role with the policy that a new zone gives its borders. */
async function createBorderRole(zone: number): Promise<string> {
  const { iam } = cloud.clients;
  const RoleName = `border-${zone}`;
  const policy = (Statement: unknown) => JSON.stringify({ Version: '2012-10-17', Statement });
  const trust = { Effect: 'Allow', Principal: { AWS: adminArn(ACCOUNT) }, Action: 'sts:AssumeRole' };
  const { Role } = await iam.send(
    new CreateRoleCommand({ RoleName, AssumeRolePolicyDocument: policy([trust]) }),
  );
  const step = planOf({ zone }).steps.find((one) => one.step === iamRoleStep('border')) ?? assert.fail();
  const PolicyDocument = policy((step.plan as { statements: unknown }).statements);
  await iam.send(new PutRolePolicyCommand({ RoleName, PolicyName: 'zone', PolicyDocument }));
  return Role?.Arn ?? '';
}

/** Starts a zone's etcd, API server and border worker, and stores its manifest and its encryption key. */
async function startZone(number: number) {
  const planned = activeZone({ zone: number }, new Date().toISOString());
  const { zone, domain } = planned;
  const keyPlan = { bucket, prefix: `zones/${zone}/pki`, zone: domain, profile: 'secrets-encryption' };
  const keyStep = { owner: uniqueOwner('pki/secrets-encryption'), plan: keyPlan };
  const ref = await handlerRunner('authority', authorityHandler(cloud.clients, { bucket })).create(keyStep);
  const etcd = await startEtcd();
  stops.push(() => etcd.stop());
  const { keyPem } = await loadCaKeyPair(cloud.clients, keyPlan, signal);
  const server = await startApiServer(etcd, encryptionConfigurationFor(keyPem));
  stops.push(() => server.stop());

  const machine = {
    bucket,
    authorities: keyPlan.prefix,
    roleId: 'AROA1',
    instanceId: `i-${number}`,
    role: 'border',
    facts: {},
  };
  const keys = zoneStoreKeysOfMachine(`${machine.roleId}:${machine.instanceId}`);
  const machineKey = await generateKey();
  const keyFile = join(etcd.folder, 'operator.key');
  writeFileSync(keyFile, machineKey);
  await put(keys.request('operator'), createSigningRequest(machineKey, 'operator'));
  const made: ManifestEntry[] = [
    ...planned.made.filter(({ kind }) => kind !== 'authority' && kind !== 'machine-certificates'),
    { step: keyStep.owner.step, kind: 'authority', ...keyStep, ref },
    {
      step: 'machines/border-0/certificates',
      kind: 'machine-certificates',
      owner: keyStep.owner,
      plan: machine,
      ref: { id: keys.certificates },
    },
  ];
  const manifest = { ...planned, made };
  const report = (release: string) => put(keys.phase, JSON.stringify({ software: { release, agents: [] } }));
  await report(ZONEWRIGHT_VERSION);
  const store = (changes: Partial<ZoneManifest> = {}) =>
    put(manifestKey(zone), JSON.stringify({ ...manifest, ...changes }));
  await store();

  const { s3 } = clientsOfRole(await createBorderRole(number));
  const apiServer = {
    path: server.path,
    readKey: backupKeyReader(async () => ({ keys, get: read }), keyFile),
  };
  const access = {
    kubernetes: server.access,
    etcd: etcd.access,
    discovery: etcd.access,
    backups: { s3, scratch: etcd.scratch, apiServer },
  };
  const permits = createZoneLockCheckCache(createFencingTokenReader(s3, bucket));
  await startBorderWorker(zone, createZoneActivities(access, { ...SETTINGS, permits }));
  return {
    ...connectKubernetes(server.access, signal),
    manifest,
    store,
    report,
    scratch: etcd.scratch.folder,
  };
}

before(async () => {
  [cloud, temporal] = await Promise.all([startCloud(), realServer()]);
  await cloud.bucket(bucket);
  await createIamRolesForTemporalWorkers(
    { region: REGION, endpoint: cloud.front.url, credentials: ADMIN },
    place,
  );
  const context = {
    temporal: { address: temporal.address, namespace: 'default' },
    aws: { region: REGION, endpoint: cloud.front.url, roles: workerRoleArns(place) },
    store: { bucket },
    environment: { name: 'prod', domain: 'prod.example.com' },
  };
  mkdirSync(join(home, 'contexts'));
  writeFileSync(join(home, 'contexts/cloud.yaml'), stringify(context));
  stops.push((await startWorker([], env)).stop);
  source = await startZone(3);
  target = await startZone(4);
});
after(async () => {
  for (const stop of stops.toReversed()) await stop();
  await Promise.all([cloud?.stop(), temporal?.teardown()]);
  rmSync(home, { recursive: true, force: true });
});

const run = (command: string) => runWithEnv(env, ...command.split(' '));

async function succeeds(command: string): Promise<string> {
  const { code, stdout, stderr } = await run(command);
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

async function valuesIn({ core }: typeof source): Promise<readonly unknown[]> {
  const { data: prices } = await core.readNamespacedConfigMap({ namespace, name: 'prices' });
  const { data: secret } = await core.readNamespacedSecret({ namespace, name: 'db' });
  return [prices?.['value'], atob(secret?.['value'] ?? '')];
}

async function assertHistoryHasNoContent(workflowId: string): Promise<void> {
  const history = await temporal.client.workflow.getHandle(workflowId).fetchHistory();
  const text = JSON.stringify(history, (key, value: unknown) =>
    key === 'data' && typeof value === 'string' ? atob(value) : value,
  );
  assert.match(text, /Secret shop\/db/);
  for (const form of [PASSWORD, btoa(PASSWORD), PRICE]) assert.ok(!text.includes(form), form);
}

let backup: string;

test('a namespace is restored, and the safety backup brings back what was overwritten', async () => {
  const { core } = source;
  await core.createNamespace({ body: { metadata: { name: namespace } } });
  await core.createNamespacedConfigMap({
    namespace,
    body: { metadata: { name: 'prices' }, data: { value: PRICE } },
  });
  await core.createNamespacedSecret({
    namespace,
    body: { metadata: { name: 'db' }, stringData: { value: PASSWORD } },
  });
  ({ backup } = JSON.parse(await succeeds('etcd backup zone03 --json')).result as { backup: string });
  await core.deleteNamespacedSecret({ namespace, name: 'db' });
  await core.patchNamespacedConfigMap({ namespace, name: 'prices', body: { data: { value: 'free' } } });

  const { code, stdout, stderr } = await run('etcd restore zone03 latest --namespace shop --yes');

  assert.equal(code, 0, stderr + stdout);
  assert.match(stderr + stdout, /^create +1\n +Secret shop\/db\noverwrite 1\n +ConfigMap shop\/prices\n/m);
  assert.deepEqual(await valuesIn(source), [PRICE, PASSWORD]);
  await assertHistoryHasNoContent('restore-objects-zone03');
  const [, wayBack = ''] = /overwritten: zonewright (.*)/.exec(stdout) ?? assert.fail(stdout);
  await succeeds(`${wayBack} --yes`);
  assert.deepEqual(await valuesIn(source), ['free', PASSWORD]);
});

test('the backup of a destroyed zone is restored into another, and no copy of it stays', async () => {
  await source.store({ state: 'destroyed', made: [] });
  await put(`${borrowedBackupsPrefix('zone04')}other/copy.db`, 'in use by another workflow');

  await succeeds(`etcd restore zone04 ${backup} --from-zone zone03 --all-namespaces --yes`);

  assert.deepEqual(await valuesIn(target), [PRICE, PASSWORD]);
  await assertHistoryHasNoContent('restore-objects-zone04');

  const left = await listObjectVersions(cloud.clients.s3, bucket, 'zones/zone04/backups/', signal);
  assert.deepEqual(
    left.map(({ key }) => key),
    ['zones/zone04/backups/.borrowed/other/copy.db'],
  );
  assert.deepEqual(JSON.parse(await succeeds('etcd backups zone04 --json')).backups, []);
  assert.deepEqual(readdirSync(target.scratch), []);
});

test('bad requests are refused before an operation starts', async () => {
  const refused = async (options: string, exitCode: number, message: RegExp): Promise<void> => {
    const { code, stderr } = await run(`etcd restore zone04 ${backup} --from-zone zone03 ${options}`);
    assert.match(stderr, message);
    assert.equal(code, exitCode);
  };
  await refused('--yes', 2, /either --namespace or --all-namespaces/);
  await refused('--namespace Shop --yes', 2, /--namespace.*"Shop"/s);
  await refused('--namespace shpo --yes', 3, /"shpo": the backup has only default, .*, shop/);
  await target.report('0.2.0');
  await refused('--namespace shop --yes', 3, /has border-0 \(0\.2\.0\).*"zonewright migrate zone04"/);
  await target.report(ZONEWRIGHT_VERSION);
  const { spec } = target.manifest;
  await target.store({ spec: { ...spec, kubernetes: { ...spec.kubernetes, version: '1.35.0' } } });
  await refused('--namespace shop --yes', 3, /Kubernetes 1\.36\.3, which is newer than the zone's 1\.35\.0/);
  assert.equal(
    (await listObjectVersions(cloud.clients.s3, bucket, 'zones/zone04/backups/', signal)).length,
    1,
  );
});
