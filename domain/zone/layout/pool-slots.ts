/** Gives the nodes of pools their slots. A slot fixes a node's availability zone, address and pod range. */
import { runsAnyPod, type WorkerPool } from '../spec/machine-fields.ts';
import { AVAILABILITY_ZONE_COUNT, maxMachinesOfRole, maxNodesInPodCidr } from './addresses.ts';
import { poolBounds } from '../spec/pool-size.ts';

/** The keys of the zone file that slots depend on. */
interface Pools {
  readonly availabilityZones: readonly string[];
  readonly workers: readonly WorkerPool[];
  readonly network: { readonly cidr?: string | undefined };
  readonly kubernetes: { readonly podCidr: string };
}

/** The number of worker nodes that the zone has both addresses and pod CIDRs for. */
export const maxWorkerNodes = ({ kubernetes, network }: Pools): number =>
  Math.min(maxMachinesOfRole('worker', network.cidr), maxNodesInPodCidr(kubernetes.podCidr));

/** True if the slot is in one of the pool's availability zones. */
export const poolAllowsSlot = ({ workers, availabilityZones }: Pools, pool: number, slot: number): boolean =>
  workers[pool]?.availabilityZones?.includes(availabilityZones[slot % AVAILABILITY_ZONE_COUNT] ?? '') ?? true;

export const choosesAvailabilityZones = ({ workers }: Pools): boolean =>
  workers.some(({ availabilityZones }) => availabilityZones);

/** The first free slot in the availability zone where the pool has the fewest nodes. `own` lists the pool's current slots. */
export function spreadingSlot(
  spec: Pools,
  pool: number,
  free: readonly number[],
  own: readonly number[],
): number | undefined {
  const byZone = Map.groupBy(own, (slot) => slot % AVAILABILITY_ZONE_COUNT);
  const neighbours = (slot: number) => byZone.get(slot % AVAILABILITY_ZONE_COUNT)?.length ?? 0;
  return free
    .filter((slot) => poolAllowsSlot(spec, pool, slot))
    .toSorted((a, b) => neighbours(a) - neighbours(b))[0];
}

/** True if every set of availability zones has slots for the maximums of the pools that are confined to it. */
export function hasSlotsForMaximums(spec: Pools): boolean {
  const { availabilityZones: all, workers } = spec;
  const slotsIn = (name: string): number =>
    Math.ceil((maxWorkerNodes(spec) - all.indexOf(name)) / AVAILABILITY_ZONE_COUNT);
  const sets = [all, ...all.flatMap((name) => [[name], all.filter((other) => other !== name)])];
  return sets.every((set) => {
    const confined = workers.filter(({ availabilityZones = all }) =>
      availabilityZones.every((name) => set.includes(name)),
    );
    const nodes = confined.reduce((sum, pool) => sum + poolBounds(pool).max, 0);
    return nodes <= set.reduce((sum, name) => sum + slotsIn(name), 0);
  });
}

interface PoolSlot {
  readonly pool: number;
  readonly slot: number;
}

/** The worker nodes of a new zone, or `undefined` if the availability zones of a pool have too few slots. */
export function initialWorkerSlots(spec: Pools): PoolSlot[] | undefined {
  const { workers } = spec;
  const nodes = workers.flatMap(({ count }, pool) => Array.from({ length: count }, () => pool));
  if (!workers.some((pool) => pool.availabilityZones ?? pool.taints))
    return nodes.map((pool, slot) => ({ pool, slot }));
  const by = (rank: (pool: WorkerPool) => number) =>
    nodes.toSorted((a, b) => rank(workers[a]!) - rank(workers[b]!));
  // A large zone becomes active with its lowest slots, which must be able to run its add-ons.
  const generalFirst = by((pool) => (runsAnyPod(pool) ? 0 : 1));
  const narrowestFirst = by((pool) => pool.availabilityZones?.length ?? AVAILABILITY_ZONE_COUNT);
  return assignSlots(spec, generalFirst) ?? assignSlots(spec, narrowestFirst);
}

function assignSlots(spec: Pools, nodes: readonly number[]): PoolSlot[] | undefined {
  const free = Array.from({ length: maxWorkerNodes(spec) }, (_, slot) => slot);
  const assigned: PoolSlot[] = [];
  for (const pool of nodes) {
    const own = assigned.filter((one) => one.pool === pool).map((one) => one.slot);
    const slot = spreadingSlot(spec, pool, free, own);
    if (slot === undefined) return undefined;
    free.splice(free.indexOf(slot), 1);
    assigned.push({ pool, slot });
  }
  return assigned.toSorted((a, b) => a.slot - b.slot);
}
