/** Chooses new nodes for the pods that the scheduler cannot place. */
import { truncate } from '../text/truncate.ts';
import { acceptsPod, hasRoomFor, largestFirst, roomOf, type NodeShape } from '../zone/kubernetes/pod-fit.ts';
import {
  topologyOf,
  type ClusterNode,
  type ClusterSnapshot,
  type PendingPod,
  type ScalingPool,
} from './cluster.ts';
import { FreeRoom, needsKey } from './free-room.ts';
import { asBatches, emptiestPlace, newNode, type NewNode, type WantedNodes } from './new-nodes.ts';
import { placesOf, type Place } from './places.ts';
import {
  isRefusedEverywhere,
  isSmallerThanExpected,
  kindOf,
  misjudgedNodes,
  needsEmptyNode,
  reportRefusals,
  type Refusals,
} from './refusals.ts';
import type { Topology } from './topology.ts';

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
  readonly refusals: Refusals;
  /** The pools whose maximum keeps a pod from getting a node. */
  readonly fullPools: readonly number[];
}

export interface ScaleUpInput {
  readonly pools: readonly ScalingPool[];
  /** The pools whose last join has failed a short time ago. */
  readonly paused: readonly number[];
  /** The refusals that nodes have shown before they were removed. */
  readonly refusals?: Refusals;
}

const MAX_UNPLACED = 10;

/** The pending pods of a workload that have equal needs. */
interface Group {
  readonly pods: readonly PendingPod[];
  /** The places whose new nodes accept these pods and have room for one. */
  readonly suitable: readonly Place[];
  readonly refusedIn: ReadonlySet<Place>;
  /** The places that seem suitable while their pool has no node, but whose nodes have turned out too small. */
  readonly tooSmall: readonly Place[];
  /** True if the estimate has been wrong about these pods. They come last, and try one new node at a time. */
  readonly isDoubtful: boolean;
  /** True if a new node may yet become suitable for them. */
  readonly waitsForNode: boolean;
}

export function planScaleUp(input: ScaleUpInput, cluster: ClusterSnapshot): Required<ScaleUp> {
  if (cluster.pending.length === 0) return { wanted: [], unplaced: [], refusals: {}, fullPools: [] };
  const plan = new ScaleUpPlan(input, cluster);
  const alike = Map.groupBy(
    largestFirst(cluster.pending),
    (pod) => `${pod.workload} ${needsKey(pod)} ${pod.message}`,
  );
  const groups = [...alike.values()].map((pods) => plan.assess(pods)).toSorted(byTurn);
  const unplaced = groups.flatMap((group) => plan.place(group) ?? []);
  return {
    wanted: asBatches(plan.added),
    unplaced: unplaced.slice(0, MAX_UNPLACED),
    refusals: reportRefusals(
      groups.flatMap(({ pods, refusedIn, tooSmall }) => {
        const places = [...refusedIn, ...tooSmall];
        const kind = places.length > 0 ? kindOf(pods[0]!) : '';
        return places.map(({ key }) => [key, kind] as const);
      }),
    ),
    fullPools: [...plan.fullPools].toSorted((a, b) => a - b),
  };
}

/** Pods with an affinity follow the pods that they may need. Pods with few choices go first, and others fill their nodes. */
function byTurn(one: Group, other: Group): number {
  const follows = ({ pods }: Group): number => Number(Boolean(pods[0]!.relations?.affinities.length));
  const choices = ({ suitable }: Group): number => new Set(suitable.map((at) => at.availabilityZone)).size;
  return (
    Number(one.isDoubtful) - Number(other.isDoubtful) ||
    follows(one) - follows(other) ||
    choices(one) - choices(other)
  );
}

class ScaleUpPlan {
  readonly added: NewNode[] = [];
  readonly fullPools = new Set<number>();
  readonly #input: ScaleUpInput;
  readonly #places: readonly Place[];
  readonly #placeOf: ReadonlyMap<NodeShape, Place>;
  readonly #topology: Topology;
  readonly #room = new FreeRoom<ClusterNode | NewNode>();
  readonly #addedIn = new Map<Place, number>();

  constructor(input: ScaleUpInput, cluster: ClusterSnapshot) {
    this.#input = input;
    this.#places = placesOf(input.pools, cluster);
    this.#placeOf = new Map(this.#places.flatMap((at) => at.nodes.map((node) => [node, at] as const)));
    this.#topology = topologyOf(cluster);
    for (const { labelled, daemons } of this.#places)
      for (const pod of daemons) this.#topology.count(pod, labelled, 1);
    for (const node of cluster.nodes) this.#room.set(node, roomOf(node, [...node.daemons, ...node.pods]));
  }

  /** Finds the scheduler's refusals. Call it before any pod is placed. */
  assess(pods: readonly PendingPod[]): Group {
    const pod = pods[0]!;
    const suitable = this.#places.filter(
      ({ shape, room }) => hasRoomFor(room, pod) && acceptsPod(shape, pod),
    );
    if (isRefusedEverywhere(pod.message))
      return { pods, suitable, refusedIn: new Set(), tooSmall: [], isDoubtful: true, waitsForNode: false };
    const allows = this.#topology.ruleFor(pod);
    const { refusals = {} } = this.#input;
    const kind = Object.keys(refusals).length > 0 ? kindOf(pod) : '';
    // `undefined` stands for the nodes outside the pools that scale.
    const refusedIn = new Set<Place | undefined>(suitable.filter(({ key }) => refusals[key]?.includes(kind)));
    const isNews = (node: ClusterNode | NewNode): boolean =>
      !refusedIn.has(this.#placeOf.get(node)) && !isNew(node) && !node.hasNewRoom && mayTake(node, pod);
    for (const node of this.#room.nodesFor(pod, (one) => isNews(one) && allows(one)))
      refusedIn.add(this.#placeOf.get(node));
    const misjudged = suitable.flatMap((place) => misjudgedNodes(place, pod));
    for (const node of misjudged) refusedIn.add(this.#placeOf.get(node));
    // An empty node differs from the estimate if the rules between pods allow only the latter.
    for (const place of suitable.filter(({ labelled }) => allows(labelled)))
      if (place.nodes.some((node) => node.pods.length === 0 && !allows(node))) refusedIn.add(place);
    return {
      pods,
      suitable,
      tooSmall: this.#places.filter((place) => isSmallerThanExpected(place, pod)),
      refusedIn: new Set(suitable.filter((place) => refusedIn.has(place))),
      isDoubtful: refusedIn.size > 0,
      waitsForNode: misjudged.some(({ isStarting }) => isStarting),
    };
  }

  /** Finds or adds a node for each pod of the group. Returns the pods for which that is not possible. */
  place(group: Group): UnplacedPods | undefined {
    const { pods, isDoubtful, waitsForNode } = group;
    if (waitsForNode) return undefined;
    for (const [placed, pod] of pods.slice(0, isDoubtful ? 1 : undefined).entries()) {
      const cause = this.#placePod(pod, group);
      if (cause)
        return {
          workload: pod.workload,
          cause,
          pods: pods.length - placed,
          message: truncate(pod.message, 250),
        };
    }
    return undefined;
  }

  #placePod(pod: PendingPod, { suitable, refusedIn, isDoubtful }: Group): UnplacedPods['cause'] | undefined {
    if (isRefusedEverywhere(pod.message)) return 'nodes-did-not-help';
    const allows = this.#topology.ruleFor(pod);
    const allowed = suitable.filter((place) => !refusedIn.has(place) && allows(place.labelled));
    // A node that is added for other pods will show whether the scheduler takes this pod there.
    if (isDoubtful && allowed.some((place) => this.#addedIn.has(place))) return undefined;
    const takesPod = (node: ClusterNode | NewNode): boolean =>
      (isNew(node) ? suitable.includes(node.place) : mayTake(node, pod)) && allows(node);
    const node = (isDoubtful ? undefined : this.#room.firstNodeFor(pod, takesPod)) ?? this.#addNode(allowed);
    if (node === undefined) {
      if (allowed.length === 0) return suitable.length === 0 ? 'no-suitable-pool' : 'nodes-did-not-help';
      if (allowed.some(({ pool }) => this.#isBelowMaximum(pool))) return 'join-failed';
      for (const { pool } of isDoubtful ? [] : allowed) this.fullPools.add(pool.pool);
      return 'at-maximum';
    }
    if (isNew(node)) {
      const isOwn = (place: Place): boolean => place === node.place;
      node.suitable = node.suitable.filter((place) => isOwn(place) || suitable.includes(place));
      node.choices = node.choices.filter((place) => isOwn(place) || allowed.includes(place));
      node.workloads.add(pod.workload);
    }
    this.#room.take(node, pod);
    this.#topology.count(pod, node, 1);
    return undefined;
  }

  #isBelowMaximum(pool: ScalingPool): boolean {
    const added = [...this.#addedIn].filter(([place]) => place.pool === pool);
    return added.reduce((size, [, count]) => size + count, pool.machines.length) < pool.max;
  }

  /** Adds a node to the first pool that can grow in one of these places. */
  #addNode(places: readonly Place[]): NewNode | undefined {
    const { paused } = this.#input;
    const first = places.find(({ pool }) => !paused.includes(pool.pool) && this.#isBelowMaximum(pool));
    if (first === undefined) return undefined;
    const own = places.filter(({ pool }) => pool === first.pool);
    const place = emptiestPlace(own, this.#addedIn);
    const node = newNode(place, `new-${this.added.length}`, this.#places);
    this.added.push(node);
    this.#addedIn.set(place, (this.#addedIn.get(place) ?? 0) + 1);
    this.#room.set(node, place.room);
    this.#topology.addNode(node, place.daemons);
    return node;
  }
}

const isNew = (node: ClusterNode | NewNode): node is NewNode => 'place' in node;

const mayTake = ({ pods }: ClusterNode, pod: PendingPod): boolean =>
  pods.length === 0 || !needsEmptyNode(pod);
