/**
 * Lets a service tolerate the pool taints of the nodes that it is placed on. Planning tolerations with a roll is not
 * enough, because a zone update can move a running service to nodes with other taints.
 */
import type { V1Node, V1Toleration } from '@kubernetes/client-node';
import { SERVICE_LABEL } from '../../../domain/discovery/values.ts';
import { isPoolTaint } from '../../../domain/machines/taints.ts';
import { GENERATION_LABEL, SERVICES_NAMESPACE } from '../../../domain/services/kubernetes/objects.ts';
import { GROUP_LABEL_PREFIX, servicePlacementLabelKey } from '../../../domain/zone/spec/node-labels.ts';
import type { connectKubernetes } from './client.ts';
import { undefinedIf404 } from './errors.ts';

type Cluster = Pick<ReturnType<typeof connectKubernetes>, 'core' | 'apps'>;

const tolerationsFor = ({ spec, metadata }: V1Node): V1Toleration[] =>
  (spec?.taints ?? [])
    .filter((taint) => isPoolTaint(taint, metadata?.labels))
    .map(({ key, value = '', effect }) => ({ key, value, effect }));

const distinct = (all: readonly V1Toleration[]): V1Toleration[] => [
  ...new Map(all.map((one) => [[one.key, one.value, one.effect].join(), one])).values(),
];

/** Call this before a StatefulSet grows. */
export async function toleratePoolsOfPlacement(cluster: Cluster, service: string): Promise<void> {
  const { items } = await cluster.core.listNode({ labelSelector: servicePlacementLabelKey(service) });
  await toleratePoolsOfNodes(cluster, service, items);
}

/** Lets the services that run on any node of one of this node's groups run on it too. */
export async function toleratePoolForGroups(cluster: Cluster, node: V1Node): Promise<void> {
  if (tolerationsFor(node).length === 0) return;
  const labelSelector = `${SERVICE_LABEL},${GENERATION_LABEL}`;
  const { items } = await cluster.apps.listNamespacedStatefulSet({
    namespace: SERVICES_NAMESPACE,
    labelSelector,
  });
  for (const { metadata, spec } of items) {
    const required =
      spec?.template.spec?.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
    const key = required?.nodeSelectorTerms[0]?.matchExpressions?.[0]?.key ?? '';
    if (key.startsWith(GROUP_LABEL_PREFIX) && key in (node.metadata?.labels ?? {}))
      await toleratePoolsOfNodes(cluster, metadata?.labels?.[SERVICE_LABEL] ?? '', [node]);
  }
}

/** Lets the future pods of a service run on these nodes. No pod restarts, because the update strategy is `OnDelete`. */
export async function toleratePoolsOfNodes(
  { apps }: Cluster,
  service: string,
  nodes: readonly V1Node[],
): Promise<void> {
  const wanted = nodes.flatMap(tolerationsFor);
  if (wanted.length === 0) return;
  const labelSelector = `${SERVICE_LABEL}=${service},${GENERATION_LABEL}`;
  for (const { metadata, spec } of (
    await apps.listNamespacedStatefulSet({ namespace: SERVICES_NAMESPACE, labelSelector })
  ).items) {
    const before = spec?.template.spec?.tolerations ?? [];
    const tolerations = distinct([...before, ...wanted]);
    if (tolerations.length === before.length) continue;
    const body = { spec: { template: { spec: { tolerations } } } };
    await undefinedIf404(
      apps.patchNamespacedStatefulSet({ name: metadata?.name ?? '', namespace: SERVICES_NAMESPACE, body }),
    );
  }
}
