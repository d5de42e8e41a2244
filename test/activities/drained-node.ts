import type { V1Pod, V1PodDisruptionBudget } from '@kubernetes/client-node';
import type { KubernetesApis } from '../../activities/cloud/kubernetes/pods.ts';
import type { BudgetWish, DrainCase, PodWish } from './drain-cases.ts';

/** A node of its own for a case, with everything on it, in a namespace of its own. */
export async function layOut(cluster: KubernetesApis, at: number, wish: DrainCase) {
  const instanceId = `i-${String(at).padStart(17, '0')}`;
  const node = `${instanceId}.worker.zone.local`;
  const namespace = `case-${at}`;
  const { core } = cluster;
  const spec = { providerID: `aws:///us-east-1a/${instanceId}` };
  const { metadata } = await core.createNode({ body: { metadata: { name: node }, spec } });
  await core.createNamespace({ body: { metadata: { name: namespace } } });
  for (const [name, pod] of Object.entries(wish.pods)) await addPod(cluster, { namespace, node, name }, pod);
  for (const [name, budget] of Object.entries(wish.budgets ?? {}))
    await addBudget(cluster, { namespace, name }, budget);
  if (wish.namespace !== undefined) await core.deleteNamespace({ name: namespace });
  return { node, instanceId, namespace, uid: metadata?.uid ?? '' };
}

interface Place {
  readonly namespace: string;
  readonly node: string;
  readonly name: string;
}

/** A pod as its kubelet would have it. Without a grace nobody has to confirm its end. */
export async function addPod({ core }: KubernetesApis, { namespace, node, name }: Place, wish: PodWish) {
  const { controller = 'ReplicaSet', phase = 'Running', ready = phase === 'Running' } = wish;
  const owner = { apiVersion: 'apps/v1', kind: controller, name: 'owner', uid: 'u', controller: true };
  const body: V1Pod = {
    metadata: {
      name,
      labels: { app: 'web', ...wish.labels },
      annotations: { ...wish.annotations },
      finalizers: [...(wish.finalizers ?? [])],
      ownerReferences: controller === '' ? [] : [owner],
    },
    spec: {
      nodeName: node,
      terminationGracePeriodSeconds: wish.graceSeconds ?? 0,
      automountServiceAccountToken: false,
      containers: [{ name: 'c', image: 'i' }],
      volumes: [
        ...(wish.emptyDir ? [{ name: 'data', emptyDir: {} }] : []),
        ...(wish.claim ? [{ name: 'claim', persistentVolumeClaim: { claimName: wish.claim } }] : []),
      ],
    },
  };
  await core.createNamespacedPod({ namespace, body });
  const conditions = [{ type: 'Ready', status: ready ? 'True' : 'False' }];
  await core.patchNamespacedPodStatus({ name, namespace, body: { status: { phase, conditions } } });
  if (wish.ending) await core.deleteNamespacedPod({ name, namespace });
}

/** A budget and what its controller would write: here is none. */
async function addBudget(
  { policy }: KubernetesApis,
  { namespace, name }: Omit<Place, 'node'>,
  { spec, status }: BudgetWish,
): Promise<void> {
  const body: V1PodDisruptionBudget = {
    metadata: { name },
    spec: { minAvailable: 1, selector: { matchLabels: { app: 'web' } }, ...spec },
  };
  await policy.createNamespacedPodDisruptionBudget({ namespace, body });
  const counts = { disruptionsAllowed: 0, currentHealthy: 1, desiredHealthy: 1, expectedPods: 1 };
  await policy.patchNamespacedPodDisruptionBudgetStatus({
    name,
    namespace,
    body: { status: { observedGeneration: 1, ...counts, ...status } },
  });
}
