/** Waits for the connections of one deregistered pod. The progress is stored on the pod. */
import type { V1Pod } from '@kubernetes/client-node';
import { INSTANCE_NUMBER_LABEL, SERVING_PORT_ANNOTATION } from '../../domain/discovery/values.ts';
import type { BlockedPod } from '../../domain/zone/kubernetes/drain.ts';
import {
  annotatePod,
  podNameOf,
  summarizePod,
  UNROUTED_ANNOTATION,
  type KubernetesApis,
} from '../cloud/kubernetes/pods.ts';
import { checkDrainProgress } from './draining.ts';
import { mayStillBeServiceEndpoint } from './kubernetes-services.ts';
import type { ServiceRouting } from './routing.ts';

/** Status of a pod after an eviction request. Empty if the pod is gone. */
export interface EvictionStatus {
  readonly blocked?: BlockedPod;
  /** When the pod's grace or drain period ends, ISO 8601. */
  readonly until?: string;
  /** The Retry-After delay requested by an overloaded API server. */
  readonly pauseMs?: number;
}

/** Returns what a deregistered service instance is waiting for, or `undefined` once it can have no more requests. */
export async function drainStatus(
  cluster: KubernetesApis,
  pod: V1Pod,
  routing: ServiceRouting,
): Promise<EvictionStatus | undefined> {
  // A service without a definition is not routed.
  if (routing.definition === undefined) return undefined;
  const { labels = {}, annotations = {} } = pod.metadata ?? {};
  const known = annotations[UNROUTED_ANNOTATION];
  const number = Number(labels[INSTANCE_NUMBER_LABEL]);
  const { because, note, until } = checkDrainProgress(
    routing,
    [number],
    known,
    routing.definition.drainSeconds,
  );
  if (note !== known) await annotatePod(cluster, podNameOf(pod), { [UNROUTED_ANNOTATION]: note ?? null });
  if (because === undefined)
    return SERVING_PORT_ANNOTATION in annotations && mayStillBeServiceEndpoint(pod.status ?? {})
      ? blockedByRouters(pod, 'Kubernetes Services may still send it requests')
      : undefined;
  return until === undefined ? blockedByRouters(pod, because) : { until };
}

export const blockedByRouters = (pod: V1Pod, because: string): EvictionStatus => ({
  blocked: { pod: summarizePod(pod).pod, by: 'routers', because },
});
