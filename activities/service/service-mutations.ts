import { Context } from '@temporalio/activity';
import { ZonewrightError } from '../../domain/errors.ts';
import { statefulSetName } from '../../domain/services/kubernetes/objects.ts';
import type { HealthCheck } from '../../domain/services/kubernetes/shape.ts';
import { undefinedIf404 } from '../cloud/kubernetes/errors.ts';
import { applyPlacement } from '../cloud/kubernetes/placements.ts';
import { openPortOnWorkerNodes } from '../cloud/kubernetes/worker-ports.ts';
import { finalizeDisruptionBudget, deleteDisruptionBudget } from './disruption-budget-handler.ts';
import { asActivity } from '../runtime/failures.ts';
import { lastHeartbeatDetails } from '../runtime/heartbeat.ts';
import type { ServicesAccess } from './access.ts';
import { requireHealthyServiceInstances, type ServiceInstanceRange } from './instances.ts';
import { deleteServiceEtcdUserAndKeys, writeOrDeleteServiceDefinition } from './definitions.ts';
import { readEffectiveRouting } from './current-routing.ts';
import { remainingReplicas } from './scale-down.ts';
import { whileReportingTraffic } from './traffic-readings.ts';
import { retryCheckOnPodChanges } from './watch-changes.ts';
import {
  patchStatefulSet,
  connectKubernetesClients,
  listStatefulSets,
  readStatefulSet,
  clearUndoAnnotations,
} from './stateful-sets.ts';
import { changeTrafficSplit, trafficMutations } from './traffic.ts';
import { dispensableInstances, replaceFailedInstances } from './absent-instances.ts';
import { deleteStrandedPods, lostNodes } from './dead-machines.ts';
import { stopSurplusSurgePods } from './stop-surge-pods.ts';

interface Growth extends ServiceInstanceRange {
  readonly health: HealthCheck;
  /** Do not wait for instances that have no node because one is dead. */
  readonly despiteDeadNodes?: boolean;
  /** First replace the instances that are down. */
  readonly replacesUnhealthy?: boolean;
}

/** How many instances were not waited for, if any. */
type ScaleUpResult = { readonly absent: number } | undefined;

/** Activities that scale a service up, stop it, and delete the objects it no longer needs. */
export const serviceMutations = (access: ServicesAccess) => {
  const cluster = () => connectKubernetesClients(access.kubernetes, Context.current().cancellationSignal);
  return {
    ...trafficMutations(access),

    /** Scales a generation up, never down, so retries are safe. Waits until the new instances are healthy. */
    'service.grow': asActivity(
      'start instances',
      async ({
        health,
        despiteDeadNodes,
        replacesUnhealthy,
        ...instances
      }: Growth): Promise<ScaleUpResult> => {
        const { service, generation, first, count } = instances;
        const set = await readStatefulSet(cluster(), service, generation);
        if (!set)
          throw new ZonewrightError(
            'GateFailed',
            `Cannot start instances: StatefulSet "${statefulSetName(service, generation)}" no longer exists`,
          );
        const replicas = remainingReplicas(set, { first }) + count;
        if (set.replicas < replicas) await patchStatefulSet(cluster(), set, { replicas });
        const api = cluster();
        await deleteStrandedPods(api, instances);
        const lost = await lostNodes(api);
        await replaceFailedInstances(api, instances, lost, replacesUnhealthy === true);
        return whileReportingTraffic(access, [service], lastHeartbeatDetails() ?? {}, () =>
          retryCheckOnPodChanges(access, instances, async (pods, isLast) => {
            const without = despiteDeadNodes ? dispensableInstances(instances, pods, lost) : [];
            await requireHealthyServiceInstances(api, instances, pods, health, isLast, without);
            return without.length > 0 ? { absent: without.length } : undefined;
          }),
        );
      },
    ),

    /** Deletes the service's definition, so routers drop the service even if instances are still registered. */
    'service.undefine': asActivity(
      'delete the service definition',
      ({ service }: { readonly service: string }) =>
        writeOrDeleteServiceDefinition(access.discovery, service, undefined),
    ),

    /** Scales all the service's StatefulSets to zero. Fails if any instance is still routed. */
    'service.stop': asActivity('stop a service', async ({ service }: { readonly service: string }) => {
      const { hosts } = await readEffectiveRouting(access, service);
      if (hosts.size > 0)
        throw new ZonewrightError(
          'GateFailed',
          `Cannot stop "${service}": ${hosts.size} instances are still routed to by HAProxy`,
        );
      for (const set of await listStatefulSets(cluster(), service))
        if (set.replicas > 0) await patchStatefulSet(cluster(), set, { replicas: 0 });
    }),

    /**
     * Finishes a roll: deletes the empty StatefulSets of the `stopped` generations and the traffic split, clears the undo annotations of
     * generation `stays`, and sets the final disruption budget. If `minAvailable` is omitted, the service is being
     * removed, and its placement, coordination data, worker port and budget are deleted.
     */
    'service.settle': asActivity(
      'clean up stopped generations (StatefulSets) of the service',
      async ({
        service,
        stopped,
        stays,
        minAvailable,
      }: {
        readonly service: string;
        readonly stopped: readonly number[];
        readonly stays?: number;
        readonly minAvailable?: number;
      }) => {
        const api = cluster();
        await stopSurplusSurgePods(access, service, api.signal);
        // A kept or terminated roll can have left a generation without instances, which no plan names.
        const empty = (await listStatefulSets(api, service))
          .filter(({ replicas, isOurs, generation }) => replicas === 0 && isOurs && generation !== stays)
          .map(({ generation }) => generation);
        for (const generation of new Set([...stopped, ...empty])) {
          const set = await readStatefulSet(api, service, generation);
          if (!set) continue;
          if (set.replicas > 0 || !set.isOurs)
            throw new ZonewrightError(
              'GateFailed',
              `Cannot delete StatefulSet "${set.name}": ${set.isOurs ? `it has ${set.replicas} instances` : 'zonewright did not create it'}`,
            );
          await undefinedIf404(
            api.apps.deleteNamespacedStatefulSet({ name: set.name, namespace: set.namespace }),
          );
        }
        await changeTrafficSplit(access, service, () => undefined);
        const changed = stays === undefined ? undefined : await readStatefulSet(api, service, stays);
        if (changed) await patchStatefulSet(api, changed, { annotations: clearUndoAnnotations(changed) });
        if (minAvailable !== undefined) return finalizeDisruptionBudget(api, service, minAvailable);
        await applyPlacement(api, service, undefined);
        await deleteServiceEtcdUserAndKeys(access.discovery, service);
        await openPortOnWorkerNodes(api, service, undefined);
        await deleteDisruptionBudget(api, service);
      },
    ),
  };
};
