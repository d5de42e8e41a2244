/**
 * Exposes services on a port of every worker node. Each port is a Service of type LoadBalancer whose ingress addresses
 * are those of all worker nodes, where kube-proxy serves it. Unlike with a `hostPort`, pods do not compete for the
 * node's port, so two versions can run side by side.
 */
import { SERVING_PORT_NAME, SERVICE_LABEL } from '../../../domain/discovery/values.ts';
import { MANAGED_BY_LABEL, SERVICES_NAMESPACE } from '../../../domain/services/kubernetes/objects.ts';
import type { connectKubernetes } from './client.ts';
import { undefinedIf404 } from './errors.ts';

type Cluster = Pick<ReturnType<typeof connectKubernetes>, 'core'>;

/** A custom `loadBalancerClass`, so that no load balancer controller handles the Services that expose worker ports. */
export const WORKER_PORT_CLASS = 'zonewright.dev/host-port';

const named = (service: string) => ({ name: `${service}-host`, namespace: SERVICES_NAMESPACE });

/** Opens a service's port on all worker nodes, replacing its previous port. `undefined` closes the port. */
export async function openPortOnWorkerNodes(
  cluster: Cluster,
  service: string,
  port: number | undefined,
): Promise<void> {
  const { core } = cluster;
  const found = await undefinedIf404(core.readNamespacedService(named(service)));
  const before = found?.spec?.ports?.[0]?.port;
  if (before !== port && before !== undefined)
    await undefinedIf404(core.deleteNamespacedService(named(service)));
  if (before !== port && port !== undefined)
    await core.createNamespacedService({
      namespace: SERVICES_NAMESPACE,
      body: {
        metadata: { ...named(service), labels: { ...MANAGED_BY_LABEL, [SERVICE_LABEL]: service } },
        spec: {
          type: 'LoadBalancer',
          loadBalancerClass: WORKER_PORT_CLASS,
          allocateLoadBalancerNodePorts: false,
          selector: { [SERVICE_LABEL]: service },
          ports: [{ name: SERVING_PORT_NAME, port, targetPort: SERVING_PORT_NAME }],
        },
      },
    });
  if (port !== undefined) await syncHostPortIngressIps(cluster);
}

/** Sets the ingress addresses of every Service that exposes a worker port to the IPs of the current worker nodes. */
export async function syncHostPortIngressIps({ core }: Cluster): Promise<void> {
  const all = await core.listNamespacedService({
    namespace: SERVICES_NAMESPACE,
    labelSelector: SERVICE_LABEL,
  });
  const ours = all.items.filter(({ spec }) => spec?.loadBalancerClass === WORKER_PORT_CLASS);
  if (ours.length === 0) return;
  const nodes = (await core.listNode()).items.flatMap(({ status }) => status?.addresses ?? []);
  const ingress = nodes.filter(({ type }) => type === 'InternalIP').map(({ address: ip }) => ({ ip }));
  for (const { metadata } of ours)
    // Another service's port may have been closed since the list was read.
    await undefinedIf404(
      core.patchNamespacedServiceStatus({
        name: metadata?.name ?? '',
        namespace: SERVICES_NAMESPACE,
        fieldManager: 'zonewright',
        body: { status: { loadBalancer: { ingress } } },
      }),
    );
}
