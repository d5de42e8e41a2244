/** Worker versioning: derives a version from the workflow bundle, and decides when it becomes the current one. */
import type { Client } from '@temporalio/client';
import type { WorkerDeploymentOptions } from '@temporalio/worker';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { WORKER_DEPLOYMENT_NAME, workerVersions, type WorkerVersion } from '../connections/deployments.ts';
import { deleteOldWorkerVersions, promoteWorkerVersion } from '../connections/version-changes.ts';

/**
 * The version of a workflow bundle: a hash of its code, which is the same wherever it was built. The source map is left
 * out, because it contains the build directory.
 */
export function workflowBundleVersion({ codePath }: { readonly codePath: string }): string {
  const [code = ''] = readFileSync(codePath, 'utf8').split('\n//# sourceMappingURL=', 1);
  return createHash('sha256').update(code).digest('hex').slice(0, 12);
}

/** Pins operations to the version that they started on. Workflows that never end opt out with `AUTO_UPGRADE`. */
export const pinnedDeploymentOptions = (version: string): WorkerDeploymentOptions => ({
  version: { deploymentName: WORKER_DEPLOYMENT_NAME, buildId: version },
  useWorkerVersioning: true,
  defaultVersioningBehavior: 'PINNED',
});

/**
 * True if a starting worker's version should become Temporal's current version: it is not older than the current one,
 * and has never been current. So restarting a worker of an older or rolled-back release changes nothing.
 */
export function shouldPromoteWorkerVersion(version: string, versions: readonly WorkerVersion[]): boolean {
  const own = versions.find((one) => one.version === version);
  const current = versions.find(({ state }) => state === 'current');
  if (own === undefined || own === current || own.activeSince !== undefined) return false;
  return current === undefined || current.createdAt <= own.createdAt;
}

const POLL_MS = 200;

/**
 * Waits until Temporal lists the version, and makes it the current one if it should be.
 *
 * @param takesOver make the version current even if it is older; for setups that run one release at a time
 */
export async function registerTemporalWorkerVersion(
  client: Client,
  version: string,
  takesOver = false,
): Promise<void> {
  // Delete old versions first: once a deployment reaches its version limit, Temporal never lists a new one.
  await deleteOldWorkerVersions(client);
  for (;;) {
    const known = await workerVersions(client);
    const { versions } = known;
    const own = versions.find((one) => one.version === version);
    if (own !== undefined) {
      const isToBePromoted = takesOver
        ? own.state !== 'current'
        : shouldPromoteWorkerVersion(version, versions);
      if (!isToBePromoted || (await promoteWorkerVersion(client, version, known))) return;
    }
    await sleep(POLL_MS);
  }
}

/** How often to check that Temporal still has a current version. */
const RECHECK_MS = 10_000;

/** Runs until `ended` aborts, and registers this worker version again whenever Temporal has no current version. */
export async function keepWorkerVersionRegistered(
  client: Client,
  version: string,
  takesOver: boolean,
  ended: AbortSignal,
): Promise<void> {
  while (!ended.aborted) {
    try {
      await sleep(RECHECK_MS, undefined, { signal: ended });
      const { versions } = await workerVersions(client);
      if (!versions.some(({ state }) => state === 'current'))
        await registerTemporalWorkerVersion(client, version, takesOver);
    } catch {
      // Temporal is unreachable, or the process is stopping. The next iteration, if any, tries again.
    }
  }
}
