/**
 * Estimates whether a pod fits a node, by requests, selectors and taints. It only proposes a change of a pool's size:
 * the Kubernetes scheduler places the pods, and has the last word.
 */
import { repelsPods, type Taint } from '../../machines/taints.ts';
import { selectorMatches, type LabelSelector } from './disruption-budgets.ts';
import { SLOT_LABEL } from '../spec/node-labels.ts';

/** Amounts by Kubernetes' resource name, in cores, bytes or units. */
export type Resources = Readonly<Record<string, number>>;

interface Toleration {
  readonly key?: string;
  readonly operator?: string;
  readonly value?: string;
  readonly effect?: string;
}

export interface PodNeeds {
  readonly requests: Resources;
  /** From the node selector, the node affinity and the volumes. A node must match one selector of each list. */
  readonly selectors: readonly (readonly LabelSelector[])[];
  readonly tolerations: readonly Toleration[];
  /** What only one pod on a node can have, such as a host port. */
  readonly exclusive: readonly string[];
}

export interface NodeShape {
  readonly labels: Readonly<Record<string, string>>;
  readonly taints: readonly Taint[];
  readonly allocatable: Resources;
}

/** Where a pool adds nodes, and of what kind. */
export interface PoolPlacement {
  readonly availabilityZones: readonly string[];
  /** What a new node is expected to look like, in any availability zone. */
  readonly shape: NodeShape;
}

/** What is left of a node. */
export interface Room {
  readonly free: Resources;
  readonly exclusive: readonly string[];
}

export const AVAILABILITY_ZONE_LABEL = 'topology.kubernetes.io/zone';
export const HOSTNAME_LABEL = 'kubernetes.io/hostname';

/** Sums of fractional cores are not exact. */
const ROUNDING = 1e-6;

export function combineResources(
  one: Resources,
  other: Resources,
  combine: (a: number, b: number) => number,
): Resources {
  const names = Object.keys({ ...one, ...other });
  return Object.fromEntries(names.map((name) => [name, combine(one[name] ?? 0, other[name] ?? 0)]));
}

const tolerates = ({ key, operator, value = '', effect }: Toleration, taint: Taint): boolean =>
  (!effect || effect === taint.effect) &&
  (!key || key === taint.key) &&
  (operator === 'Exists' || value === (taint.value ?? ''));

/** Whether the pod may run on the node, if there is room. */
export const acceptsPod = (
  { labels, taints }: Pick<NodeShape, 'labels' | 'taints'>,
  { selectors, tolerations }: Pick<PodNeeds, 'selectors' | 'tolerations'>,
): boolean =>
  selectors.every((choices) => choices.some((selector) => selectorMatches(selector, labels))) &&
  taints.filter(repelsPods).every((taint) => tolerations.some((one) => tolerates(one, taint)));

/** The labels whose value belongs to one node. A node's name is matched like a label. */
const UNIQUE_LABELS = [HOSTNAME_LABEL, SLOT_LABEL, 'metadata.name'];

function onlyNodeOf({ matchLabels = {}, matchExpressions = [] }: LabelSelector): string | undefined {
  const valueOf = (label: string): string | undefined =>
    matchLabels[label] ??
    matchExpressions.find(
      ({ key, operator, values }) => key === label && operator === 'In' && values?.length === 1,
    )?.values?.[0];
  return UNIQUE_LABELS.map(valueOf).find((value) => value !== undefined);
}

/** Whether the selectors name a single node, so that no other node can take the pod, not even a new one. */
export const selectsOneNode = (selectors: PodNeeds['selectors']): boolean =>
  selectors.some((choices) => {
    const nodes = new Set(choices.map(onlyNodeOf));
    return nodes.size === 1 && !nodes.has(undefined);
  });

/** The volumes of older EBS drivers select their availability zone by the driver's own label. */
export const inAvailabilityZone = (shape: NodeShape, name: string): NodeShape => ({
  ...shape,
  labels: { ...shape.labels, [AVAILABILITY_ZONE_LABEL]: name, 'topology.ebs.csi.aws.com/zone': name },
});

/** The availability zones in which the pod may run on a new node of the pool, if there is room. */
export const availabilityZonesThatAccept = (
  { shape, availabilityZones }: PoolPlacement,
  pod: PodNeeds,
): string[] => availabilityZones.filter((name) => acceptsPod(inAvailabilityZone(shape, name), pod));

export function hasRoomFor({ free, exclusive }: Room, pod: PodNeeds): boolean {
  for (const name in pod.requests) {
    const amount = pod.requests[name];
    if (amount && amount > (free[name] ?? 0) + ROUNDING) return false;
  }
  return !pod.exclusive.some((one) => exclusive.includes(one));
}

function without({ free: before, exclusive }: Room, pods: readonly PodNeeds[]): Room {
  const free = { ...before };
  for (const { requests } of pods)
    for (const name in requests) free[name] = (free[name] ?? 0) - requests[name]!;
  return { free, exclusive: [...exclusive, ...pods.flatMap((pod) => pod.exclusive)] };
}

export const withPod = (room: Room, pod: PodNeeds): Room => without(room, [pod]);

export const roomOf = ({ allocatable }: NodeShape, pods: readonly PodNeeds[]): Room =>
  without({ free: allocatable, exclusive: [] }, pods);

/** Packing wastes the least if the large pods go first. */
export const largestFirst = <Pod extends PodNeeds>(pods: readonly Pod[]): Pod[] =>
  pods.toSorted(
    ({ requests: a }, { requests: b }) =>
      (b['cpu'] ?? 0) - (a['cpu'] ?? 0) || (b['memory'] ?? 0) - (a['memory'] ?? 0),
  );
