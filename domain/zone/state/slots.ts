/** The machines that a zone should have according to its zone manifest, and what is missing from each. */
import { isExternalHostId } from '../../hosts.ts';
import { selectorForMachineResources, roleOfMachine } from '../layout/machine-names.ts';
import {
  certificatesStep,
  discoveryMemberStepId,
  instanceStep,
  nodeAdmissionStepId,
} from '../steps/machine-steps.ts';
import { dataVolumeStep, etcdVolumeStep } from '../steps/slot-steps.ts';
import { machinesInRole } from './control-plane.ts';
import { NO_INSTANCE_STATE, VACANT_STATE, type MachineStates } from './witnesses.ts';
import { machineNames, type ManifestEntry, type ZoneManifest } from './zone-manifest.ts';

export interface Slot {
  readonly machine: string;
  /** The machine's name if the slot has no instance. */
  readonly instanceId: string;
  /** Set if the slot has no instance. */
  readonly state?: string;
}

const entriesByStep = ({ made }: ZoneManifest): ReadonlyMap<string, ManifestEntry> =>
  new Map(made.map((entry) => [entry.step, entry]));

const volumeSteps = (machine: string): string[] => [etcdVolumeStep(machine), dataVolumeStep(machine)];

/** Leaves out hosts, which zonewright can neither stop nor replace, and a machine whose first join has not launched it yet. */
export function slotsOf(manifest: ZoneManifest): Slot[] {
  const entries = entriesByStep(manifest);
  const names = machineNames(manifest);
  // An empty border keeps its Elastic IP and its entry in service discovery.
  const slots = names.flatMap((machine): Slot[] => {
    const instanceId = entries.get(instanceStep(machine))?.ref?.id;
    if (instanceId !== undefined) return isExternalHostId(instanceId) ? [] : [{ machine, instanceId }];
    const kept = [...volumeSteps(machine), ...(selectorForMachineResources(machine).steps ?? [])]
      .map((step) => entries.get(step))
      .find((entry) => entry?.ref !== undefined);
    const isEmpty =
      kept && (kept.owner.operation !== manifest.operation || manifest.unprovenSlots?.[machine]?.previous);
    return isEmpty ? [{ machine, instanceId: machine, state: NO_INSTANCE_STATE }] : [];
  });
  const { vacantDirector: vacant, spec } = manifest;
  const isVacant =
    vacant && !names.includes(vacant) && machinesInRole(manifest, 'director').length < spec.director.count;
  return isVacant ? [...slots, { machine: vacant, instanceId: vacant, state: VACANT_STATE }] : slots;
}

/** What the zone watch needs to know from the zone manifest, apart from the slots. */
export function slotFactsOf(
  manifest: ZoneManifest,
): Pick<
  MachineStates,
  'withVolume' | 'unproven' | 'unregistered' | 'uncertified' | 'unadmitted' | 'mayRestore' | 'window'
> {
  const entries = entriesByStep(manifest);
  const exists = (step: string): boolean => entries.get(step)?.ref !== undefined;
  const launched = machineNames(manifest).filter((machine) => exists(instanceStep(machine)));
  const isUnregistered = (machine: string): boolean => {
    const entry = entries.get(discoveryMemberStepId(machine));
    const { instanceId } = (entry?.plan ?? {}) as { instanceId?: string };
    const isCurrent =
      entry?.ref && !entry.former && instanceId === entries.get(instanceStep(machine))?.ref?.id;
    return entry !== undefined && !isCurrent && exists(certificatesStep(machine));
  };
  const unproven = launched.filter((machine) => manifest.unprovenSlots?.[machine] !== undefined);
  const { restore, window } = manifest.spec.selfReplace ?? {};
  return {
    withVolume: machineNames(manifest).filter((machine) => volumeSteps(machine).some(exists)),
    unproven,
    unadmitted: launched.filter(
      (machine) => roleOfMachine(machine) === 'worker' && !exists(nodeAdmissionStepId(machine)),
    ),
    uncertified: unproven.filter(
      (machine) => roleOfMachine(machine) !== 'worker' && !exists(certificatesStep(machine)),
    ),
    unregistered: launched.filter(
      (machine) => roleOfMachine(machine) === 'border' && isUnregistered(machine),
    ),
    ...(restore && { mayRestore: true }),
    ...(window !== undefined && { window }),
  };
}
