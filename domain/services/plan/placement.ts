/**
 * On which workers a service runs. Decided when it is planned and not when its instances start, so that it can be read
 * beforehand, and so that a service is where its data are.
 */
import type { Placement } from '../../resources/service-placement.ts';
import { sha256Hex } from '../../hash.ts';
import { isSame } from '../../same.ts';

/** A worker as placement sees it. */
export interface WorkerNode {
  /** `worker-1`. A machine that takes the place of another takes its services, too. */
  readonly machine: string;
  readonly instanceId: string;
  readonly availabilityZone: string;
  /** Names that `scheduling_group` may say. */
  readonly groups: readonly string[];
}

/** Group that every worker is in, as every host is in Ansible's. */
export const EVERYBODY = 'all';

/** Workers that a service may run on. */
export const eligibleWorkers = (
  workers: readonly WorkerNode[],
  group: string = EVERYBODY,
): readonly WorkerNode[] =>
  group === EVERYBODY ? workers : workers.filter(({ groups }) => groups.includes(group));

/**
 * Workers in the order in which a service takes them: the first of each availability zone, then the second of each, and
 * so on. Within that a hash of service and machine decides, which no other machine and no other service has a part in
 * (rendezvous hashing): one worker more or less changes one place at most.
 */
function inOrder(service: string, workers: readonly WorkerNode[]): readonly WorkerNode[] {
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

/** @param count instances; where there are fewer workers, several share one */
export const placeService = (
  service: string,
  workers: readonly WorkerNode[],
  { group = EVERYBODY, count }: { readonly group?: string | undefined; readonly count: number },
): Placement => ({
  group,
  nodes: nodesOf(inOrder(service, eligibleWorkers(workers, group)).slice(0, count)),
});

/** Where a service runs once workers are gone: others step in for these, and nothing else moves. */
export function placeWithout(
  service: string,
  { group, nodes }: Placement,
  remaining: readonly WorkerNode[],
): Placement {
  const order = inOrder(service, eligibleWorkers(remaining, group));
  const stays = ({ machine, instanceId }: WorkerNode) => nodes[machine] === instanceId;
  const others = order.filter((worker) => !stays(worker));
  const stay = order.filter(stays);
  return { group, nodes: nodesOf([...stay, ...others.slice(0, Object.keys(nodes).length - stay.length)]) };
}

/** Of each availability zone so many may step in: the first may be cordoned, or have stepped in for others already. */
const IN_LINE = 3;

/**
 * Whether a worker runs a service, or may be the next to do so once one of those that do is gone: nobody who has to leave
 * a node shall wait for what the other lacks.
 */
export function isForWorker(
  service: string,
  { group, nodes }: Placement,
  workers: readonly WorkerNode[],
  instanceId: string,
): boolean {
  const others = inOrder(service, eligibleWorkers(workers, group)).filter(
    (worker) => nodes[worker.machine] !== worker.instanceId,
  );
  const lines = Map.groupBy(others, ({ availabilityZone }) => availabilityZone).values();
  const next = [...lines].flatMap((line) => line.slice(0, IN_LINE));
  return [...Object.values(nodes), ...next.map((worker) => worker.instanceId)].includes(instanceId);
}

/**
 * Where a service runs with more or fewer instances, those that stay being where they are.
 *
 * @param wanted as it would be placed anew
 * @param added how many instances come
 * @returns `undefined` when one of those that run would have to be elsewhere
 */
export function placeMore(placed: Placement, wanted: Placement, added: number): Placement | undefined {
  const gained = Object.keys(wanted.nodes).filter(
    (machine) => placed.nodes[machine] !== wanted.nodes[machine],
  );
  if (placed.group !== wanted.group || gained.length > Math.max(0, added)) return undefined;
  return { group: placed.group, nodes: { ...placed.nodes, ...wanted.nodes } };
}

const nodesOf = (workers: readonly WorkerNode[]): Placement['nodes'] =>
  Object.fromEntries(workers.map(({ machine, instanceId }) => [machine, instanceId]));

/** `worker-0, worker-4` */
export const nodesText = ({ nodes }: Placement): string =>
  Object.keys(nodes)
    .toSorted((a, b) => a.localeCompare(b, 'en', { numeric: true }))
    .join(', ');

/** What is said beside the nodes of a placement that differs from the one before. */
export const wasAt = (placement: Placement, before: Placement | undefined): string =>
  before === undefined || isSame(placement, before) ? '' : ` (now on ${nodesText(before)})`;
