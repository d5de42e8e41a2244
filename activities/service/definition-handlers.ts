import { isDeepStrictEqual } from 'node:util';
import { serviceUser } from '../../domain/discovery/access.ts';
import { routingDefinitionKey } from '../../domain/discovery/keys.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { assertNamesAndPortsFree } from '../../domain/plans/service/name-conflicts.ts';
import { servicePlacementLabelKey } from '../../domain/zone/spec/node-labels.ts';
import { ensureDiscoveryUser, removeDiscoveryUser, withDiscoveryEtcd } from '../cloud/etcd/discovery.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { isPlacementApplied, applyPlacement } from '../cloud/kubernetes/placements.ts';
import { openPortOnWorkerNodes } from '../cloud/kubernetes/worker-ports.ts';
import type { ResourceHandler } from '../runtime/handler-types.ts';
import type { ServicesAccess } from './access.ts';
import { writeDefinitionIfNoConflict, writeOrDeleteServiceDefinition } from './definitions.ts';
import { readServiceRouting } from './routing.ts';

/** Handler for a service's definition in the discovery etcd. It records no owner: the lock allows only one writer. */
export function serviceDefinitionHandler({
  discovery,
  kubernetes,
}: ServicesAccess): ResourceHandler<PlanOf<'service-definition'>, RefOf<'service-definition'>> {
  return {
    async describe(plan) {
      const { definition: found } = await readServiceRouting(discovery, plan.service);
      if (!isDeepStrictEqual(found, plan.definition) || isDeepStrictEqual(found, plan.before)) return [];
      return [{ ref: { id: routingDefinitionKey(plan.service) }, owned: true, attempt: 0, mismatch: [] }];
    },

    /**
     * Writes the definition, after checking in etcd that no other service has taken its ports or names since
     * planning.
     */
    async create({ service, definition }) {
      await writeDefinitionIfNoConflict(discovery, service, definition, (held) =>
        assertNamesAndPortsFree('the zone', { [service]: definition }, held),
      );
      return { id: routingDefinitionKey(service) };
    },

    /**
     * Creates the service's etcd user and opens its worker port. Never deletes the user: old instances might need it.
     */
    async complete(ref, { service, definition, before }, { signal }) {
      if (definition.coordination)
        await withDiscoveryEtcd(discovery, (client) => ensureDiscoveryUser(client, serviceUser(service)));
      if (definition.workerPort !== undefined || before?.workerPort !== undefined)
        await openPortOnWorkerNodes(connectKubernetes(kubernetes, signal), service, definition.workerPort);
      return ref;
    },

    /** Restores the previous definition, or deletes the definition if there was none. */
    async remove(_ref, plan, { signal }) {
      if (!plan) return;
      const { service, definition, before } = plan;
      await writeOrDeleteServiceDefinition(discovery, service, before && JSON.stringify(before));
      if (definition.coordination && !before)
        await withDiscoveryEtcd(discovery, (client) => removeDiscoveryUser(client, serviceUser(service)));
      if (definition.workerPort !== undefined || before?.workerPort !== undefined)
        await openPortOnWorkerNodes(connectKubernetes(kubernetes, signal), service, before?.workerPort);
    },

    leftovers: 'with its parent',
  };
}

/**
 * Handler for the node labels that place a service. It needs no owner tag: the lease allows only one writer.
 * Several nodes are patched, so any change from the previous placement counts as started, and is completed or undone.
 */
export const servicePlacementHandler = (
  access: KubernetesAccess,
): ResourceHandler<PlanOf<'service-placement'>, RefOf<'service-placement'>> => ({
  async describe({ service, before }, { signal }) {
    if (await isPlacementApplied(connectKubernetes(access, signal), service, before)) return [];
    return [{ ref: { id: servicePlacementLabelKey(service) }, owned: true, attempt: 0, mismatch: [] }];
  },

  create: async ({ service }) => ({ id: servicePlacementLabelKey(service) }),

  async complete(ref, { service, placement }, { signal }) {
    await applyPlacement(connectKubernetes(access, signal), service, placement);
    return ref;
  },

  async remove(_ref, plan, { signal }) {
    if (plan) await applyPlacement(connectKubernetes(access, signal), plan.service, plan.before);
  },

  leftovers: 'with its parent',
});
