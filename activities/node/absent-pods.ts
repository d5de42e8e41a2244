import type { V1Deployment, V1Node, V1Pod, V1StatefulSet } from '@kubernetes/client-node';
import { acceptsPod } from '../../domain/zone/kubernetes/pod-fit.ts';
import type { NodeData } from '../../domain/zone/state/node-data.ts';
import { httpStatusOfKubernetesError } from '../cloud/kubernetes/errors.ts';
import { dataHeldByNode, shortenNodeData } from '../cloud/kubernetes/persistent-volumes.ts';
import { labelsOf } from '../cloud/kubernetes/placements.ts';
import { nodeSelectorsOf } from '../cloud/kubernetes/pod-needs.ts';
import { listAs, type KubernetesApis } from '../cloud/kubernetes/pods.ts';

/**
 * The host paths of pods that should run, but are on no node: a user has deleted them by force from a node that is down,
 * or they cannot be created. Kubernetes no longer says where they ran, so any node that they select may hold their data.
 */
export async function dataOfAbsentPods(
  { core, apps }: KubernetesApis,
  node: V1Node | undefined,
): Promise<NodeData[]> {
  const dataOfPod = (pod: V1Pod): NodeData[] => (mayHaveRunOn(node, pod) ? hostPathsOf(pod) : []);
  const dataOfMissingPods = (workload: V1Deployment | V1StatefulSet): NodeData[] =>
    missingPodOf(workload).flatMap(dataOfPod);
  const found = await Promise.all([
    listAs(
      (page) =>
        core.listPodForAllNamespaces({ ...page, fieldSelector: 'spec.nodeName=,status.phase=Pending' }),
      dataOfPod,
    ),
    listAs((page) => apps.listDeploymentForAllNamespaces(page), dataOfMissingPods).catch(noneIfForbidden),
    listAs((page) => apps.listStatefulSetForAllNamespaces(page), dataOfMissingPods).catch(noneIfForbidden),
  ]);
  return shortenNodeData(found.flat());
}

function mayHaveRunOn(node: V1Node | undefined, pod: V1Pod): boolean {
  // A DaemonSet's pod waits for one node, and has never run there.
  if (pod.metadata?.ownerReferences?.some(({ kind }) => kind === 'DaemonSet')) return false;
  if (node === undefined) return true;
  const labels = { ...labelsOf(node), 'metadata.name': node.metadata?.name ?? '' };
  return acceptsPod({ labels, taints: [] }, { selectors: nodeSelectorsOf(pod), tolerations: [] });
}

const hostPathsOf = (pod: V1Pod): NodeData[] =>
  dataHeldByNode('', [pod], []).map((one) => ({ ...one, what: `${one.what} (its pod is on no node)` }));

function missingPodOf({ metadata, spec, status }: V1Deployment | V1StatefulSet): V1Pod[] {
  if (spec?.template.spec === undefined || (status?.replicas ?? 0) >= (spec.replicas ?? 1)) return [];
  const { name = '', namespace = '' } = metadata ?? {};
  const { annotations = {} } = spec.template.metadata ?? {};
  return [{ metadata: { name, namespace, annotations }, spec: spec.template.spec }];
}

/** The roles that directors of 0.3.0 install do not let a border list workloads. */
function noneIfForbidden(error: unknown): NodeData[] {
  if (httpStatusOfKubernetesError(error) !== 403) throw error;
  return [];
}
