import { MINUTE } from '../../domain/durations.ts';
import { requireOutput, type StepOutputs } from '../../domain/plan.ts';
import { instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import type { ReplacePlan } from '../../domain/plans/node/replace.ts';
import type { NodeReplaceResult } from '../../domain/operations/node.ts';
import type { Operation } from '../runtime/operation.ts';
import { applyPlan } from '../runtime/steps.ts';
import { addBorderToTraffic } from './border.ts';
import { membersAfter } from './director.ts';
import { checkBorderHealth, checkDirectorHealth } from '../shared/machine-health.ts';
import { joinMachine } from './node-join.ts';
import { recordMachineWorks } from './proven-machine.ts';
import type { StateOfMachineToRemove } from './remove-machine.ts';
import { removeMachine } from './node-remove.ts';
import { replaceOnlyMachine } from './replace-only-machine.ts';
import {
  emptySlot,
  hasNewMachine,
  isInDiscovery,
  partsToDelete,
  registerNewBorder,
  type ReplacementInput,
} from './slot.ts';

export { checkQuorumIfDirector, describeInheritedResources } from './slot.ts';

/**
 * Replaces a machine with one that takes over its slot (its name and address). The old machine is deleted first, which
 * is the commit point. From there the operation does not stop until the new machine runs. If the new one cannot be
 * created despite retries, the slot stays empty until the replacement is run again. For a plan with a `fallback`, see
 * `replace-only-machine.ts`.
 */
export async function replaceMachineInPlace(
  operation: Operation,
  input: ReplacementInput,
  plan: Omit<ReplacePlan, 'hash'>,
  found: StateOfMachineToRemove,
) {
  const { join, remove, inSlot, fallback } = plan;
  // Without the directors, the caller would have to register the relaunched border.
  const mayFallBack = operation.input.onFailure !== 'keep' && !input.directorsDown;
  if (fallback && mayFallBack) {
    const wayOn =
      'The zone manifest has settings that no such machine has worked with. Run "zonewright zone update" with a corrected or the previous zone file.';
    const made = await replaceOnlyMachine(operation, input, {
      join,
      remove,
      found,
      relaunches: [fallback],
      wayOn,
    });
    return resultOf(plan, found, made);
  }
  const result = await replaceWithoutHealthCheck(operation, input, plan, found);
  // This check depends on the other directors too, so it must not delay an abort or their repair.
  if (remove.role !== 'director') return result;
  await checkDirectorHealth(operation, join.machine, inSlot?.directors ?? membersAfter(join));
  await recordMachineWorks(operation, { ...input, machine: remove.machine });
  return result;
}

/** Nothing can interrupt a wait while the slot is empty, not even a repair. A wait that ends is repeated twice by default. */
const EMPTY_SLOT_WAIT_MS = 10 * MINUTE;

/** Like `replaceMachineInPlace`, but leaves a director's health check to the caller. */
export const replaceWithoutHealthCheck: typeof deleteAndRecreate = (operation, input, plan, found) =>
  operation.stops.replaceWithoutStop(hasNewMachine(plan.remove.machine), () =>
    operation.withMachineGiveUp(
      operation.stops.isRetriedByWatch ? operation.machineGiveUpMs : EMPTY_SLOT_WAIT_MS,
      () => deleteAndRecreate(operation, input, plan, found),
    ),
  );

async function deleteAndRecreate(
  operation: Operation,
  input: ReplacementInput,
  { join, remove }: Omit<ReplacePlan, 'hash'>,
  found: StateOfMachineToRemove,
) {
  const { zone, domain, machine, role } = remove;
  const toDelete = partsToDelete(remove, found);
  if (role === 'worker') {
    const removed = await removeMachine(operation, input, remove, { ...found, parts: toDelete });
    return { zone, joined: await joinMachine(operation, input, join), removed };
  }
  const place = { bucket: input.bucket, zone, domain, machine };
  const manifest = await emptySlot(operation, input, { join, remove }, found);
  const made = await applyPlan(
    operation,
    join.steps.filter((step) => !isInDiscovery(step)),
    { ledger: manifest, refs: new Map(Object.entries(join.uses)) },
  );
  const result = resultOf({ join, remove }, found, made);
  // A rollback would leave neither the old nor the new machine, so the new one is kept whatever fails from here on.
  const commitReason = hasNewMachine(machine);
  operation.commit(commitReason);
  if (role === 'border') {
    await operation.passCommitPoint(commitReason, async () => {
      const registered = toDelete.filter(isInDiscovery);
      await registerNewBorder(operation, input, manifest, { join, remove, made, registered });
      if (!input.directorsDown) {
        operation.commit(commitReason);
        await checkBorderHealth(operation, place, result.joined.instanceId);
        await recordMachineWorks(operation, place);
      }
      await addBorderToTraffic(operation, manifest, place);
    });
  }
  return result;
}

function resultOf(
  { join, remove }: Pick<ReplacePlan, 'join' | 'remove'>,
  found: StateOfMachineToRemove,
  made: StepOutputs,
): NodeReplaceResult {
  const { zone, machine, instanceId } = remove;
  const { privateIp } = join.machine;
  return {
    zone,
    joined: { zone, machine, instanceId: requireOutput(made, instanceStep(machine)), privateIp },
    removed: { zone, machine, instanceId, removed: partsToDelete(remove, found).length, evicted: 0 },
  };
}
