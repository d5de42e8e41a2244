/** Finds the workload that a pod belongs to, from its controlling owner. */
import type { V1Pod } from '@kubernetes/client-node';
import { deploymentOfPod, splitName } from './sole-pods.ts';

export interface WorkloadRef {
  readonly apiVersion: string;
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
}

/** For example `Deployment shop/cart`. */
export const workloadName = ({ kind, namespace, name }: Omit<WorkloadRef, 'apiVersion'>): string =>
  `${kind} ${namespace}/${name}`;

/** Returns `undefined` for a pod without a controller, a static pod, and a pod that runs to completion. */
export function workloadOfPod(pod: V1Pod): WorkloadRef | undefined {
  const { namespace = '', ownerReferences = [] } = pod.metadata ?? {};
  const owner = ownerReferences.find(({ controller }) => controller);
  if (owner === undefined || owner.kind === 'Node' || (pod.spec?.restartPolicy ?? 'Always') !== 'Always')
    return undefined;
  const deployment = deploymentOfPod(pod);
  return deployment === undefined
    ? { apiVersion: owner.apiVersion, kind: owner.kind, namespace, name: owner.name }
    : { apiVersion: 'apps/v1', kind: 'Deployment', ...splitName(deployment) };
}

export function workloadNameOfPod(pod: V1Pod): string | undefined {
  const workload = workloadOfPod(pod);
  return workload && workloadName(workload);
}
