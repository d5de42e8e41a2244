/** What autoscaling knows about a zone: its pools from the zone manifest, and its nodes and pods from Kubernetes. */
import type { NodeShape, PodNeeds, PoolPlacement } from '../zone/kubernetes/pod-fit.ts';

/** A pool with `min` and `max`. */
export interface ScalingPool extends PoolPlacement {
  /** The index in the zone file's `workers`. */
  readonly pool: number;
  readonly min: number;
  readonly max: number;
  readonly machines: readonly string[];
  readonly scaleDownAfterMs: number;
  readonly hasDataVolume: boolean;
}

export interface ClusterPod extends PodNeeds {
  /** The pod's controller, such as `ReplicaSet shop/cart-5d9`, or else the pod itself. */
  readonly workload: string;
}

export interface PendingPod extends ClusterPod {
  /** Why the scheduler cannot place it. */
  readonly message: string;
  /** True if the pods of its workload must be spread over availability zones. */
  readonly spreads: boolean;
}

/** A node that is ready and takes new pods. */
export interface ClusterNode extends NodeShape {
  readonly machine: string;
  readonly instanceId: string;
  /** The pods that a drain would move. */
  readonly pods: readonly ClusterPod[];
  /** The pods that would end with the node. */
  readonly daemons: readonly PodNeeds[];
  /** Why the node must not be removed automatically. */
  readonly staysBecause?: string | undefined;
}

export interface ClusterSnapshot {
  readonly nodes: readonly ClusterNode[];
  /** The number of all nodes, including those that are down. */
  readonly nodeCount: number;
  readonly pending: readonly PendingPod[];
  /** The pod template of each DaemonSet. */
  readonly daemonSets: readonly PodNeeds[];
}
