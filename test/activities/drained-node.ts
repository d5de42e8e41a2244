import type { V1Pod, V1PodDisruptionBudget } from '@kubernetes/client-node';
import type { KubernetesApis } from '../../activities/cloud/kubernetes/pods.ts';
import type { BudgetOptions, DrainCase, PodOptions } from './drain-cases.ts';

/** Creates the node, namespace, pods and disruption budgets of one drain case. */
export async function createDrainCase(
  cluster: KubernetesApis,
  at: number,
  options: DrainCase,
  existing?: string,
) {
  const instanceId = `i-${String(at).padStart(17, '0')}`;
  const node = `${instanceId}.worker.zone.local`;
  const namespace = existing ?? `case-${at}`;
  const { core } = cluster;
  const spec = { providerID: `aws:///us-east-1a/${instanceId}` };
  const { metadata } = await core.createNode({ body: { metadata: { name: node }, spec } });
  if (existing === undefined) await core.createNamespace({ body: { metadata: { name: namespace } } });
  for (const [name, pod] of Object.entries(options.pods))
    await addPod(cluster, { namespace, node, name }, pod);
  for (const [name, budget] of Object.entries(options.budgets ?? {}))
    await addBudget(cluster, { namespace, name }, budget);
  if (options.namespace !== undefined) await core.deleteNamespace({ name: namespace });
  return { node, instanceId, namespace, uid: metadata?.uid ?? '' };
}

interface PodLocation {
  readonly namespace: string;
  readonly node: string;
  readonly name: string;
}

/** Creates a pod with the status that a kubelet would report. The default grace period of 0 deletes it immediately. */
export async function addPod(
  { core }: KubernetesApis,
  { namespace, node, name }: PodLocation,
  options: PodOptions,
) {
  const { controller = 'ReplicaSet', phase = 'Running', ready = phase === 'Running' } = options;
  const owner = { apiVersion: 'apps/v1', kind: controller, name: 'owner', uid: 'u', controller: true };
  const body: V1Pod = {
    metadata: {
      name,
      labels: { app: 'web', ...options.labels },
      annotations: { ...options.annotations },
      finalizers: [...(options.finalizers ?? [])],
      ownerReferences: controller === '' ? [] : [owner],
    },
    spec: {
      nodeName: node,
      terminationGracePeriodSeconds: options.graceSeconds ?? 0,
      automountServiceAccountToken: false,
      containers: [{ name: 'c', image: 'i' }],
      volumes: [
        ...(options.emptyDir ? [{ name: 'data', emptyDir: {} }] : []),
        ...(options.claim ? [{ name: 'claim', persistentVolumeClaim: { claimName: options.claim } }] : []),
      ],
    },
  };
  await core.createNamespacedPod({ namespace, body });
  const conditions = [{ type: 'Ready', status: ready ? 'True' : 'False' }];
  await core.patchNamespacedPodStatus({ name, namespace, body: { status: { phase, conditions } } });
  if (options.ending) await core.deleteNamespacedPod({ name, namespace });
}

/** Creates a disruption budget and writes its status, because no controller manager runs here. */
async function addBudget(
  { policy }: KubernetesApis,
  { namespace, name }: Omit<PodLocation, 'node'>,
  { spec, status }: BudgetOptions,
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
