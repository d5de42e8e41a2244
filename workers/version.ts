/** Worker versioning: derives a version from the workflow bundle, and decides when it becomes the current one. */
import type { Client } from '@temporalio/client';
import type { WorkerDeploymentOptions } from '@temporalio/worker';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { DEPLOYMENT, workerVersions, type WorkerVersion } from '../connections/deployments.ts';
import { deleteOldVersions, promoteVersion } from '../connections/version-changes.ts';

/**
 * The version of a workflow bundle: a hash of its code, which is the same wherever it was built. The source map is left
 * out, because it contains the build directory.
 */
export function versionOf({ codePath }: { readonly codePath: string }): string {
  const [code = ''] = readFileSync(codePath, 'utf8').split('\n//# sourceMappingURL=', 1);
  return createHash('sha256').update(code).digest('hex').slice(0, 12);
}

/** Pins operations to the version that they started on. Workflows that never end opt out with `AUTO_UPGRADE`. */
export const deploymentOptions = (version: string): WorkerDeploymentOptions => ({
  version: { deploymentName: DEPLOYMENT, buildId: version },
  useWorkerVersioning: true,
  defaultVersioningBehavior: 'PINNED',
});

/**
 * Whether a starting worker's version should become the current one. That is true only for a new release, and only once:
 * not for an older release, nor for one that was rolled back.
 */
export function shouldBecomeCurrent(version: string, versions: readonly WorkerVersion[]): boolean {
  const own = versions.find((one) => one.version === version);
  const current = versions.find(({ state }) => state === 'current');
  if (own === undefined || own === current || own.activeSince !== undefined) return false;
  return current === undefined || current.createdAt <= own.createdAt;
}

const POLL_MS = 200;

/**
 * Waits until Temporal lists the version, and makes it the current one if it should be.
 *
 * @param takesOver make it current in any case; for setups that run one release at a time
 */
export async function registerVersion(client: Client, version: string, takesOver = false): Promise<void> {
  // First, because at its limit Temporal would never list the new version.
  await deleteOldVersions(client);
  for (;;) {
    const known = await workerVersions(client);
    const { versions } = known;
    const own = versions.find((one) => one.version === version);
    if (own !== undefined) {
      const isToBePromoted = takesOver ? own.state !== 'current' : shouldBecomeCurrent(version, versions);
      if (!isToBePromoted || (await promoteVersion(client, version, known))) return;
    }
    await sleep(POLL_MS);
  }
}

/** How often to check that Temporal still has a current version. */
const RECHECK_MS = 10_000;

/** Registers the version again if Temporal has lost its state and has no current version. */
export async function keepVersionRegistered(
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
        await registerVersion(client, version, takesOver);
    } catch {
      // Temporal is unreachable, or the process is stopping. The next iteration, if any, tries again.
    }
  }
}
