/** On which nodes services may run: labels that the affinity of their pods asks for. */
import type { V1Node } from '@kubernetes/client-node';
import { nodeName } from '../../../domain/pki/facts.ts';
import { groupsIn, NO_PODS, placedLabel, servicesIn } from '../../../domain/zone/spec/node-labels.ts';
import { placeWithout, type WorkerNode } from '../../../domain/services/plan/placement.ts';
import type { Placement } from '../../../domain/resources/service-placement.ts';
import { JOINING_TAINT } from '../../../domain/resources/node-admission.ts';
import type { connectKubernetes } from './client.ts';
import { orNoObject } from './errors.ts';

type Cluster = Pick<ReturnType<typeof connectKubernetes>, 'core'>;
type Labels = Readonly<Record<string, string>>;

const labelsOf = ({ metadata }: V1Node): Labels => metadata?.labels ?? {};
/** Its certificate holds a kubelet to its name, and to nothing else that it says. */
const isNodeOf = ({ metadata }: V1Node, instanceId: string): boolean =>
  metadata?.name === nodeName({ instanceId, role: 'worker' });

/** Changes labels of a node, whatever else is written there meanwhile. */
const label = ({ core }: Cluster, { metadata }: V1Node, labels: Readonly<Record<string, string | null>>) =>
  core.patchNode({
    name: metadata?.name ?? '',
    fieldManager: 'zonewright',
    body: { metadata: { labels } },
  });

/** Nodes on which a service is not placed as it should be, each with the value that its label should have. */
async function misplaced({ core }: Cluster, service: string, placement: Placement | undefined) {
  const { items } = await core.listNode();
  const instances = Object.values(placement?.nodes ?? {});
  return items
    .map((node) => ({
      node,
      group: instances.some((id) => isNodeOf(node, id)) ? placement?.group : undefined,
    }))
    .filter(({ node, group }) => labelsOf(node)[placedLabel(service)] !== group);
}

/** True when a service may run on exactly those of its nodes that are there; without a placement, on none. */
export const isPlaced = async (
  cluster: Cluster,
  service: string,
  placement: Placement | undefined,
): Promise<boolean> => (await misplaced(cluster, service, placement)).length === 0;

/** Lets a service run on these nodes and on no others. What runs already is not touched. */
export async function place(
  cluster: Cluster,
  service: string,
  placement: Placement | undefined,
): Promise<void> {
  for (const { node, group = null } of await misplaced(cluster, service, placement))
    await label(cluster, node, { [placedLabel(service)]: group });
}

const workerOf = (node: V1Node): WorkerNode => ({
  machine: `worker-${labelsOf(node)['zonewright.dev/slot']}`,
  instanceId: node.metadata?.name?.split('.')[0] ?? '',
  availabilityZone: labelsOf(node)['topology.kubernetes.io/zone'] ?? '',
  groups: groupsIn(labelsOf(node)),
});

/** Host groups: for each service the machines that it is placed on, as they are called in the zone. */
export async function hostGroups({ core }: Cluster): Promise<ReadonlyMap<string, readonly string[]>> {
  const groups = new Map<string, string[]>();
  for (const node of (await core.listNode()).items) {
    const host = `${workerOf(node).machine}.zone.local`;
    for (const service of servicesIn(labelsOf(node)))
      groups.set(service, [...(groups.get(service) ?? []), host].toSorted());
  }
  return groups;
}

/** Services, each with the name of the node that steps in for another. */
export type Successors = Readonly<Record<string, string>>;

/**
 * Who steps in for a node that takes no more pods, for each service that is placed on it. A service that has all its
 * nodes in use has nobody: the others take its instances.
 */
export async function successorsOf({ core }: Cluster, leaving: V1Node): Promise<Successors> {
  const others = (await core.listNode()).items.filter((node) => node.metadata?.uid !== leaving.metadata?.uid);
  const chosen = servicesIn(labelsOf(leaving)).flatMap((service) => {
    const key = placedLabel(service);
    const placed = [leaving, ...others].filter((node) => labelsOf(node)[key] !== undefined);
    const nodes = Object.fromEntries(
      placed.map(workerOf).map(({ machine, instanceId }) => [machine, instanceId]),
    );
    const open = others.filter((node) => placed.includes(node) || takesWork(node)).map(workerOf);
    const next = placeWithout(service, { group: labelsOf(leaving)[key] ?? '', nodes }, open).nodes;
    const [successor] = Object.entries(next).filter(([machine, id]) => nodes[machine] !== id);
    return successor ? [[service, nodeName({ instanceId: successor[1], role: 'worker' })]] : [];
  });
  return Object.fromEntries(chosen) as Successors;
}

const takesWork = ({ spec }: V1Node): boolean =>
  spec?.unschedulable !== true &&
  spec?.taints?.some(({ key }) => key === JOINING_TAINT || key === NO_PODS) !== true;

/** Lets services run on the nodes that step in, or lets them no longer. */
export async function labelSuccessors(
  cluster: Cluster,
  leaving: V1Node,
  successors: Successors,
  isOn: boolean,
): Promise<void> {
  for (const [service, name] of Object.entries(successors)) {
    const key = placedLabel(service);
    const value = isOn ? (labelsOf(leaving)[key] ?? null) : null;
    await orNoObject(label(cluster, { metadata: { name } }, { [key]: value }));
  }
}
