/**
 * Plans what a zone's only border or director goes back to if its replacement does not come up. This is the undo of an
 * approved change, so no plan's hash covers it.
 */
import { selectorForMachineResources, parseMachineName } from '../../zone/layout/machine-names.ts';
import { instanceIdOfMachine } from '../../zone/layout/pools.ts';
import { provenSettingsFor } from '../../zone/layout/proven-settings.ts';
import { selectManifestEntries, type ZoneManifest } from '../../zone/state/zone-manifest.ts';
import type { RenderUserData } from '../../zone/steps/machine-steps.ts';
import type { JoinPlan } from './join.ts';
import type { RemovePlan } from './remove.ts';
import { planSameAddressReplacement, type SameAddressReplacementPlan } from './replace-in-slot.ts';

export interface Relaunch {
  readonly join: JoinPlan;
  /** What the machine runs with, for the user. Default: "its previous settings". */
  readonly what?: string;
}

interface Change {
  readonly remove?: RemovePlan;
  readonly inSlot?: SameAddressReplacementPlan['inSlot'];
}

/** True if the zone has no Kubernetes API from the start of this change until the new machine works. */
export const replacesOnlyDirector = ({ remove, inSlot }: Change): boolean =>
  remove?.role === 'director' && inSlot?.directors === 1;

/** True if the zone serves no requests from the start of this change until the new machine works. */
export const replacesOnlyBorder = ({ remove, inSlot }: Change): boolean =>
  remove?.role === 'border' && inSlot?.borders === 1;

/** Plans a machine for an existing slot, with the settings in `manifest`. */
export function planLaunchInSlot(
  manifest: ZoneManifest,
  machine: string,
  userDataOf: RenderUserData,
  settingsOf?: string,
): JoinPlan {
  const parts = selectManifestEntries(manifest, selectorForMachineResources(machine));
  const old = { machine, instanceId: instanceIdOfMachine(manifest, machine), force: false };
  return planSameAddressReplacement(manifest, parts, old, userDataOf, { settingsOf }).join;
}

/**
 * Returns `undefined` if the settings in `next` have worked, or if no others are known to have.
 *
 * @param next the zone manifest with the settings of the replacement
 */
export function planProvenRelaunch(
  next: ZoneManifest,
  machine: string,
  userDataOf: RenderUserData,
): Relaunch | undefined {
  const { role = 'border' } = parseMachineName(machine) ?? {};
  const proven = provenSettingsFor(next, { role, replaces: machine });
  if (proven === undefined) return undefined;
  const join = planLaunchInSlot(proven.manifest, machine, userDataOf, proven.settingsOf);
  return { join, what: `its previous settings and image (${join.imageId})` };
}
