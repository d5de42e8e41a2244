import { Context } from '@temporalio/activity';
import type { ServicesAccess } from './access.ts';
import { readRouting, type Routing } from './routing.ts';
import { connectCluster, listPods } from './stateful-sets.ts';

/**
 * The routing of a service, as operations go by it. The projector cannot tell a discovery that is broken from a service whose last
 * instance has died: it freezes both. Kubernetes can. Where it knows no instance that is up, what routers keep leads nowhere, and the
 * service counts as one of which nothing is announced: it can be changed, taken back and removed.
 *
 * @param unwanted numbers of instances that shall go whether others serve or not; they are no witnesses
 */
export async function routingOf(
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
