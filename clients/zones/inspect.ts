/** Questions that only a worker inside a zone can answer. They change nothing. */
import {
  ActivityFailure,
  ApplicationFailure,
  TimeoutFailure,
  WorkflowFailedError,
  type Client,
} from '@temporalio/client';
import { MINUTE } from '../../domain/durations.ts';
import type { DiscoveryState } from '../../domain/discovery/values.ts';
import { QUEUES } from '../../domain/queues.ts';
import { UNREGISTERED_ACTIVITY } from '../../domain/failures/failure.ts';
import type { InstanceState } from '../../domain/services/state/instances.ts';
import type { ClusterState } from '../../domain/cluster.ts';
import type { ClusterMade } from '../../domain/zone/kubernetes/cluster-resources.ts';
import type { AdoptionPlan } from '../../domain/zone/operations/adopt.ts';
import type { NodeLoad } from '../../domain/zone/kubernetes/drain.ts';
import type { RemovePlan } from '../../domain/zone/operations/remove.ts';
import type { LostZone, WipePlan } from '../../domain/zone/operations/wipe.ts';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { nobodyPolls, TAKEN_UP_MS, untakenQueues } from '../../connections/pollers.ts';
import { MS_A_MACHINE, type ClusterHealth } from '../../domain/zone/state/health.ts';
import { machineNames, type ZoneManifest } from '../../domain/zone/state/manifest.ts';
import { directorsOf } from '../../domain/zone/state/witnesses.ts';

const PATIENCE_MS = 20_000;

/** What a node carries; `undefined` when nobody in its zone answers. */
export const lookAtNode = (
  client: Client,
  { zone, node, instanceId }: RemovePlan,
): Promise<NodeLoad | undefined> => ask<NodeLoad>(client, 'LookAtNode', { zone, node, instanceId });

/** What bears the tags of a zone: every kind is asked for, page by page. @throws {ClientError} when nobody answers */
export async function lookAtLostZone(client: Client, lost: LostZone): Promise<WipePlan> {
  const found = await ask<WipePlan>(client, 'LookAtLostZone', { ...lost }, 3 * MINUTE);
  if (found !== undefined) return found;
  throw new ClientError(EXIT.failed, `Cannot look what bears the tags of "${lost.zone}": no worker answers`);
}

/** What there is of a zone beside Temporal. @throws {ClientError} when nobody answers */
export async function lookAtFoundZone(
  client: Client,
  wanted: LostZone & { readonly remove: boolean },
): Promise<AdoptionPlan> {
  const found = await ask<AdoptionPlan>(client, 'LookAtFoundZone', { ...wanted }, 3 * MINUTE);
  if (found !== undefined) return found;
  throw new ClientError(EXIT.failed, `Cannot look what there is of "${wanted.zone}": no worker answers`);
}

/** What routers are told and how far they are; `undefined` when nobody in the zone answers. */
export const lookAtDiscovery = (client: Client, zone: string): Promise<DiscoveryState | undefined> =>
  ask<DiscoveryState>(client, 'LookAtDiscovery', { zone });

/** How each instance of a service is; `undefined` when nobody in the zone answers. */
export const lookAtService = (
  client: Client,
  zone: string,
  service: string,
): Promise<readonly InstanceState[] | undefined> =>
  ask<readonly InstanceState[]>(client, 'LookAtService', { zone, service });

/** What a cluster has made in the account; `undefined` when nobody in the zone answers. */
export const lookAtClusterMade = (client: Client, zone: string): Promise<ClusterMade | undefined> =>
  ask<ClusterMade>(client, 'LookAtClusterMade', { zone });

/** How each layer of a zone is; `undefined` when nobody in it answers. */
export function lookAtHealth(client: Client, manifest: ZoneManifest): Promise<ClusterHealth | undefined> {
  const machines = machineNames(manifest).length;
  const input = { zone: manifest.zone, directors: directorsOf(manifest), machines };
  return ask<ClusterHealth>(client, 'LookAtHealth', input, PATIENCE_MS + machines * MS_A_MACHINE);
}

/** How the cluster of a zone is. @throws {ClientError} when nobody can tell */
export async function lookAtZone(client: Client, zone: string): Promise<ClusterState> {
  const found = await ask<ClusterState>(client, 'LookAtZone', { zone });
  if (found !== undefined) return found;
  throw new ClientError(
    EXIT.failed,
    'Nobody in the zone answers: the worker on its border is silent, or of an earlier version',
  );
}

/** A task that has just come may be taken up in the next moment. */
const JUST_COME_MS = 1_000;

/**
 * What a workflow answers that is no operation; `undefined` when a worker that it needs is silent.
 *
 * @throws {ClientError} when those are silent that carry out workflows: that says nothing about the zone
 */
export async function ask<T>(
  client: Client,
  type: string,
  input: Readonly<Record<string, unknown>> & { readonly zone: string },
  patienceMs = PATIENCE_MS,
): Promise<T | undefined> {
  const handle = await client.workflow.start(type, {
    taskQueue: QUEUES.workflows,
    workflowId: `look-${input.zone}-${crypto.randomUUID()}`,
    workflowExecutionTimeout: patienceMs,
    args: [input],
  });
  const soon = AbortSignal.timeout(TAKEN_UP_MS);
  try {
    return await client
      .withAbortSignal(soon, () => handle.result() as Promise<T>)
      .catch(async (error: unknown) => {
        if (!soon.aborted || error instanceof WorkflowFailedError) throw error;
        const [queue] = untakenQueues(await handle.describe(), JUST_COME_MS);
        if (queue === undefined) return handle.result() as Promise<T>;
        if (queue === QUEUES.workflows) throw nobodyPolls(queue);
        return undefined;
      });
  } catch (error) {
    if (isSilence(error)) return undefined;
    throw error;
  } finally {
    await forget(client, handle.workflowId);
  }
}

/**
 * A question is no operation: nobody shall find hundreds of them among the workflows that people look through. As a
 * workflow it is still the simplest way to a worker in a zone, and the only one while the zone's keeper is busy or gone.
 * This ends it, too, where it still waits.
 */
async function forget(client: Client, workflowId: string): Promise<void> {
  const { namespace } = client.options;
  await client.workflowService.deleteWorkflowExecution({ namespace, workflowExecution: { workflowId } });
}

/** No answer came: there is no worker, it waits for something itself, or it is too old to have the activity. */
function isSilence(error: unknown): boolean {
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
