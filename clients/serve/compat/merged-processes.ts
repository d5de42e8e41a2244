/** Entries of `/healthz` for work that had its own process in 0.4.0. Each reports the process that does the work now. */
import { attachmentNames } from '../../../connections/attachments.ts';
import { isBackupOnlyContext } from '../../../domain/context.ts';
import type { ServeSettings } from '../processes.ts';
import type { ProcessStatus } from '../supervised-process.ts';

/** @param isMonitoring whether `serve` has started the metrics server and the notifier in its own process */
export function withMergedProcesses(
  { context, notifyFile }: ServeSettings,
  supervised: readonly ProcessStatus[],
  isMonitoring: boolean,
): ProcessStatus[] {
  const inServe = isBackupOnlyContext(context)
    ? ['metrics', ...(notifyFile === undefined ? [] : ['notify'])]
    : [];
  const serve = { state: isMonitoring ? 'ready' : 'starting', pid: process.pid, restarts: 0 } as const;
  const worker = supervised.find(({ name }) => name === 'worker');
  return [
    ...supervised,
    ...inServe.map((name) => ({ name, ...serve })),
    ...(worker ? attachedClusters(context.name).map((name) => ({ ...worker, name: `cluster-${name}` })) : []),
  ];
}

function attachedClusters(contextName: string): string[] {
  try {
    return attachmentNames(contextName);
  } catch {
    // The worker logs this error, and the health endpoint must still answer.
    return [];
  }
}
