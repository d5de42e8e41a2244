/** Worker versioning: derives a version from the workflow bundle, and decides when it becomes the current one. */
import type { Client } from '@temporalio/client';
import type { ReplayWorkerOptions, WorkerDeploymentOptions } from '@temporalio/worker';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  WORKER_DEPLOYMENT_NAME,
  releaseOfWorkerVersion,
  workerVersions,
  type WorkerVersion,
} from '../connections/deployments.ts';
import {
  deleteOldWorkerVersions,
  promoteWorkerVersion,
  resetWorkflowsOfOtherReleases,
} from '../connections/version-changes.ts';
import { MINUTE } from '../domain/durations.ts';
import { reasonOf } from '../domain/failures/failure.ts';
import { isOlderRelease, isSameRelease, ZONEWRIGHT_VERSION } from '../domain/release.ts';
import { writeLog } from './log.ts';
import { StrandedRuns } from './stranded-runs.ts';

/**
 * The version of a workflow bundle: this release, and a hash of the code that is the same wherever it was built. The source
 * map is left out, because it contains the build directory.
 */
export function workflowBundleVersion({ codePath }: { readonly codePath: string }): string {
  const [code = ''] = readFileSync(codePath, 'utf8').split('\n//# sourceMappingURL=', 1);
  return `${ZONEWRIGHT_VERSION}-${createHash('sha256').update(code).digest('hex').slice(0, 12)}`;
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
  if (current === undefined) return true;
  const release = releaseOfWorkerVersion(version);
  const currentRelease = releaseOfWorkerVersion(current.version);
  return isSameRelease(release, currentRelease)
    ? current.createdAt <= own.createdAt
    : isOlderRelease(currentRelease, release);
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

/** How often to check that Temporal still has a current version, and that every version in use has workers. */
const RECHECK_MS = 10_000;
/**
 * Temporal forgets its pollers when it restarts, so the workers of another version get half a minute to poll again.
 * A setup that runs one release at a time has no such workers to wait for.
 */
const CHECKS_BEFORE_TAKEOVER = 4;

/** How often to look for lock managers and watches that a promotion has missed, which takes a request for each. */
const WATCH_CHECK_MS = MINUTE;

interface MaintainedVersion {
  readonly version: string;
  readonly takesOver: boolean;
  /** Returns this worker's workflow bundle and data converter. */
  readonly replay: () => ReplayWorkerOptions;
}

/** A worker's start waits this long for the first check, so that `serve` has taken over all operations when it is ready. */
const FIRST_CHECK_MS = 60_000;

/**
 * Until `ended` aborts, registers this worker version again whenever Temporal has no current version, and takes over the
 * work of other versions whenever this version is the current one. Returns after the first check.
 */
export async function maintainWorkerVersion(
  client: Client,
  { version, takesOver, replay }: MaintainedVersion,
  ended: AbortSignal,
): Promise<void> {
  const stranded = new StrandedRuns(client, version, replay, takesOver ? 1 : CHECKS_BEFORE_TAKEOVER);
  const logFailure = (error: unknown): void => {
    const message = 'cannot take over the operations of other worker versions';
    if (!ended.aborted) writeLog({ level: 'WARN', message, error: reasonOf(error) });
  };
  let watchesCheckedAt = -Infinity;
  const takeOver = async (): Promise<void> => {
    await stranded.takeOver().catch(logFailure);
    if (performance.now() < watchesCheckedAt + WATCH_CHECK_MS) return;
    watchesCheckedAt = performance.now();
    await resetWorkflowsOfOtherReleases(client, version);
  };
  const check = async (): Promise<void> => {
    try {
      const current = (await workerVersions(client)).versions.find(({ state }) => state === 'current');
      if (current === undefined) await registerTemporalWorkerVersion(client, version, takesOver);
      else if (current.version === version) await takeOver().catch(logFailure);
    } catch {
      // Temporal is unreachable, or the process is stopping. The next check, if any, tries again.
    }
  };
  const first = check();
  void first.then(async () => {
    while (await sleep(RECHECK_MS, true, { signal: ended }).catch(() => false)) await check();
  });
  await Promise.race([first, sleep(FIRST_CHECK_MS, undefined, { ref: false })]);
}
