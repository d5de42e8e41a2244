import { ZonewrightError } from '../../errors.ts';
import { canonicalJson, sha256Hex } from '../../hash.ts';
import type { PlanOf } from '../../resources/index.ts';
import { directorSlots } from '../layout/addresses.ts';
import { freeWorkers, successorOf } from './join-slot.ts';
import { planJoin, type JoinPlan } from './join.ts';
import { machineNamed, ofMachine } from '../layout/machine-names.ts';
import { admissionStep, instanceStep, type UserDataOf } from '../steps/machine-steps.ts';
import { aboutZone, partsOf, type ManifestEntry, type ZoneManifest } from '../state/manifest.ts';
import { carriesPods } from '../spec/node-labels.ts';
import { planRemove, type RemovePlan, type RemoveRequest } from './remove.ts';
import { hasSlot, planInSlot, type InSlotPlan } from './replace-in-slot.ts';
import { isSame } from '../../same.ts';
import { placeMachine } from '../layout/layout.ts';
import { dataVolumeStep } from '../steps/slot-steps.ts';
import { isHost } from '../../hosts.ts';

export interface ReplaceRequest extends Omit<RemoveRequest, 'last'> {
  /** Which slot the new one takes; a free one without it, or that of a director which leaves it. */
  readonly joining?: string | undefined;
  /** Place of its pool in the zone's list of workers; needed where several have machines of this type. */
  readonly pool?: number | undefined;
}

/** One machine that joins, and then another that goes; the other way round where it takes the other's slot. Plain JSON. */
export interface ReplacePlan {
  readonly join: JoinPlan;
  readonly remove: RemovePlan;
  /** Of a machine that leaves its slot to the next one. */
  readonly inSlot?: InSlotPlan['inSlot'];
  /** Of a director without a slot of its own where there is no room for one more: the next is a new member. */
  readonly goesFirst?: true;
  /** What an approval is given for. */
  readonly hash: string;
}

/**
 * Plans the replacement of one machine: the join and the removal that it consists of, each as it would be alone but for a
 * director that has a slot.
 *
 * @throws {ZonewrightError} `Conflict` when either of them is refused; `InvalidInput` where the pool is not clear
 */
export function planReplace(
  manifest: ZoneManifest,
  { joining, pool, machine, ...request }: ReplaceRequest,
  userDataOf: UserDataOf,
): ReplacePlan {
  const role = machineNamed(machine)?.role;
  if (role === undefined || isHost(request.instanceId)) {
    const why = role
      ? 'it is a host; join another by "zonewright node join-script", then remove it'
      : 'it has no such machine';
    throw new ZonewrightError('Conflict', `Cannot replace ${machine} of zone "${manifest.zone}": ${why}`);
  }
  const parts = partsOf(manifest, ofMachine(machine));
  const like = { pool: pool ?? poolOf(manifest, machine, parts), labels: labelsOf(machine, parts) };
  if (role === 'worker' && hasSlot(parts)) mustKeepData(manifest, machine, joining ?? machine, like.pool);
  if (hasSlot(parts) && (joining ?? machine) === machine)
    return planInSlot(manifest, parts, { machine, ...request }, userDataOf, like);
  const about = aboutZone(manifest);
  const isFull =
    role === 'director' &&
    about.machines.filter((name) => machineNamed(name)?.role === role).length >= directorSlots(about.spec);
  const then = isFull
    ? { ...manifest, made: manifest.made.filter((part) => !parts.includes(part)) }
    : manifest;
  const { spec } = about;
  const next = role === 'worker' ? successorOf(spec, machine, freeWorkers(spec, about.machines)) : undefined;
  const join = planJoin(then, { role, machine: joining ?? next, ...like }, userDataOf);
  const machines = [...about.machines, join.machine.name];
  const remove = planRemove({ ...about, machines }, parts, { ...request, machine, last: false });
  const hash = sha256Hex(canonicalJson({ replace: [join.hash, remove.hash] }));
  return { join, remove, ...(isFull ? { goesFirst: true } : {}), hash };
}

const planAt = (parts: readonly ManifestEntry[], wanted: string): unknown =>
  parts.find(({ step }) => step === wanted)?.plan;

/** What its node is labelled with now. */
export const labelsOf = (machine: string, parts: readonly ManifestEntry[]) =>
  (planAt(parts, admissionStep(machine)) as PlanOf<'node-admission'> | undefined)?.labels;

/** True for a worker that has such a volume for data as those of a pool have, or none as they. */
export function hasDataOf({ spec, made }: ZoneManifest, machine: string, pool: number): boolean {
  const has = planAt(made, dataVolumeStep(machine)) as PlanOf<'data-volume'> | undefined;
  return isSame(has?.volume ?? null, placeMachine(spec, 'worker', 0, pool).dataVolume ?? null);
}

/** @throws {ZonewrightError} `Conflict` where the next machine could not take the volume over */
function mustKeepData(manifest: ZoneManifest, machine: string, joining: string, pool = -1): void {
  // Which pools there are is said by the join.
  if (joining === machine && (!(pool in manifest.spec.workers) || hasDataOf(manifest, machine, pool))) return;
  const why = 'its data would be lost; the next one needs its slot, and a pool with such a "dataVolume"';
  throw new ZonewrightError('Conflict', `Cannot replace ${machine} of zone "${manifest.zone}": ${why}`);
}

/** The only pool with machines of its type and use; nothing where that does not tell. */
function poolOf(
  manifest: ZoneManifest,
  machine: string,
  parts: readonly ManifestEntry[],
): number | undefined {
  const { instanceType } = (planAt(parts, instanceStep(machine)) ?? {}) as Partial<PlanOf<'instance'>>;
  const hasPods = carriesPods(labelsOf(machine, parts));
  const pools = [...manifest.spec.workers.entries()].filter(([at]) => hasDataOf(manifest, machine, at));
  // Of a slot without a machine only the volume tells.
  const like = pools.filter(
    ([, { pods = true, ...pool }]) =>
      instanceType === undefined || (pool.instanceType === instanceType && pods === hasPods),
  );
  return like.length === 1 ? like[0]?.[0] : undefined;
}
