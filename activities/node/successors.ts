/** Chooses the nodes that take over the services of a cordoned node. */
import type { V1Node } from '@kubernetes/client-node';
import { isPoolTaint, repelsPods } from '../../domain/machines/taints.ts';
import { JOINING_TAINT } from '../../domain/resources/node-admission.ts';
import {
  standbyNodeIds,
  nodesOf,
  rankWorkers,
  workerNodesInGroup,
} from '../../domain/services/spec/placement.ts';
import {
  isAssignedNode,
  NO_PODS_LABEL,
  servicePlacementLabelKey,
  servicesFromPlacementLabels,
} from '../../domain/zone/spec/node-labels.ts';
import { labelsOf, workerOf, type ReplacementNodes } from '../cloud/kubernetes/placements.ts';
import type { KubernetesApis } from '../cloud/kubernetes/pods.ts';

/** Annotation that lists the nodes taking over this node's services: `ReplacementNodes` as JSON. */
export const SUCCESSORS = 'zonewright.dev/successors';
export const successorsIn = ({ metadata }: V1Node): ReplacementNodes =>
  JSON.parse(metadata?.annotations?.[SUCCESSORS] ?? '{}') as ReplacementNodes;

/**
 * A service that already uses all nodes of its group gets no takeover node, and its instances move to its remaining nodes.
 *
 * @param prefersStandby the drain cannot record its choice, so other nodes would not get the service's secrets
 */
export async function chooseReplacementNodes(
  { core }: KubernetesApis,
  leaving: V1Node,
  prefersStandby: boolean,
): Promise<ReplacementNodes> {
  const others = (await core.listNode()).items.filter(
    (node) =>
      node.metadata?.uid !== leaving.metadata?.uid &&
      !node.spec?.taints?.some(({ key }) => key === JOINING_TAINT || key === NO_PODS_LABEL),
  );
  return Object.fromEntries(
    servicesFromPlacementLabels(labelsOf(leaving)).flatMap((service) => {
      const name = chooseFor(service, leaving, others, prefersStandby)?.metadata?.name;
      return name === undefined ? [] : [[service, name]];
    }),
  );
}

function chooseFor(
  service: string,
  leaving: V1Node,
  others: readonly V1Node[],
  prefersStandby: boolean,
): V1Node | undefined {
  const key = servicePlacementLabelKey(service);
  const group = labelsOf(leaving)[key] ?? '';
  const open = new Map(
    others.filter(({ spec }) => !spec?.unschedulable).map((node) => [workerOf(node), node]),
  );
  const staying = [...open].flatMap(([worker, node]) =>
    isAssignedNode(labelsOf(node), service) ? [worker] : [],
  );
  // A node that has taken over from an unreachable node already runs the instances.
  const hasTakenOver = (node: V1Node): number => Number(key in labelsOf(node));
  const candidates = rankWorkers(service, workerNodesInGroup([...open.keys()], group))
    .filter((worker) => !staying.includes(worker))
    .map((worker) => ({
      node: open.get(worker)!,
      neighbours: staying.filter((one) => one.availabilityZone === worker.availabilityZone).length,
    }))
    .toSorted(
      (a, b) =>
        taintCost(a.node) - taintCost(b.node) ||
        hasTakenOver(b.node) - hasTakenOver(a.node) ||
        a.neighbours - b.neighbours,
    )
    .map(({ node }) => node);
  if (!prefersStandby) return candidates[0];
  const standby = standbyIds(service, group, [leaving, ...others]);
  return (
    candidates.find(
      (node) => taintCost(node) < BLOCKING_TAINT_COST && standby.includes(workerOf(node).instanceId),
    ) ?? candidates[0]
  );
}

/** Derives the standby nodes from the labels. A takeover node has the placement label, but is not assigned yet. */
function standbyIds(service: string, group: string, all: readonly V1Node[]): readonly string[] {
  const successors = new Set(all.map((node) => successorsIn(node)[service]));
  const assigned = all.filter(
    (node) => isAssignedNode(labelsOf(node), service) && !successors.has(node.metadata?.name),
  );
  return standbyNodeIds(service, { group, nodes: nodesOf(assigned.map(workerOf)) }, all.map(workerOf));
}

const BLOCKING_TAINT_COST = 3;

/**
 * Ranks a node by its worst taint; lower is better. A taint that blocks pods, as on an unreachable node, costs most. Next is
 * a soft taint, as on a node that an update will replace. Pool taints cost least, because the service tolerates them.
 */
const taintCost = (node: V1Node): number =>
  Math.max(
    0,
    ...(node.spec?.taints ?? []).map((taint) =>
      isPoolTaint(taint, labelsOf(node)) ? 1 : repelsPods(taint) ? BLOCKING_TAINT_COST : 2,
    ),
  );
