/** Chooses new nodes for the pods that the scheduler cannot place. */
import { truncate } from '../text/truncate.ts';
import type { ClusterSnapshot, PendingPod, ScalingPool } from './cluster.ts';
import {
  acceptsPod,
  AVAILABILITY_ZONE_LABEL,
  availabilityZonesThatAccept,
  combineResources,
  hasRoomFor,
  largestFirst,
  roomOf,
  withPod,
  type Room,
} from '../zone/kubernetes/pod-fit.ts';

/** Nodes that were added for the pods of some workloads. */
export interface Attempt {
  readonly workloads: readonly string[];
  readonly machines: readonly string[];
  /** When the nodes joined, in milliseconds since the epoch. */
  readonly at: number;
  /** True until the attempt has been judged once. */
  readonly isNew?: boolean | undefined;
}

export interface WantedNodes {
  readonly pool: number;
  readonly count: number;
  readonly availabilityZones: readonly string[];
  readonly workloads: readonly string[];
}

/** Pods for which no node is added. */
export interface UnplacedPods {
  readonly workload: string;
  readonly pods: number;
  readonly cause: 'no-suitable-pool' | 'at-maximum' | 'join-failed' | 'nodes-did-not-help';
  /** The scheduler's explanation. */
  readonly message: string;
}

export interface ScaleUp {
  readonly wanted: readonly WantedNodes[];
  readonly unplaced: readonly UnplacedPods[];
  /** The attempts that have not helped. Their workloads get no more nodes. */
  readonly attempts: readonly Attempt[];
}

export interface ScaleUpInput {
  readonly pools: readonly ScalingPool[];
  /** The pools whose last join has failed a short time ago. */
  readonly paused: readonly number[];
  readonly attempts: readonly Attempt[];
}

/** How many workloads get nodes or are on hold at a time. It keeps the payloads small. */
const MAX_WORKLOADS = 60;
const MAX_UNPLACED = 10;

interface NewNode {
  readonly pool: number;
  readonly workloads: Set<string>;
  availabilityZones: readonly string[];
  room: Room;
}

/** A pool, with an empty node of it. */
interface Template extends ScalingPool {
  readonly room: Room;
}

export function planScaleUp({ pools, paused, ...input }: ScaleUpInput, cluster: ClusterSnapshot): ScaleUp {
  const pending = Map.groupBy(largestFirst(cluster.pending), ({ workload }) => workload);
  const attempts = input.attempts
    .map((attempt) => ({
      at: attempt.at,
      machines: attempt.machines,
      workloads: unhelpedWorkloads(attempt, cluster),
    }))
    .filter(({ workloads }) => workloads.length > 0);
  const held = attempts.flatMap(({ workloads }) => workloads);
  const templates = pools.map((pool) => templateOf(pool, cluster));
  const added: NewNode[] = [];
  const unplaced: UnplacedPods[] = [];
  let tracked = held.length;
  for (const [workload, pods] of pending) {
    const isHeld = held.includes(workload);
    if (!isHeld && tracked >= MAX_WORKLOADS) continue;
    const placed = availabilityZonesOfPods(workload, cluster);
    const causes = pods.flatMap((pod) => {
      if (isHeld) return ['nodes-did-not-help' as const];
      const zonesIn = (template: Template) => suitableZones(template, pod, placed, pods.length);
      return place(pod, new Map(templates.map((one) => [one, zonesIn(one)])), paused, added) ?? [];
    });
    if (causes.length < pods.length) tracked += 1;
    const [cause] = causes;
    if (cause)
      unplaced.push({ workload, cause, pods: causes.length, message: truncate(pods[0]!.message, 250) });
  }
  return { wanted: asBatches(added), unplaced: unplaced.slice(0, MAX_UNPLACED), attempts };
}

/** New nodes have not helped if none of the pods that they were for got there, unless other pods have taken the room. */
function unhelpedWorkloads({ workloads, machines, isNew }: Attempt, cluster: ClusterSnapshot): string[] {
  const nodes = cluster.nodes.filter(({ machine }) => machines.includes(machine));
  // Nodes that died or were reclaimed at once say nothing about the pods.
  if (isNew && nodes.length === 0) return [];
  if (nodes.some(({ pods }) => pods.some(({ workload }) => workloads.includes(workload)))) return [];
  return workloads.filter((workload) => {
    const pod = cluster.pending.find((one) => one.workload === workload);
    if (pod === undefined) return false;
    const suitable = nodes.filter(
      (node) => acceptsPod(node, pod) && hasRoomFor(roomOf(node, node.daemons), pod),
    );
    return (
      suitable.length === 0 ||
      suitable.some((node) => hasRoomFor(roomOf(node, [...node.daemons, ...node.pods]), pod))
    );
  });
}

/** A pool's running nodes show better than its instance type what a new node will offer. */
function templateOf(pool: ScalingPool, { nodes, daemonSets }: ClusterSnapshot): Template {
  const [first, ...others] = nodes
    .filter(({ machine }) => pool.machines.includes(machine))
    .map(({ allocatable }) => ({ ...pool.shape.allocatable, ...allocatable }));
  const allocatable = others.reduce(
    (most, one) => combineResources(most, one, Math.max),
    first ?? pool.shape.allocatable,
  );
  const shape = { ...pool.shape, allocatable };
  const daemons = daemonSets.filter((one) => acceptsPod(shape, one));
  return { ...pool, shape, room: roomOf(shape, daemons) };
}

const availabilityZonesOfPods = (workload: string, { nodes }: ClusterSnapshot): string[] =>
  nodes.flatMap(({ labels, pods }) =>
    pods.filter((pod) => pod.workload === workload).map(() => labels[AVAILABILITY_ZONE_LABEL] ?? ''),
  );

/**
 * The availability zones in which a new node of the pool would take the pod. A workload that spreads gets nodes only
 * where it has less than its share.
 *
 * @param placed the availability zone of each pod of the workload that has a node
 */
function suitableZones(
  pool: Template,
  pod: PendingPod,
  placed: readonly string[],
  waiting: number,
): string[] {
  if (!hasRoomFor(pool.room, pod)) return [];
  const names = availabilityZonesThatAccept(pool, pod);
  const share = (placed.length + waiting) / names.length;
  return names.filter((name) => !pod.spreads || placed.filter((one) => one === name).length < share);
}

/** Puts the pod on a node in `added`, or adds a node in the first pool that suits it. Returns why neither is possible. */
function place(
  pod: PendingPod,
  zonesByPool: ReadonlyMap<Template, readonly string[]>,
  paused: readonly number[],
  added: NewNode[],
): UnplacedPods['cause'] | undefined {
  const suitable = [...zonesByPool].filter(([, names]) => names.length > 0);
  const sharedZones = (node: NewNode): string[] =>
    node.availabilityZones.filter((name) =>
      suitable.some(([{ pool }, names]) => pool === node.pool && names.includes(name)),
    );
  let node = added.find((one) => hasRoomFor(one.room, pod) && sharedZones(one).length > 0);
  if (node === undefined) {
    const open = suitable
      .map(([template]) => template)
      .filter(
        ({ pool, machines, max }) => machines.length + added.filter((one) => one.pool === pool).length < max,
      );
    const chosen = open.find(({ pool }) => !paused.includes(pool));
    if (!chosen)
      return open.length > 0 ? 'join-failed' : suitable.length > 0 ? 'at-maximum' : 'no-suitable-pool';
    const { pool, room, availabilityZones } = chosen;
    node = { pool, room, availabilityZones, workloads: new Set() };
    added.push(node);
  }
  node.availabilityZones = sharedZones(node);
  node.room = withPod(node.room, pod);
  node.workloads.add(pod.workload);
  return undefined;
}

const asBatches = (added: readonly NewNode[]): WantedNodes[] =>
  [...Map.groupBy(added, ({ pool, availabilityZones }) => [pool, ...availabilityZones].join()).values()].map(
    (nodes) => ({
      pool: nodes[0]!.pool,
      availabilityZones: nodes[0]!.availabilityZones,
      count: nodes.length,
      workloads: [...new Set(nodes.flatMap(({ workloads }) => [...workloads]))],
    }),
  );
