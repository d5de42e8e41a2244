/** A new resource kind needs only a definition, a handler and a registry entry to get retries, undo and sweeping. */
import { bundleWorkflowCode, NativeConnection, Worker } from '@temporalio/worker';
import type { WorkflowHandle } from '@temporalio/client';
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { storeMutations } from '../../activities/store/store-mutations.ts';
import { sweepQueries } from '../../activities/zone/sweep-queries.ts';
import { createAwsClients, type WorkerAwsClients } from '../../activities/cloud/aws/clients.ts';
import { createActivitiesForResourceKind } from '../../activities/runtime/handler-activities.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { workflowWorkerActivities } from '../../workers/workflow-activities.ts';
import { closeLaboratory, openLaboratory, type Laboratory } from './harness/laboratory.ts';
import { VOLUME } from './toy-kind/volume.ts';
import { volumeHandler } from './toy-kind/volume-handler.ts';

/** A separate task queue, because the product's queue routes to the current version of the product's workers. */
const QUEUE = 'toy-kind';
const TIMEOUTS = { consistencyWindowMs: 1_000, pollMs: 200, requestTimeoutMs: 3_000 };
const nothing = (): void => undefined;
const logger = { log: nothing, trace: nothing, debug: nothing, info: nothing, warn: nothing, error: nothing };

suite('a newly added resource kind', () => {
  let lab: Laboratory;
  let clients: WorkerAwsClients;
  let connection: NativeConnection;
  let workers: readonly Worker[] = [];
  let running: Promise<unknown> = Promise.resolve();

  before(async () => {
    lab = await openLaboratory();
    const { aws, store, temporal } = lab.context;
    clients = createAwsClients({ ...aws, requestTimeoutMs: TIMEOUTS.requestTimeoutMs });
    const settings = { ...TIMEOUTS, bucket: store.bucket };
    const handler = volumeHandler(clients);
    const workflowsPath = join(import.meta.dirname, 'toy-kind/workflow.ts');
    connection = await NativeConnection.connect({ address: temporal.address });
    const common = { connection, namespace: temporal.namespace };
    const bundle = await bundleWorkflowCode({ workflowsPath, logger });
    workers = await Promise.all([
      Worker.create({
        ...common,
        taskQueue: QUEUE,
        workflowBundle: bundle,
        ...workflowWorkerActivities(),
      }),
      Worker.create({
        ...common,
        taskQueue: TASK_QUEUES.aws,
        activities: {
          ...createActivitiesForResourceKind(VOLUME, handler as never, settings),
          ...sweepQueries(clients, { [VOLUME]: handler }, settings),
          ...storeMutations(clients, settings),
        },
      }),
    ]);
    running = Promise.all(workers.map((worker) => worker.run()));
  });
  after(async () => {
    for (const worker of workers) worker.shutdown();
    await running;
    await connection.close();
    for (const client of Object.values(clients)) (client as WorkerAwsClients['ec2']).destroy();
    await closeLaboratory(lab);
  });

  const start = (sizes: readonly number[]): Promise<WorkflowHandle> =>
    lab.temporal.workflow.start('MakeVolumes', {
      taskQueue: QUEUE,
      workflowId: `toy-${randomUUID()}`,
      args: [{ actor: 'harness', environment: 'dev', onFailure: 'roll-back', sizes }],
    });
  const volumesOf = async ({ workflowId }: WorkflowHandle) =>
    (await lab.front.inventory()).filter(({ kind, tags }) => {
      return kind === 'volume' && tags['zonewright:operation']?.startsWith(workflowId);
    });

  test('is created once, tagged and adopted, even if the response is lost', async () => {
    await lab.front.fault([
      {
        match: { service: 'ec2', action: 'CreateVolume', times: 1 },
        effect: { kind: 'timeout-after', holdMs: 100 },
      },
    ]);
    const handle = await start([1, 2]);
    const ids = (await handle.result()) as string[];
    const volumes = await volumesOf(handle);
    assert.deepEqual(volumes.map(({ id }) => id).toSorted(), ids.toSorted());
    assert.deepEqual(volumes.map(({ tags }) => tags['zonewright:step'] ?? '').toSorted(), [
      'volume-0',
      'volume-1',
    ]);
    for (const { id } of volumes) await volumeHandler(clients).remove({ id }, undefined, context);
  });

  test('is undone, swept and named in the record when its operation fails', async () => {
    await lab.front.fault([
      {
        match: { service: 'ec2', action: 'CreateVolume', params: { Size: '7' } },
        effect: { kind: 'error', code: 'UnauthorizedOperation', status: 403 },
      },
    ]);
    const handle = await start([1, 7]);
    await assert.rejects(handle.result(), (error: Error) => {
      assert.match(
        (error.cause as Error).message,
        /create volume: UnauthorizedOperation.*everything was undone/,
      );
      return true;
    });
    assert.deepEqual(await volumesOf(handle), []);
  });

  const context = { signal: new AbortController().signal };
});
