/** A cordon records its owner in an annotation, so that an operation or a node roll lifts only its own. */
import type { V1Node } from '@kubernetes/client-node';
import type { KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { patchNode } from '../cloud/kubernetes/nodes.ts';
import { returnToLoadBalancers } from './load-balancers.ts';

export interface CordonRelease {
  /** The owner's annotations, which are removed. */
  readonly annotations: readonly string[];
  /** False if the cordon belongs to a user, and so stays. */
  readonly uncordons: boolean;
}

/** Ends an owner's hold on a node. It also returns the node to its load balancers, which `kubectl uncordon` would not do. */
export async function releaseCordon(
  access: KubernetesAccess,
  node: V1Node,
  { annotations, uncordons }: CordonRelease,
  signal: AbortSignal,
): Promise<void> {
  const balanced = returnToLoadBalancers(node);
  const removed = { ...balanced.annotations, ...Object.fromEntries(annotations.map((name) => [name, null])) };
  if (Object.keys(removed).length === 0 && !uncordons) return;
  await patchNode(
    access,
    node,
    { ...balanced, annotations: removed, ...(uncordons && { unschedulable: null }) },
    signal,
  );
}
