/** What a zone's manifest shows of operations that have not finished. */
import { roleOfMachine } from '../layout/machine-names.ts';
import { instanceStep, nodeAdmissionStepId } from '../steps/machine-steps.ts';
import { machineNames, type ZoneManifest } from './zone-manifest.ts';

export interface UnfinishedMachine {
  readonly machine: string;
  /** The operation that launched its instance, or was about to. */
  readonly operation: string;
  /** True if it was to take over the slot of another machine, with that machine's volume or address. */
  readonly isReplacement: boolean;
  /** True if it has an instance and no unfinished step. Only its health check may then be missing. */
  readonly isLaunched: boolean;
}

/** The machines of an active zone that have not finished joining. */
export function unfinishedMachines(manifest: ZoneManifest): UnfinishedMachine[] {
  const { made, unprovenSlots = {} } = manifest;
  return machineNames(manifest).flatMap((machine) => {
    const entries = made.filter(({ step }) => step.startsWith(`machines/${machine}/`));
    const has = (wanted: string): boolean =>
      entries.some(({ step, ref }) => step === wanted && ref !== undefined);
    const slot = unprovenSlots[machine];
    const isLaunched = has(instanceStep(machine)) && entries.every(({ ref }) => ref !== undefined);
    const isWorker = roleOfMachine(machine) === 'worker';
    if (isWorker ? has(nodeAdmissionStepId(machine)) : isLaunched && slot === undefined) return [];
    const instance = entries.find(({ step }) => step === instanceStep(machine));
    const latest = instance ?? entries.find(({ ref }) => ref === undefined);
    // A join that has ended before its instance step began owns all entries, and was the manifest's last writer.
    const operation = latest?.owner.operation ?? manifest.operation ?? '';
    const isReplacement =
      slot?.previous !== undefined || entries.some(({ owner }) => owner.operation !== operation);
    return [{ machine, operation, isReplacement, isLaunched }];
  });
}
