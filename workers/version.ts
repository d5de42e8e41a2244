import type { Client } from '@temporalio/client';
import type { WorkerDeploymentOptions } from '@temporalio/worker';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { DEPLOYMENT, workerVersions, type WorkerVersion } from '../connections/deployments.ts';
import { deleteOldVersions, promoteVersion } from '../connections/version-changes.ts';

/**
 * The version of a workflow bundle: the same code is the same version, wherever it was built. The map of its sources, which
 * ends it, names the folder.
 */
export function versionOf({ codePath }: { readonly codePath: string }): string {
  const [code = ''] = readFileSync(codePath, 'utf8').split('\n//# sourceMappingURL=', 1);
  return createHash('sha256').update(code).digest('hex').slice(0, 12);
}

/** Operations stay with the version that they began with; a workflow that goes on for ever says otherwise itself. */
export const deploymentOptions = (version: string): WorkerDeploymentOptions => ({
  version: { deploymentName: DEPLOYMENT, buildId: version },
  useWorkerVersioning: true,
  defaultVersioningBehavior: 'PINNED',
});

/**
 * True when new operations shall begin on a version whose worker has just come: on a new release, once. A worker of an
 * earlier one, or of one that was taken back, finds its place taken.
 */
export function shallLead(version: string, versions: readonly WorkerVersion[]): boolean {
  const own = versions.find((one) => one.version === version);
  const current = versions.find(({ state }) => state === 'current');
  if (own === undefined || own === current || own.activeSince !== undefined) return false;
  return current === undefined || current.createdAt <= own.createdAt;
}

const LOOK_MS = 200;

/**
 * Returns once Temporal knows the version, and new operations begin on it where they shall.
 *
 * @param takesOver makes it the current one whatever was before: for a place that has one release at a time
 */
export async function introduce(client: Client, version: string, takesOver = false): Promise<void> {
  // First, because at its limit Temporal would never list the new version.
  await deleteOldVersions(client);
  for (;;) {
    const known = await workerVersions(client);
    const { versions } = known;
    const own = versions.find((one) => one.version === version);
    if (own !== undefined) {
      const leads = takesOver ? own.state !== 'current' : shallLead(version, versions);
      if (!leads || (await promoteVersion(client, version, known))) return;
    }
    await sleep(LOOK_MS);
  }
}

/** So often it is looked whether Temporal still knows on which version operations begin. */
const KNOWN_MS = 10_000;

/** Introduces the version again where Temporal was lost, and one that knows nothing answers in its place. */
export async function keepIntroduced(
  client: Client,
  version: string,
  takesOver: boolean,
  ended: AbortSignal,
): Promise<void> {
  while (!ended.aborted) {
    try {
      await sleep(KNOWN_MS, undefined, { signal: ended });
      const { versions } = await workerVersions(client);
      if (!versions.some(({ state }) => state === 'current')) await introduce(client, version, takesOver);
    } catch {
      // Temporal is away, or this process ends: looked at again while there is anybody to look.
    }
  }
}
