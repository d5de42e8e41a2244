/** Promotes a Temporal worker version, moves runs to it, and deletes old versions. */
import { type Client, isGrpcServiceError, WorkflowNotFoundError } from '@temporalio/client';
import { randomUUID } from 'node:crypto';
import { LOCK_MANAGER_WORKFLOW_TYPE } from '../domain/lock/messages.ts';
import { isSameRelease } from '../domain/release.ts';
import { ZONE_WATCH_WORKFLOW_TYPE } from '../domain/zone/automation/watch.ts';
import {
  WORKER_DEPLOYMENT_NAME,
  releaseOfWorkerVersion,
  setCurrentWorkerVersion,
  workerVersions,
  type WorkerVersions,
} from './deployments.ts';
import { SPOT_WATCH_WORKFLOW_TYPE } from '../domain/zone/automation/spot.ts';
import { POOL_WATCH_WORKFLOW_TYPE } from '../domain/autoscaling/watch.ts';

/** Enum values of Temporal's API. */
const WORKFLOW_TASK_COMPLETED = 7;
const EXCLUDE_SIGNALS_AND_UPDATES = [1, 2];
const PINNED_OVERRIDE = 1;
const NOT_FOUND = 5;

/** Number of worker versions to keep. Temporal refuses a new version once a deployment has 100. */
const KEPT_VERSIONS = 50;

const ENDLESS_WORKFLOW_TYPES = [
  LOCK_MANAGER_WORKFLOW_TYPE,
  ZONE_WATCH_WORKFLOW_TYPE,
  SPOT_WATCH_WORKFLOW_TYPE,
  POOL_WATCH_WORKFLOW_TYPE,
];

/**
 * Makes a worker version the current one. The lock managers and watches move to it, so those are reset whose history it
 * might not replay: after a rollback, and after a change of the release.
 *
 * @param versions the versions as read before the change
 * @returns false if the versions have changed since, or no worker of this version runs
 */
export async function promoteWorkerVersion(
  client: Client,
  version: string,
  { versions, conflictToken: seen }: WorkerVersions,
): Promise<boolean> {
  if (!(await setCurrentWorkerVersion(client, version, seen))) return false;
  const createdAt = versions.find((one) => one.version === version)?.createdAt ?? '';
  // Also true if the version was current already, so that repeating an interrupted promotion completes it.
  const isRollback = versions.some((one) => one.createdAt > createdAt && one.activeSince !== undefined);
  if (isRollback) await resetEndlessWorkflows(client, (ranOn) => ranOn !== version);
  else await resetWorkflowsOfOtherReleases(client, version);
  return true;
}

/** Resets the lock managers and watches that last ran on another release than the current `version`. It is safe to repeat. */
export const resetWorkflowsOfOtherReleases = (client: Client, version: string): Promise<void> =>
  resetEndlessWorkflows(
    client,
    (ranOn) => !isSameRelease(releaseOfWorkerVersion(ranOn), releaseOfWorkerVersion(version)),
  );

/**
 * Resets lock managers and watches to the start of their run. The lock is in the zone store, waiting operations repeat their
 * lock request, and an operation that a watch has started continues on its own. A watch forgets the attempts of this run.
 *
 * @param needsReset gets the worker version that completed the run's last workflow task
 */
async function resetEndlessWorkflows(client: Client, needsReset: (ranOn: string) => boolean): Promise<void> {
  const query = `WorkflowType IN ('${ENDLESS_WORKFLOW_TYPES.join("', '")}') AND ExecutionStatus = 'Running'`;
  for await (const { workflowId } of client.workflow.list({ query })) {
    try {
      // Temporal's workflow list is eventually consistent: the workflow might have ended or continued as new.
      const { status, runId, raw } = await client.workflow.getHandle(workflowId).describe();
      const ranOn = raw.workflowExecutionInfo?.versioningInfo?.deploymentVersion?.buildId;
      if (status.name === 'RUNNING' && ranOn && needsReset(ranOn))
        await resetToStart(client, { workflowId, runId }, `the current worker version replaces ${ranOn}`);
    } catch (error) {
      if (!(error instanceof WorkflowNotFoundError) && !isNotFound(error)) throw error;
    }
  }
}

const isNotFound = (error: unknown): boolean => isGrpcServiceError(error) && Number(error.code) === NOT_FOUND;

interface Run {
  readonly workflowId: string;
  readonly runId: string;
}

async function resetToStart(client: Client, run: Run, reason: string): Promise<void> {
  const { events } = await client.workflow.getHandle(run.workflowId, run.runId).fetchHistory();
  const firstTask = events?.find(({ eventType }) => Number(eventType) === WORKFLOW_TASK_COMPLETED)?.eventId;
  if (!firstTask) return; // no code has run yet
  await client.workflowService.resetWorkflowExecution({
    namespace: client.options.namespace,
    workflowExecution: run,
    workflowTaskFinishEventId: firstTask,
    resetReapplyExcludeTypes: EXCLUDE_SIGNALS_AND_UPDATES,
    reason,
    requestId: randomUUID(),
  });
}

/**
 * Pins a run to another version, with its later runs and the children that it starts from now on. Temporal sends a
 * workflow task that is already waiting to that version too.
 *
 * @returns false if the run has ended
 */
export async function pinRunToVersion(
  client: Client,
  workflowExecution: Run,
  buildId: string,
): Promise<boolean> {
  const { namespace, identity } = client.options;
  const pinned = { behavior: PINNED_OVERRIDE, version: { deploymentName: WORKER_DEPLOYMENT_NAME, buildId } };
  try {
    await client.workflowService.updateWorkflowExecutionOptions({
      namespace,
      identity,
      workflowExecution,
      workflowExecutionOptions: { versioningOverride: { pinned } },
      updateMask: { paths: ['versioning_override'] },
    });
    return true;
  } catch (error) {
    if (isNotFound(error)) return false;
    throw error;
  }
}

/**
 * Deletes drained and unused worker versions, except the newest `keep`. A version whose workers are still polling
 * cannot be deleted, and is left for the next call.
 *
 * @returns the versions that were deleted
 */
export async function deleteOldWorkerVersions(client: Client, keep = KEPT_VERSIONS): Promise<string[]> {
  const { namespace, identity } = client.options;
  const { versions } = await workerVersions(client);
  const deleted: string[] = [];
  for (const { version, state } of versions.slice(keep)) {
    if (state !== 'drained' && state !== 'inactive') continue;
    try {
      const deploymentVersion = { deploymentName: WORKER_DEPLOYMENT_NAME, buildId: version };
      await client.workflowService.deleteWorkerDeploymentVersion({ namespace, identity, deploymentVersion });
      deleted.push(version);
    } catch (error) {
      if (!isGrpcServiceError(error)) throw error;
    }
  }
  return deleted;
}
