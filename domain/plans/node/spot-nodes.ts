/** Finds a zone's spot nodes in the zone manifest, and plans the joins of their replacements. */
import type { PlanOf } from '../../resources/index.ts';
import { machineNames, type ManifestEntry, type ZoneManifest } from '../../zone/state/zone-manifest.ts';
import { instanceStep, nodeAdmissionStepId, type RenderUserData } from '../../zone/steps/machine-steps.ts';
import { dataVolumeStep } from '../../zone/steps/slot-steps.ts';
import type { JoinPlan } from './join.ts';
import { planMachineReplacement, poolOf } from './replace.ts';
import type { NodeToReplace, SpotNode } from '../../zone/automation/spot.ts';
import { placeholderEntry } from '../zone/migrate.ts';
import { availabilityZonesOfPool, planJoinBatch, type BatchNode, type JoinsPlan } from './join-batch.ts';
import { mayHaveEbsVolumes } from './join-slot.ts';

/** True for an instance of a spot pool, even if it fell back to on-demand. */
export const isSpotPoolInstance = ({ kind, plan }: ManifestEntry): boolean =>
  kind === 'instance' && (plan as PlanOf<'instance'> | undefined)?.spot !== undefined;

/** Leaves out the machines that are still joining: if EC2 reclaims such a machine, its join fails. */
export function spotNodesOf(manifest: ZoneManifest): SpotNode[] {
  const entries = new Map(manifest.made.map((entry) => [entry.step, entry]));
  return machineNames(manifest).flatMap((machine) => {
    const instance = entries.get(instanceStep(machine));
    if (!instance?.ref || !isSpotPoolInstance(instance) || !entries.get(nodeAdmissionStepId(machine))?.ref)
      return [];
    return [{ machine, instanceId: instance.ref.id, hasDataVolume: entries.has(dataVolumeStep(machine)) }];
  });
}

/** @throws {ZonewrightError} `Conflict` if another operation has removed one of the nodes */
export function planReplacementJoins(
  manifest: ZoneManifest,
  interrupted: readonly NodeToReplace[],
  userDataOf: RenderUserData,
  provenSettings?: true,
): JoinsPlan {
  let { made } = manifest;
  const nodes = interrupted.map(({ machine, instanceId, instanceType, hasNoVolumes }): BatchNode => {
    const before = { ...manifest, made };
    const planAs = (joining?: string): JoinPlan => {
      const request = { machine, instanceId, joining, force: true, provenSettings };
      return withReclaimedType(planMachineReplacement(before, request, userDataOf).join, instanceType);
    };
    const join = planAs();
    made = [...made, ...join.steps.map((step) => placeholderEntry(manifest, step))];
    const isPinned = mayHaveEbsVolumes(manifest.spec) && !hasNoVolumes;
    const pool = poolOf(before, machine) ?? 0;
    return { join, planAs, availabilityZones: isPinned ? [] : availabilityZonesOfPool(manifest, pool) };
  });
  return planJoinBatch(manifest, nodes);
}

const withReclaimedType = (join: JoinPlan, reclaimedType: string | undefined): JoinPlan => ({
  ...join,
  steps: join.steps.map((step) =>
    step.kind === 'instance' && reclaimedType ? { ...step, plan: { ...step.plan, reclaimedType } } : step,
  ),
});
