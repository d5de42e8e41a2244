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

/** Starts what a service needs, and takes away what it, or a generation of it, has no more use for. */
export const serviceMutations = (access: ServicesAccess) => {
  const cluster = () => connectCluster(access.kubernetes, Context.current().cancellationSignal);
  return {
    /** Lets a generation grow, never the other way, so that a repeat harms nothing; until its instances run and are healthy. */
    'service.grow': asActivity(
      'start instances',
      async ({ health, ...instances }: Instances & { readonly health: HealthCheck }) => {
        const { service, generation, first, count } = instances;
        const set = await readSet(cluster(), service, generation);
        if (!set)
          throw new ZonewrightError(
            'GateFailed',
            `Cannot start instances: "${setName(service, generation)}" is gone`,
          );
        const replicas = leftOf(set, { first }) + count;
        if (set.replicas < replicas) await changeSet(cluster(), set.name, { replicas });
        const { cancellationSignal } = Context.current();
        await keepLooking(access, (isLast) =>
          mustBeWell(cluster(), instances, health, cancellationSignal, isLast),
        );
      },
    ),

    /** Lets routers forget a service, whatever is announced of it. */
    'service.undefine': asActivity('undefine a service', ({ service }: { readonly service: string }) =>
      writeDefinition(access.discovery, service, undefined),
    ),

    /** Stops all instances of a service that no router knows. */
    'service.stop': asActivity('stop a service', async ({ service }: { readonly service: string }) => {
      const { hosts } = await routingOf(access, service);
      if (hosts.size > 0)
        throw new ZonewrightError(
          'GateFailed',
          `Cannot stop "${service}": ${hosts.size} instances are routed`,
        );
      for (const { name, replicas } of await listSets(cluster(), service))
        if (replicas > 0) await changeSet(cluster(), name, { replicas: 0 });
    }),

    /**
     * Takes the empty StatefulSet of stopped instances away, and lets the budget be what it shall be from now on.
     * `stays`: a generation that was changed and stays as it is now.
     */
    'service.settle': asActivity(
      'forget stopped instances',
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
              `Cannot forget "${set.name}": it has ${set.replicas} instances`,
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
