import type { V1Deployment, V1Pod, V1StatefulSet } from '@kubernetes/client-node';
import type { NodeData } from '../../domain/zone/state/node-data.ts';
import { httpStatusOfKubernetesError } from '../cloud/kubernetes/errors.ts';
import { dataHeldByNode } from '../cloud/kubernetes/persistent-volumes.ts';
import { listAs, type KubernetesApis } from '../cloud/kubernetes/pods.ts';

const MAX_LISTED = 5;

/**
 * The host paths of pods that should run, but are on no node: a user has deleted them by force from a node that is down,
 * or they cannot be created. Kubernetes no longer says where they ran, so any node may hold their data.
 */
export async function dataOfAbsentPods({ core, apps }: KubernetesApis): Promise<NodeData[]> {
  const found = await Promise.all([
    listAs(
      (page) =>
        core.listPodForAllNamespaces({ ...page, fieldSelector: 'spec.nodeName=,status.phase=Pending' }),
      dataOfPod,
    ),
    listAs((page) => apps.listDeploymentForAllNamespaces(page), dataOfMissingPods).catch(noneIfForbidden),
    listAs((page) => apps.listStatefulSetForAllNamespaces(page), dataOfMissingPods).catch(noneIfForbidden),
  ]);
  return found.flat().slice(0, MAX_LISTED);
}

function dataOfPod(pod: V1Pod): NodeData[] {
  // Such a pod waits for one node, and has never run there.
  if (pod.metadata?.ownerReferences?.some(({ kind }) => kind === 'DaemonSet')) return [];
  return dataHeldByNode('', [pod], []).map((one) => ({
    ...one,
    what: `${one.what} (its pod is on no node)`,
  }));
}

function dataOfMissingPods({ metadata, spec, status }: V1Deployment | V1StatefulSet): NodeData[] {
  if (spec?.template.spec === undefined || (status?.replicas ?? 0) >= (spec.replicas ?? 1)) return [];
  const { name = '', namespace = '' } = metadata ?? {};
  const { annotations = {} } = spec.template.metadata ?? {};
  return dataOfPod({ metadata: { name, namespace, annotations }, spec: spec.template.spec });
}

/** The roles that directors of 0.3.0 install do not let a border list workloads. */
function noneIfForbidden(error: unknown): NodeData[] {
  if (httpStatusOfKubernetesError(error) !== 403) throw error;
  return [];
}
