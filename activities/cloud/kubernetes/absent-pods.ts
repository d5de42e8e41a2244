import type {
  V1Deployment,
  V1Node,
  V1ObjectMeta,
  V1Pod,
  V1PodTemplateSpec,
  V1StatefulSet,
} from '@kubernetes/client-node';
import { acceptsPod } from '../../../domain/zone/kubernetes/pod-fit.ts';
import type { NodeData } from '../../../domain/zone/state/node-data.ts';
import { dataHeldByNode, shortenNodeData } from './persistent-volumes.ts';
import { labelsOf } from './placements.ts';
import { nodeSelectorsOf } from './pod-needs.ts';
import { listAs, type KubernetesApis } from './pods.ts';

/**
 * The host paths of pods that should run, but are on no node: a user has deleted them by force from a node that is down,
 * or they cannot be created. Kubernetes no longer says where they ran, so any node that they select may hold their data.
 */
export async function dataOfAbsentPods(
  cluster: KubernetesApis,
  node: V1Node | undefined,
): Promise<NodeData[]> {
  const { core, apps } = cluster;
  const dataOfPod = (pod: V1Pod): NodeData[] =>
    mayHaveRunOn(node, pod) ? hostPathsOf(pod, 'its pod is on no node') : [];
  const dataOfMissingPods = (workload: V1Deployment | V1StatefulSet): NodeData[] =>
    missingPodOf(workload).flatMap(dataOfPod);
  const found = await Promise.all([
    listAs(
      (page) =>
        core.listPodForAllNamespaces({ ...page, fieldSelector: 'spec.nodeName=,status.phase=Pending' }),
      dataOfPod,
    ),
    listAs((page) => apps.listDeploymentForAllNamespaces(page), dataOfMissingPods),
    listAs((page) => apps.listStatefulSetForAllNamespaces(page), dataOfMissingPods),
  ]);
  const idle = await listIdlePodsWithData(cluster);
  const nodes = idle.length > 0 ? (await core.listNode()).items : [];
  return shortenNodeData([...found.flat(), ...dataOfIdlePods(idle, node, nodes)]);
}

/** A pod for each CronJob, and each workload that is scaled to zero, if it would write to a host path. */
export async function listIdlePodsWithData({ apps, batch }: KubernetesApis): Promise<V1Pod[]> {
  const ifHasData = (pods: V1Pod[]): V1Pod[] =>
    pods.filter((pod) => dataHeldByNode('', [pod], []).length > 0);
  const ifScaledToZero = ({ metadata, spec }: V1Deployment | V1StatefulSet): V1Pod[] =>
    spec?.replicas === 0 ? ifHasData(podFromTemplate(metadata, spec.template)) : [];
  const lists = [
    listAs((page) => apps.listDeploymentForAllNamespaces(page), ifScaledToZero),
    listAs((page) => apps.listStatefulSetForAllNamespaces(page), ifScaledToZero),
    listAs(
      (page) => batch.listCronJobForAllNamespaces(page),
      ({ metadata, spec }) => ifHasData(podFromTemplate(metadata, spec?.jobTemplate.spec?.template)),
    ),
  ];
  return (await Promise.all(lists)).flat();
}

/**
 * The host paths of the idle pods that select no other node. A pod that selects several can start on any of them, and counting
 * them all would stop their repairs and scale-downs for as long as the workload exists.
 */
export function dataOfIdlePods(
  idle: readonly V1Pod[],
  node: V1Node | undefined,
  nodes: readonly V1Node[],
): NodeData[] {
  const isOther = ({ metadata }: V1Node): boolean => metadata?.name !== node?.metadata?.name;
  return idle
    .filter((pod) => mayHaveRunOn(node, pod) && !nodes.some((one) => isOther(one) && mayHaveRunOn(one, pod)))
    .flatMap((pod) => hostPathsOf(pod, 'it selects no other node'));
}

function mayHaveRunOn(node: V1Node | undefined, pod: V1Pod): boolean {
  // A DaemonSet's pod waits for one node, and has never run there.
  if (pod.metadata?.ownerReferences?.some(({ kind }) => kind === 'DaemonSet')) return false;
  if (node === undefined) return true;
  if (pod.spec?.nodeName) return pod.spec.nodeName === node.metadata?.name;
  const labels = { ...labelsOf(node), 'metadata.name': node.metadata?.name ?? '' };
  return acceptsPod({ labels, taints: [] }, { selectors: nodeSelectorsOf(pod), tolerations: [] });
}

const hostPathsOf = (pod: V1Pod, why: string): NodeData[] =>
  dataHeldByNode('', [pod], []).map((one) => ({ ...one, what: `${one.what} (${why})` }));

const missingPodOf = ({ metadata, spec, status }: V1Deployment | V1StatefulSet): V1Pod[] =>
  (status?.replicas ?? 0) < (spec?.replicas ?? 1) ? podFromTemplate(metadata, spec?.template) : [];

function podFromTemplate(
  workload: V1ObjectMeta | undefined,
  template: V1PodTemplateSpec | undefined,
): V1Pod[] {
  if (template?.spec === undefined) return [];
  const { name = '', namespace = '' } = workload ?? {};
  const { annotations = {} } = template.metadata ?? {};
  return [{ metadata: { name, namespace, annotations }, spec: template.spec }];
}
