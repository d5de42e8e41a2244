import { V1MicroTime, type CoordinationV1Api } from '@kubernetes/client-node';

const spec = () => ({ holderIdentity: 'director-0', renewTime: new V1MicroTime() });

/** Holds the leader leases of the controller manager and the scheduler until the API server stops responding. */
export async function holdLeaderLeases({
  coordination,
}: {
  readonly coordination: CoordinationV1Api;
}): Promise<void> {
  const namespace = 'kube-system';
  for (const name of ['kube-controller-manager', 'kube-scheduler']) {
    await coordination.createNamespacedLease({ namespace, body: { metadata: { name }, spec: spec() } });
    const renew = () => coordination.patchNamespacedLease({ name, namespace, body: { spec: spec() } });
    const timer = setInterval(() => void renew().catch(() => clearInterval(timer)), 5_000).unref();
  }
}
