/** Tracks the room on nodes while a plan puts pods on them. */
import {
  acceptsPod,
  hasRoomFor,
  withPod,
  type NodeShape,
  type PodNeeds,
  type Room,
} from '../zone/kubernetes/pod-fit.ts';

/** Equal for pods that fit on the same nodes, apart from their rules about other pods. */
export const needsKey = ({ requests, selectors, tolerations, exclusive }: PodNeeds): string =>
  JSON.stringify([requests, selectors, tolerations, exclusive]);

export class FreeRoom<Node extends NodeShape> {
  readonly #rooms = new Map<Node, Room>();
  /** A node is listed each time that it gains room. */
  readonly #gains: Node[] = [];
  /** Pods with equal needs share a list of nodes, so that a full node is examined once and not for each pod. */
  readonly #candidates = new Map<string, { readonly nodes: Set<Node>; seenGains: number }>();

  set(node: Node, room: Room): void {
    this.#rooms.set(node, room);
    this.#gains.push(node);
  }

  /** Returns the room that the node had before. */
  take(node: Node, pod: PodNeeds): Room {
    const before = this.#rooms.get(node)!;
    this.#rooms.set(node, withPod(before, pod));
    return before;
  }

  /** The nodes that accept the pod, have room for it and meet the condition, in the order in which they were set. */
  *nodesFor(pod: PodNeeds, condition: (node: Node) => boolean): Generator<Node, undefined> {
    const key = needsKey(pod);
    const candidates = this.#candidates.get(key) ?? { nodes: new Set(), seenGains: 0 };
    this.#candidates.set(key, candidates);
    const hasRoom = (node: Node): boolean => hasRoomFor(this.#rooms.get(node)!, pod);
    for (const node of candidates.nodes) {
      if (!condition(node)) continue;
      if (hasRoom(node)) yield node;
      else candidates.nodes.delete(node);
    }
    while (candidates.seenGains < this.#gains.length) {
      const node = this.#gains[candidates.seenGains++]!;
      if (candidates.nodes.has(node) || !hasRoom(node) || !acceptsPod(node, pod)) continue;
      candidates.nodes.add(node);
      if (condition(node)) yield node;
    }
  }

  firstNodeFor(pod: PodNeeds, condition: (node: Node) => boolean): Node | undefined {
    return this.nodesFor(pod, condition).next().value;
  }
}
