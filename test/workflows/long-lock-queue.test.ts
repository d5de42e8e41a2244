/** The lock manager's work with a long queue. Its activities are scripted: a zone is held, unless the test says otherwise. */
import { ApplicationFailure } from '@temporalio/activity';
import type { WorkflowHandle } from '@temporalio/client';
import { MockActivityEnvironment, type TestWorkflowEnvironment } from '@temporalio/testing';
import { Worker } from '@temporalio/worker';
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { lockRequestMutations } from '../../activities/lock/lock-request-mutations.ts';
import { lockManagerWorkflowId, type LockRequest } from '../../domain/lock/leases.ts';
import {
  LOCK_MANAGER_MESSAGES,
  LOCK_MANAGER_WORKFLOW_TYPE,
  type QueuePosition,
  type ReconcileLockInput,
  type ReconcileLockResult,
} from '../../domain/lock/messages.ts';
import { chunksOf } from '../../domain/pagination.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { workflowBundle } from '../../workers/bundle.ts';
import {
  pinnedDeploymentOptions,
  registerTemporalWorkerVersion,
  workflowBundleVersion,
} from '../../workers/version.ts';
import { realServer } from './toy-runtime.ts';
import { until } from '../waiting.ts';

let env: TestWorkflowEnvironment;
let workers: Worker[];
let running: Promise<unknown>;
const decisions: ReconcileLockInput[] = [];
const decisionsIn = (zone: string) => decisions.filter((one) => one.zone === zone);

async function settle(input: ReconcileLockInput): Promise<ReconcileLockResult> {
  decisions.push(input);
  const { zone, requests } = input;
  const fence = { zone, epoch: 1, number: 1, operation: '' };
  if (zone === 'terminated')
    return { fence, holders: 0, admitted: [], gone: requests.map((one) => one.operation) };
  const heldBy = { workflowId: 'holder', type: 'NodeJoin', since: '2026-01-01T00:00:00.000Z' };
  return { fence: { ...fence, operation: 'holder.01234567' }, heldBy, holders: 1, admitted: [], gone: [] };
}

const watch = () => Promise.reject(ApplicationFailure.create({ type: 'NotYet', nextRetryDelay: '1 day' }));

before(async () => {
  env = await realServer();
  const connection = env.nativeConnection;
  const bundle = await workflowBundle();
  const version = workflowBundleVersion(bundle);
  workers = await Promise.all([
    Worker.create({
      connection,
      taskQueue: TASK_QUEUES.workflows,
      workflowBundle: bundle,
      workerDeploymentOptions: pinnedDeploymentOptions(version),
    }),
    Worker.create({
      connection,
      taskQueue: TASK_QUEUES.keeper,
      activities: { 'keeper.settle': settle, 'keeper.watch': watch },
    }),
  ]);
  running = Promise.all(workers.map((worker) => worker.run()));
  await registerTemporalWorkerVersion(env.client, version);
});

after(async () => {
  for (const worker of workers) worker.shutdown();
  await running;
  await env.teardown();
});

const requestOf = (zone: string, at: number): LockRequest => ({
  operation: `join-${10_000 + at}.01234567`,
  workflowId: `join-${10_000 + at}`,
  firstRunId: '01234567',
  type: 'NodeJoin',
  zone,
  askedAt: new Date(at).toISOString(),
  wait: true,
});

const standing = (keeper: WorkflowHandle, request: LockRequest) =>
  keeper.query<QueuePosition, [string, LockRequest]>(
    LOCK_MANAGER_MESSAGES.standing,
    request.operation,
    request,
  );

/** Starts a lock manager with a queue, as continue-as-new does, and waits for its first decision. */
async function startWithQueue(zone: string, length: number, maxEvents = 400): Promise<WorkflowHandle> {
  const queue = Array.from({ length }, (_, at) => requestOf(zone, at));
  const keeper = await env.client.workflow.start(LOCK_MANAGER_WORKFLOW_TYPE, {
    taskQueue: TASK_QUEUES.workflows,
    workflowId: lockManagerWorkflowId(zone),
    args: [{ zone, maxEvents }, ...chunksOf(queue, 50)],
  });
  await until(
    'the lock manager has decided',
    40,
    async () => {
      const { inLine, by } = await standing(keeper, requestOf(zone, 0));
      return !inLine || by !== undefined;
    },
    50,
  );
  return keeper;
}

async function ask(keeper: WorkflowHandle, request: LockRequest): Promise<void> {
  await keeper.signal(LOCK_MANAGER_MESSAGES.ask, request);
}

async function signalsTo(keeper: WorkflowHandle, { workflowId }: LockRequest): Promise<string[]> {
  return ((await keeper.fetchHistory()).events ?? [])
    .map((event) => event.signalExternalWorkflowExecutionInitiatedEventAttributes)
    .filter((signal) => signal?.workflowExecution?.workflowId === workflowId)
    .map((signal) => Buffer.from(signal?.input?.payloads?.[0]?.data ?? []).toString());
}

test('a request behind the front costs one signal and no activity, and is refused if it cannot wait', async () => {
  const keeper = await startWithQueue('behind', 100);
  const waiting = requestOf('behind', 100);
  const hurried = { ...requestOf('behind', 101), wait: false };
  for (const request of [waiting, hurried]) await ask(keeper, request);
  await until('the request is refused', 40, async () => !(await standing(keeper, hurried)).inLine, 50);
  assert.match((await signalsTo(keeper, waiting)).join('\n'), /^.*"in line".*"ahead":100.*$/);
  assert.match((await signalsTo(keeper, hurried)).join('\n'), /^.*"refused".*$/);
  assert.ok(decisionsIn('behind').length <= 2, 'only the start and the refusal may cause a decision');
  for (let at = 102; at < 107; at++) {
    const before = decisionsIn('behind').length;
    await ask(keeper, requestOf('behind', at));
    await until(
      'it is queued',
      40,
      async () => (await standing(keeper, requestOf('behind', at))).by !== undefined,
      50,
    );
    if (at > 102) assert.equal(decisionsIn('behind').length, before);
  }
});

test('continue-as-new and Current Details take as many bytes with 2,000 requests as with 500', async () => {
  const bytesWith = async (zone: string, length: number) => {
    const keeper = await startWithQueue(zone, length, 20);
    const { runId } = await keeper.describe();
    let at = 5_000;
    await until(
      'it has continued as new',
      40,
      async () => {
        await ask(keeper, requestOf(zone, at++));
        return (await keeper.describe()).runId !== runId;
      },
      50,
    );
    const [started] = (await keeper.fetchHistory()).events ?? [];
    const payloads = started?.workflowExecutionStartedEventAttributes?.input?.payloads ?? [];
    let details = '';
    await until(
      'it shows its details',
      40,
      async () => {
        details = (await keeper.query<{ currentDetails: string }>('__temporal_workflow_metadata'))
          .currentDetails;
        return Boolean(details);
      },
      50,
    );
    assert.match(details, /- queued: at least 480 more$/);
    return {
      carried: payloads.reduce((sum, { data }) => sum + (data?.length ?? 0), 0),
      details: details.length,
    };
  };
  assert.deepEqual(await bytesWith('large', 2_000), await bytesWith('small', 500));
});

test('a request for which there is no room is repeated once there is, and keeps its place', async () => {
  const keeper = await startWithQueue('full', 500);
  const last = requestOf('full', 499);
  const earlier = requestOf('full', 500);
  const later = requestOf('full', 501);
  await ask(keeper, earlier);
  const { inLine, by } = await standing(keeper, earlier);
  assert.deepEqual([inLine, by?.ahead, by?.atLeast], [true, 500, true]);

  await keeper.signal(LOCK_MANAGER_MESSAGES.release, { operation: last.operation, last: false });
  assert.deepEqual(await standing(keeper, earlier), { inLine: false });
  await ask(keeper, later);
  assert.deepEqual(await standing(keeper, earlier), { inLine: false });
  await ask(keeper, earlier);
  assert.equal((await standing(keeper, earlier)).position, 499);
  assert.equal((await standing(keeper, later)).by?.atLeast, true);
  assert.deepEqual(await standing(keeper, { ...later, wait: false }), { inLine: false });
});

test('a check behind the front reads no S3 object and does not signal its operation', async () => {
  await startWithQueue('checked', 500);
  const s3 = { send: () => Promise.reject(new Error('read S3')) } as never;
  const activities = lockRequestMutations({ s3 }, env.client, { pollMs: 2_000, bucket: 'store' });
  const check = (at: number, heartbeatDetails?: object) =>
    new MockActivityEnvironment({ attempt: 3, heartbeatDetails }).run(
      activities['keeper.ask'],
      requestOf('checked', at),
    );
  // The operations do not exist, so a signal to one fails.
  await assert.rejects(check(49), /read S3/);
  await assert.rejects(check(50), { type: 'NotYet' });
  await assert.rejects(check(500), { name: 'WorkflowNotFoundError' });
  await assert.rejects(check(500, { by: 'an earlier holder' }), { type: 'NotYet' });
});

test('the queue moves on when all operations at its front were terminated', async () => {
  const keeper = await startWithQueue('terminated', 120);
  await until(
    'the last request is considered',
    40,
    async () => !(await standing(keeper, requestOf('terminated', 119))).inLine,
    50,
  );
  assert.deepEqual(
    decisionsIn('terminated').map(({ requests }) => requests.length),
    [50, 50, 20],
  );
});
