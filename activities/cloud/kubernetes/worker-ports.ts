/**
 * Ports of workers that lead to services: each is a Service of type LoadBalancer whose addresses are those of all workers,
 * which kube-proxy on each of them answers at. So instances share no port of a node, and two versions run side by side.
 */
import { SERVE_PORT, SERVICE_LABEL } from '../../../domain/discovery/values.ts';
import { MANAGED, NAMESPACE } from '../../../domain/services/kubernetes/objects.ts';
import type { connectKubernetes } from './client.ts';
import { orNoObject } from './errors.ts';

type Cluster = Pick<ReturnType<typeof connectKubernetes>, 'core'>;

/** Says that nobody else provides the load balancer. */
const CLASS = 'zonewright.dev/host-port';

const named = (service: string) => ({ name: `${service}-host`, namespace: NAMESPACE });

/** Opens the port of a service on all workers in place of the one that it had; or none. */
export async function openWorkerPort(
  cluster: Cluster,
  service: string,
  port: number | undefined,
): Promise<void> {
  const { core } = cluster;
  const found = await orNoObject(core.readNamespacedService(named(service)));
  const before = found?.spec?.ports?.[0]?.port;
  if (before !== port && before !== undefined) await orNoObject(core.deleteNamespacedService(named(service)));
  if (before !== port && port !== undefined)
    await core.createNamespacedService({
      namespace: NAMESPACE,
      body: {
        metadata: { ...named(service), labels: { ...MANAGED, [SERVICE_LABEL]: service } },
        spec: {
          type: 'LoadBalancer',
          loadBalancerClass: CLASS,
          allocateLoadBalancerNodePorts: false,
          selector: { [SERVICE_LABEL]: service },
          ports: [{ name: SERVE_PORT, port, targetPort: SERVE_PORT }],
        },
      },
    });
  if (port !== undefined) await tellWorkers(cluster);
}

/** Has all ports open on the workers that there are now. */
export async function tellWorkers({ core }: Cluster): Promise<void> {
  const all = await core.listNamespacedService({ namespace: NAMESPACE, labelSelector: SERVICE_LABEL });
  const ours = all.items.filter(({ spec }) => spec?.loadBalancerClass === CLASS);
  if (ours.length === 0) return;
  const nodes = (await core.listNode()).items.flatMap(({ status }) => status?.addresses ?? []);
  const ingress = nodes.filter(({ type }) => type === 'InternalIP').map(({ address: ip }) => ({ ip }));
  for (const { metadata } of ours)
    // That of another service may have gone meanwhile.
    await orNoObject(
      core.patchNamespacedServiceStatus({
        name: metadata?.name ?? '',
        namespace: NAMESPACE,
        fieldManager: 'zonewright',
        body: { status: { loadBalancer: { ingress } } },
      }),
    );
}
