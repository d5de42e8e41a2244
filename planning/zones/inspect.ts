/** Read-only queries of a zone. Each runs as a short workflow, usually to reach the zone's Temporal worker. */
import {
  ActivityFailure,
  ApplicationFailure,
  TimeoutFailure,
  WorkflowFailedError,
  isGrpcServiceError,
  type Client,
  type WorkflowHandle,
} from '@temporalio/client';
import { MINUTE } from '../../domain/durations.ts';
import type { DiscoveryState } from '../../domain/discovery/values.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { UNREGISTERED_ACTIVITY } from '../../domain/failures/failure.ts';
import type { InstanceState } from '../../domain/services/state/instances.ts';
import type { ClusterState } from '../../domain/cluster.ts';
import type { ClusterResources } from '../../domain/zone/kubernetes/cluster-resources.ts';
import type { AdoptionPlan } from '../../domain/plans/zone/adopt.ts';
import type { NodeDrainSummary } from '../../domain/zone/kubernetes/drain.ts';
import type { RemovePlan } from '../../domain/plans/node/remove.ts';
import type { ZoneWithoutManifest, WipePlan } from '../../domain/plans/zone/wipe.ts';
import { ClientError } from '../../connections/errors.ts';
import { noPollerError, TASK_PICKUP_MS, queuesWithWaitingTasks } from '../../connections/pollers.ts';
import { HEALTH_CHECK_MS_PER_MACHINE, type ClusterHealth } from '../../domain/zone/state/health.ts';
import { machineNames, type ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { directorsInZoneManifest } from '../../domain/zone/state/witnesses.ts';

const QUERY_TIMEOUT_MS = 20_000;

/** Lists the pods on a node. Returns `undefined` if the zone does not respond. */
export const queryNodeLoad = (
  client: Client,
  { zone, node, instanceId }: RemovePlan,
): Promise<(NodeDrainSummary & { readonly ready?: boolean }) | undefined> =>
  runQueryWorkflow<NodeDrainSummary>(client, 'LookAtNode', { zone, node, instanceId });

/** Lists all AWS resources tagged with a zone. @throws {ClientError} if no Temporal worker responds */
export async function queryWipePlan(client: Client, lost: ZoneWithoutManifest): Promise<WipePlan> {
  const found = await runQueryWorkflow<WipePlan>(client, 'LookAtLostZone', { ...lost }, 3 * MINUTE);
  if (found !== undefined) return found;
  throw new ClientError(
    'failed',
    `Cannot list the resources tagged with "${lost.zone}": no Temporal worker is responding`,
  );
}

/** Compares a zone's stored state with AWS, to plan its adoption. @throws {ClientError} if no worker responds */
export async function queryAdoptionPlan(
  client: Client,
  wanted: ZoneWithoutManifest & { readonly remove: boolean },
): Promise<AdoptionPlan> {
  const found = await runQueryWorkflow<AdoptionPlan>(client, 'LookAtFoundZone', { ...wanted }, 3 * MINUTE);
  if (found !== undefined) return found;
  throw new ClientError('failed', `Cannot inspect "${wanted.zone}": no Temporal worker is responding`);
}

/** Reads service discovery and how much of it each router has applied. `undefined` if the zone does not respond. */
export const queryServiceDiscoveryState = (
  client: Client,
  zone: string,
): Promise<DiscoveryState | undefined> =>
  runQueryWorkflow<DiscoveryState>(client, 'LookAtDiscovery', { zone });

/** Reads the state of each instance of a service. `undefined` if the zone does not respond. */
export const queryServiceInstances = (
  client: Client,
  zone: string,
  service: string,
): Promise<readonly InstanceState[] | undefined> =>
  runQueryWorkflow<readonly InstanceState[]>(client, 'LookAtService', { zone, service });

/** Lists the AWS resources that the cluster created. `undefined` if the zone does not respond. */
export const queryClusterResources = (client: Client, zone: string): Promise<ClusterResources | undefined> =>
  runQueryWorkflow<ClusterResources>(client, 'LookAtClusterMade', { zone });

/** Checks the health of each layer of a zone. `undefined` if the zone does not respond. */
export function queryZoneHealth(client: Client, manifest: ZoneManifest): Promise<ClusterHealth | undefined> {
  const machines = machineNames(manifest).length;
  const input = { zone: manifest.zone, directors: directorsInZoneManifest(manifest), machines };
  return runQueryWorkflow<ClusterHealth>(
    client,
    'LookAtHealth',
    input,
    QUERY_TIMEOUT_MS + machines * HEALTH_CHECK_MS_PER_MACHINE,
  );
}

/** Reads the state of a zone's cluster. @throws {ClientError} if the zone does not respond */
export async function queryClusterState(client: Client, zone: string): Promise<ClusterState> {
  const found = await runQueryWorkflow<ClusterState>(client, 'LookAtZone', { zone });
  if (found !== undefined) return found;
  throw new ClientError('failed', "The zone's Temporal worker on its border is not responding");
}

/** How long a task can wait in a task queue before the queue is considered to have no Temporal worker. */
const PICKUP_GRACE_MS = 1_000;

/**
 * Runs a query workflow and returns its result, or `undefined` if a Temporal worker that it needs does not respond.
 *
 * @throws {ClientError} if no workflow worker is polling, which says nothing about the zone itself
 */
export async function runQueryWorkflow<T>(
  client: Client,
  type: string,
  input: Readonly<Record<string, unknown>> & { readonly zone: string },
  timeoutMs = QUERY_TIMEOUT_MS,
  prove?: (workflowId: string) => Promise<unknown>,
): Promise<T | undefined> {
  const handle = await startQueryWorkflow(client, type, input, timeoutMs, prove);
  const pickupTimeout = AbortSignal.timeout(TASK_PICKUP_MS);
  try {
    return await client
      .withAbortSignal(pickupTimeout, () => handle.result() as Promise<T>)
      .catch(async (error: unknown) => {
        if (!pickupTimeout.aborted || error instanceof WorkflowFailedError) throw error;
        const [queue] = queuesWithWaitingTasks(await handle.describe(), PICKUP_GRACE_MS);
        if (queue === undefined) return handle.result() as Promise<T>;
        if (queue === TASK_QUEUES.workflows) throw noPollerError(queue);
        return undefined;
      });
  } catch (error) {
    if (isNoResponse(error)) return undefined;
    throw error;
  } finally {
    await deleteQueryWorkflow(client, handle.workflowId);
  }
}

/** Temporal lists a workflow that has this search attribute only if the list filter names the attribute. */
const UNLISTED = { TemporalNamespaceDivision: ['zonewright-query'] };
const INVALID_ARGUMENT = 3;

/** Starts a query workflow that Temporal's default workflow list does not show. */
export async function startQueryWorkflow(
  client: Client,
  type: string,
  input: { readonly zone: string },
  timeoutMs: number,
  prove?: (workflowId: string) => Promise<unknown>,
): Promise<WorkflowHandle> {
  const workflowId = `look-${input.zone}-${crypto.randomUUID()}`;
  const options = {
    taskQueue: TASK_QUEUES.workflows,
    workflowId,
    workflowExecutionTimeout: timeoutMs,
    args: [prove === undefined ? input : { ...input, proof: await prove(workflowId) }],
  };
  try {
    return await client.workflow.start(type, { ...options, searchAttributes: UNLISTED });
  } catch (error) {
    // A server might reserve the attribute for itself. The query is then listed until it is deleted.
    const cause = error instanceof Error ? error.cause : undefined;
    if (!isGrpcServiceError(cause) || Number(cause.code) !== INVALID_ARGUMENT) throw error;
    return client.workflow.start(type, options);
  }
}

/**
 * Deletes a query workflow, terminating it if it is still running, so that its history is not kept.
 * Queries are workflows because that is the simplest way to reach a zone's Temporal worker, and the only way while the
 * zone's lock manager is busy or absent.
 */
export async function deleteQueryWorkflow(client: Client, workflowId: string): Promise<void> {
  const { namespace } = client.options;
  await client.workflowService.deleteWorkflowExecution({ namespace, workflowExecution: { workflowId } });
}

/** True if the query got no response: the worker is absent or blocked, or lacks the activity. */
function isNoResponse(error: unknown): boolean {
  if (!(error instanceof WorkflowFailedError)) return false;
  const { cause } = error;
  return (
    cause instanceof TimeoutFailure ||
    (cause instanceof ActivityFailure &&
      (cause.retryState === 'TIMEOUT' ||
        cause.cause instanceof TimeoutFailure ||
        (cause.cause instanceof ApplicationFailure && cause.cause.type === UNREGISTERED_ACTIVITY)))
  );
}
