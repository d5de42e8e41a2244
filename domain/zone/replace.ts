import { ZonewrightError } from '../errors.ts';
import { canonicalJson, sha256Hex } from '../hash.ts';
import type { PlanOf } from '../resources/index.ts';
import { planJoin, type JoinPlan } from './join.ts';
import { machineNamed, ofMachine } from './machine-names.ts';
import { admissionStep, instanceStep, type UserDataOf } from './machine-steps.ts';
import { aboutZone, partsOf, type ManifestEntry, type ZoneManifest } from './manifest.ts';
import { planRemove, type RemovePlan, type RemoveRequest } from './remove.ts';
import { hasSlot, planInSlot, type InSlotPlan } from './replace-in-slot.ts';

export interface ReplaceRequest extends Omit<RemoveRequest, 'last'> {
  /** Which slot the new one takes; the lowest free one without it, or that of a director which leaves it. */
  readonly joining?: string | undefined;
  /** Place of its pool in the zone's list of workers; needed where several have machines of this type. */
  readonly pool?: number | undefined;
}

/** One machine that joins, and then another that goes; the other way round where it takes the other's slot. Plain JSON. */
export interface ReplacePlan {
  readonly join: JoinPlan;
  readonly remove: RemovePlan;
  /** Of a director or a border that leaves its slot to the next one. */
  readonly inSlot?: InSlotPlan['inSlot'];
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
  if (role === undefined) {
    const why = 'it has no such machine';
    throw new ZonewrightError('Conflict', `Cannot replace ${machine} of zone "${manifest.zone}": ${why}`);
  }
  const parts = partsOf(manifest, ofMachine(machine));
  if (hasSlot(parts) && (joining ?? machine) === machine)
    return planInSlot(manifest, parts, { machine, ...request }, userDataOf);
  const like = { pool: pool ?? poolOf(manifest, machine, parts), labels: labelsOf(machine, parts) };
  const join = planJoin(manifest, { role, machine: joining, ...like }, userDataOf);
  const about = aboutZone(manifest);
  const machines = [...about.machines, join.machine.name];
  const remove = planRemove({ ...about, machines }, parts, { ...request, machine, last: false });
  return { join, remove, hash: sha256Hex(canonicalJson({ replace: [join.hash, remove.hash] })) };
}

const planAt = (parts: readonly ManifestEntry[], wanted: string): unknown =>
  parts.find(({ step }) => step === wanted)?.plan;

/** What its node is labelled with now. */
export const labelsOf = (machine: string, parts: readonly ManifestEntry[]) =>
  (planAt(parts, admissionStep(machine)) as PlanOf<'node-admission'> | undefined)?.labels;

/** The only pool with machines of its type; nothing where that does not tell. */
function poolOf(
  { spec: { workers } }: ZoneManifest,
  machine: string,
  parts: readonly ManifestEntry[],
): number | undefined {
  const { instanceType } = (planAt(parts, instanceStep(machine)) ?? {}) as Partial<PlanOf<'instance'>>;
  const pools = workers.flatMap((pool, at) => (pool.instanceType === instanceType ? [at] : []));
  return pools.length === 1 ? pools[0] : undefined;
}
