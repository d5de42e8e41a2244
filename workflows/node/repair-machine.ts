/**
 * NodeReplace as the zone watch starts it. No user has read its plan, so it checks once more that the machine is down,
 * and that a replacement deletes no data. It asks nothing about a failure, because the watch tries again.
 *
 * - A restart stops the machine if it runs, starts it, and waits until it works.
 * - A border is registered in service discovery last, and only if etcd answers. Otherwise a later repair does that.
 * - A worker node's successor is recorded once it has joined, so that a later attempt only removes the old node.
 */
import type { InputOf } from '../../domain/operations.ts';
import type { NodeJoinResult, NodeReplaceResult } from '../../domain/operations/node.ts';
import type { AutomaticRepair } from '../../domain/automatic-repair.ts';
import type { NodeReplacePlan } from '../../domain/plans/node/regain-quorum.ts';
import type { RemovePlan } from '../../domain/plans/node/remove.ts';
import { machineGiveUpMs } from '../../domain/zone/automation/repair-attempts.ts';
import {
  findSuspects,
  isDown,
  SUPERSEDED_STATE,
  UNREGISTERED_STATE,
} from '../../domain/zone/state/down-machines.ts';
import { canListNodes } from '../../domain/zone/state/health.ts';
import { dataLostWithNode } from '../../domain/zone/state/node-data.ts';
import { resourceRefsByStep } from '../../domain/zone/state/zone-manifest.ts';
import { discoveryMemberStepId, instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import { dataVolumeStep } from '../../domain/zone/steps/slot-steps.ts';
import { withdrawnFailure } from '../runtime/admission.ts';
import type { Operation } from '../runtime/operation.ts';
import { createDeclinedFailure } from '../runtime/questions.ts';
import { createManifestEditor } from '../shared/zone-manifest.ts';
import { roleOfMachine } from '../../domain/zone/layout/machine-names.ts';
import { addBorderToTraffic, deferBorderRegistration, registerDeferredBorders } from './border.ts';
import { checkQuorumDuringOutage } from './director.ts';
import { readMachineStates, readHealthUnlessSilent, stopMachine } from './down-machine.ts';
import { isMachineRunning } from './machine.ts';
import { joinMachine } from './node-join.ts';
import { removeMachine } from './node-remove.ts';
import {
  alreadyReplaced,
  describeMachine,
  readMachineParts,
  type StateOfMachineToRemove,
} from './remove-machine.ts';
import { replaceMachineInPlace, replaceWithoutHealthCheck } from './replace-in-slot.ts';
import { restartMachine, sameMachineResult } from './restart-machine.ts';

export type RepairInput = InputOf<'NodeReplace'> & { readonly repair: AutomaticRepair };

/** Checks that the repair is still needed and safe, and describes the machine. */
export async function checkRepair(
  operation: Operation,
  input: RepairInput,
  plan: NodeReplacePlan,
): Promise<StateOfMachineToRemove> {
  const { remove, restart } = plan;
  const { repair } = input;
  if (!(await isStillNeeded(operation, input))) throw withdrawnFailure(operation);
  // A restart must work while the API is down, so it does not list the pods.
  const old = restart
    ? {
        parts: await readMachineParts(operation, input, remove),
        alive: await isMachineRunning(operation, remove),
        seen: undefined,
      }
    : await describeMachine(operation, input, remove);
  if (!restart && !repair.deletes) await refuseDataLoss(operation, remove, old);
  const isInterrupted = !repair.isRetirement || restart === true || plan.inSlot !== undefined;
  if (old.alive && isInterrupted && remove.role === 'director' && !repair.isNeeded)
    await checkQuorumDuringOutage(operation, remove);
  return old;
}

/** The watch has seen no data, but a pod may have arrived since. It then decides again, and asks. */
async function refuseDataLoss(
  operation: Operation,
  { machine, instanceId }: RemovePlan,
  { parts, seen }: StateOfMachineToRemove,
): Promise<void> {
  const hasDataVolume = parts.some(({ step }) => step === dataVolumeStep(machine));
  const lost = dataLostWithNode(seen?.data ?? [], hasDataVolume);
  if (lost.length === 0) return;
  const { gone } = await operation.read['instances.off'](
    { instanceIds: [instanceId] },
    `reading the EC2 instance state of ${machine}`,
  );
  if (gone.length === 0)
    throw createDeclinedFailure(`${machine} stays, because it may hold the only copy of ${lost.join(', ')}`);
}

/** The wait for an approval or for the zone lock can be long. */
async function isStillNeeded(operation: Operation, input: RepairInput): Promise<boolean> {
  const { machine, instanceId = machine, repair } = input;
  const seen = await readMachineStates(operation, input);
  const isIt = (one: { readonly instanceId: string }): boolean => one.instanceId === instanceId;
  if (repair.isRetirement) return seen.retiring?.some(isIt) === true;
  if (seen.off.some(isIt) && roleOfMachine(machine) !== 'director') return true;
  const health = await readHealthUnlessSilent(input, seen);
  const found = findSuspects(seen, health, repair.wasRestarted ? [instanceId] : []).find(isIt);
  if (found === undefined || !isDown(found) || found.state === SUPERSEDED_STATE) return false;
  return (found.state === UNREGISTERED_STATE) === (repair.onlyRegisters === true);
}

export async function repairMachine(
  operation: Operation,
  input: RepairInput,
  plan: NodeReplacePlan,
  old: StateOfMachineToRemove,
): Promise<NodeReplaceResult> {
  const { isRetirement, isUnchecked, onlyRegisters, misses = 0 } = input.repair;
  operation.machineGiveUpMs = machineGiveUpMs(misses);
  operation.stops.isRetriedByWatch = true;
  if (plan.restart) return restartMachine(operation, input, plan.remove, old);
  if (onlyRegisters) {
    await registerBorder(operation, input, plan);
    return sameMachineResult(plan.remove, old);
  }
  if (old.alive && !isRetirement) await stopMachine(operation, plan.remove, old);
  const found = { ...old, alive: old.alive && isRetirement === true };
  if (plan.remove.role === 'border') return replaceBorder(operation, input, plan, found);
  if (plan.inSlot)
    return (isUnchecked ? replaceWithoutHealthCheck : replaceMachineInPlace)(operation, input, plan, found);
  return plan.goesFirst
    ? removeThenJoin(operation, input, plan, found)
    : joinThenRemove(operation, input, plan, found);
}

async function replaceBorder(
  operation: Operation,
  input: RepairInput,
  plan: NodeReplacePlan,
  old: StateOfMachineToRemove,
): Promise<NodeReplaceResult> {
  const result = await replaceMachineInPlace(operation, { ...input, directorsDown: true }, plan, old);
  const { directors = [] } = await readMachineStates(operation, input);
  const health = await operation.waitFor['cluster.watch'](
    { directors, limitMs: 0 },
    { what: `the Temporal worker of ${input.machine} to answer`, zone: input.zone },
  );
  if (canListNodes(health))
    await registerDeferredBorders(operation, createManifestEditor(operation, input), input);
  return result;
}

/** Finishes the replacement of a border from wherever it has stopped after the launch. */
async function registerBorder(
  operation: Operation,
  input: RepairInput,
  { join, remove }: NodeReplacePlan,
): Promise<void> {
  const manifest = createManifestEditor(operation, input);
  await manifest.hold();
  const parts = await readMachineParts(operation, input, remove);
  const step = join.steps.find((one) => one.step === discoveryMemberStepId(remove.machine))!;
  const entry = parts.find((one) => one.step === step.step);
  const { instanceId } = (entry?.plan ?? {}) as { readonly instanceId?: string };
  if (instanceId !== remove.instanceId || entry?.former === undefined) {
    const made = new Map([...Object.entries(join.uses), ...resourceRefsByStep(parts)]);
    await deferBorderRegistration(operation, manifest, { step, made, replaced: entry });
  }
  await addBorderToTraffic(operation, manifest, { ...input, domain: remove.domain });
  await registerDeferredBorders(operation, manifest, input);
}

/** No address is free for another director. */
function removeThenJoin(
  operation: Operation,
  input: RepairInput,
  { join, remove }: NodeReplacePlan,
  old: StateOfMachineToRemove,
): Promise<NodeReplaceResult> {
  return operation.stops.replaceWithoutStop(`${join.machine.name} has joined`, async () => {
    const removed = await removeMachine(operation, input, remove, old, join.machine.name);
    return { zone: input.zone, joined: await joinMachine(operation, input, join), removed };
  });
}

async function joinThenRemove(
  operation: Operation,
  input: RepairInput,
  plan: NodeReplacePlan,
  old: StateOfMachineToRemove,
): Promise<NodeReplaceResult> {
  const { zone, repair } = input;
  const joined = plan.joined ?? (await joinSuccessor(operation, input, plan, old));
  // The old machine and its pods may have changed during the join.
  const found = await describeMachine(operation, input, plan.remove);
  if (!repair.deletes) await refuseDataLoss(operation, plan.remove, found);
  return {
    zone,
    joined,
    removed: await removeMachine(operation, input, plan.remove, alreadyReplaced(found)),
  };
}

async function joinSuccessor(
  operation: Operation,
  input: RepairInput,
  { join, remove }: NodeReplacePlan,
  old: StateOfMachineToRemove,
): Promise<NodeJoinResult> {
  const joined = await joinMachine(operation, input, join);
  operation.commit(`${join.machine.name} has joined`);
  const entry = old.parts.find(({ step }) => step === instanceStep(remove.machine));
  if (entry?.ref === undefined) return joined;
  const manifest = createManifestEditor(operation, input);
  const replaced = { ...entry, ref: entry.ref, replacedBy: joined.instanceId };
  manifest.note(replaced);
  await manifest.written();
  return joined;
}
