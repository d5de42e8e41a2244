/** Terminates a bake halfway and cleans up after it, with a real Temporal server and emulated AWS. */
import { DescribeInstancesCommand, DescribeVpcsCommand } from '@aws-sdk/client-ec2';
import type { WorkflowHandle } from '@temporalio/client';
import type { TestWorkflowEnvironment } from '@temporalio/testing';
import { Worker } from '@temporalio/worker';
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { putObject } from '../../activities/cloud/store/objects.ts';
import { vpcHandler } from '../../activities/network/vpc-handlers.ts';
import { createActivities, createTemporalActivities } from '../../activities/index.ts';
import { findOperationRecord } from '../../clients/runs/records.ts';
import { bakeWorkflowId } from '../../domain/image/bake.ts';
import { operationFolder } from '../../domain/store/operation-text.ts';
import { operations, type StartInput } from '../../domain/operations.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { workflowBundle } from '../../workers/bundle.ts';
import type { CleanUpResult } from '../../domain/operations/environment.ts';
import { workflowWorkerActivities } from '../../workers/workflow-activities.ts';
import { ACCOUNT, REGION } from '../sandbox/aws-proxy-fixture.ts';
import { operationIdOfRun } from '../../domain/operations/operation-id.ts';
import { toyBundle } from '../workflows/toy-bundle.ts';
import { explain } from '../workflows/toy-runtime.ts';
import { silenceSdkLogs } from '../workflows/sdk-logs.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { handlerRunner, SETTINGS, uniqueOwner } from './run-handler.ts';
import { untilValue } from '../waiting.ts';
import { startTemporal } from '../temporal-server.ts';

const TIMEOUT_MS = 60_000;

suite('cleaning up after terminated operations', () => {
  let cloud: Cloud;
  let env: TestWorkflowEnvironment;
  let workers: Worker[];
  let running: Promise<unknown>;
  let bucket: string;
  let bake: WorkflowHandle;

  before(async () => {
    silenceSdkLogs();
    cloud = await startCloud();
    bucket = await cloud.bucket('clean-up');
    const extraArgs = Object.values(SEARCH_ATTRIBUTES).flatMap((name) => [
      '--search-attribute',
      `${name}=Keyword`,
    ]);
    env = await startTemporal({ extraArgs });
    const settings = { ...SETTINGS, bucket, requestTimeoutMs: 1_000 };
    const activities = {
      ...createActivities(cloud.clients, settings),
      ...createTemporalActivities(cloud.clients, env.client, settings),
    };
    const connection = env.nativeConnection;
    const bundle = await workflowBundle();
    workers = await Promise.all([
      Worker.create({
        connection,
        taskQueue: TASK_QUEUES.workflows,
        workflowBundle: bundle,
        ...workflowWorkerActivities(),
      }),
      Worker.create({ connection, taskQueue: TASK_QUEUES.aws, activities }),
    ]);
    running = Promise.all(workers.map((worker) => worker.run()));
    bake = await bakeUntilItWaits();
    await bake.terminate('no longer needed');
  });
  after(async () => {
    for (const worker of workers) worker.shutdown();
    await running;
    await env.teardown();
    await cloud.stop();
  });

  /** Starts a bake and returns once it waits for its builder instance, which never reports. */
  async function bakeUntilItWaits(): Promise<WorkflowHandle> {
    const digest = 'a'.repeat(64);
    const content = {
      accountId: ACCOUNT,
      region: REGION,
      sourceImageId: cloud.front.sourceImageId,
      recipe: {
        name: 'small',
        digest,
        archiveSha256: digest,
        architecture: 'x86_64',
        instanceType: 't3.small',
        options: { encrypted: true, imdsV2Only: true },
      },
    } as const;
    const input = { actor: 'alice', environment: 'test', content, bucket, availabilityZone: cloud.zoneA };
    const parsed = operations.BakeAmi.input.parse(input);
    const handle = await start('BakeAmi', bakeWorkflowId(parsed.content), input);
    const waits = () => explain({ handle });
    await untilValue(
      waits,
      ({ waits: all }) => all.some(({ what }) => what.startsWith('builder')),
      TIMEOUT_MS / 1_000,
    );
    return handle;
  }

  const start = (type: string, workflowId: string, input: object) =>
    env.client.workflow.start(type, { taskQueue: TASK_QUEUES.workflows, workflowId, args: [input] });
  const cleanUp = async (input: Partial<StartInput<'CleanUp'>>): Promise<CleanUpResult> => {
    const request = { actor: 'schedule:clean-up', environment: 'test', ...input };
    return (await start('CleanUp', 'clean-up', request)).result() as Promise<CleanUpResult>;
  };
  const countResources = async (): Promise<number> => {
    const Filters = [{ Name: 'tag-key', Values: ['zonewright:operation'] }];
    const [{ Vpcs = [] }, { Reservations = [] }] = await Promise.all([
      cloud.clients.ec2.send(new DescribeVpcsCommand({ Filters })),
      cloud.clients.ec2.send(
        new DescribeInstancesCommand({
          Filters: [...Filters, { Name: 'instance-state-name', Values: ['pending', 'running', 'stopped'] }],
        }),
      ),
    ]);
    return Vpcs.length + Reservations.length;
  };

  test('lists the leftovers of a terminated bake without deleting them', async () => {
    const found = await untilValue(
      () => cleanUp({}),
      ({ cutOff }) => cutOff.length > 0,
      TIMEOUT_MS / 1_000,
    );
    assert.deepEqual(
      found.cutOff.map(({ operation, outcome }) => [operation.split('.')[0], outcome]),
      [[bake.workflowId, 'terminated']],
    );
    const kinds = new Set(found.left.map(({ kind }) => kind));
    assert.ok(kinds.has('vpc') && kinds.has('instance'), [...kinds].join());
    assert.deepEqual([found.removed, await countResources()], [0, 2]);
  });

  test('writes the operation record that the bake could not write', async () => {
    const record = await findOperationRecord(cloud.clients, bucket, bake.workflowId);
    assert.equal(record?.outcome, 'terminated');
    assert.match(record.error ?? '', /: no longer needed$/);
    assert.equal(record.input.actor, 'alice');
    const states = new Map(record.steps.map(({ step, state }) => [step, state]));
    assert.deepEqual(new Set(states.values()), new Set(['done']));
    assert.ok(states.size >= 5, [...states.keys()].join());
  });

  test('deletes all leftovers on request, and finds none on the next run', async () => {
    const first = await cleanUp({ remove: true });
    assert.deepEqual([first.left, await countResources()], [[], 0]);
    assert.ok(first.removed >= 5);
    const second = await cleanUp({ remove: true });
    assert.deepEqual([second.left, second.removed], [[], 0]);
  });

  test('writes the records of operations that had continued as new, also past one whose saved state is lost', async () => {
    const workflowBundle = await toyBundle('test/workflows/toys-runs.ts');
    const options = { connection: env.nativeConnection, taskQueue: 'toys', workflowBundle };
    const worker = await Worker.create({ ...options, ...workflowWorkerActivities() });
    await worker.runUntil(async () => {
      for (const reason of ['waits', 'stalls', 'damaged']) {
        const args = [{ actor: 'alice', environment: 'test', reason }];
        const handle = await env.client.workflow.start('ToyRuns', {
          taskQueue: 'toys',
          workflowId: reason,
          args,
        });
        const isInSecondRun = ({ runId, historyLength }) =>
          runId !== handle.firstExecutionRunId && historyLength > 3;
        await untilValue(() => handle.describe(), isInSecondRun);
        await handle.terminate();
      }
    });
    const damaged = operationIdOfRun(await env.client.workflow.getHandle('damaged').describe());
    const name = { bucket, key: `${operationFolder(damaged)}run-1-0.txt` };
    await putObject(cloud.clients.s3, name, '{}', undefined, { signal: AbortSignal.timeout(TIMEOUT_MS) });
    await untilValue(
      () => cleanUp({}),
      ({ cutOff }) => cutOff.length === 4,
    );
    for (const id of ['waits', 'stalls']) {
      const record = await findOperationRecord(cloud.clients, bucket, id);
      assert.deepEqual([record?.outcome, record?.steps.map(({ step }) => step)], ['terminated', ['first']]);
    }
  });

  test("runs again and again under Temporal's own cron schedule", async () => {
    const args = [{ actor: 'alice', environment: 'test' }];
    const options = { taskQueue: TASK_QUEUES.workflows, workflowId: 'cron', cronSchedule: '@every 1s', args };
    const handle = await env.client.workflow.start('CleanUp', options);
    const query = "WorkflowId = 'cron' AND ExecutionStatus = 'Completed'";
    await untilValue(
      () => env.client.workflow.count(query),
      ({ count }) => count > 1,
    );
    await handle.cancel();
  });

  test('lists leftovers of operations that Temporal no longer has, and deletes those of rolled-back ones', async () => {
    const runner = handlerRunner('vpc', vpcHandler(cloud.clients));
    const outcomes = { 'bake-a.00000000': 'rolled back', 'bake-b.00000000': 'kept', 'bake-c.00000000': '' };
    for (const [operation, outcome] of Object.entries(outcomes)) {
      const { zone: _none, ...owner } = { ...uniqueOwner('network'), environment: 'test', operation };
      await runner.create({ owner, plan: { cidr: '10.0.0.0/24' } });
      const name = { bucket, key: `${operationFolder(operation)}1.json` };
      const record = JSON.stringify({ type: 'BakeAmi', outcome });
      const { signal } = new AbortController();
      if (outcome !== '') await putObject(cloud.clients.s3, name, record, undefined, { signal });
    }
    const leftBy = ({ left }: CleanUpResult) => left.map(({ operation = '' }) => operation).toSorted();
    const { cutOff, ...named } = await cleanUp({});
    const forgotten = cutOff.filter(({ operation }) => operation in outcomes);
    assert.deepEqual(forgotten.map(({ outcome }) => outcome).toSorted(), ['forgotten', 'kept', 'unknown']);
    assert.deepEqual(leftBy({ cutOff, ...named }), Object.keys(outcomes));
    const removed = await cleanUp({ remove: true });
    assert.deepEqual([removed.removed, leftBy(removed)], [1, ['bake-b.00000000', 'bake-c.00000000']]);
  });
});
