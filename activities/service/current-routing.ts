import { Context } from '@temporalio/activity';
import type { ServicesAccess } from './access.ts';
import { readRouting, type Routing } from './routing.ts';
import { connectCluster, listPods } from './stateful-sets.ts';

/**
 * Reads a service's routing, corrected with data from Kubernetes. The projector freezes routing both when discovery
 * is broken and when the service's last instance has died. If Kubernetes reports no running instance, the frozen
 * routes are dead, so the service is treated as having no registrations and can be updated, rolled back or removed.
 *
 * @param unwanted numbers of instances that are being removed regardless; they do not count as running
 */
export async function readEffectiveRouting(
  { discovery, kubernetes }: ServicesAccess,
  service: string,
  unwanted: readonly number[] = [],
): Promise<Routing> {
  const routing = await readRouting(discovery, service);
  if (routing.frozenSince === undefined) return routing;
  const pods = await listPods(connectCluster(kubernetes, Context.current().cancellationSignal), service);
  const isAlive = pods.some(({ number, isUp }) => isUp && !unwanted.includes(number));
  return isAlive ? routing : { ...routing, hosts: new Map(), frozenSince: undefined };
}
