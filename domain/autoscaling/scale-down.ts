/** Finds the nodes that the zone could do without at this moment. */
import { truncate } from '../text/truncate.ts';
import type { ClusterNode, ClusterSnapshot, ScalingPool } from './cluster.ts';
import {
  acceptsPod,
  hasRoomFor,
  largestFirst,
  roomOf,
  withPod,
  type Room,
} from '../zone/kubernetes/pod-fit.ts';

export interface UnneededNode {
  readonly pool: number;
  readonly machine: string;
  readonly instanceId: string;
}

export interface ScaleDown {
  /** Underused nodes that could all be removed together. */
  readonly unneeded: readonly UnneededNode[];
  /** Why other underused nodes stay. */
  readonly staying: readonly string[];
}

export interface ScaleDownInput {
  readonly pools: readonly ScalingPool[];
  /** The instances that were unneeded before, oldest first. They are tried first, so that their time keeps running. */
  readonly preferred: readonly string[];
  /** The instances whose removal has failed a short time ago. */
  readonly spared: readonly string[];
}

/** A node is underused while its pods request less than this share of its CPU and memory. DaemonSets do not count. */
const UNDERUSED = 0.5;
const MAX_UNNEEDED = 40;
const MAX_STAYING = 10;

function utilization(node: ClusterNode): number {
  const { free } = roomOf(node, node.pods);
  return Math.max(...['cpu', 'memory'].map((name) => 1 - (free[name] ?? 0) / (node.allocatable[name] ?? 1)));
}

export function planScaleDown(input: ScaleDownInput, { nodes }: ClusterSnapshot): ScaleDown {
  const rooms = new Map(nodes.map((node) => [node, roomOf(node, [...node.daemons, ...node.pods])]));
  const candidates = underusedNodes(input, nodes);
  // Pods are sent first to the nodes that are the least likely to go.
  const targets = [...new Set([...candidates.map(({ node }) => node), ...nodes])].toReversed();
  const receivers = new Set<ClusterNode>();
  const unneeded: UnneededNode[] = [];
  const staying: string[] = [];
  for (const { node, pool } of candidates) {
    const { machine, instanceId } = node;
    // Nodes that are down do not count toward the minimum.
    const left = [...rooms.keys()].filter((one) => pool.machines.includes(one.machine));
    if (left.length <= pool.min || receivers.has(node) || unneeded.length === MAX_UNNEEDED) continue;
    const outcome = pool.hasDataVolume
      ? 'it has a data volume'
      : (node.staysBecause ?? movePods(node, targets, rooms));
    if (typeof outcome === 'string') {
      staying.push(truncate(`${machine} is underused, but ${outcome}`, 250));
      continue;
    }
    for (const [target, room] of outcome) {
      rooms.set(target, room);
      receivers.add(target);
    }
    rooms.delete(node);
    unneeded.push({ pool: pool.pool, machine, instanceId });
  }
  return { unneeded, staying: staying.toSorted().slice(0, MAX_STAYING) };
}

function underusedNodes(
  { pools, preferred, spared }: ScaleDownInput,
  nodes: readonly ClusterNode[],
): { readonly node: ClusterNode; readonly pool: ScalingPool }[] {
  const rank = ({ instanceId }: ClusterNode): number =>
    preferred.includes(instanceId) ? preferred.indexOf(instanceId) : preferred.length;
  return nodes
    .flatMap((node) => {
      const pool = pools.find(({ machines }) => machines.includes(node.machine));
      return pool && !spared.includes(node.instanceId) ? [{ node, pool, used: utilization(node) }] : [];
    })
    .filter(({ used }) => used < UNDERUSED)
    .toSorted(
      (a, b) => rank(a.node) - rank(b.node) || a.used - b.used || a.node.pods.length - b.node.pods.length,
    );
}

/** Returns the room that would be left on the nodes that take the pods, or why a pod has no place. */
function movePods(
  from: ClusterNode,
  targets: readonly ClusterNode[],
  rooms: ReadonlyMap<ClusterNode, Room>,
): Map<ClusterNode, Room> | string {
  const changed = new Map<ClusterNode, Room>();
  const roomOn = (node: ClusterNode): Room => changed.get(node) ?? rooms.get(node)!;
  for (const pod of largestFirst(from.pods)) {
    const target = targets.find(
      (node) => node !== from && rooms.has(node) && hasRoomFor(roomOn(node), pod) && acceptsPod(node, pod),
    );
    if (target === undefined) return `a pod of ${pod.workload} fits on no other node`;
    changed.set(target, withPod(roomOn(target), pod));
  }
  return changed;
}
