/** Checks that a worker polls each task queue that an environment needs, even if the queue is idle. */
import type { Client } from '@temporalio/client';
import { versionsInUse } from '../../connections/deployments.ts';
import { isTaskQueuePolled } from '../../connections/pollers.ts';
import { TASK_QUEUES, zoneQueue } from '../../domain/queues.ts';

export interface RequiredTaskQueue {
  readonly queue: string;
  /** Worker version, for the workflow queue only. Operations are pinned to their version. */
  readonly version?: string;
  /** The zone whose border polls this queue, for zone queues only. */
  readonly zone?: string;
}

export interface QueueStatus extends RequiredTaskQueue {
  /** Whether a worker has polled the queue within the last minute. */
  readonly polled: boolean;
}

/**
 * Reports, for each task queue that the environment needs, whether a Temporal worker is polling it.
 *
 * @param zones the existing zones; each has its own task queue, which its border polls
 */
export async function checkTaskQueues(client: Client, zones: readonly string[]): Promise<QueueStatus[]> {
  const { workflows, ...others } = TASK_QUEUES;
  const needed = await versionsInUse(client);
  const queues: readonly RequiredTaskQueue[] = [
    ...(needed.length === 0 ? [{ queue: workflows }] : []),
    ...needed.map(({ version }) => ({ queue: workflows, version })),
    ...Object.values(others).map((queue) => ({ queue })),
    ...zones.map((zone) => ({ queue: zoneQueue(zone), zone })),
  ];
  return Promise.all(
    queues.map(async (one) => {
      const tasks = one.queue === workflows ? 'workflows' : 'activities';
      return { ...one, polled: await isTaskQueuePolled(client, one.queue, tasks, one.version) };
    }),
  );
}
