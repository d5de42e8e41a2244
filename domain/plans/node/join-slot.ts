/** Chooses the slot (the number in its name, which fixes its IP address) and the node pool of a joining machine. */
import { InvalidInput, ZonewrightError } from '../../errors.ts';
import type { MachineRole } from '../../pki/facts.ts';
import { maxDirectors, maxMachinesOfRole } from '../../zone/layout/addresses.ts';
import { availabilityZoneIndex, parseMachineName } from '../../zone/layout/machine-names.ts';
import type { ZoneOverview } from '../../zone/state/zone-manifest.ts';
import type { ZoneSpec } from '../../zone/spec/spec.ts';
import {
  choosesAvailabilityZones,
  maxWorkerNodes,
  poolAllowsSlot,
  spreadingSlot,
} from '../../zone/layout/pool-slots.ts';

/** Returns the number (slot) for a joining machine: the one in the requested name, or else the lowest unused one. */
export function chooseMachineSlot(
  { zone, spec, machines }: ZoneOverview,
  role: MachineRole,
  machine?: string,
): number {
  const slots = {
    director: maxDirectors(spec),
    border: maxMachinesOfRole('border'),
    worker: maxWorkerNodes(spec),
  }[role];
  if (machine === undefined) {
    const [free] = freeSlots(role, slots, machines);
    if (free !== undefined) return free;
    throw new ZonewrightError(
      'Conflict',
      `Cannot join a ${role} to zone "${zone}": all ${slots} of its ${role} slots are in use, so it has the maximum number of ${role} machines`,
    );
  }
  const named = parseMachineName(machine);
  if (named?.role !== role || named.slot >= slots) {
    const expected = `${role}-<slot> with a slot from 0 to ${slots - 1}`;
    throw new InvalidInput('the name of the machine', [{ path: 'machine', value: machine, expected }]);
  }
  if (!machines.includes(machine)) return named.slot;
  throw new ZonewrightError(
    'Conflict',
    `Cannot join ${machine} to zone "${zone}": its slot is taken (the zone already has a machine of that name)`,
  );
}

/** Returns the unused machine numbers of a role, in ascending order. */
function freeSlots(role: MachineRole, slots: number, machines: readonly string[]): number[] {
  const taken = new Set(machines);
  return Array.from({ length: slots }, (_, slot) => slot).filter((slot) => !taken.has(`${role}-${slot}`));
}

/** Free worker node names in ascending order. */
export const unusedWorkerNodeNames = (spec: ZoneSpec, machines: readonly string[]): string[] =>
  freeSlots('worker', maxWorkerNodes(spec), machines).map((slot) => `worker-${slot}`);

/**
 * Chooses the name of a worker node's replacement from the free names. If the zone runs the EBS CSI driver, prefers one
 * in the same availability zone, because pods cannot take their EBS volumes to another availability zone.
 */
export function chooseReplacementName(
  spec: ZoneSpec,
  old: string,
  free: readonly string[],
): string | undefined {
  const hasVolumes = mayHaveEbsVolumes(spec);
  return (
    free.find((name) => hasVolumes && availabilityZoneIndex(name) === availabilityZoneIndex(old)) ?? free[0]
  );
}

export const mayHaveEbsVolumes = ({ resources = [] }: ZoneSpec): boolean =>
  resources.some(({ role }) => role === 'ebs-csi');

const slotOf = (machine: string): number => parseMachineName(machine)?.slot ?? 0;

/**
 * Narrows free names to the availability zones of a pool, and puts the name that spreads the pool best first.
 *
 * @param own the nodes that the pool has
 * @throws {ZonewrightError} `Conflict` if no name is left
 */
export function freeNamesForPool(
  spec: ZoneSpec,
  pool: number | undefined,
  free: readonly string[],
  own: readonly string[] = [],
): readonly string[] {
  if (pool === undefined || !choosesAvailabilityZones(spec)) return free;
  const best = spreadingSlot(spec, pool, free.map(slotOf), own.map(slotOf));
  if (best !== undefined)
    return [`worker-${best}`, ...free.filter((name) => poolAllowsSlot(spec, pool, slotOf(name)))];
  const places = (spec.workers[pool]?.availabilityZones ?? spec.availabilityZones).join(', ');
  throw new ZonewrightError(
    'Conflict',
    `Cannot join a worker node to pool ${pool}: the zone has no free address and pod range in ${places}`,
  );
}

/** Like `chooseMachineSlot`, within the availability zones of a pool. */
export function chooseSlotInPool(about: ZoneOverview, pool: number, machine?: string): number {
  const { spec, machines } = about;
  const name = machine ?? freeNamesForPool(spec, pool, unusedWorkerNodeNames(spec, machines))[0];
  const slot = chooseMachineSlot(about, 'worker', name);
  if (poolAllowsSlot(spec, pool, slot)) return slot;
  const place = spec.availabilityZones[availabilityZoneIndex(`worker-${slot}`)];
  throw new InvalidInput('the node pool of the worker node', [
    {
      path: `workers[${pool}].availabilityZones`,
      value: spec.workers[pool]?.availabilityZones,
      expected: `a list with ${place}, where the address and any data volume of ${name} are`,
    },
  ]);
}

export function chooseWorkerPool(
  { spec: { workers } }: Pick<ZoneOverview, 'spec'>,
  pool?: number | string,
): number {
  if (pool === undefined && workers.length === 1) return 0;
  const index = workers.findIndex(({ name }, at) => pool !== undefined && [at, name].includes(pool));
  if (index >= 0) return index;
  const pools = workers.map(({ name, instanceType }, at) => `${name ?? at} (${instanceType})`).join(', ');
  throw new InvalidInput('the node pool of the worker node', [
    { path: 'pool', value: pool, expected: `one of ${pools}` },
  ]);
}

/** A user can name a pool, but a workflow's input has its index. */
export function indexOfPool(
  zone: Pick<ZoneOverview, 'spec'>,
  pool: number | undefined,
  name: string | undefined,
): number | undefined {
  if (name === undefined) return pool;
  if (pool === undefined) return chooseWorkerPool(zone, name);
  throw new InvalidInput('the node pool of the worker node', [
    { path: 'pool', value: pool, expected: 'no value, because "poolName" is set' },
  ]);
}
