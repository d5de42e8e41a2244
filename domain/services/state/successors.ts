/**
 * A takeover node (stored in `successors`) takes over a service from a drained node. The border chooses the node, because
 * only the cluster knows of cordons and taints. The services record notes the choice, so that the node gets the service's
 * secrets and is later assigned.
 */
import type { Placement } from '../../resources/service-placement.ts';
import {
  assignedAndStandbyNodeIds,
  placementAfterNodeRemoval,
  workerNodesInGroup,
  type WorkerNode,
} from '../spec/placement.ts';
import type { ServicesRecord } from './record.ts';

type Placed = Pick<ServicesRecord, 'services' | 'successors'>;

/** A service could be named "constructor". */
const own = <T>(byService: Readonly<Record<string, T>> | undefined, service: string): T | undefined =>
  byService && Object.hasOwn(byService, service) ? byService[service] : undefined;

/** Selects the nodes that a service may use but is not assigned to, in the order of `ids`. */
function unassignedAmong(
  ids: readonly (string | undefined)[],
  { group, nodes }: Placement,
  workers: readonly WorkerNode[],
): WorkerNode[] {
  const free = workerNodesInGroup(workers, group).filter((one) => nodes[one.machine] !== one.instanceId);
  return [...new Set(ids)].flatMap((id) => free.filter(({ instanceId }) => instanceId === id));
}

/** The instance ids of the nodes that may request a service's credentials and secrets. */
export function eligibleNodeIds(
  { services, successors }: Placed,
  service: string,
  workers: readonly WorkerNode[],
): ReadonlySet<string> {
  const placement = services[service]?.placement;
  if (placement === undefined) return new Set();
  const chosen = unassignedAmong(own(successors, service) ?? [], placement, workers);
  return new Set([
    ...assignedAndStandbyNodeIds(service, placement, workers),
    ...chosen.map(({ instanceId }) => instanceId),
  ]);
}

export const isEligibleNode = (
  record: Placed,
  service: string,
  workers: readonly WorkerNode[],
  instanceId: string,
): boolean => eligibleNodeIds(record, service, workers).has(instanceId);

/**
 * Records new takeover nodes, and replaces each assigned node that is gone: by a takeover node, or else by a standby node.
 *
 * @param chosen by service, the instance id of a new takeover node
 */
export function withMovedServices(
  record: Placed,
  workers: readonly WorkerNode[],
  chosen?: Readonly<Record<string, string>>,
): Placed {
  const services = { ...record.services };
  const waiting: [string, string[]][] = [];
  for (const [service, one] of Object.entries(record.services)) {
    if (one.placement === undefined) continue;
    const ids = [own(chosen, service), ...(own(record.successors, service) ?? [])];
    const placement = placementAfterNodeRemoval(
      service,
      one.placement,
      workers,
      unassignedAmong(ids, one.placement, workers),
    );
    services[service] = { ...one, placement };
    const left = unassignedAmong(ids, placement, workers).map(({ instanceId }) => instanceId);
    if (left.length > 0) waiting.push([service, left]);
  }
  return { services, successors: waiting.length > 0 ? Object.fromEntries(waiting) : undefined };
}

/** After an aborted drain, instances stay on the takeover node until their generation is replaced or removed. */
export function successorsAfterChange(before: Placed, after: Placed['services']): Placed['successors'] {
  const oldest = (services: Placed['services'], service: string) =>
    own(services, service)?.generations[0]?.generation;
  const kept = Object.entries(before.successors ?? {}).filter(
    ([service]) => oldest(before.services, service) === oldest(after, service),
  );
  return kept.length > 0 ? Object.fromEntries(kept) : undefined;
}
