/** Operations continue on another worker version of their release, on a real Temporal server with a fake cloud. */
import { Context } from '@temporalio/activity';
import { ApplicationFailure, type WorkflowHandle } from '@temporalio/client';
import { Worker } from '@temporalio/worker';
import assert from 'node:assert/strict';
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { canOperationBeQueried, versionsWithoutWorkers } from '../../connections/pollers.ts';
import { DAY } from '../../domain/durations.ts';
import type { Explanation } from '../../domain/explain.ts';
import type { LockRequest } from '../../domain/lock/leases.ts';
import { LOCK_MANAGER_MESSAGES } from '../../domain/lock/messages.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { TASK_QUEUES, zoneQueue } from '../../domain/queues.ts';
import { workflowBundle } from '../../workers/bundle.ts';
import {
  maintainWorkerVersion,
  pinnedDeploymentOptions,
  registerTemporalWorkerVersion,
  workflowBundleVersion,
} from '../../workers/version.ts';
import { workflowWorkerActivities } from '../../workers/workflow-activities.ts';
import { Cloud, type Script } from '../workflows/decisions/cloud.ts';
import { servicesOf, withServices } from '../workflows/decisions/running-services.ts';
import type { World } from '../workflows/decisions/world.ts';
import { activeZone, withWorkers } from '../workflows/decisions/zones.ts';
import { zoneFacts, zoneSpec } from '../domain/zone-fixtures.ts';
import { untilValue } from '../waiting.ts';
import { toyBundle } from '../workflows/toy-bundle.ts';
import { silenceSdkLogs } from '../workflows/sdk-logs.ts';
import { startTemporal } from '../temporal-server.ts';

silenceSdkLogs();

const extraArgs = [
  // Temporal lists a stopped worker for minutes by default.
  '--dynamic-config-value=matching.PollerHistoryTTL="5s"',
  '--dynamic-config-value=matching.longPollExpirationInterval="2s"',
  ...Object.values(SEARCH_ATTRIBUTES).map((name) => `--search-attribute=${name}=Keyword`),
];
const env = await startTemporal({ extraArgs });
const { client, nativeConnection: connection } = env;
const stops = new Set<() => Promise<void>>();
after(async () => {
  await Promise.all([...stops].map((stop) => stop()));
  await env.teardown();
});

function run(worker: Worker, ended = new AbortController()): () => Promise<void> {
  const running = worker.run();
  const stop = async (): Promise<void> => {
    stops.delete(stop);
    ended.abort();
    worker.shutdown();
    await running;
  };
  stops.add(stop);
  return stop;
}

/** Starts a `workflows` worker as `serve` does, and returns the function that stops it. */
async function serve(
  bundle: { readonly codePath: string },
  { takesOver = true } = {},
): Promise<() => Promise<void>> {
  const version = workflowBundleVersion(bundle);
  const ended = new AbortController();
  const worker = await Worker.create({
    connection,
    taskQueue: TASK_QUEUES.workflows,
    workflowBundle: bundle,
    workerDeploymentOptions: pinnedDeploymentOptions(version),
    ...workflowWorkerActivities(),
  });
  const stop = run(worker, ended);
  await registerTemporalWorkerVersion(client, version, takesOver);
  const replay = () => ({ workflowBundle: bundle });
  await maintainWorkerVersion(client, { version, takesOver, replay }, ended.signal);
  return stop;
}

/** The fake cloud of each operation, by workflow id. Every lock request is granted. */
const clouds = new Map<string, Cloud>();
async function perform(activity: string, input: unknown): Promise<unknown> {
  const { workflowId = '' } = Context.current().info.workflowExecution ?? {};
  if (!activity.startsWith('keeper.')) return clouds.get(workflowId)?.perform(activity, input);
  if (activity !== 'keeper.ask') return undefined;
  const { operation, zone } = input as LockRequest;
  const answer = { kind: 'granted', operation, fence: { zone, epoch: 1, number: 1, operation } };
  await client.workflow.getHandle(workflowId).signal(LOCK_MANAGER_MESSAGES.answer, answer);
  throw ApplicationFailure.create({ type: 'NotYet', message: 'asked', nextRetryDelay: '1 minute' });
}
const names = [...Cloud.activities, 'keeper.ask', 'keeper.release', 'keeper.yield'];
const activities = Object.fromEntries(names.map((name) => [name, (input: unknown) => perform(name, input)]));
for (const taskQueue of [TASK_QUEUES.aws, TASK_QUEUES.pki, TASK_QUEUES.keeper, zoneQueue('zone03')])
  run(await Worker.create({ connection, taskQueue, activities }));

const explain = async (handle: WorkflowHandle): Promise<Partial<Explanation>> =>
  (await handle.describe()).memo?.['explain'] ?? {};
const control = (handle: WorkflowHandle, name: string, args: object = {}): Promise<unknown> =>
  handle.executeUpdate(name, { args: [{ actor: 'bob', reason: 'because', ...args }] });
const waitForQuestion = async (handle: WorkflowHandle, id: RegExp): Promise<string | undefined> =>
  (
    await untilValue(
      () => explain(handle),
      ({ question }) => id.test(question?.id ?? ''),
      60,
    )
  ).question?.id;
const assertAborted = (handle: WorkflowHandle): Promise<void> =>
  assert.rejects(handle.result(), (error: Error) => (error.cause as ApplicationFailure).type === 'Aborted');

async function begin(type: string, workflowId: string, input: object, world: World, script: Script = {}) {
  clouds.set(workflowId, new Cloud(world, script));
  const args = [{ actor: 'alice', environment: 'prod.example.com', zone: 'zone03', ...input }];
  const handle = await client.workflow.start(type, { taskQueue: TASK_QUEUES.workflows, workflowId, args });
  await control(handle, 'decide', { question: await waitForQuestion(handle, /^approve/), choice: 'approve' });
  return handle;
}

/** Starts an update of two worker nodes, and returns when it waits for a window that opens in `inMs`. */
async function beginUpdate(id: string, inMs: number): Promise<WorkflowHandle> {
  const spec = zoneSpec({ ...withWorkers(2), workers: [{ instanceType: 'm6i.large', count: 2 }] });
  const input = { bucket: 'store', spec, window: 'Sat 02:00-06:00', imageId: zoneFacts().imageId };
  const handle = await begin('UpdateZone', id, input, activeZone(withWorkers(2)), {
    'window.opens': ({ nowMs }) => nowMs + inMs,
  });
  const isWaiting = ({ waits = [] }: Partial<Explanation>) => waits.some(({ what }) => /window/.test(what));
  await untilValue(() => explain(handle), isWaiting, 60);
  return handle;
}

/** Starts a roll, and returns when it asks whether to continue after its canary. */
async function beginRoll(id: string): Promise<WorkflowHandle> {
  const spec = { ...servicesOf({ web: 'web:2' }).web, strategy: { canary: { instances: 1 } } };
  const world = withServices(activeZone(), servicesOf({ web: 'web:1' }));
  const input = { bucket: 'store', service: 'web', spec };
  const handle = await begin('RollingServiceUpdate', id, input, world);
  await waitForQuestion(handle, /^canary/);
  return handle;
}

const stepsOf = (id: string, pattern: RegExp): string[] =>
  (clouds.get(id)?.world.things ?? []).map(({ owner }) => owner.step).filter((step) => pattern.test(step));

test('waiting operations continue on the next version, and an abort reaches them', async (t) => {
  const stopOld = await serve(asNewVersion(t, await workflowBundle()));
  const [roll, abortedRoll, abortedUpdate] = await Promise.all([
    beginRoll('roll'),
    beginRoll('aborted-roll'),
    beginUpdate('aborted-update', DAY),
  ]);
  const update = await beginUpdate('update', 4_000);
  await stopOld();
  // The window opens, and an abort is sent, while no worker runs.
  await untilValue(
    () => update.describe(),
    ({ raw }) => Boolean(raw.pendingWorkflowTask),
  );
  const aborting = control(abortedRoll, 'abort');
  for (const [id, { world }] of clouds)
    clouds.set(id, new Cloud(world, { 'window.opens': ({ nowMs }) => nowMs }));

  const stop = await serve(await workflowBundle());
  await update.result();
  assert.deepEqual(stepsOf('update', /worker-\d\/instance$/), [
    'machines/worker-2/instance',
    'machines/worker-3/instance',
  ]);
  await aborting;
  await assertAborted(abortedRoll);
  assert.deepEqual(stepsOf('aborted-roll', /web\/g\d$/), ['services/web/g1']);
  // Temporal still calls the old version draining, but no command may warn of it.
  await untilValue(
    () => versionsWithoutWorkers(client, TASK_QUEUES.workflows),
    (found) => found.length === 0,
  );
  assert.ok(await canOperationBeQueried(client, await roll.describe()));
  await control(roll, 'decide', { question: await waitForQuestion(roll, /^canary/), choice: 'continue' });
  await roll.result();
  assert.deepEqual(stepsOf('roll', /web\/g\d$/), ['services/web/g2']);
  await control(abortedUpdate, 'abort');
  await assertAborted(abortedUpdate);
  await stop();
});

const toyReleases = () =>
  Promise.all(['old', 'new'].map((name) => toyBundle(`test/workflows/toys-release-${name}.ts`)));
/** The same code as a version that Temporal has not seen. */
function asNewVersion(t, bundle) {
  const folder = mkdtempDisposableSync(join(tmpdir(), 'zonewright-version-'));
  t.after(() => folder.remove());
  const codePath = join(folder.path, 'workflows.js');
  writeFileSync(codePath, readFileSync(bundle.codePath, 'utf8').replace('\n', '\n\n'));
  return { codePath };
}
const start = async (type: string, workflowId = type): Promise<WorkflowHandle> => {
  const handle = await client.workflow.start(type, { workflowId, taskQueue: TASK_QUEUES.workflows });
  const query = `WorkflowId = '${workflowId}' AND TemporalWorkflowVersioningBehavior = 'Pinned'`;
  await untilValue(
    () => client.workflow.count(query),
    ({ count }) => count === 1,
  );
  return handle;
};
const endOf = (handle: WorkflowHandle) => handle.signal('go-on').then(() => handle.result());
const waitForMove = (handle: WorkflowHandle, bundle) =>
  untilValue(
    async () => (await handle.describe()).raw.workflowExecutionInfo?.versioningInfo?.versioningOverride,
    (override) => override?.pinned?.version?.buildId === workflowBundleVersion(bundle),
    60,
  );

test('a version that Temporal does not list as polling gets time to return before its runs move', async () => {
  const [first, second] = await toyReleases();
  const stopFirst = await serve(first);
  const waiting = await start('ToyOperation', 'waiting');
  await stopFirst();
  await untilValue(
    () => versionsWithoutWorkers(client, TASK_QUEUES.workflows),
    (found) => found.some(({ version }) => version === workflowBundleVersion(first)),
  );
  const stopSecond = await serve(second, { takesOver: false });
  assert.ok(!(await waiting.describe()).raw.workflowExecutionInfo.versioningInfo.versioningOverride);
  await waitForMove(waiting, second);
  assert.equal(await endOf(waiting), 'new');
  await stopSecond();
});

test('a run stays on a version that has workers, or that alone can replay it, and can move twice', async () => {
  const [first, second] = await toyReleases();
  const stopFirst = await serve(first);
  const beside = await start('ToyOperation', 'beside');
  const moved = await start('ToyOperation', 'moved');
  const stopSecond = await serve(second);
  assert.equal(await endOf(beside), 'old');
  await stopFirst();
  await waitForMove(moved, second);

  const patched = await start('ToyPatched');
  await stopSecond();
  await serve(first);
  await waitForMove(moved, first);
  assert.equal(await endOf(moved), 'old');
  await serve(second);
  const { versioningInfo } = (await patched.describe()).raw.workflowExecutionInfo ?? {};
  assert.ok(!versioningInfo?.versioningOverride);
  assert.equal(await endOf(patched), 'new');
});
