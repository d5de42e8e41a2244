/** Versions of the workers that run workflows, as Temporal keeps them. An operation stays with the one it began with. */
import { isGrpcServiceError, type Client } from '@temporalio/client';
import { setTimeout as sleep } from 'node:timers/promises';

export const DEPLOYMENT = 'zonewright';

/**
 * `current`: new operations begin on it. `draining`: some of its operations are open, so its workers must run.
 * `drained`: none is, so they may go. `inactive`: it was never current.
 */
export type VersionState = 'current' | 'draining' | 'drained' | 'inactive';

export interface WorkerVersion {
  /** Hash of the workflows' code. */
  readonly version: string;
  readonly state: VersionState;
  /** When its first worker came. */
  readonly createdAt: string;
  /** When new operations first began on it; absent where none ever did. */
  readonly activeSince?: string;
}

export interface WorkerVersions {
  /** The latest first. */
  readonly versions: readonly WorkerVersion[];
  /** Says what was seen: who changes the current version by it changes nothing that he has not seen. */
  readonly seen: Uint8Array;
}

/** By the numbers of Temporal's API (`WorkerDeploymentVersionStatus`). We never ramp. */
const STATES: Readonly<Record<number, VersionState>> = {
  2: 'current',
  3: 'current',
  4: 'draining',
  5: 'drained',
};

const NOT_FOUND = 5;
/** Somebody else has changed the deployment, or no worker of the version is there. */
const FAILED_PRECONDITION = 9;

/** Just after a change the server may say for a moment that there is no such deployment: that counts when it is said twice. */
const DENIED_MS = 300;

export async function workerVersions(client: Client): Promise<WorkerVersions> {
  const first = await describe(client);
  return first.versions.length > 0 ? first : sleep(DENIED_MS).then(() => describe(client));
}

async function describe(client: Client): Promise<WorkerVersions> {
  const { namespace } = client.options;
  try {
    const answer = await client.workflowService.describeWorkerDeployment({
      namespace,
      deploymentName: DEPLOYMENT,
    });
    const versions = (answer.workerDeploymentInfo?.versionSummaries ?? []).map(
      ({ deploymentVersion, status, createTime, firstActivationTime }): WorkerVersion => ({
        version: deploymentVersion?.buildId ?? '',
        state: STATES[Number(status)] ?? 'inactive',
        createdAt: timeOf(createTime) ?? '',
        ...(firstActivationTime ? { activeSince: timeOf(firstActivationTime) ?? '' } : {}),
      }),
    );
    return {
      versions: versions.toSorted((a, b) => b.createdAt.localeCompare(a.createdAt)),
      seen: answer.conflictToken ?? new Uint8Array(),
    };
  } catch (error) {
    if (isGrpcServiceError(error) && Number(error.code) === NOT_FOUND)
      return { versions: [], seen: new Uint8Array() };
    throw error;
  }
}

/** Lets new operations begin on a version. Returns false when what was seen is no longer so. */
export async function makeCurrent(client: Client, version: string, seen: Uint8Array): Promise<boolean> {
  const { namespace, connection: _, ...options } = client.options;
  try {
    await client.workflowService.setWorkerDeploymentCurrentVersion({
      namespace,
      deploymentName: DEPLOYMENT,
      buildId: version,
      conflictToken: seen,
      identity: options.identity,
    });
    return true;
  } catch (error) {
    if (isGrpcServiceError(error) && Number(error.code) === FAILED_PRECONDITION) return false;
    throw error;
  }
}

const timeOf = (time: { seconds?: unknown; nanos?: number | null } | null | undefined): string | undefined =>
  time ? new Date(Number(time.seconds) * 1_000 + (time.nanos ?? 0) / 1e6).toISOString() : undefined;
