/** The upgrade rule, with toy workflows as two releases on a real Temporal server. Each test builds on those before it. */
import type { WorkflowHandle, WorkflowOptions } from '@temporalio/client';
import { Worker } from '@temporalio/worker';
import assert from 'node:assert/strict';
import { after, test, type TestContext } from 'node:test';
import { requireLastHealthy } from '../../clients/control-plane/deploy.ts';
import {
  currentWorkerVersion,
  releaseOfWorkerVersion,
  releaseToReplace,
  setCurrentWorkerVersion,
  workerVersions,
} from '../../connections/deployments.ts';
import { canOperationBeQueried, pinnedVersionOf } from '../../connections/pollers.ts';
import { contextSchema } from '../../domain/context.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { isSameRelease, PREVIOUS_RELEASE, ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import { upgradeRefusal, waitForUpgradeRule } from '../../planning/runs/upgrade-rule.ts';
import { createWorkers } from '../../workers/host.ts';
import {
  maintainWorkerVersion,
  pinnedDeploymentOptions,
  registerTemporalWorkerVersion,
  workflowBundleVersion,
} from '../../workers/version.ts';
import { createTestUser, useTemporal, zonewright } from '../clients/cli/cli.ts';
import { startTemporal } from '../temporal-server.ts';
import { untilValue } from '../waiting.ts';
import { silenceSdkLogs } from '../workflows/sdk-logs.ts';
import { toyBundle } from '../workflows/toy-bundle.ts';

silenceSdkLogs();
const oldBundle = await toyBundle('test/workflows/toys-release-old.ts');
const newBundle = await toyBundle('test/workflows/toys-release-new.ts');
const OLD = `${PREVIOUS_RELEASE}-0123456789ab`;
const NEW = workflowBundleVersion(newBundle);
const taskQueue = TASK_QUEUES.workflows;

const extraArgs = [
  // Temporal lists a stopped worker for minutes by default.
  '--dynamic-config-value=matching.PollerHistoryTTL="5s"',
  '--dynamic-config-value=matching.longPollExpirationInterval="2s"',
  ...Object.values(SEARCH_ATTRIBUTES).map((name) => `--search-attribute=${name}=Keyword`),
];
const env = await startTemporal({ extraArgs });
const { client } = env;
/** No test calls AWS. */
const context = {
  name: 'prod',
  ...contextSchema.parse({
    temporal: { address: env.address, namespace: 'default' },
    aws: { region: 'us-east-1', endpoint: 'http://127.0.0.1:1' },
    store: { bucket: 'store' },
    environment: { name: 'prod', domain: 'prod.example.com' },
  }),
};
const ended = new AbortController();
const stops = new Set<() => Promise<void>>();
after(async () => {
  ended.abort();
  await Promise.all([...stops].map((stop) => stop()));
  await env.teardown();
});

function run(worker: Worker, close = async () => {}): () => Promise<void> {
  const running = worker.run();
  const stop = async (): Promise<void> => {
    stops.delete(stop);
    worker.shutdown();
    await running.finally(close);
  };
  stops.add(stop);
  return stop;
}

const startWorker = async (version: string) =>
  run(
    await Worker.create({
      connection: env.nativeConnection,
      taskQueue,
      workflowBundle: version === OLD ? oldBundle : newBundle,
      workerDeploymentOptions: pinnedDeploymentOptions(version),
    }),
  );

const runOf = (id: string) => client.workflow.getHandle(id).describe();
const ranOn = async (id: string) =>
  (await runOf(id)).raw.workflowExecutionInfo?.versioningInfo?.deploymentVersion?.buildId;

async function waitUntilBegun(id: string): Promise<void> {
  await untilValue(() => ranOn(id), Boolean);
  const query = `WorkflowId = '${id}' AND ExecutionStatus = 'Running' AND TemporalWorkerDeploymentVersion IS NOT NULL`;
  await untilValue(
    () => client.workflow.count(query),
    ({ count }) => count === 1,
  );
}

async function begin(type: string, workflowId: string, options: Partial<WorkflowOptions> = {}) {
  await client.workflow.start(type, { ...options, workflowId, taskQueue });
  await waitUntilBegun(workflowId);
  return client.workflow.getHandle(workflowId);
}

const endOf = (handle: WorkflowHandle) => handle.signal('go-on').then(() => handle.result());
const asking = (actor: string, ...choices: string[]) => ({
  memo: { explain: { actor, question: { choices } } },
});
const refusal = () => upgradeRefusal({ from: PREVIOUS_RELEASE, to: ZONEWRIGHT_VERSION, client });
const listedIn = (text = '') => [...text.matchAll(/^ +- (\S+) /gm)].map(([, id]) => id);

function cli(t: TestContext, ...args: string[]) {
  const user = createTestUser(t);
  useTemporal(user.env, env.address);
  return zonewright(args, { env: user.env });
}

const schedule = client.schedule.getHandle('backup-zone03');
const scheduledRuns = async () =>
  (await schedule.describe()).info.recentActions.map(({ action }) => action.workflow);
const ENDLESS = ['ZoneKeeper', 'ZoneWatch', 'PoolWatch', 'SpotWatch'];
let stopOld: () => Promise<void>;

test('a version names its release, and the fixes of a release belong to it', () => {
  assert.equal(releaseOfWorkerVersion(NEW), ZONEWRIGHT_VERSION);
  assert.equal(releaseOfWorkerVersion('0123456789ab'), '0.7.0');
  assert.ok(isSameRelease('0.8.0', '0.8.12'));
  assert.ok(!isSameRelease('0.8.0', '0.80.0'));
});

test('an upgrade may not skip a release', async () => {
  const planFor = (release: string) => () => requireLastHealthy({ lastHealthy: { release } }, 'upgrade');
  assert.throws(planFor('0.6.0'), /it runs zonewright 0\.6\.0/);
  assert.doesNotThrow(planFor(PREVIOUS_RELEASE));
  assert.match(
    (await upgradeRefusal({ from: '0.6.0', to: ZONEWRIGHT_VERSION })) ?? '',
    /one release at a time/,
  );
});

test('the first release in a namespace replaces no other', async () => {
  assert.equal(await releaseToReplace(client, true), undefined);
});

test('the lock manager, the watches, and what they or a schedule start again do not hold up an upgrade', async () => {
  stopOld = await startWorker(OLD);
  await registerTemporalWorkerVersion(client, OLD);
  for (const type of ENDLESS) await begin(type, type);
  await begin('CheckDrift', 'drift');
  await begin('NodeReplace', 'question', asking('watch:zone03', 'approve', 'reject'));
  await client.schedule.create({
    scheduleId: schedule.scheduleId,
    spec: {},
    action: { type: 'startWorkflow', workflowType: 'EtcdBackupRestore', taskQueue },
    state: { triggerImmediately: true },
  });
  const [backup] = await untilValue(scheduledRuns, (runs) => runs.length === 1);
  await waitUntilBegun(backup.workflowId);
  await client.workflow.start('TeamWorkflow', { workflowId: 'parent', taskQueue: 'team' });
  assert.equal(await releaseToReplace(client, false), PREVIOUS_RELEASE);
  assert.equal(await refusal(), undefined);
});

test('any other open operation does, and is listed', async () => {
  const open = [
    await begin('EtcdBackupRestore', 'manual-backup'),
    await begin('NodeReplace', 'repair'),
    await begin('NodeReplace', 'repair-that-failed', asking('watch:zone03', 'retry', 'keep')),
    await begin('NodeReplace', 'unapproved', asking('alice', 'approve', 'reject')),
  ];
  assert.deepEqual(
    listedIn(await refusal()),
    open.map(({ workflowId }) => workflowId),
  );
  await Promise.all(open.map(endOf));
});

test('a workflows worker waits for the open operation, and then for an aws worker of its release', async (t) => {
  const roll = await begin('ToyOperation', 'roll');
  const reports: string[] = [];
  const waiting = waitForUpgradeRule({
    context,
    client,
    takesOver: false,
    checksMachines: false,
    report: (reason) => reports.push(reason),
    signal: ended.signal,
    checkMs: 200,
  });
  await untilValue(() => reports[0]);
  assert.deepEqual(listedIn(reports[0]), ['roll']);
  const refused = await cli(t, 'op', 'abort', 'roll', '--terminate', '--yes');
  assert.match(refused.stderr, /a Temporal worker can still roll it back/);
  assert.equal(await endOf(roll), 'old');
  await untilValue(() => reports.find((one) => one.startsWith('Waiting for an "aws" worker')));

  const connect = async () => client;
  const { workers, connection } = await createWorkers({
    context,
    hosts: ['aws'],
    bundle: newBundle,
    connect,
  });
  run(workers[0], () => connection.close());
  await waiting;
  assert.equal(await currentWorkerVersion(client), OLD);
});

test('after a crash right after the switch, the next start resets the lock manager and the watches', async () => {
  // This operation has started after the last check.
  const late = await begin('ToyOperation', 'late');
  await stopOld();
  await startWorker(NEW);
  await untilValue(async () => {
    const { versions, conflictToken } = await workerVersions(client);
    return versions.length === 2 && setCurrentWorkerVersion(client, NEW, conflictToken);
  });
  await untilValue(async () => !(await canOperationBeQueried(client, await late.describe())));
  const before = await Promise.all(ENDLESS.map(runOf));

  await registerTemporalWorkerVersion(client, NEW, true);
  const replay = () => ({ workflowBundle: newBundle });
  await maintainWorkerVersion(client, { version: NEW, takesOver: true, replay }, ended.signal);
  for (const { workflowId, runId } of before) {
    assert.notEqual((await runOf(workflowId)).runId, runId);
    await untilValue(async () => (await ranOn(workflowId)) === NEW);
  }
});

test('a scheduled backup that has lost its workers is repeated on the new release, and a question is ended', async () => {
  const [first, second] = await untilValue(scheduledRuns, (runs) => runs.length === 2);
  const interrupted = client.workflow.getHandle(first.workflowId, first.firstExecutionRunId);
  assert.equal((await interrupted.describe()).status.name, 'TERMINATED');
  assert.equal(await endOf(client.workflow.getHandle(second.workflowId)), 'new');
  for (const id of ['drift', 'question']) assert.equal((await runOf(id)).status.name, 'TERMINATED');
});

test('an operation of another release is not moved although it would replay, and a user can terminate it', async (t) => {
  const late = await runOf('late');
  assert.equal(late.status.name, 'RUNNING');
  assert.equal(pinnedVersionOf(late.raw), OLD);
  assert.equal(await releaseToReplace(client, true), undefined, 'it does not hold up a restart');
  const { code, stderr } = await cli(t, 'op', 'abort', 'late', '--terminate', '--yes');
  assert.equal(code, 0, stderr);
  assert.equal((await runOf('late')).status.name, 'TERMINATED');
});

test('a rollback is refused while an operation of the newer release is open', async (t) => {
  ended.abort();
  await startWorker(OLD);
  const roll = await begin('ToyOperation', 'new-roll');
  const refused = await cli(t, 'workers', 'promote', OLD);
  assert.equal(refused.code, 3);
  assert.deepEqual(listedIn(refused.stderr), ['new-roll']);
  assert.equal(await currentWorkerVersion(client), NEW);

  assert.equal(await endOf(roll), 'new');
  const { code, stderr } = await cli(t, 'workers', 'promote', OLD);
  assert.equal(code, 0, stderr);
  for (const id of ENDLESS) assert.equal(await endOf(client.workflow.getHandle(id)), 'old');
});
