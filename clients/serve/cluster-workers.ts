/** Runs a Temporal worker for each cluster that is attached on this machine, and follows `etcd attach` and `etcd detach`. */
import { setTimeout as sleep } from 'node:timers/promises';
import { attachmentNames } from '../../connections/attachments.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { clusterWorkerProcess } from './processes.ts';
import { SupervisedProcess } from './supervised-process.ts';

const POLL_MS = 1_000;

/** Keeps `workers` up to date until `signal` aborts. The caller then stops them. */
export async function superviseClusterWorkers(
  workers: Map<string, SupervisedProcess>,
  context: ZonewrightContext,
  log: (line: string) => void,
  signal: AbortSignal,
): Promise<void> {
  const update = async (): Promise<void> => {
    const names = attachmentNames(context.name);
    for (const name of names.filter((one) => !workers.has(one))) {
      const worker = new SupervisedProcess(clusterWorkerProcess(context, name), log);
      workers.set(name, worker);
      // A failure is logged and shown by the health endpoint, and the process is restarted.
      worker.start().catch(() => {});
    }
    for (const [name, worker] of workers) {
      if (names.includes(name)) continue;
      await worker.stop();
      workers.delete(name);
    }
  };
  while (!signal.aborted) {
    await update().catch((error: Error) => log(`cannot list the attached clusters: ${error.message}`));
    await sleep(POLL_MS, undefined, { signal }).catch(() => undefined);
  }
}
