/**
 * Lets the scheduler correct the estimate. If it refuses a pod on a node that seems to suit the pod, another node in the
 * same place would not help either.
 */
import { sha256Hex } from '../hash.ts';
import { acceptsPod, hasRoomFor, roomOf } from '../zone/kubernetes/pod-fit.ts';
import type { ClusterNode, PendingPod } from './cluster.ts';
import { needsKey } from './free-room.ts';
import type { Place } from './places.ts';

/** For each place, the kinds of pending pods that the scheduler refuses there. */
export type Refusals = Readonly<Record<string, readonly string[]>>;

/** The pods of one kind look alike to the scheduler, even if each has another owner, as those of a CronJob do. */
export const kindOf = (pod: PendingPod): string =>
  sha256Hex(JSON.stringify([pod.namespace, needsKey(pod), pod.relations, pod.claims])).slice(0, 8);

/**
 * True if the scheduler has refused the pod before it looked at any node, for example because a claim is missing. Otherwise its
 * message counts the nodes by reason: `0/3 nodes are available: 3 Insufficient cpu.`
 */
export const isRefusedEverywhere = (message: string): boolean =>
  /^0\/\d+ nodes are available: \D/.test(message);

/** True if other pods have used up something that the estimate does not know, such as a node's volume attachments. */
export const needsEmptyNode = ({ message }: PendingPod): boolean =>
  /max volume count|no available disk|cannot allocate all claims/.test(message);

/**
 * If no node of a place could take the pod even when empty, the nodes differ from what the zone file suggests. Returns
 * the unused or new nodes among them, which show that one more would be no better.
 */
export function misjudgedNodes({ nodes }: Place, pod: PendingPod): ClusterNode[] {
  const couldTakePod = (node: ClusterNode): boolean =>
    acceptsPod(node, pod) && hasRoomFor(roomOf(node, node.daemons), pod);
  return nodes.some(couldTakePod) ? [] : nodes.filter((node) => node.isStarting || node.pods.length === 0);
}

/** True if the pod would fit by the pool's instance type, but not on the nodes that the pool has got. */
export const isSmallerThanExpected = ({ pool, shape, daemons, room }: Place, pod: PendingPod): boolean =>
  !hasRoomFor(room, pod) && acceptsPod(shape, pod) && hasRoomFor(roomOf(pool.shape, daemons), pod);

/** Keeps the payloads small. A forgotten refusal only means that the place is tried once more. */
const MAX_REPORTED = 400;

export function reportRefusals(all: readonly (readonly [place: string, kind: string])[]): Refusals {
  const distinct = [...new Map(all.map((one) => [one.join(), one])).values()].slice(0, MAX_REPORTED);
  const byPlace = Map.groupBy(distinct, ([place]) => place);
  return Object.fromEntries(
    [...byPlace].map(([place, own]) => [place, own.map(([, kind]) => kind).toSorted()]),
  );
}
