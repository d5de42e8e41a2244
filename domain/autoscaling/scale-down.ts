/** Finds the nodes that the zone could do without at this moment. */
import { truncate } from '../text/truncate.ts';
import { largestFirst, roomOf, type Room } from '../zone/kubernetes/pod-fit.ts';
import {
  poolsByMember,
  topologyOf,
  type ClusterNode,
  type ClusterPod,
  type ClusterSnapshot,
  type ScalingPool,
} from './cluster.ts';
import { FreeRoom } from './free-room.ts';
import { placeKey } from './places.ts';
import type { Topology } from './topology.ts';

export interface UnneededNode {
  readonly pool: number;
  readonly machine: string;
  readonly instanceId: string;
  readonly place: string;
  /** True if the node is empty, and pods wait for a node that its pool could otherwise add elsewhere. */
  readonly blocksGrowth?: boolean;
}

export interface ScaleDown {
  /** Underused nodes that could all be removed, in this order. */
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

const podsToMove = ({ pods }: ClusterNode): ClusterPod[] =>
  pods.filter(({ isExpendable, isTerminating }) => !isExpendable && !isTerminating);

function utilization(node: ClusterNode): number {
  const { free } = roomOf(node, podsToMove(node));
  return Math.max(...['cpu', 'memory'].map((name) => 1 - (free[name] ?? 0) / (node.allocatable[name] ?? 1)));
}

/** @param fullPools the pools whose maximum keeps a pod from getting a node */
export function planScaleDown(
  input: ScaleDownInput,
  cluster: ClusterSnapshot,
  fullPools: readonly number[] = [],
): ScaleDown {
  const members = poolsByMember(input.pools);
  // Nodes that are down do not count toward the minimum.
  const left = new Map(
    [...Map.groupBy(cluster.nodes, ({ machine }) => members.get(machine))].map(([pool, own]) => [
      pool,
      own.length,
    ]),
  );
  const candidates = underusedNodes(input, cluster.nodes, members);
  if (candidates.length === 0) return { unneeded: [], staying: [] };
  // Pods are sent first to the nodes that are the least likely to go.
  const drains = new Drains(cluster, [...new Set([...candidates, ...cluster.nodes])].toReversed());
  const unneeded: UnneededNode[] = [];
  const staying: string[] = [];
  for (const node of candidates) {
    const { machine, instanceId } = node;
    const pool = members.get(node.machine)!;
    if (left.get(pool)! <= pool.min || drains.receivers.has(node) || unneeded.length === MAX_UNNEEDED)
      continue;
    const why = pool.hasDataVolume ? 'it has a data volume' : (node.staysBecause ?? drains.tryDrain(node));
    if (why !== undefined) {
      staying.push(truncate(`${machine} is underused, but ${why}`, 250));
      continue;
    }
    left.set(pool, left.get(pool)! - 1);
    const blocksGrowth = node.pods.length === 0 && fullPools.includes(pool.pool);
    const place = placeKey(pool, node);
    unneeded.push({ pool: pool.pool, machine, instanceId, place, ...(blocksGrowth && { blocksGrowth }) });
  }
  return { unneeded, staying: staying.toSorted().slice(0, MAX_STAYING) };
}

/** In the order in which they should go. A pool that keeps several nodes keeps them in different availability zones. */
function underusedNodes(
  { preferred, spared }: ScaleDownInput,
  nodes: readonly ClusterNode[],
  members: ReadonlyMap<string, ScalingPool>,
): ClusterNode[] {
  const rank = ({ instanceId }: ClusterNode): number =>
    preferred.includes(instanceId) ? preferred.indexOf(instanceId) : preferred.length;
  const leastUsedFirst = nodes
    .filter(({ machine }) => members.has(machine))
    .map((node) => ({ node, pool: members.get(node.machine)!, used: utilization(node), rank: rank(node) }))
    .toSorted((a, b) => a.rank - b.rank || a.used - b.used || a.node.pods.length - b.node.pods.length);
  const byPlace = Map.groupBy(leastUsedFirst, ({ pool, node }) => placeKey(pool, node));
  const neighbours = new Map(
    [...byPlace.values()].flatMap((own) =>
      own.map((one, gone) => [one, one.pool.min > 1 ? own.length - gone - 1 : 0] as const),
    ),
  );
  return leastUsedFirst
    .filter(({ node, used }) => used < UNDERUSED && !spared.includes(node.instanceId))
    .toSorted((a, b) => a.rank - b.rank || neighbours.get(b)! - neighbours.get(a)!)
    .map(({ node }) => node);
}

/** Plays the drains of several nodes, one after the other. */
class Drains {
  /** The nodes that have taken the pods of others. */
  readonly receivers = new Set<ClusterNode>();
  readonly #removed = new Set<ClusterNode>();
  readonly #room = new FreeRoom<ClusterNode>();
  readonly #topology: Topology;
  readonly #waiting: ReadonlySet<string>;

  constructor(cluster: ClusterSnapshot, targets: readonly ClusterNode[]) {
    this.#topology = topologyOf(cluster);
    this.#waiting = new Set(cluster.pending.map(({ workload }) => workload));
    for (const node of targets) this.#room.set(node, roomOf(node, [...node.daemons, ...node.pods]));
  }

  /** Moves the node's pods and removes it, or changes nothing and returns why it must stay. */
  tryDrain(from: ClusterNode): string | undefined {
    const topology = this.#topology;
    const pods = largestFirst(podsToMove(from));
    const waiting = pods.find(({ workload }) => this.#waiting.has(workload));
    if (waiting) return `other pods of ${waiting.workload} already wait for a node`;
    const evicted = from.pods.filter(({ isReplacedFirst }) => !isReplacedFirst);
    topology.setRemoval(from, 'cordoned');
    for (const pod of evicted) topology.count(pod, from, -1);
    const moves: Move[] = [];
    for (const pod of pods) {
      const allows = topology.ruleFor(pod);
      const to = this.#room.firstNodeFor(
        pod,
        (node) => node !== from && !this.#removed.has(node) && allows(node),
      );
      if (to === undefined) {
        this.#takeBack(from, evicted, moves);
        return `a pod of ${pod.workload} fits on no other node`;
      }
      moves.push({ pod, to, roomBefore: this.#room.take(to, pod) });
      topology.count(pod, to, 1);
    }
    for (const { to } of moves) this.receivers.add(to);
    for (const pod of [...from.daemons, ...from.pods.filter(({ isReplacedFirst }) => isReplacedFirst)])
      topology.count(pod, from, -1);
    topology.setRemoval(from, 'deleted');
    this.#removed.add(from);
    return undefined;
  }

  #takeBack(from: ClusterNode, evicted: readonly ClusterPod[], moves: readonly Move[]): void {
    for (const { pod, to } of moves) this.#topology.count(pod, to, -1);
    for (const [to, [first]] of Map.groupBy(moves, (move) => move.to)) this.#room.set(to, first!.roomBefore);
    for (const pod of evicted) this.#topology.count(pod, from, 1);
    this.#topology.setRemoval(from, undefined);
  }
}

interface Move {
  readonly pod: ClusterPod;
  readonly to: ClusterNode;
  readonly roomBefore: Room;
}
