/** Reads and sets Temporal worker deployment versions. An operation is pinned to the version that it started on. */
import { isGrpcServiceError, type Client } from '@temporalio/client';
import { setTimeout as sleep } from 'node:timers/promises';
import { isOlderRelease, isSameRelease, ZONEWRIGHT_VERSION } from '../domain/release.ts';

export const WORKER_DEPLOYMENT_NAME = 'zonewright';

/**
 * `current`: new operations start on this version. `draining`: it has open operations, so its workers must keep running.
 * `drained`: it has no open operations, so its workers can stop. `inactive`: it has never been current.
 */
export type WorkerVersionState = 'current' | 'draining' | 'drained' | 'inactive';

export interface WorkerVersion {
  /** The release and a hash of its workflow code, such as `0.8.0-3f9a1c2b7d4e`. */
  readonly version: string;
  readonly state: WorkerVersionState;
  /** When the first Temporal worker of this version connected. */
  readonly createdAt: string;
  /** When this version first became current; absent if it never did. */
  readonly activeSince?: string;
}

export interface WorkerVersions {
  /** Newest first. */
  readonly versions: readonly WorkerVersion[];
  /** Temporal's conflict token. A change of the current version fails if the deployment changed after this read. */
  readonly conflictToken: Uint8Array;
}

/** The last release whose worker versions are only a hash. Temporal's database can keep such versions for ever. */
const LAST_UNNAMED_RELEASE = '0.7.0';

export const releaseOfWorkerVersion = (version: string): string =>
  /^(.+)-[0-9a-f]+$/.exec(version)?.[1] ?? LAST_UNNAMED_RELEASE;

/** Maps Temporal's `WorkerDeploymentVersionStatus`. zonewright never uses ramping. */
const STATES: Readonly<Record<number, WorkerVersionState>> = {
  2: 'current',
  3: 'current',
  4: 'draining',
  5: 'drained',
};

const NOT_FOUND = 5;
/** The gRPC status code returned if the worker deployment was changed concurrently, or the version has no workers. */
const FAILED_PRECONDITION = 9;

/** Delay before reading a missing worker deployment again: right after a change, Temporal can briefly report none. */
const RECHECK_MS = 300;

export async function workerVersions(client: Client): Promise<WorkerVersions> {
  const first = await describe(client);
  return first.versions.length > 0 ? first : sleep(RECHECK_MS).then(() => describe(client));
}

export async function currentWorkerVersion(client: Client): Promise<string | undefined> {
  return (await workerVersions(client)).versions.find(({ state }) => state === 'current')?.version;
}

/**
 * Returns the current release if a server of this release would replace it, and undefined otherwise.
 *
 * @param takesOver the server also replaces a newer release
 */
export async function releaseToReplace(client: Client, takesOver: boolean): Promise<string | undefined> {
  const current = await currentWorkerVersion(client);
  if (current === undefined) return undefined;
  const release = releaseOfWorkerVersion(current);
  if (isSameRelease(release, ZONEWRIGHT_VERSION)) return undefined;
  return takesOver || isOlderRelease(release, ZONEWRIGHT_VERSION) ? release : undefined;
}

async function describe(client: Client): Promise<WorkerVersions> {
  const { namespace } = client.options;
  try {
    const response = await client.workflowService.describeWorkerDeployment({
      namespace,
      deploymentName: WORKER_DEPLOYMENT_NAME,
    });
    const versions = (response.workerDeploymentInfo?.versionSummaries ?? []).map(
      ({ deploymentVersion, status, createTime, firstActivationTime }): WorkerVersion => ({
        version: deploymentVersion?.buildId ?? '',
        state: STATES[Number(status)] ?? 'inactive',
        createdAt: timeOf(createTime) ?? '',
        ...(firstActivationTime ? { activeSince: timeOf(firstActivationTime) ?? '' } : {}),
      }),
    );
    return {
      versions: versions.toSorted((a, b) => b.createdAt.localeCompare(a.createdAt)),
      conflictToken: response.conflictToken ?? new Uint8Array(),
    };
  } catch (error) {
    if (isGrpcServiceError(error) && Number(error.code) === NOT_FOUND)
      return { versions: [], conflictToken: new Uint8Array() };
    throw error;
  }
}

/** The visibility query for the open runs that are pinned to a version. */
export const openRunsQuery = (version: string): string =>
  `TemporalWorkerDeploymentVersion = '${WORKER_DEPLOYMENT_NAME}:${version}' AND TemporalWorkflowVersioningBehavior = 'Pinned' AND ExecutionStatus = 'Running'`;

/**
 * Lists the current version and the versions with open runs. The runs are counted, because Temporal calls a version
 * `draining` for minutes after its last run has left.
 */
export async function versionsInUse(client: Client): Promise<WorkerVersion[]> {
  const inUse: WorkerVersion[] = [];
  for (const one of (await workerVersions(client)).versions) {
    const hasRuns =
      one.state === 'draining' && (await client.workflow.count(openRunsQuery(one.version))).count > 0;
    if (one.state === 'current' || hasRuns) inUse.push(one);
  }
  return inUse;
}

/** Sets the current worker version. Returns false if `conflictToken` is stale or the version has no workers. */
export async function setCurrentWorkerVersion(
  client: Client,
  version: string,
  conflictToken: Uint8Array,
): Promise<boolean> {
  const { namespace, connection: _, ...options } = client.options;
  try {
    await client.workflowService.setWorkerDeploymentCurrentVersion({
      namespace,
      deploymentName: WORKER_DEPLOYMENT_NAME,
      buildId: version,
      conflictToken,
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
