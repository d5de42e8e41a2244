/**
 * CleanUp: finishes the bookkeeping of operations that were terminated or timed out.
 *
 * 1. Write the missing record of each such operation.
 * 2. For each one that did not work on a zone, list the resources it left behind, and delete them if requested.
 * 3. Undo the drains that the input names: register the node's instances again, and uncordon it.
 *
 * No step has an undo.
 */
import { sleep } from '@temporalio/workflow';
import type { RemainingResource, CleanUpResult, LeftCordon } from '../../domain/operations/environment.ts';
import {
  canRemoveLeftovers,
  OPERATION_OWNED_KINDS,
  type InterruptedOperation,
} from '../../domain/operations/terminated.ts';
import { operations, type OperationType } from '../../domain/operations.ts';
import { scheduleActivityWithLockLease } from '../runtime/activities.ts';
import { SHORT_ACTIVITY_OPTIONS } from '../runtime/retries.ts';
import type { Operation } from '../runtime/operation.ts';
import { runOperation } from '../runtime/run-operation.ts';

/** Maximum number of interrupted operations that one CleanUp run handles, to keep its history short. */
const MAX_OPERATIONS = 50;
/** Maximum number of deletion passes. One is not enough: in-flight AWS requests can create resources after it. */
const MAX_ROUNDS = 4;
/** Limit on the leftovers listed in the result, to keep the payload small. */
const MAX_LISTED = 100;

export const cleanUp = (raw: unknown): Promise<CleanUpResult> =>
  runOperation(
    operations.CleanUp,
    raw,
    async (operation, { remove, limitMs, environment, uncordon = [] }) => {
      const end = Date.now() + limitMs;
      const cutOff = await operation.mutate['records.complete'](
        { most: MAX_OPERATIONS, environment },
        'writing the records of terminated operations',
      );
      const left: RemainingResource[] = [];
      let removed = 0;
      for (const one of cutOff.filter(worksOnNoZone)) {
        const found = await operation.asStep(one.operation, () =>
          sweepLeftovers(operation, one, { remove: remove && canRemoveLeftovers(one), end }),
        );
        left.push(...found.left);
        removed += found.removed;
      }
      for (const cordon of uncordon)
        await operation.askOnFailure(`uncordoning ${cordon.node}`, () => undoDrain(operation, cordon));
      const shown = cutOff.map(({ operation: id, outcome, zone }) => ({
        operation: id,
        outcome,
        ...(zone === undefined ? {} : { zone }),
      }));
      return { cutOff: shown, left: left.slice(0, MAX_LISTED), removed };
    },
  );

/**
 * True if the interrupted operation took no zone lock, or Temporal no longer knows it. Other operations list their
 * resources in a zone manifest, so `zone destroy` and `node remove` delete them.
 */
export const worksOnNoZone = ({ type, outcome }: InterruptedOperation): boolean =>
  outcome === 'unknown' || (type in operations && operations[type as OperationType].conflicts === 'nothing');

/** The handlers change only what still names the ended operation, so this needs no zone lock. */
async function undoDrain(operation: Operation, cordon: LeftCordon): Promise<void> {
  const { zone, node, instanceId } = cordon;
  for (const kind of ['node-withdrawal', 'node-cordon'] as const) {
    const { environment } = operation.input;
    const owner = { environment, zone, operation: cordon.operation, step: kind, incarnation: 1, name: node };
    const options = { ...SHORT_ACTIVITY_OPTIONS, summary: `undoing the drain of ${node}` };
    await scheduleActivityWithLockLease(
      `${kind}.delete`,
      { owner, plan: { node, instanceId } },
      operation,
      options,
      zone,
    );
  }
}

async function sweepLeftovers(
  operation: Operation,
  { operation: owner }: InterruptedOperation,
  { remove, end }: { readonly remove: boolean; readonly end: number },
): Promise<{ readonly left: readonly RemainingResource[]; readonly removed: number }> {
  const sweep = { scope: { operation: owner }, kinds: OPERATION_OWNED_KINDS };
  let removed = 0;
  for (let round = 1; ; round++) {
    const { left, againAfterMs } = await operation.read.sweep(
      sweep,
      `listing the leftover resources of ${owner}`,
    );
    const isLast = round > MAX_ROUNDS || Date.now() + againAfterMs > end;
    if (!remove || left.length === 0 || isLast) return { left, removed };
    const remaining = await operation.mutate['sweep.remove'](
      sweep,
      `deleting the leftover resources of ${owner}`,
    );
    removed += left.length - remaining.length;
    await sleep(againAfterMs, { summary: 'waiting for in-flight AWS requests' });
  }
}
