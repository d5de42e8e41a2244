/** Finds a zone's spot nodes in the zone manifest, and plans the joins of their replacements. */
import { canonicalJson, sha256Hex } from '../../hash.ts';
import type { PlanOf } from '../../resources/index.ts';
import { machineNames, type ManifestEntry, type ZoneManifest } from '../../zone/state/zone-manifest.ts';
import { instanceStep, nodeAdmissionStepId, type RenderUserData } from '../../zone/steps/machine-steps.ts';
import { dataVolumeStep } from '../../zone/steps/slot-steps.ts';
import type { JoinPlan } from './join.ts';
import { planMachineReplacement } from './replace.ts';
import type { SpotNode } from '../../zone/automation/spot.ts';
import { placeholderEntry } from '../zone/migrate.ts';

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

/** A join, and the others that run at the same time. */
export type JoinsPlan = JoinPlan & { readonly others?: readonly JoinPlan[] };

/** @throws {ZonewrightError} `Conflict` if another operation has removed one of the nodes */
export function planReplacementJoins(
  manifest: ZoneManifest,
  interrupted: readonly Pick<SpotNode, 'machine' | 'instanceId'>[],
  userDataOf: RenderUserData,
): JoinsPlan {
  let { made } = manifest;
  const joins = interrupted.map((node) => {
    const { join } = planMachineReplacement({ ...manifest, made }, { ...node, force: true }, userDataOf);
    made = [...made, ...join.steps.map((step) => placeholderEntry(manifest, step))];
    return join;
  });
  return {
    ...joins[0]!,
    others: joins.slice(1),
    hash: sha256Hex(canonicalJson(joins.map(({ hash }) => hash))),
  };
}
