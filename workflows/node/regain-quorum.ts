/**
 * The part of NodeReplace that replaces several failed directors, because etcd has no quorum with only one of them.
 *
 * 1. For each director, commit point: delete the old machine, and launch a new one with the same etcd volume.
 * 2. Check their health, which none can pass before the last one runs.
 *
 * A failure keeps the new machines and every volume. The next `node replace` plans from the directors that are still down.
 */
import type { InputOf } from '../../domain/operations.ts';
import type { NodeReplacePlan } from '../../domain/plans/node/regain-quorum.ts';
import type { ReplacePlan } from '../../domain/plans/node/replace.ts';
import { obtainPlanApproval } from '../runtime/approval.ts';
import type { Operation } from '../runtime/operation.ts';
import { createDeclinedFailure } from '../runtime/questions.ts';
import { checkDirectorHealth } from './director.ts';
import { describeMachine } from './remove-machine.ts';
import { replaceWithoutHealthCheck } from './replace-in-slot.ts';

export async function regainQuorum(
  operation: Operation,
  input: InputOf<'NodeReplace'>,
  plan: NodeReplacePlan,
) {
  const others = plan.together ?? [];
  const all = [plan, ...others];
  const describeFailed = async ({ remove }: ReplacePlan) => {
    const found = await describeMachine(operation, input, remove);
    if (!found.alive) return found;
    throw createDeclinedFailure(
      `${remove.machine} is running again, so it is not replaced; plan the replacement again`,
    );
  };
  const replace = async (one: ReplacePlan) =>
    replaceWithoutHealthCheck(operation, input, one, await describeFailed(one));
  for (const one of all) await describeFailed(one);
  const names = all.map(({ remove }) => remove.machine).join(', ');
  await obtainPlanApproval(
    operation,
    plan.hash,
    `replace the machines of ${names}, which keep their addresses and data`,
  );
  const result = await replace(plan);
  for (const one of others) await replace(one);
  for (const { join, inSlot } of all) await checkDirectorHealth(operation, join, inSlot?.directors);
  return result;
}
