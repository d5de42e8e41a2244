import { operations, type InputOf } from '../../domain/operations.ts';
import { approve } from '../frame/approval.ts';
import { planned } from '../frame/plan.ts';
import { declined } from '../frame/questions.ts';
import { runOperation } from '../frame/run-operation.ts';
import { keptBy, mustBeSpared, replaceInSlot } from './replace-in-slot.ts';
import { joinMachine, type NodeJoinResult } from './node-join.ts';
import {
  lookAtMachine,
  removalText,
  removeMachine,
  type FoundMachine,
  type NodeRemoveResult,
} from './remove-machine.ts';

export interface NodeReplaceResult {
  readonly zone: string;
  readonly joined: NodeJoinResult;
  readonly removed: NodeRemoveResult;
}

/**
 * Replaces one machine of an active zone: the new one takes work before the old one is touched, but for a director whose slot
 * it takes. Until the old one is terminated,
 * an abort gives it its work back. The new one stays then, since pods have moved there.
 */
export const nodeReplace = (raw: unknown): Promise<NodeReplaceResult> =>
  runOperation(operations.NodeReplace, raw, async (operation, input) => {
    const plan = await planned(operation, 'NodeReplace', input);
    const { join, remove, hash } = plan;
    const before = await lookAtMachine(operation, input, remove);
    mustBeOff(input, before);
    if (plan.inSlot) {
      await mustBeSpared(operation, remove, before);
      await approve(
        operation,
        hash,
        `replace the machine of ${remove.machine}, which keeps ${keptBy(remove)}`,
      );
      return replaceInSlot(operation, input, plan, before);
    }
    const { seen } = before;
    await approve(operation, hash, `join ${join.machine.name}, then ${removalText(remove, seen)}`);
    const joined = await joinMachine(operation, input, join);
    operation.keep(`${join.machine.name} has joined`);
    // What it carries may have changed while the other joined.
    const found = await lookAtMachine(operation, input, remove);
    mustBeOff(input, found);
    const removed = await removeMachine(operation, input, remove, found);
    return { zone: input.zone, joined, removed };
  });

/** @throws {ApplicationFailure} of type `Declined` for one that is only to go while it is off, and has come back */
function mustBeOff({ onlyOff, machine }: InputOf<'NodeReplace'>, { alive }: FoundMachine): void {
  if (onlyOff && alive) throw declined(`${machine} is at work again, so it stays`);
}
