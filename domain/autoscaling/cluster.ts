/** What autoscaling knows about a zone: its pools from the zone manifest, and its nodes and pods from Kubernetes. */
import type { NodeShape, PoolPlacement } from '../zone/kubernetes/pod-fit.ts';
import { Topology, type LabelledPod } from './topology.ts';

/** A pool with `min` and `max`. */
export interface ScalingPool extends PoolPlacement {
  /** The index in the zone file's `workers`. */
  readonly pool: number;
  readonly name?: string | undefined;
  readonly min: number;
  readonly max: number;
  readonly machines: readonly string[];
  readonly scaleDownAfterMs: number;
  readonly hasDataVolume: boolean;
}

export interface ClusterPod extends LabelledPod {
  readonly uid: string;
  /** The pod's controller, such as `ReplicaSet shop/cart-5d9`, or else the pod itself. */
  readonly workload: string;
  /** True if its priority is so low that it only uses room that is free anyway. */
  readonly isExpendable?: boolean | undefined;
  /** True if a drain starts the pod's replacement before it stops the pod. */
  readonly isReplacedFirst?: boolean | undefined;
}

export interface PendingPod extends ClusterPod {
  /** Why the scheduler cannot place it. */
  readonly message: string;
  /** The names of its volume claims and resource claims. */
  readonly claims: readonly string[];
}

export interface ClusterNode extends NodeShape {
  readonly machine: string;
  readonly instanceId: string;
  /** The pods that a drain would move. */
  readonly pods: readonly ClusterPod[];
  /** The pods that would end with the node. */
  readonly daemons: readonly LabelledPod[];
  /** Why the node must not be removed automatically. */
  readonly staysBecause?: string | undefined;
  /** True for the first minutes after its join, in which a device plugin may still add resources or remove a taint. */
  readonly isStarting?: boolean | undefined;
  /** True if a pod has left so recently that the scheduler may not have tried the pending pods again. */
  readonly hasNewRoom?: boolean | undefined;
  /** True if the node has not been ready for longer than a reboot or an automatic replacement takes. */
  readonly isDead?: boolean | undefined;
}

export interface ClusterSnapshot {
  /** The nodes that are ready and take new pods. */
  readonly nodes: readonly ClusterNode[];
  /** The nodes that are cordoned, joining or not ready. The scheduler's rules between pods count them too. */
  readonly otherNodes: readonly ClusterNode[];
  readonly pending: readonly PendingPod[];
  /** The pod template of each DaemonSet. */
  readonly daemonSets: readonly LabelledPod[];
}

export const poolsByMember = <Pool extends ScalingPool>(pools: readonly Pool[]): ReadonlyMap<string, Pool> =>
  new Map(pools.flatMap((pool) => pool.machines.map((machine) => [machine, pool] as const)));

/** Counts the pods that have a node. */
export function topologyOf({ nodes, otherNodes, pending, daemonSets }: ClusterSnapshot): Topology {
  const podsByNode = new Map(
    [...nodes, ...otherNodes].map((node) => [node, [...node.daemons, ...node.pods]]),
  );
  const topology = new Topology([...[...podsByNode.values()].flat(), ...pending, ...daemonSets]);
  for (const [node, pods] of podsByNode) topology.addNode(node, pods);
  return topology;
}
