import { ZonewrightError } from '../../errors.ts';
import { canonicalJson, sha256Hex } from '../../hash.ts';
import { isExternalHostId } from '../../hosts.ts';
import { maxDirectors } from '../../zone/layout/addresses.ts';
import {
  selectorForMachineResources,
  availabilityZoneIndex,
  roleOfMachine,
} from '../../zone/layout/machine-names.ts';
import {
  selectManifestEntries,
  zoneOverview,
  type ZoneManifest,
  type ZoneOverview,
} from '../../zone/state/zone-manifest.ts';
import type { RenderUserData } from '../../zone/steps/machine-steps.ts';
import { unusedWorkerNodeNames, chooseReplacementName, freeNamesForPool } from './join-slot.ts';
import { planProvenRelaunch, replacesOnlyBorder, replacesOnlyDirector, type Relaunch } from './fallback.ts';
import { planJoin, type JoinPlan } from './join.ts';
import { planMachineRemoval, type RemovePlan, type RemoveRequest } from './remove.ts';
import {
  hasResourcesToTakeOver,
  planSameAddressReplacement,
  type SameAddressReplacementPlan,
} from './replace-in-slot.ts';
import { choosesAvailabilityZones } from '../../zone/layout/pool-slots.ts';
import { provenSettingsFor } from '../../zone/layout/proven-settings.ts';
import {
  closestPools,
  NO_POOL,
  poolsByMachine,
  nodeLabelsInManifest,
  dataVolumeMatchesPool,
} from '../../zone/layout/pools.ts';

export interface ReplaceRequest extends Omit<RemoveRequest, 'last'> {
  /**
   * Name of the new machine. Default: the old name if it has a data volume or an Elastic IP, otherwise an unused one.
   */
  readonly joining?: string | undefined;
  /** Index of the new machine's node pool in `spec.workers`. Default: the old machine's pool. */
  readonly pool?: number | undefined;
  /**
   * Gives the new machine the image and settings that the old one has worked with, unless a machine of its role or pool has
   * worked with the recorded ones. It then counts as outdated.
   */
  readonly provenSettings?: true | undefined;
}

/** A machine replacement: a join followed by a removal, or the reverse if the IP address is reused. Plain JSON. */
export interface ReplacePlan {
  readonly join: JoinPlan;
  readonly remove: RemovePlan;
  /** Set if the new machine takes over the old one's name and IP address. */
  readonly inSlot?: SameAddressReplacementPlan['inSlot'];
  /**
   * Set if the old director must be removed first: no director address is free, and it has no etcd volume to hand over.
   */
  readonly goesFirst?: true;
  /** Set if the zone's only border or director gets settings that no such machine has worked with. */
  readonly fallback?: Relaunch | undefined;
  /** SHA-256 of the plan, which the user approves. */
  readonly hash: string;
}

/**
 * Plans the replacement of one machine as a join and a removal. A machine with a data volume or an Elastic IP is
 * replaced under the same name and IP address by default, so that the new machine can take these over.
 *
 * @throws {ZonewrightError} `Conflict` if the join or the removal is refused; `InvalidInput` if the pool is ambiguous
 */
export function planMachineReplacement(
  recorded: ZoneManifest,
  { joining, pool, machine, provenSettings, ...request }: ReplaceRequest,
  userDataOf: RenderUserData,
): ReplacePlan {
  const role = roleOfMachine(machine);
  if (role === undefined || (role === 'worker' && isExternalHostId(request.instanceId))) {
    const why = role
      ? 'it is a non-EC2 host; join a new host with "zonewright node join-script", then remove the old one'
      : 'it has no such machine';
    throw new ZonewrightError('Conflict', `Cannot replace ${machine} of zone "${recorded.zone}": ${why}`);
  }
  const parts = selectManifestEntries(recorded, selectorForMachineResources(machine));
  const own = { pool: pool ?? poolOf(recorded, machine), labels: nodeLabelsInManifest(machine, parts) };
  const proven = provenSettings && provenSettingsFor(recorded, { role, replaces: machine, pool: own.pool });
  const manifest = proven?.manifest ?? recorded;
  const like = { ...own, settingsOf: proven?.settingsOf };
  if (role === 'worker' && hasResourcesToTakeOver(parts))
    assertDataVolumeReusable(manifest, machine, joining ?? machine, like.pool);
  if (hasResourcesToTakeOver(parts) && (joining ?? machine) === machine) {
    const plan = planSameAddressReplacement(manifest, parts, { machine, ...request }, userDataOf, like);
    const mayFallBack = !provenSettings && (replacesOnlyBorder(plan) || replacesOnlyDirector(plan));
    const fallback = mayFallBack && planProvenRelaunch(recorded, machine, userDataOf);
    return fallback ? { ...plan, fallback } : plan;
  }
  const about = zoneOverview(manifest);
  const isFull =
    role === 'director' &&
    about.machines.filter((name) => roleOfMachine(name) === role).length >= maxDirectors(about.spec);
  const then = isFull
    ? { ...manifest, made: manifest.made.filter((part) => !parts.includes(part)) }
    : manifest;
  const next = joining ?? (role === 'worker' ? replacementName(about, machine, like.pool) : undefined);
  const join = planJoin(then, { role, machine: next, ...like }, userDataOf);
  const machines = [...about.machines, join.machine.name];
  const remove = planMachineRemoval({ ...about, machines }, parts, { ...request, machine, last: false });
  const hash = sha256Hex(canonicalJson({ replace: [join.hash, remove.hash] }));
  return { join, remove, ...(isFull ? { goesFirst: true } : {}), hash };
}

/** If pools choose availability zones, the replacement prefers the old node's availability zone, to keep the pool spread. */
function replacementName({ spec, machines }: ZoneOverview, old: string, pool: number | undefined) {
  const free = freeNamesForPool(spec, pool, unusedWorkerNodeNames(spec, machines));
  const near = free.find((name) => availabilityZoneIndex(name) === availabilityZoneIndex(old));
  return choosesAvailabilityZones(spec) && near ? near : chooseReplacementName(spec, old, free);
}

/** Throws `Conflict` if the replacement machine could not take over the old machine's data volume. */
function assertDataVolumeReusable(manifest: ZoneManifest, machine: string, joining: string, pool = -1): void {
  // An unknown pool is reported when the join is planned.
  if (
    joining === machine &&
    (!(pool in manifest.spec.workers) || dataVolumeMatchesPool(manifest, machine, pool))
  )
    return;
  const why =
    'its data would be lost; the replacement needs the same slot (machine name), and a node pool with the same "dataVolume"';
  throw new ZonewrightError('Conflict', `Cannot replace ${machine} of zone "${manifest.zone}": ${why}`);
}

/** A node whose pool has been removed gets the most similar pool, because a repair cannot wait for a user. */
export function poolOf(manifest: ZoneManifest, machine: string): number | undefined {
  const pool = poolsByMachine(manifest).get(machine);
  if (pool !== NO_POOL) return pool;
  const previous = manifest.unprovenSlots?.[machine]?.previous;
  const known = previous ? { ...manifest, made: [...manifest.made, previous] } : manifest;
  return closestPools(known, machine)[0];
}
