/** The reasons to keep an underused node. They are checked before its removal is decided, and throughout its drain. */
import type { V1Node, V1PersistentVolume, V1Pod } from '@kubernetes/client-node';
import { isPodFinished, needsEviction } from '../../domain/zone/kubernetes/pods.ts';
import {
  dataHeldByNode,
  isDisposable,
  SAFE_TO_EVICT,
  writtenHostPaths,
} from '../cloud/kubernetes/persistent-volumes.ts';
import { summarizePod } from '../cloud/kubernetes/pods.ts';
import { servicePlacementLabelKey } from '../../domain/zone/spec/node-labels.ts';

/** Charts already set these annotations for Kubernetes' Cluster Autoscaler and for Karpenter. */
export const DO_NOT_DISRUPT = 'karpenter.sh/do-not-disrupt';
const SCALE_DOWN_DISABLED = 'cluster-autoscaler.kubernetes.io/scale-down-disabled';

const isPinned = ({ spec }: V1Pod, service: string): boolean =>
  (
    spec?.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms ?? []
  ).some(({ matchExpressions = [] }) =>
    matchExpressions.some(({ key }) => key === servicePlacementLabelKey(service)),
  );

export function whyPodKeepsNode(pod: V1Pod): string | undefined {
  const view = summarizePod(pod);
  const { [SAFE_TO_EVICT]: safeToEvict, [DO_NOT_DISRUPT]: doNotDisrupt } = pod.metadata?.annotations ?? {};
  if (isPodFinished(view)) return undefined;
  const [data] = dataHeldByNode('', [pod], []);
  if (!needsEviction(view)) return data && `it holds the ${data.what}`;
  if (view.controller === undefined) return `no controller would recreate ${view.pod}`;
  if (view.service && isPinned(pod, view.service)) return `service ${view.service} is placed on it`;
  if (doNotDisrupt === 'true') return `${view.pod} is annotated with ${DO_NOT_DISRUPT}`;
  if (safeToEvict === 'true') return undefined;
  if (safeToEvict === 'false') return `${view.pod} is annotated as not safe to evict`;
  if (view.controller === 'Job') return `the Job of ${view.pod} has not finished`;
  return whyVolumesKeepNode(pod, view.pod);
}

/** As in Kubernetes' Cluster Autoscaler, pods with a lower priority only use room that is free anyway. */
export const isExpendable = ({ spec }: V1Pod): boolean => (spec?.priority ?? 0) < -10;

/** True if a scale-down may evict the pod although no other pod of its workload is ready. */
export const mayBeInterrupted = (pod: V1Pod): boolean =>
  isExpendable(pod) || pod.metadata?.annotations?.[SAFE_TO_EVICT] === 'true';

/** A scale-down is never urgent, so it also spares the temporary files of a pod. */
function whyVolumesKeepNode(pod: V1Pod, name: string): string | undefined {
  const volumes = (pod.spec?.volumes ?? []).filter((one) => !isDisposable(pod, one.name));
  if (volumes.some(({ emptyDir }) => emptyDir && emptyDir.medium !== 'Memory'))
    return `it holds an emptyDir volume of ${name}`;
  const path = writtenHostPaths(pod).find(({ volume }) => !isDisposable(pod, volume));
  return path && `it holds the ${path.what}`;
}

export function whyNodeItselfStays(
  { metadata }: V1Node,
  volumes: readonly V1PersistentVolume[],
): string | undefined {
  if ([SCALE_DOWN_DISABLED, DO_NOT_DISRUPT].some((key) => metadata?.annotations?.[key] === 'true'))
    return 'its scale-down is disabled by an annotation';
  const [data] = dataHeldByNode(metadata?.name ?? '', [], volumes);
  return data && `it holds ${data.what}`;
}
