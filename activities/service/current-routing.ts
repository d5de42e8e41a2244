import { Context } from '@temporalio/activity';
import type { ServicesAccess } from './access.ts';
import { readServiceRouting, type ServiceRouting } from './routing.ts';
import { listInstancePods } from './instance-pods.ts';
import { connectKubernetesClients } from './stateful-sets.ts';

/**
 * Reads a service's routing, corrected with data from Kubernetes. When a service loses all its registrations in
 * discovery, routers keep its last routes ("frozen" routing), whether discovery broke or the instances really died. If
 * Kubernetes reports no running instance, this drops those routes, so the service can be updated, rolled back or
 * removed.
 *
 * @param unwanted numbers of instances that are being removed regardless; they do not count as running
 */
export async function readEffectiveRouting(
  { discovery, kubernetes }: ServicesAccess,
  service: string,
  unwanted: readonly number[] = [],
): Promise<ServiceRouting> {
  const routing = await readServiceRouting(discovery, service);
  if (routing.frozenSince === undefined) return routing;
  const pods = await listInstancePods(
    connectKubernetesClients(kubernetes, Context.current().cancellationSignal),
    service,
  );
  // A roll without surge deregisters the last instance on purpose.
  const isAlive =
    pods.some(({ isWithdrawn }) => !isWithdrawn) &&
    pods.some(({ number, isUp }) => isUp && !unwanted.includes(number));
  return isAlive ? routing : { ...routing, hosts: new Map(), frozenSince: undefined };
}
