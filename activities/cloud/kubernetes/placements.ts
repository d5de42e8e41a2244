/** Manages the node labels that decide where services may run. The pods' node affinity selects on them. */
import type { V1Node } from '@kubernetes/client-node';
import { nodeName } from '../../../domain/pki/facts.ts';
import {
  schedulingGroupsInLabels,
  NO_PODS_LABEL,
  servicePlacementLabelKey,
  servicesFromPlacementLabels,
} from '../../../domain/zone/spec/node-labels.ts';
import { placementAfterNodeRemoval, type WorkerNode } from '../../../domain/services/plan/placement.ts';
import type { Placement } from '../../../domain/resources/service-placement.ts';
import { JOINING_TAINT } from '../../../domain/resources/node-admission.ts';
import type { connectKubernetes } from './client.ts';
import { undefinedIf404 } from './errors.ts';
import { isDedicatedNode } from '../../../domain/machines/taints.ts';
import { toleratePoolsOfNodes } from './tolerations.ts';

type Cluster = Pick<ReturnType<typeof connectKubernetes>, 'core' | 'apps'>;
type Labels = Readonly<Record<string, string>>;

const labelsOf = ({ metadata }: V1Node): Labels => metadata?.labels ?? {};
/** True if the node belongs to the instance. Compares the node name, which the kubelet's certificate authenticates. */
const isNodeOf = ({ metadata }: V1Node, instanceId: string): boolean =>
  metadata?.name === nodeName({ instanceId, role: 'worker' });

/** Patches a node's labels without a resource version, so concurrent writes cause no conflict. */
const label = ({ core }: Cluster, { metadata }: V1Node, labels: Readonly<Record<string, string | null>>) =>
  core.patchNode({
    name: metadata?.name ?? '',
    fieldManager: 'zonewright',
    body: { metadata: { labels } },
  });

/** Lists the nodes whose placement label for a service is wrong, each with the correct value. */
async function misplaced({ core }: Cluster, service: string, placement: Placement | undefined) {
  const { items } = await core.listNode();
  const instances = Object.values(placement?.nodes ?? {});
  return items
    .map((node) => ({
      node,
      group: instances.some((id) => isNodeOf(node, id)) ? placement?.group : undefined,
    }))
    .filter(({ node, group }) => labelsOf(node)[servicePlacementLabelKey(service)] !== group);
}

/** True if the service's placement label is on all existing nodes of `placement` and on no other node. */
export const isPlacementApplied = async (
  cluster: Cluster,
  service: string,
  placement: Placement | undefined,
): Promise<boolean> => (await misplaced(cluster, service, placement)).length === 0;

/** Labels the nodes of `placement` for a service and unlabels all others. Running pods are not affected. */
export async function applyPlacement(
  cluster: Cluster,
  service: string,
  placement: Placement | undefined,
): Promise<void> {
  for (const { node, group = null } of await misplaced(cluster, service, placement)) {
    if (group !== null) await toleratePoolsOfNodes(cluster, service, [node]);
    await label(cluster, node, { [servicePlacementLabelKey(service)]: group });
  }
}

const workerOf = (node: V1Node): WorkerNode => ({
  machine: `worker-${labelsOf(node)['zonewright.dev/slot']}`,
  instanceId: node.metadata?.name?.split('.')[0] ?? '',
  availabilityZone: labelsOf(node)['topology.kubernetes.io/zone'] ?? '',
  groups: schedulingGroupsInLabels(labelsOf(node)),
  ...(isDedicatedNode(labelsOf(node)) && { isDedicated: true }),
});

/** For each service, the zone-internal host names of the machines that it is placed on. */
export async function hostNamesByService({ core }: Cluster): Promise<ReadonlyMap<string, readonly string[]>> {
  const groups = new Map<string, string[]>();
  for (const node of (await core.listNode()).items) {
    const host = `${workerOf(node).machine}.zone.local`;
    for (const service of servicesFromPlacementLabels(labelsOf(node)))
      groups.set(service, [...(groups.get(service) ?? []), host].toSorted());
  }
  return groups;
}

/** For each service, the name of the node that replaces a departing node. */
export type ReplacementNodes = Readonly<Record<string, string>>;

/**
 * Chooses a replacement node for each service that is placed on a cordoned node. A service that already uses all of
 * its eligible nodes gets none, and its instances move to its remaining nodes.
 */
export async function chooseReplacementNodes({ core }: Cluster, leaving: V1Node): Promise<ReplacementNodes> {
  const others = (await core.listNode()).items.filter((node) => node.metadata?.uid !== leaving.metadata?.uid);
  const chosen = servicesFromPlacementLabels(labelsOf(leaving)).flatMap((service) => {
    const key = servicePlacementLabelKey(service);
    const placed = [leaving, ...others].filter((node) => labelsOf(node)[key] !== undefined);
    const nodes = Object.fromEntries(
      placed.map(workerOf).map(({ machine, instanceId }) => [machine, instanceId]),
    );
    const candidates = others.filter((node) => placed.includes(node) || isSchedulable(node)).map(workerOf);
    const next = placementAfterNodeRemoval(
      service,
      { group: labelsOf(leaving)[key] ?? '', nodes },
      candidates,
    ).nodes;
    const [successor] = Object.entries(next).filter(([machine, id]) => nodes[machine] !== id);
    return successor ? [[service, nodeName({ instanceId: successor[1], role: 'worker' })]] : [];
  });
  return Object.fromEntries(chosen) as ReplacementNodes;
}

const isSchedulable = ({ spec }: V1Node): boolean =>
  spec?.unschedulable !== true &&
  spec?.taints?.some(({ key }) => key === JOINING_TAINT || key === NO_PODS_LABEL) !== true;

/** Adds or removes the placement labels on the replacement nodes. */
export async function labelReplacementNodes(
  cluster: Cluster,
  leaving: V1Node,
  successors: ReplacementNodes,
  isOn: boolean,
): Promise<void> {
  for (const [service, name] of Object.entries(successors)) {
    const key = servicePlacementLabelKey(service);
    const value = isOn ? (labelsOf(leaving)[key] ?? null) : null;
    const node = await undefinedIf404(label(cluster, { metadata: { name } }, { [key]: value }));
    if (node && isOn) await toleratePoolsOfNodes(cluster, service, [node]);
  }
}
