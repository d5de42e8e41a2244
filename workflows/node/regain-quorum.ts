/**
 * The part of NodeReplace that replaces several failed directors, because etcd has no quorum after replacing only one
 * director.
 *
 * 1. For each director, commit point: delete the old machine, and launch a new one with the same etcd volume. 2. Check the
 * directors' health. The check cannot pass until all new directors run.
 *
 * A failure keeps the new machines and every volume. The next `node replace` plans from the directors that are still down.
 */
import type { InputOf } from '../../domain/operations.ts';
import type { NodeReplacePlan } from '../../domain/plans/node/regain-quorum.ts';
import type { ReplacePlan } from '../../domain/plans/node/replace.ts';
import type { Operation } from '../runtime/operation.ts';
import { createDeclinedFailure } from '../runtime/questions.ts';
import { membersAfter } from './director.ts';
import { checkDirectorHealth } from '../shared/machine-health.ts';
import { recordMachineWorks } from './proven-machine.ts';
import { describeMachine, type StateOfMachineToRemove } from './remove-machine.ts';
import { replaceWithoutHealthCheck } from './replace-in-slot.ts';

type Input = InputOf<'NodeReplace'>;

/** Checks that all directors of the plan are still down, and describes their replacement for the approval. */
export async function checkFailedDirectors(
  operation: Operation,
  input: Input,
  plan: NodeReplacePlan,
): Promise<string> {
  const all = [plan, ...(plan.together ?? [])];
  for (const director of all) await describeFailed(operation, input, director);
  const names = all.map(({ remove }) => remove.machine).join(', ');
  return `replace the machines of ${names}, which keep their addresses and data`;
}

export async function regainQuorum(operation: Operation, input: Input, plan: NodeReplacePlan) {
  const others = plan.together ?? [];
  const replace = async (director: ReplacePlan) =>
    replaceWithoutHealthCheck(operation, input, director, await describeFailed(operation, input, director));
  const result = await replace(plan);
  for (const director of others) await replace(director);
  for (const { join, inSlot } of [plan, ...others]) {
    await checkDirectorHealth(operation, join.machine, inSlot?.directors ?? membersAfter(join));
    await recordMachineWorks(operation, { ...input, machine: join.machine.name });
  }
  return result;
}

async function describeFailed(
  operation: Operation,
  input: Input,
  { remove }: ReplacePlan,
): Promise<StateOfMachineToRemove> {
  const found = await describeMachine(operation, input, remove);
  if (!found.alive) return found;
  throw createDeclinedFailure(
    `${remove.machine} is running again, so it is not replaced; plan the replacement again`,
  );
}
