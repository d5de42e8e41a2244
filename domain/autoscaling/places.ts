/** A place is a pool in one of its availability zones. New nodes in the same place look alike to the scheduler. */
import {
  acceptsPod,
  AVAILABILITY_ZONE_LABEL,
  combineResources,
  HOSTNAME_LABEL,
  inAvailabilityZone,
  roomOf,
  type NodeShape,
  type Room,
} from '../zone/kubernetes/pod-fit.ts';
import { poolsByMember, type ClusterNode, type ClusterSnapshot, type ScalingPool } from './cluster.ts';
import type { LabelledPod } from './topology.ts';

export interface Place {
  readonly key: string;
  readonly pool: ScalingPool;
  readonly availabilityZone: string;
  /** What a new node is expected to look like, with the pods of its DaemonSets and the room that they leave. */
  readonly shape: NodeShape;
  readonly daemons: readonly LabelledPod[];
  readonly room: Room;
  /** The same node with the labels that controllers have added to the pool's nodes, which can be topology keys. */
  readonly labelled: NodeShape;
  /** The nodes that take pods. */
  readonly nodes: readonly ClusterNode[];
  /** The number of all its nodes. */
  readonly size: number;
}

const REGION_LABEL = 'topology.kubernetes.io/region';

export const placeKey = ({ pool }: ScalingPool, { labels }: NodeShape): string =>
  `${pool} ${labels[AVAILABILITY_ZONE_LABEL]}`;

/** In the order of the zone file. */
export function placesOf(pools: readonly ScalingPool[], cluster: ClusterSnapshot): Place[] {
  const members = poolsByMember(pools);
  const byPlace = (nodes: readonly ClusterNode[]) =>
    Map.groupBy(nodes, (node) => members.has(node.machine) && placeKey(members.get(node.machine)!, node));
  const open = byPlace(cluster.nodes);
  const others = byPlace(cluster.otherNodes);
  const region = cluster.nodes[0]?.labels[REGION_LABEL];
  return pools.flatMap((pool) => {
    const own = cluster.nodes.filter(({ machine }) => members.get(machine) === pool);
    const allocatable = expectedAllocatable(pool, own);
    return pool.availabilityZones.map((availabilityZone) => {
      const shape = inAvailabilityZone({ ...pool.shape, allocatable }, availabilityZone);
      const daemons = cluster.daemonSets.filter((one) => acceptsPod(shape, one));
      const key = placeKey(pool, shape);
      const nodes = open.get(key) ?? [];
      const size = nodes.length + (others.get(key)?.length ?? 0);
      const added = (nodes[0] ?? own[0])?.labels ?? (region === undefined ? {} : { [REGION_LABEL]: region });
      const labelled = { ...shape, labels: { ...added, ...shape.labels, [HOSTNAME_LABEL]: `new in ${key}` } };
      return {
        key,
        pool,
        availabilityZone,
        shape,
        daemons,
        room: roomOf(shape, daemons),
        labelled,
        nodes,
        size,
      };
    });
  });
}

/** A pool's running nodes show better than its instance type what a new node will offer. */
function expectedAllocatable(
  { shape }: ScalingPool,
  nodes: readonly ClusterNode[],
): NodeShape['allocatable'] {
  const [first = shape.allocatable, ...others] = nodes.map((one) => ({
    ...shape.allocatable,
    ...one.allocatable,
  }));
  return others.reduce((most, one) => combineResources(most, one, Math.max), first);
}
