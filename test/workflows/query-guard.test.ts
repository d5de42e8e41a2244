import { Context } from '@temporalio/activity';
import type { WorkflowHandle } from '@temporalio/client';
import type { TestWorkflowEnvironment } from '@temporalio/testing';
import { Worker } from '@temporalio/worker';
import { DeterminismViolationError } from '@temporalio/workflow';
import assert from 'node:assert/strict';
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { silenceSdkLogs } from './sdk-logs.ts';
import { toyBundle } from './toy-bundle.ts';
import { endSignal, stopSignal, tellSignal, toldQuery, type ToyListener } from './toys-listener.ts';
import { untilValue } from '../waiting.ts';
import { startTemporal } from '../temporal-server.ts';

const TASK_TIMED_OUT = 8;
const TASK_FAILED = 9;
const STICKY_QUEUE = 2;
const ENTRY = 'test/workflows/toys-listener.ts';
const program = join(import.meta.dirname, 'toy-worker-process.ts');
const workers = new Set<ChildProcess>();
/** Functions that end the first activity of each toy, by workflow id. */
const releases = new Map<string, () => void>();
let env: TestWorkflowEnvironment;
let notes: Worker;
let running: Promise<void>;

const hold = (): Promise<void> =>
  new Promise((resolve) => releases.set(Context.current().info.workflowExecution?.workflowId ?? '', resolve));
const noted = (): Promise<void> => Promise.resolve();

before(async () => {
  silenceSdkLogs();
  env = await startTemporal();
  const activities = { hold, told: noted, untold: noted };
  notes = await Worker.create({ connection: env.nativeConnection, taskQueue: 'notes', activities });
  running = notes.run();
});
after(async () => {
  for (const worker of workers) worker.kill('SIGKILL');
  for (const release of releases.values()) release();
  notes.shutdown();
  await running;
  await env.teardown();
});

async function startWorker(queue: string, codePath: string): Promise<ChildProcess> {
  const worker = spawn(process.execPath, [program, env.address, queue, codePath], {
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  workers.add(worker);
  await once(worker.stdout as NodeJS.ReadableStream, 'data');
  return worker;
}

async function kill(worker: ChildProcess): Promise<void> {
  worker.kill('SIGKILL');
  await once(worker, 'exit');
}

/** Waits until the worker polls the queue. */
async function polls(queue: string, { pid }: ChildProcess): Promise<void> {
  const ask = { namespace: 'default', taskQueue: { name: queue }, taskQueueType: 1 };
  await untilValue(
    () => env.client.workflowService.describeTaskQueue(ask),
    ({ pollers }) => pollers?.some(({ identity }) => identity?.startsWith(`${pid}@`)) === true,
  );
}

const eventsOf = async (handle: WorkflowHandle) => (await handle.fetchHistory()).events ?? [];
const activitiesOf = async (handle: WorkflowHandle) =>
  (await eventsOf(handle)).flatMap(
    (event) => event.activityTaskScheduledEventAttributes?.activityType?.name ?? [],
  );

/**
 * Temporal passes over a sticky queue that has had no recent poll, or in which a query has already timed out. Both happen on a
 * busy computer, and no query can then overtake the task.
 */
async function isSecondTaskSticky(handle: WorkflowHandle): Promise<boolean> {
  const tasksOf = (events) => events.flatMap((event) => event.workflowTaskScheduledEventAttributes ?? []);
  const second = await untilValue(async () => tasksOf(await eventsOf(handle))[1]);
  return second.taskQueue.kind === STICKY_QUEUE;
}

/**
 * Reproduces a query that overtakes a workflow task. The query is sent while the worker is frozen, and then the
 * toy's activity ends. The query leaves the sticky queue first, while the task for the activity's result is still
 * in it, and the toy is signalled before that task starts. Freezing the worker makes this independent of its speed.
 */
async function queryBetweenTasks(
  queue: string,
  codePath: string,
  { hasItCached, attemptsLeft = 3 },
): Promise<WorkflowHandle> {
  const first = await startWorker(queue, codePath);
  const handle = await env.client.workflow.start<typeof ToyListener>('ToyListener', {
    taskQueue: queue,
    workflowId: queue,
  });
  await untilValue(() => releases.has(queue), Boolean);
  const answering = hasItCached ? first : await startWorker(queue, codePath);
  await polls(queue, answering);
  answering.kill('SIGSTOP');
  if (!hasItCached) await kill(first);
  const givenUp = new AbortController();
  const answer = env.client.withAbortSignal(givenUp.signal, () => handle.query(toldQuery));
  await new Promise((resolve) => setTimeout(resolve, 1_000)); // the query is on its way before the activity ends
  releases.get(queue)?.();
  if (!(await isSecondTaskSticky(handle))) {
    givenUp.abort();
    await answer.catch(() => {});
    await kill(answering);
    assert.ok(attemptsLeft > 0, 'Temporal never used the sticky queue');
    return queryBetweenTasks(`${queue}-again`, codePath, { hasItCached, attemptsLeft: attemptsLeft - 1 });
  }
  // The query, which is older, has left the sticky queue before the task does.
  await untilValue(
    () => eventsOf(handle),
    (events) => events.some(({ eventType }) => eventType === TASK_TIMED_OUT),
  );
  await handle.signal(tellSignal);
  answering.kill('SIGCONT');
  assert.equal(await answer, false);
  await untilValue(
    () => activitiesOf(handle),
    ({ length }) => length === 2,
  );
  return handle;
}

async function replayed(handle: WorkflowHandle, codePath: string): Promise<Error | undefined> {
  const histories = [{ workflowId: handle.workflowId, history: await handle.fetchHistory() }];
  for await (const { error } of Worker.runReplayHistories({ workflowBundle: { codePath } }, histories))
    return error;
  return assert.fail('nothing was replayed');
}

for (const [who, hasItCached] of [
  ['a worker without cached state', false],
  ['a worker with cached state', true],
] as const) {
  test(`an operation follows its history after ${who} answers a query between tasks`, async () => {
    const { codePath } = await toyBundle(ENTRY);
    const handle = await queryBetweenTasks(`guarded-${hasItCached}`, codePath, { hasItCached });
    assert.deepEqual(await activitiesOf(handle), ['hold', 'told']);
    await handle.signal(endSignal);
    await handle.result();
    assert.equal(await replayed(handle, codePath), undefined);
    const failed = (await eventsOf(handle)).filter(({ eventType }) => eventType === TASK_FAILED);
    const messages = failed.map((event) => event.workflowTaskFailedEventAttributes?.failure?.message);
    assert.deepEqual(messages, [
      'A query advanced the cached workflow state beyond its history; the next task replays it',
    ]);
  });

  // If this test fails, the SDK has been fixed and the guard can be removed.
  test(`without the guard, replay fails after ${who} answers a query between tasks`, async () => {
    const { codePath } = await toyBundle(ENTRY, []);
    const handle = await queryBetweenTasks(`unguarded-${hasItCached}`, codePath, { hasItCached });
    assert.deepEqual(await activitiesOf(handle), ['hold', 'untold']);
    assert.ok((await replayed(handle, codePath)) instanceof DeterminismViolationError);
  });
}

test('ordinary queries to a worker with cached state fail no workflow task', async () => {
  const { codePath } = await toyBundle(ENTRY);
  await startWorker('asked', codePath);
  for (const [workflowId, end] of [
    ['asked', () => releases.get('asked')?.()],
    ['stopped', (handle: WorkflowHandle) => handle.signal(stopSignal)],
  ] as const) {
    const handle = await env.client.workflow.start('ToyListener', { taskQueue: 'asked', workflowId });
    const ask = async () => assert.equal(await handle.query(toldQuery), false);
    await untilValue(() => releases.has(workflowId), Boolean);
    await ask();
    await end(handle);
    for (let asked = 0; asked < 5; asked++) await ask();
    await handle.signal(endSignal);
    await handle.result();
    assert.deepEqual(await activitiesOf(handle), ['hold', 'untold']);
    assert.ok((await eventsOf(handle)).every(({ eventType }) => eventType !== TASK_FAILED));
  }
});
