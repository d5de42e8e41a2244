/** Manages the node labels that decide where services may run. The pods' node affinity selects on them. */
import type { V1Node } from '@kubernetes/client-node';
import { nodeName } from '../../../domain/pki/facts.ts';
import {
  servicePlacementLabelKey,
  servicesFromPlacementLabels,
} from '../../../domain/zone/spec/node-labels.ts';
import { workerFromLabels, type WorkerNode } from '../../../domain/services/spec/placement.ts';
import type { Placement } from '../../../domain/resources/service-placement.ts';
import type { connectKubernetes } from './client.ts';
import { undefinedIf404 } from './errors.ts';
import { toleratePoolsOfNodes } from './tolerations.ts';

type Cluster = Pick<ReturnType<typeof connectKubernetes>, 'core' | 'apps'>;
type Labels = Readonly<Record<string, string>>;

export const labelsOf = ({ metadata }: V1Node): Labels => metadata?.labels ?? {};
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

export const workerOf = (node: V1Node): WorkerNode =>
  workerFromLabels({ name: node.metadata?.name ?? '', labels: labelsOf(node) });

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
