/** Runs all Temporal workers in the process of one command. */
import type { StartOneShotWorkers } from '../connections/one-shot.ts';
import { workflowBundle } from './bundle.ts';
import { createClusterWorker, stopWorker } from './cluster-workers.ts';
import { createWorkers, WORKER_TASK_QUEUE_KINDS, type AnyActivities } from './host.ts';
import { installQuietTemporalRuntime } from './runtime.ts';
import { registerTemporalWorkerVersion, workflowBundleVersion } from './version.ts';
import { setTimeout as sleep } from 'node:timers/promises';
import { isTaskQueuePolled } from '../connections/pollers.ts';
import { zoneQueue } from '../domain/queues.ts';

/** A late request could only leave an unfinished backup, and the next backup removes that. */
const SWEEP_PAUSE_MS = 500;

const precededBy = (check: () => Promise<void>, activities: AnyActivities): AnyActivities =>
  Object.fromEntries(
    Object.entries(activities).map(([name, activity]) => [
      name,
      (...args: never[]) => check().then(() => activity(...args)),
    ]),
  );

export const startOneShotWorkers: StartOneShotWorkers = async (
  { context, client },
  { cluster, beforeActivity, report },
) => {
  installQuietTemporalRuntime();
  const { workers, connection, bundle, tracing } = await createWorkers({
    context,
    bundle: await workflowBundle([], () =>
      report('bundling the workflows, which only the first run of a version does'),
    ),
    hosts: WORKER_TASK_QUEUE_KINDS,
    ...(cluster !== undefined && { sweepPauseMs: SWEEP_PAUSE_MS }),
    ...(beforeActivity && { wrap: (activities) => precededBy(beforeActivity, activities) }),
    connect: () => Promise.resolve(client),
  });
  const all = [...workers];
  const running = all.map((worker) => worker.run());
  const stop = async (): Promise<void> => {
    for (const worker of all) stopWorker(worker);
    await Promise.allSettled(running);
    await connection.close();
    await tracing.stop();
  };
  const runClusterWorker = async (): Promise<void> => {
    if (cluster === undefined) return;
    const worker = await createClusterWorker(context, connection, cluster);
    all.push(worker);
    running.push(worker.run());
    // The plan of a restore refuses a cluster whose queue is not polled.
    while (!(await isTaskQueuePolled(client, zoneQueue(cluster), 'activities'))) await sleep(20);
  };
  try {
    const ready = Promise.all([
      runClusterWorker(),
      registerTemporalWorkerVersion(client, workflowBundleVersion(bundle), true),
    ]);
    await Promise.race([ready, ...running]);
  } catch (error) {
    await stop();
    throw error;
  }
  return { stop, failed: Promise.all(running).then(() => new Promise<never>(() => {})) };
};
