/**
 * Starts operations from hand-written inputs with the `temporal` CLI. The product's worker runs under its IAM roles,
 * against a real Temporal server and the AWS emulator. The zone has no border, so operations stop where they need one.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { promisify } from 'node:util';
import { ListObjectsV2Command, PutObjectCommand } from '@aws-sdk/client-s3';
import { WorkflowFailedError, type ApplicationFailure } from '@temporalio/client';
import type { TestWorkflowEnvironment } from '@temporalio/testing';
import { parse as parseYaml } from 'yaml';
import { findOperationRecord } from '../../clients/runs/records.ts';
import type { Explanation } from '../../domain/explain.ts';
import { zoneQueue } from '../../domain/queues.ts';
import { emptyServicesRecord, servicesRecordKey } from '../../domain/services/state/record.ts';
import { planUpdate } from '../../domain/plans/zone/update.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { createIamRolesForTemporalWorkers, workerRoleArns } from '../../sandbox/worker-roles.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { startCloud, type Cloud } from '../activities/emulator.ts';
import { runWithEnv } from '../clients/cli/in-process.ts';
import { servicesOf, withServices } from '../workflows/decisions/running-services.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { ACCOUNT, REGION } from '../sandbox/aws-proxy-fixture.ts';
import { realServer } from '../workflows/toy-runtime.ts';
import { startWorker, type RunningWorker } from './worker.ts';
import { untilValue } from '../waiting.ts';

const place = { region: REGION, accountId: ACCOUNT, bucket: 'zone-store' };
const folder = mkdtempSync(join(tmpdir(), 'zonewright-inputs-'));
const env = {
  ZONEWRIGHT_HOME: folder,
  ZONEWRIGHT_CONTEXT: 'test',
  ZONEWRIGHT_SANDBOX_HOME: join(folder, 'none'),
};
const zone = 'zone03';
const roll = { zone, service: 'web', image: 'example.com/web:2' };

let cloud: Cloud;
let server: TestWorkflowEnvironment;
const workers: RunningWorker[] = [];

before(async () => {
  [cloud, server] = await Promise.all([startCloud(), realServer()]);
  await cloud.bucket(place.bucket);
  await createIamRolesForTemporalWorkers(structuredClone(cloud.aws), place);
  const context = {
    temporal: { address: server.address, namespace: 'default', fromMachines: '127.0.0.1:1' },
    aws: { ...cloud.aws, roles: workerRoleArns(place) },
    store: { bucket: place.bucket },
    environment: { name: 'prod', domain: 'prod.example.com' },
    // No name server listens here; planning does not need one.
    dns: { resolvers: ['127.0.0.1'] },
  };
  mkdirSync(join(folder, 'contexts'));
  writeFileSync(join(folder, 'contexts/test.yaml'), JSON.stringify(context));
  await storeZone({ web: 'example.com/web:1' });
  workers.push(await startWorker(['--host', 'workflows,keeper'], env));
});
after(async () => {
  for (const worker of workers) worker.signal('SIGKILL');
  await Promise.all([cloud.stop(), server.teardown()]);
  rmSync(folder, { recursive: true, force: true });
});

const put = (Key: string, content: unknown) =>
  cloud.clients.s3.send(new PutObjectCommand({ Bucket: place.bucket, Key, Body: JSON.stringify(content) }));

/** Stores an active zone that runs these services. */
async function storeZone(images: Record<string, string>): Promise<void> {
  const { manifest = assert.fail(), services } = withServices(activeZone(), servicesOf(images));
  await put(manifestKey(zone), manifest);
  await put(servicesRecordKey(zone), {
    ...emptyServicesRecord(zone, manifest.createdAt, manifest.createdAt),
    services,
  });
}

/** The keys in the zone store, except for the operations' own plans and records. */
async function storedKeys(): Promise<string[]> {
  const { Contents = [] } = await cloud.clients.s3.send(new ListObjectsV2Command({ Bucket: place.bucket }));
  return Contents.map(({ Key = '' }) => Key).filter((key) => !key.startsWith('operations/'));
}

async function temporal(...args: string[]): Promise<string> {
  const all = ['workflow', ...args, '--address', server.address, '--output', 'json'];
  return (await promisify(execFile)(await obtainToolByName('temporal'), all)).stdout;
}

/** Starts a workflow and returns its id, which is random unless `more` sets it. */
async function start(type: string, input: object, ...more: string[]): Promise<string> {
  const args = ['--type', type, '--task-queue', 'zonewright', '--input', JSON.stringify(input), ...more];
  return (JSON.parse(await temporal('start', ...args)) as { workflowId: string }).workflowId;
}

const signal = (id: string, name: string) => temporal('signal', '--workflow-id', id, '--name', name);
const handle = (id: string) => server.client.workflow.getHandle(id);
const cli = (...args: string[]) => runWithEnv(env, ...args);

/** Waits for a status, and fails at once if the operation ends first. */
const explained = (id: string, holds: (status: Explanation) => boolean): Promise<Explanation> =>
  untilValue(async () => {
    const status = await handle(id).query<Explanation>('explain');
    if (status.state === 'failed') assert.fail((await failureOf(id)).message);
    return status;
  }, holds);
const asked = (id: string) => explained(id, ({ question }) => question !== undefined);

async function failureOf(id: string): Promise<ApplicationFailure> {
  const outcome: unknown = await handle(id)
    .result()
    .catch((error: unknown) => error);
  assert.ok(outcome instanceof WorkflowFailedError, JSON.stringify(outcome));
  return outcome.cause as ApplicationFailure;
}

async function reject(id: string): Promise<void> {
  await signal(id, 'reject');
  assert.equal((await failureOf(id)).type, 'Declined');
}

/** Waits until the operation's own steps have begun and need the zone's border. */
const reachesBorder = (id: string) =>
  untilValue(
    async () => JSON.stringify(await handle(id).fetchHistory()),
    (history) => history.includes(zoneQueue(zone)),
  );

test('queries, signals and "op list" work before the input is completed, and a pause holds back every write', async () => {
  const id = await start('EtcdBackupRestore', { zone, keepDaily: 21 });
  const waiting = await explained(id, ({ waits }) => waits.length > 0);
  assert.deepEqual([waiting.actor, waiting.zone, waiting.verified ?? false], ['anonymous', zone, false]);
  assert.match(waiting.headline, /to check the input/);
  await signal(id, 'pause');
  await untilValue(
    () => cli('op', 'list', '--zone', zone),
    ({ stdout }) => stdout.includes(id) && stdout.includes('paused'),
  );

  const before = await storedKeys();
  workers.push(await startWorker(['--host', 'aws'], env));
  await explained(id, ({ waits }) => waits.length === 0);
  assert.deepEqual(await storedKeys(), before);
  await signal(id, 'resume');
  await reachesBorder(id);
  assert.match((await cli('etcd', 'backups', zone)).stdout, /daily 21/);

  const twin = await cli('etcd', 'backup', zone, '--detach');
  assert.equal(twin.code, 3, twin.stderr);
  assert.match(twin.stderr, new RegExp(`already running as "${id}"`));
  await handle(id).terminate();
});

test("a refused input fails the workflow with the CLI's error", async () => {
  const cases = [
    ['EtcdBackupRestore', { zone: 'zone09' }, ['etcd', 'backup', 'zone09']],
    ['RollingServiceUpdate', { ...roll, service: 'wbe' }, ['service', 'roll', zone, 'wbe', '--image', 'a:1']],
    ['NodeRemove', { zone, node: 'worker-9' }, ['node', 'remove', zone, 'worker-9']],
    ['EtcdRestore', { zone, backup: 'latest' }, ['etcd', 'restore', zone, 'latest']],
  ] as const;
  for (const [type, input, command] of cases) {
    const { message } = await failureOf(await start(type, input));
    const { stderr } = await cli(...command, '--plan');
    assert.equal(`error: ${message.replace(' (nothing was created)', '')}\n`, stderr);
  }
  const misspelt = await failureOf(await start('DestroyZone', { zoen: zone }));
  assert.equal(misspelt.type, 'InvalidInput');
  assert.match(misspelt.message, /^Cannot use the input of DestroyZone[^]*did you mean "zone"/);
  const badId = await failureOf(await start('CheckDrift', { zone }, '--workflow-id', 'a/b'));
  assert.match(badId.message, /^Cannot use the workflow id/);
});

test("a roll shows the CLI's plan, excludes a second roll, and runs once it is approved", async () => {
  const id = await start('RollingServiceUpdate', {
    ...roll,
    zone: 'zone03.prod.example.com',
    actor: 'alice',
  });
  const { plan = '', question, actor, zone: named } = await asked(id);
  const command = ['service', 'roll', zone, 'web', '--image', roll.image, '--plan'];
  const { stdout, document } = await cli(...command);
  assert.deepEqual([actor, named], ['alice', zone]);
  assert.ok(stdout.length > 0 && plan.trimEnd().endsWith(stdout.trimEnd()), plan);
  assert.ok(question?.text.includes((document as unknown as { hash: string }).hash.slice(0, 12)));
  const metadata = await handle(id).query<{ currentDetails: string }>('__temporal_workflow_metadata');
  for (const line of plan.split('\n')) assert.ok(metadata.currentDetails.includes(line), line);
  assert.match((await cli('op', 'explain', id)).stdout, /example\.com\/web:2/);

  await untilValue(
    () => cli(...command, '--queue'),
    (queued) => queued.stdout.includes(`once ${id} has ended`),
  );
  const second = await failureOf(await start('RollingServiceUpdate', roll));
  assert.equal(second.type, 'Conflict');
  assert.match(second.message, new RegExp(`already running as "${id}"`));

  await signal(id, 'approve');
  await reachesBorder(id);
  await signal(id, 'abort');
  assert.equal((await failureOf(id)).type, 'Aborted');
});

test("an operation that has the CLI's workflow id is not its own duplicate", async () => {
  const id = await start(
    'RollingServiceUpdate',
    { ...roll, queue: true },
    '--workflow-id',
    'roll-zone03-web',
  );
  assert.doesNotMatch((await asked(id)).plan ?? assert.fail(), /has ended/);
  await reject(id);
});

test('services are uploaded only after the approval, and only if the plan still holds', async () => {
  const services = { api: { containers: [{ name: 'api', image: 'example.com/api:1', port: 80 }] } };
  const before = await storedKeys();
  const rejected = await start('ApplyServices', { services });
  await asked(rejected);
  await reject(rejected);

  const outdated = await start('ApplyServices', { services, prune: true });
  await asked(outdated);
  await storeZone({ web: 'example.com/web:1', db: 'example.com/db:1' });
  await signal(outdated, 'approve');
  assert.match((await failureOf(outdated)).message, /Cannot run the plan: it has changed/);
  assert.deepEqual(await storedKeys(), before);

  const approved = await start('ApplyServices', { services });
  await asked(approved);
  await signal(approved, 'approve');
  await reachesBorder(approved);
  assert.equal(
    (await storedKeys()).filter((key) => !before.includes(key) && key.includes('services')).length,
    1,
  );
  await signal(approved, 'abort');
  await failureOf(approved);
});

test('an open apply refuses only another apply of the same service', async () => {
  const apply = (name) =>
    start('ApplyServices', {
      services: { [name]: { containers: [{ name, image: 'example.com/a:1', port: 80 }] } },
    });
  const first = await apply('one');
  await asked(first);
  const second = await apply('two');
  await asked(second);
  assert.match((await failureOf(await apply('one'))).message, /already running/);
  for (const id of [first, second]) await reject(id);
});

test('an operation with nothing to do completes without asking, and leaves a record', async () => {
  const id = await start('ApplyServices', { zone, services: {}, reason: 'a check' });
  assert.partialDeepStrictEqual(JSON.parse(await temporal('result', '--workflow-id', id)), {
    result: { zone, left: ['web'] },
  });
  const explanation: unknown = JSON.parse(await temporal('query', '--workflow-id', id, '--name', 'explain'));
  assert.partialDeepStrictEqual(explanation, { queryResult: [{ state: 'done', zone }] });
  const record = await findOperationRecord(cloud.clients, place.bucket, id);
  assert.partialDeepStrictEqual(record, {
    outcome: 'done',
    input: { actor: 'anonymous', reason: 'a check' },
  });
});

test("an inline zone file is checked with the worker's IAM role, and the approved plan is the one that runs", async () => {
  const example = parseYaml(
    readFileSync(join(import.meta.dirname, '../../examples/zone.yaml'), 'utf8'),
  ) as object;
  const environment = { name: 'prod', domain: 'prod.example.com', index: 0 };
  const spec = { ...example, environment, zone: 'zone04', image: { id: cloud.front.sourceImageId } };
  const id = await start('CreateZone', { spec });
  const { plan, zone: named } = await asked(id);
  assert.equal(named, 'zone04');
  // The quota check is skipped if the role may not make it.
  assert.match(plan ?? '', /VPCs \d+ of \d+/);
  await signal(id, 'approve');
  await untilValue(storedKeys, (keys) => keys.includes(manifestKey('zone04')));
  await handle(id).terminate();
});

test("a full input gets the client's safety checks once its zone is locked", async () => {
  const { manifest } = activeZone({ resources: [{ name: 'ebs', path: 'ebs.yaml', role: 'ebs-csi' }] });
  const { environment, imageId, spec } = manifest;
  const Body = JSON.stringify(manifest);
  await cloud.clients.s3.send(new PutObjectCommand({ Bucket: place.bucket, Key: manifestKey(zone), Body }));
  const input = {
    environment,
    zone,
    bucket: place.bucket,
    imageId,
    spec: { ...spec, resources: undefined },
    resources: { apply: [], former: [], added: [], rendered: [] },
  };
  const { hash } = planUpdate(manifest, input, nodeUserData);
  const id = await start('UpdateZone', { ...input, actor: 'alice', approvedPlan: hash });
  assert.match(
    (await failureOf(id)).message,
    /nothing was created.*"role: ebs-csi" while the cluster has PersistentVolumes/s,
  );
});
