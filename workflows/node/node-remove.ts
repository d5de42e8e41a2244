import { operations } from '../../domain/operations.ts';
import { approve } from '../runtime/approval.ts';
import { planned } from '../runtime/plan.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { refuseBelowQuorum } from './director.ts';
import { lookAtMachine, removalText, removeMachine, type NodeRemoveResult } from './remove-machine.ts';

/**
 * Removes one machine from an active zone: drained where it can be, then terminated, then forgotten. An abort before
 * the machine is terminated restores everything; after it there is no way back.
 */
export const nodeRemove = (raw: unknown): Promise<NodeRemoveResult> =>
  runOperation(operations.NodeRemove, raw, async (operation, input) => {
    const plan = await planned(operation, 'NodeRemove', input);
    const found = await lookAtMachine(operation, input, plan);
    await refuseBelowQuorum(operation, plan);
    await approve(operation, plan.hash, removalText(plan, found.seen));
    return removeMachine(operation, input, plan, found);
  });
