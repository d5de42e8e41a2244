/**
 * Chooses the worker nodes of a service. This happens at planning time, so that the plan can show them and a service
 * stays on the nodes that hold its data.
 */
import { isEqualJson, sha256Hex } from '../../hash.ts';
import type { Placement } from '../../resources/service-placement.ts';
import { isDedicatedNode } from '../../machines/taints.ts';
import {
  isAssignedNode,
  nodeAcceptsPods,
  schedulingGroupsInLabels,
  servicePlacementLabelKey,
  SLOT_LABEL,
} from '../../zone/spec/node-labels.ts';

/** The properties of a worker node that placement uses. */
export interface WorkerNode {
  /** The name, such as `worker-1`. A replacement with the same name gets the same services. */
  readonly machine: string;
  readonly instanceId: string;
  readonly availabilityZone: string;
  /** The groups that `scheduling_group` can refer to. */
  readonly groups: readonly string[];
  /** True if its pool is tainted. It then runs only the services that name one of its groups. */
  readonly isDedicated?: true;
}

/** The name and labels of a Kubernetes node. */
export interface LabelledNode {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
}

export const workerFromLabels = ({ name, labels }: LabelledNode): WorkerNode => ({
  machine: `worker-${labels[SLOT_LABEL]}`,
  instanceId: name.split('.')[0] ?? '',
  availabilityZone: labels['topology.kubernetes.io/zone'] ?? '',
  groups: schedulingGroupsInLabels(labels),
  ...(isDedicatedNode(labels) && { isDedicated: true }),
});

/** The group that contains every worker node, as in Ansible, except dedicated ones. */
export const ALL_WORKERS_GROUP = 'all';

/** Returns the worker nodes of a scheduling group, on which a service of that group is allowed to run. */
export const workerNodesInGroup = (
  workers: readonly WorkerNode[],
  group: string = ALL_WORKERS_GROUP,
): readonly WorkerNode[] =>
  group === ALL_WORKERS_GROUP
    ? workers.filter(({ isDedicated }) => !isDedicated)
    : workers.filter(({ groups }) => groups.includes(group));

/**
 * Ranks the worker nodes for a service: the first of each availability zone, then the second of each, and so on. The
 * order within an availability zone comes from a hash of the service and machine names (rendezvous hashing), so adding
 * or removing a node changes at most one of the service's nodes.
 */
export function rankWorkers(service: string, workers: readonly WorkerNode[]): readonly WorkerNode[] {
  const weighed = workers.map((worker) => ({ worker, weight: sha256Hex(`${service}/${worker.machine}`) }));
  const before = new Map<string, number>();
  return weighed
    .toSorted((a, b) => (a.weight < b.weight ? -1 : 1))
    .map(({ worker }) => {
      const depth = before.get(worker.availabilityZone) ?? 0;
      before.set(worker.availabilityZone, depth + 1);
      return { worker, depth };
    })
    .toSorted((a, b) => a.depth - b.depth)
    .map(({ worker }) => worker);
}

/** Chooses the worker nodes for `count` instances of a service. With too few nodes, several instances share one. */
export function placeService(
  service: string,
  workers: readonly WorkerNode[],
  { group = ALL_WORKERS_GROUP, count }: { readonly group?: string | undefined; readonly count: number },
  preferred: Placement['nodes'] = {},
): Placement {
  const ranked = rankWorkers(service, workerNodesInGroup(workers, group)).toSorted(
    (a, b) => Number(b.machine in preferred) - Number(a.machine in preferred),
  );
  return { group, nodes: nodesOf(ranked.slice(0, count)) };
}

/** The placement after some worker nodes are removed. Others replace them, `preferred` first, and nothing else moves. */
export function placementAfterNodeRemoval(
  service: string,
  { group, nodes, anyNode }: Placement,
  remaining: readonly WorkerNode[],
  preferred: readonly WorkerNode[] = [],
): Placement {
  const order = rankWorkers(service, workerNodesInGroup(remaining, group));
  const stays = ({ machine, instanceId }: WorkerNode) => nodes[machine] === instanceId;
  const others = [...new Set([...preferred, ...order])].filter((worker) => !stays(worker));
  const stay = order.filter(stays);
  return {
    group,
    nodes: nodesOf([...stay, ...others.slice(0, Object.keys(nodes).length - stay.length)]),
    ...(anyNode && { anyNode }),
  };
}

/**
 * The number of standby nodes per service and availability zone, to which evicted instances can move. Several are
 * needed, because the first choice might be cordoned or already replace another node.
 */
const STANDBY_NODES = 3;

/**
 * The instance ids of the nodes that run a service, and of its standby nodes. Standby nodes get its credentials and secrets too,
 * so that an evicted instance can start there.
 */
export const assignedAndStandbyNodeIds = (
  service: string,
  placement: Placement,
  workers: readonly WorkerNode[],
): readonly string[] =>
  placement.anyNode
    ? workerNodesInGroup(workers, placement.group).map(({ instanceId }) => instanceId)
    : [...Object.values(placement.nodes), ...standbyNodeIds(service, placement, workers)];

export function standbyNodeIds(
  service: string,
  { group, nodes }: Placement,
  workers: readonly WorkerNode[],
): readonly string[] {
  const others = rankWorkers(service, workerNodesInGroup(workers, group)).filter(
    (worker) => nodes[worker.machine] !== worker.instanceId,
  );
  const lines = Map.groupBy(others, ({ availabilityZone }) => availabilityZone).values();
  const next = [...lines].flatMap((line) => line.slice(0, STANDBY_NODES));
  return next.map(({ instanceId }) => instanceId);
}

/** A service's standby nodes, derived from the nodes' labels instead of the services record. */
export function standbyNodesByLabels<Node extends LabelledNode>(
  service: string,
  nodes: readonly Node[],
): Node[] {
  const assigned = nodes.filter(({ labels }) => isAssignedNode(labels, service));
  const group = assigned[0]?.labels[servicePlacementLabelKey(service)];
  if (group === undefined) return [];
  const usable = nodes.filter(({ labels }) => nodeAcceptsPods(labels));
  const ids = standbyNodeIds(
    service,
    { group, nodes: nodesOf(assigned.map(workerFromLabels)) },
    usable.map(workerFromLabels),
  );
  return usable.filter((node) => ids.includes(workerFromLabels(node).instanceId));
}

/**
 * The placement after scaling, with the existing instances staying on their nodes.
 *
 * @param wanted the placement that a new service would get
 * @param added the number of new instances
 * @returns `undefined` if a running instance would have to move
 */
export function placementAfterScaling(
  placed: Placement,
  wanted: Placement,
  added: number,
): Placement | undefined {
  if (!isEqualJson(placed.anyNode ?? null, wanted.anyNode ?? null)) return undefined;
  const gained = Object.keys(wanted.nodes).filter(
    (machine) => placed.nodes[machine] !== wanted.nodes[machine],
  );
  if (placed.group !== wanted.group || gained.length > Math.max(0, added)) return undefined;
  return { ...placed, nodes: { ...placed.nodes, ...wanted.nodes } };
}

export const nodesOf = (workers: readonly WorkerNode[]): Placement['nodes'] =>
  Object.fromEntries(workers.map(({ machine, instanceId }) => [machine, instanceId]));

/** Formats the nodes of a placement as a sorted list, such as `worker-0, worker-4`. */
export const placementNodesText = ({ group, nodes, anyNode }: Placement): string =>
  anyNode
    ? `any node of group ${group}`
    : Object.keys(nodes)
        .toSorted((a, b) => a.localeCompare(b, 'en', { numeric: true }))
        .join(', ') || 'any node';

/** A suffix that names the current nodes, if the planned placement differs. */
export const formatPlacementChangeNote = (placement: Placement, before: Placement | undefined): string =>
  before === undefined || isEqualJson(placement, before) ? '' : ` (now on ${placementNodesText(before)})`;
