/** What a zone's manifest shows of operations that have not finished. */
import { parseMachineName } from '../layout/machine-names.ts';
import { nodeAdmissionStepId } from '../steps/machine-steps.ts';
import { machineNames, type ZoneManifest } from './zone-manifest.ts';

export interface UnfinishedMachine {
  readonly machine: string;
  /** The operation that began its latest step. */
  readonly operation: string;
  /** True if it was to take over from another machine, which is gone. */
  readonly isReplacement: boolean;
}

/** The machines of an active zone that have not finished joining. */
export function unfinishedMachines(manifest: ZoneManifest): UnfinishedMachine[] {
  const { made, unprovenSlots = {} } = manifest;
  return machineNames(manifest).flatMap((machine) => {
    const entries = made.filter(({ step }) => step.startsWith(`machines/${machine}/`));
    const slot = unprovenSlots[machine];
    const isUnfinished =
      parseMachineName(machine)?.role === 'worker'
        ? !entries.some(({ step, ref }) => step === nodeAdmissionStepId(machine) && ref !== undefined)
        : slot !== undefined || entries.some(({ ref }) => ref === undefined);
    const operation = entries.at(-1)?.owner.operation ?? '';
    return isUnfinished ? [{ machine, operation, isReplacement: slot?.previous !== undefined }] : [];
  });
}
