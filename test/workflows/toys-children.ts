/** Toy operations under the product's types, as children and as parents. */
import { startChild, ParentClosePolicy, workflowInfo } from '@temporalio/workflow';
import { operations } from '../../domain/operations.ts';
import { continueAsNewIfHistoryIsLong } from '../../workflows/runtime/continue-as-new.ts';
import { runOperation } from '../../workflows/runtime/run-operation.ts';
import { applyPlan } from '../../workflows/runtime/steps.ts';
import { toyPlan } from './toys.ts';

/** Creates a VPC and a subnet. For the machine `long`, it continues as new and takes the zone lock again first. */
export const NodeRemove = (raw: unknown): Promise<string> =>
  runOperation(operations.NodeRemove, raw, {
    plan: async () => ({ plan: null, hash: 'toy-hash', action: 'remove the toy' }),
    async apply(operation, { machine }) {
      if (machine === 'long') await continueAsNewIfHistoryIsLong(operation, {}, 1);
      await applyPlan(operation, [toyPlan[0], toyPlan[2]]);
      return `removed ${machine}`;
    },
    async resume(operation) {
      await operation.withoutLock(async () => undefined);
      return 'resumed';
    },
  });

/** Starts a child, and closes at once. */
export async function UpdateZone(input: object, memo: Record<string, unknown>): Promise<void> {
  const workflowId = `${workflowInfo().workflowId}-child`;
  await startChild('NodeRemove', {
    workflowId,
    args: [input],
    memo,
    parentClosePolicy: ParentClosePolicy.ABANDON,
  });
}
