/** Plans worker nodes that join together, each with alternatives for when EC2 has no capacity in its availability zone. */
import { InvalidInput, ZonewrightError } from '../../errors.ts';
import { canonicalJson, sha256Hex } from '../../hash.ts';
import { availabilityZoneIndex } from '../../zone/layout/machine-names.ts';
import { poolMembers } from '../../zone/layout/pools.ts';
import { poolBounds, poolScales } from '../../zone/spec/pool-size.ts';
import { machineNames, zoneOverview, type ZoneManifest } from '../../zone/state/zone-manifest.ts';
import type { RenderUserData } from '../../zone/steps/machine-steps.ts';
import { chooseWorkerPool, unusedWorkerNodeNames } from './join-slot.ts';
import { planJoin, type JoinPlan, type JoinRequest } from './join.ts';

/** A join, and the others that run at the same time. */
export type JoinsPlan = JoinPlan & {
  readonly others?: readonly JoinPlan[];
  /** For this join and each of `others`, the joins to try instead, in order. Plans of 0.4.0 have none. */
  readonly alternatives?: readonly (readonly JoinPlan[])[];
};

export interface BatchNode {
  readonly join: JoinPlan;
  /** Where the node may launch instead. */
  readonly availabilityZones: readonly string[];
  readonly planAs: (machine: string) => JoinPlan;
}

/** A name fixes a node's availability zone, so each alternative needs a free name of its own. */
export function planJoinBatch(manifest: ZoneManifest, nodes: readonly BatchNode[]): JoinsPlan {
  const joins = nodes.map(({ join }) => join);
  const free = freeNamesByAvailabilityZone(manifest, joins);
  const turns = new Map<string, number>();
  const alternatives = nodes.map(({ join: { machine }, availabilityZones, planAs }) => {
    const places = availabilityZones.filter((place) => place !== machine.availabilityZone);
    // The nodes of one availability zone take turns, so that they spread over the other two.
    const turn = turns.get(machine.availabilityZone) ?? 0;
    turns.set(machine.availabilityZone, turn + 1);
    return (turn % 2 === 0 ? places : places.toReversed())
      .flatMap((place) => free.get(place)?.shift() ?? [])
      .map((name) => planAs(name));
  });
  const hash = sha256Hex(canonicalJson(joins.map((join) => join.hash)));
  return { ...joins[0]!, others: joins.slice(1), alternatives, hash };
}

const availabilityZoneOf = ({ spec }: ZoneManifest, machine: string): string =>
  spec.availabilityZones[availabilityZoneIndex(machine)] ?? '';

function freeNamesByAvailabilityZone(
  manifest: ZoneManifest,
  joins: readonly JoinPlan[] = [],
): Map<string, string[]> {
  const taken = [...machineNames(manifest), ...joins.map(({ machine }) => machine.name)];
  return Map.groupBy(unusedWorkerNodeNames(manifest.spec, taken), (name) =>
    availabilityZoneOf(manifest, name),
  );
}

export const availabilityZonesOfPool = ({ spec }: ZoneManifest, pool: number): readonly string[] =>
  spec.workers[pool]?.availabilityZones ?? spec.availabilityZones;

interface ScaleUp {
  readonly count: number;
  readonly availabilityZones?: readonly string[] | undefined;
}

/**
 * Plans up to `count` more nodes for a pool. Each goes to the availability zone where the pool has the fewest.
 *
 * @throws {ZonewrightError} `Conflict` if the pool does not scale, or has no room for a node
 */
export function planScaleUp(
  manifest: ZoneManifest,
  { role, ...request }: Pick<JoinRequest, 'role' | 'pool'>,
  scaleUp: ScaleUp,
  userDataOf: RenderUserData,
): JoinsPlan {
  if (role !== 'worker')
    throw new InvalidInput('the join', [
      { path: 'role', value: role, expected: '"worker", because "scaleUp" is set' },
    ]);
  const pool = chooseWorkerPool(zoneOverview(manifest), request.pool);
  const availabilityZones = allowedAvailabilityZones(manifest, pool, scaleUp);
  const refuse = (reason: string): Error =>
    new ZonewrightError('Conflict', `Cannot add nodes to pool ${pool} of zone "${manifest.zone}": ${reason}`);
  const size = manifest.spec.workers[pool]!;
  if (!poolScales(size)) throw refuse('it has a fixed "count", and no "min" and "max"');
  const members = poolMembers(manifest)[pool] ?? [];
  const { max } = poolBounds(size);
  if (members.length >= max) throw refuse(`it has reached its "max" of ${max}`);
  const names = spreadNames(
    manifest,
    availabilityZones,
    members,
    Math.min(scaleUp.count, max - members.length),
  );
  if (names.length === 0)
    throw refuse(`the zone has no free address and pod range in ${availabilityZones.join(', ')}`);
  const planAs = (machine: string): JoinPlan => planJoin(manifest, { role, machine, pool }, userDataOf);
  return planJoinBatch(
    manifest,
    names.map((name) => ({ join: planAs(name), availabilityZones, planAs })),
  );
}

function allowedAvailabilityZones(
  manifest: ZoneManifest,
  pool: number,
  { availabilityZones: value }: ScaleUp,
): readonly string[] {
  const own = availabilityZonesOfPool(manifest, pool);
  if ((value ?? []).every((place) => own.includes(place))) return [...new Set(value ?? own)];
  const expected = `availability zones of pool ${pool}: ${own.join(', ')}`;
  throw new InvalidInput('the join', [{ path: 'scaleUp.availabilityZones', value, expected }]);
}

function spreadNames(
  manifest: ZoneManifest,
  places: readonly string[],
  members: readonly string[],
  count: number,
): string[] {
  const free = freeNamesByAvailabilityZone(manifest);
  return places
    .flatMap((place) => {
      const present = members.filter((name) => availabilityZoneOf(manifest, name) === place).length;
      return (free.get(place) ?? []).map((name, at) => ({ name, neighbours: present + at }));
    })
    .toSorted((a, b) => a.neighbours - b.neighbours)
    .slice(0, count)
    .map(({ name }) => name);
}
