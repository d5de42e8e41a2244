/**
 * NodeReplace: replaces one machine of an active zone.
 *
 * 1. Join the new machine, as NodeJoin does. Once it has joined it is kept, because pods move to it.
 * 2. Remove the old machine, as NodeRemove does. Until it is terminated, an abort returns it to service.
 *
 * The old machine is removed first if the plan requires it, or if the new one reuses its name and address. An abort or a
 * pause then waits until the new machine works.
 *
 * The zone watch sets `repair`: see `repair-machine.ts`.
 */
import { operations, type InputOf } from '../../domain/operations.ts';
import { monitoringDataLossLines } from '../../domain/zone/state/monitoring-data.ts';
import type { Operation } from '../runtime/operation.ts';
import { makePlan } from '../runtime/plan.ts';
import { createDeclinedFailure } from '../runtime/questions.ts';
import { runOperation, type Proposal } from '../runtime/run-operation.ts';
import {
  describeInheritedResources,
  checkQuorumIfDirector,
  replaceMachineInPlace,
} from './replace-in-slot.ts';
import { allowingScaleUpsWhileAsking } from './allow-scale-ups.ts';
import { joinMachine } from './node-join.ts';
import type { NodeReplaceResult } from '../../domain/operations/node.ts';
import {
  alreadyReplaced,
  describeMachine,
  describeMachineRemoval,
  type StateOfMachineToRemove,
} from './remove-machine.ts';
import { regainQuorum, checkFailedDirectors } from './regain-quorum.ts';
import { checkRepair, repairMachine } from './repair-machine.ts';
import type { NodeReplacePlan } from '../../domain/plans/node/regain-quorum.ts';
import { removeMachine } from './node-remove.ts';

interface Replacement {
  readonly plan: NodeReplacePlan;
  /** The old machine. Absent if several directors are replaced together. */
  readonly old?: StateOfMachineToRemove;
}

export const nodeReplace = (raw: unknown): Promise<NodeReplaceResult> =>
  runOperation(operations.NodeReplace, raw, {
    async plan(operation, input): Promise<Proposal<Replacement>> {
      const plan = await makePlan(operation, 'NodeReplace', input);
      const { remove, hash } = plan;
      if (input.repair) {
        const old = await checkRepair(operation, { ...input, repair: input.repair }, plan);
        return { plan: { plan, old }, hash, action: replacementText(plan, old) };
      }
      if (plan.restart)
        throw createDeclinedFailure(`Cannot restart ${remove.machine}: only a repair does that`);
      if (plan.together)
        return { plan: { plan }, hash, action: await checkFailedDirectors(operation, input, plan) };
      const old = await describeMachine(operation, input, remove);
      if (plan.inSlot) await checkQuorumIfDirector(operation, remove, old);
      return { plan: { plan, old }, hash, action: replacementText(plan, old) };
    },

    apply(operation, input, { plan, old }) {
      if (old === undefined) return regainQuorum(operation, input, plan);
      if (input.repair) return repairMachine(operation, { ...input, repair: input.repair }, plan, old);
      const replace = () => replaceMachine(operation, input, plan, old);
      return plan.remove.role === 'worker' ? replace() : allowingScaleUpsWhileAsking(operation, replace);
    },
  });

async function replaceMachine(
  operation: Operation,
  input: InputOf<'NodeReplace'>,
  plan: NodeReplacePlan,
  old: StateOfMachineToRemove,
): Promise<NodeReplaceResult> {
  const { join, remove } = plan;
  if (plan.inSlot) return replaceMachineInPlace(operation, input, plan, old);
  if (plan.goesFirst)
    return operation.stops.replaceWithoutStop(`${join.machine.name} has joined`, async () => {
      const removed = await removeMachine(operation, input, remove, old, join.machine.name);
      return { zone: input.zone, joined: await joinMachine(operation, input, join), removed };
    });
  const joined = await joinMachine(operation, input, join);
  operation.commit(`${join.machine.name} has joined`);
  // The old machine's pods may have changed during the join.
  const found = await describeMachine(operation, input, remove);
  const removed = await removeMachine(operation, input, remove, alreadyReplaced(found));
  return { zone: input.zone, joined, removed };
}

function replacementText(
  { join, remove, inSlot, goesFirst, restart, joined }: NodeReplacePlan,
  old: StateOfMachineToRemove,
): string {
  if (restart) return `start ${remove.machine} again`;
  if (joined) return describeMachineRemoval(remove, old);
  if (inSlot)
    return [
      `replace the machine of ${remove.machine}, which keeps ${describeInheritedResources(remove)}`,
      ...monitoringDataLossLines(remove.machine, old.parts),
    ].join(' but ');
  const both = [`join ${join.machine.name}`, describeMachineRemoval(remove, old)];
  return (goesFirst ? both.toReversed() : both).join(', then ');
}
