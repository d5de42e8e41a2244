/** Promotes a Temporal worker version and deletes old versions. */
import { type Client, isGrpcServiceError } from '@temporalio/client';
import { randomUUID } from 'node:crypto';
import { KEEPER_TYPE } from '../domain/lock/messages.ts';
import { WATCH_TYPE } from '../domain/zone/operations/watch.ts';
import { DEPLOYMENT, setCurrentVersion, workerVersions, type WorkerVersions } from './deployments.ts';

/** Enum values of Temporal's API. */
const WORKFLOW_TASK_COMPLETED = 7;
const EXCLUDE_SIGNALS_AND_UPDATES = [1, 2];
const NOT_FOUND = 5;

/** Temporal refuses a new version when a deployment has 100. */
const KEPT_VERSIONS = 50;

/**
 * Makes a version current. Lock managers and watches move to the current version, and older code cannot replay what
 * newer code recorded. So after a rollback they are reset to the start of their run.
 *
 * @param versions the versions as read before the change
 * @returns false if the versions have changed since, or no worker of this version runs
 */
export async function promoteVersion(
  client: Client,
  version: string,
  { versions, conflictToken: seen }: WorkerVersions,
): Promise<boolean> {
  if (!(await setCurrentVersion(client, version, seen))) return false;
  const createdAt = versions.find((one) => one.version === version)?.createdAt ?? '';
  // Also true if the version was current already, so that repeating an interrupted promotion completes it.
  const isRollback = versions.some((one) => one.createdAt > createdAt && one.activeSince !== undefined);
  if (isRollback) await restartKeepersAndWatches(client);
  return true;
}

/**
 * A reset loses nothing: the lock is in the zone store, waiting operations repeat their request to the lock manager,
 * and a node replacement that a watch has started continues on its own.
 */
async function restartKeepersAndWatches(client: Client): Promise<void> {
  const query = `WorkflowType IN ('${KEEPER_TYPE}', '${WATCH_TYPE}') AND ExecutionStatus = 'Running'`;
  for await (const { workflowId } of client.workflow.list({ query })) {
    try {
      await restartRun(client, workflowId);
    } catch (error) {
      if (!isGrpcServiceError(error) || Number(error.code) !== NOT_FOUND) throw error;
    }
  }
}

async function restartRun(client: Client, workflowId: string): Promise<void> {
  const { namespace } = client.options;
  // The list lags behind: the workflow may have ended or continued as new.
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
    reason: 'an earlier worker version became current',
    requestId: randomUUID(),
  });
}

/**
 * Deletes drained and unused versions beyond the newest `keep`. Temporal refuses to delete one whose workers still poll; that
 * one is left for the next time.
 *
 * @returns the versions that were deleted
 */
export async function deleteOldVersions(client: Client, keep = KEPT_VERSIONS): Promise<string[]> {
  const { namespace, identity } = client.options;
  const { versions } = await workerVersions(client);
  const deleted: string[] = [];
  for (const { version, state } of versions.slice(keep)) {
    if (state !== 'drained' && state !== 'inactive') continue;
    try {
      const deploymentVersion = { deploymentName: DEPLOYMENT, buildId: version };
      await client.workflowService.deleteWorkerDeploymentVersion({ namespace, identity, deploymentVersion });
      deleted.push(version);
    } catch (error) {
      if (!isGrpcServiceError(error)) throw error;
    }
  }
  return deleted;
}
