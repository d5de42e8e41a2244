/** Promotes a Temporal worker version, moves runs to it, and deletes old versions. */
import { type Client, isGrpcServiceError } from '@temporalio/client';
import { randomUUID } from 'node:crypto';
import { LOCK_MANAGER_WORKFLOW_TYPE } from '../domain/lock/messages.ts';
import { ZONE_WATCH_WORKFLOW_TYPE } from '../domain/zone/automation/watch.ts';
import {
  WORKER_DEPLOYMENT_NAME,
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

/**
 * Makes a worker version the current one. On a rollback, the ZoneKeeper and ZoneWatch workflows are reset to the start of
 * their run, because they auto-upgrade to the current version and older code cannot replay what newer code recorded.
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
  if (isRollback) await restartKeepersAndWatches(client);
  return true;
}

/**
 * Resets all running ZoneKeeper and ZoneWatch workflows. This loses nothing: the lock is in the zone store, waiting
 * operations repeat their lock request, and a node replacement that ZoneWatch has started continues on its own.
 */
async function restartKeepersAndWatches(client: Client): Promise<void> {
  const query = `WorkflowType IN ('${LOCK_MANAGER_WORKFLOW_TYPE}', '${ZONE_WATCH_WORKFLOW_TYPE}', '${SPOT_WATCH_WORKFLOW_TYPE}', '${POOL_WATCH_WORKFLOW_TYPE}') AND ExecutionStatus = 'Running'`;
  for await (const { workflowId } of client.workflow.list({ query })) {
    try {
      await restartRun(client, workflowId, 'an earlier worker version became current');
    } catch (error) {
      if (!isGrpcServiceError(error) || Number(error.code) !== NOT_FOUND) throw error;
    }
  }
}

/** How Temporal's SDK 1.24 fails every workflow task once an abandoned activity has timed out. Watches before 0.7.0 abandon their polls. */
const ABANDONED_POLL_FAILURE = 'ActivityMachine in state Canceled';

/**
 * Resets each ZoneWatch whose history the SDK of an earlier release could no longer process.
 *
 * @returns their workflow ids
 */
export async function restartHungWatches(client: Client): Promise<string[]> {
  const query = `WorkflowType = '${ZONE_WATCH_WORKFLOW_TYPE}' AND ExecutionStatus = 'Running'`;
  const restarted: string[] = [];
  for await (const { workflowId, runId } of client.workflow.list({ query })) {
    const handle = client.workflow.getHandle(workflowId, runId);
    if (((await handle.describe()).raw.pendingWorkflowTask?.attempt ?? 1) <= 1) continue;
    const failure = (await handle.fetchHistory()).events?.findLast(
      (event) => event.workflowTaskFailedEventAttributes ?? event.workflowTaskCompletedEventAttributes,
    )?.workflowTaskFailedEventAttributes?.failure;
    if (!failure?.message?.includes(ABANDONED_POLL_FAILURE)) continue;
    await restartRun(client, workflowId, 'an abandoned poll has timed out, which fails every workflow task');
    restarted.push(workflowId);
  }
  return restarted;
}

async function restartRun(client: Client, workflowId: string, reason: string): Promise<void> {
  const { namespace } = client.options;
  // Temporal's workflow list is eventually consistent: the workflow might have ended or continued as new.
  const { status, runId } = await client.workflow.getHandle(workflowId).describe();
  if (status.name !== 'RUNNING') return;
  const { events } = await client.workflow.getHandle(workflowId, runId).fetchHistory();
  const firstTask = events?.find(({ eventType }) => Number(eventType) === WORKFLOW_TASK_COMPLETED)?.eventId;
  if (!firstTask) return; // no code has run yet
  await client.workflowService.resetWorkflowExecution({
    namespace,
    workflowExecution: { workflowId, runId },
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
  workflowExecution: { readonly workflowId: string; readonly runId: string },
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
    if (isGrpcServiceError(error) && Number(error.code) === NOT_FOUND) return false;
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
