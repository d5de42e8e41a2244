import { Context } from '@temporalio/activity';
import { ZonewrightError } from '../../domain/errors.ts';
import { NAMESPACE, setName } from '../../domain/services/kubernetes/objects.ts';
import type { HealthCheck } from '../../domain/services/kubernetes/shape.ts';
import { orNoObject } from '../cloud/kubernetes/errors.ts';
import { place } from '../cloud/kubernetes/placements.ts';
import { openWorkerPort } from '../cloud/kubernetes/worker-ports.ts';
import { settleBudget } from './disruption-budget-handler.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ServicesAccess } from './access.ts';
import { mustBeWell, type Instances } from './instances.ts';
import { forgetCoordination, writeDefinition } from './definitions.ts';
import { routingOf } from './current-routing.ts';
import { leftOf } from './scale-down.ts';
import { keepLooking } from './watch-changes.ts';
import { changeSet, connectCluster, listSets, readSet, settledNotes } from './stateful-sets.ts';

/** Activities that scale a service up, stop it, and delete the objects it no longer needs. */
export const serviceMutations = (access: ServicesAccess) => {
  const cluster = () => connectCluster(access.kubernetes, Context.current().cancellationSignal);
  return {
    /** Scales a generation up, never down, so retries are safe. Waits until the new instances are healthy. */
    'service.grow': asActivity(
      'start instances',
      async ({ health, ...instances }: Instances & { readonly health: HealthCheck }) => {
        const { service, generation, first, count } = instances;
        const set = await readSet(cluster(), service, generation);
        if (!set)
          throw new ZonewrightError(
            'GateFailed',
            `Cannot start instances: StatefulSet "${setName(service, generation)}" no longer exists`,
          );
        const replicas = leftOf(set, { first }) + count;
        if (set.replicas < replicas) await changeSet(cluster(), set.name, { replicas });
        const { cancellationSignal } = Context.current();
        await keepLooking(access, (isLast) =>
          mustBeWell(cluster(), instances, health, cancellationSignal, isLast),
        );
      },
    ),

    /** Deletes the service's definition, so routers drop the service even if instances are still registered. */
    'service.undefine': asActivity(
      'delete the service definition',
      ({ service }: { readonly service: string }) => writeDefinition(access.discovery, service, undefined),
    ),

    /** Scales all the service's StatefulSets to zero. Fails if any instance is still routed. */
    'service.stop': asActivity('stop a service', async ({ service }: { readonly service: string }) => {
      const { hosts } = await routingOf(access, service);
      if (hosts.size > 0)
        throw new ZonewrightError(
          'GateFailed',
          `Cannot stop "${service}": ${hosts.size} instances are still routed`,
        );
      for (const { name, replicas } of await listSets(cluster(), service))
        if (replicas > 0) await changeSet(cluster(), name, { replicas: 0 });
    }),

    /**
     * Finishes a roll: deletes the empty StatefulSets of the `stopped` generations, clears the undo annotations of
     * generation `stays`, and sets the final disruption budget. If `minAvailable` is omitted, the service is being
     * removed, and its placement, coordination data, worker port and budget are deleted.
     */
    'service.settle': asActivity(
      'clean up stopped generations',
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
        for (const generation of stopped) {
          const set = await readSet(api, service, generation);
          if (!set) continue;
          if (set.replicas > 0 || !set.isOurs)
            throw new ZonewrightError(
              'GateFailed',
              `Cannot delete StatefulSet "${set.name}": it has ${set.replicas} instances`,
            );
          await orNoObject(api.apps.deleteNamespacedStatefulSet({ name: set.name, namespace: NAMESPACE }));
        }
        const changed = stays === undefined ? undefined : await readSet(api, service, stays);
        if (changed) await changeSet(api, changed.name, { annotations: settledNotes(changed) });
        if (minAvailable !== undefined) return settleBudget(api, service, minAvailable);
        await place(api, service, undefined);
        await forgetCoordination(access.discovery, service);
        await openWorkerPort(api, service, undefined);
        await orNoObject(
          api.policy.deleteNamespacedPodDisruptionBudget({ name: service, namespace: NAMESPACE }),
        );
      },
    ),
  };
};
