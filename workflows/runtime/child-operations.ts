/** Runs operations as children of another. Each child has its own lease, rollback, questions and record. */
import {
  ApplicationFailure,
  executeChild,
  ParentClosePolicy,
  TemporalFailure,
  workflowInfo,
} from '@temporalio/workflow';
import type { FailureType } from '../../domain/errors.ts';
import type { ChildOperation } from '../../domain/operations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { readClusterResources } from './cluster-resources.ts';
import { failureType } from './failure-types.ts';
import type { Operation } from './operation.ts';
import type { FailedUndo } from './questions.ts';

/** Registers the child operation that undoes `step` if this operation fails later. */
export const registerChildUndo = (
  { undos }: Operation,
  { what: step }: ChildOperation,
  by: ChildOperation,
): void => undos.addChildUndo({ step, by });

/**
 * Runs a child operation as a step. The child asks about its own failures first; this operation asks if it gives up.
 */
export async function runChildOperation(operation: Operation, child: ChildOperation): Promise<void> {
  const { what } = child;
  await operation.waitIfPaused();
  await operation.askOnFailure(what, () => operation.asStep(what, () => start(operation, child), child.id));
}

/**
 * Undoes the child operations, last first. If one undo fails, the earlier children stay, since it may depend on them.
 */
export async function undoChildOperations(operation: Operation): Promise<FailedUndo[]> {
  const { status, undos } = operation;
  const parts = undos.parts.toReversed();
  for (const [at, { step, by }] of parts.entries()) {
    status.step(step, { state: 'undoing' });
    try {
      if (by.type === 'DestroyZone') await refuseIfHoldsData(by.input.zone);
      await start(operation, by);
      status.step(step, { state: 'undone' });
    } catch (error) {
      if (!(error instanceof TemporalFailure)) throw error;
      // The DNS records were changed by another operation. DestroyZone still refuses a zone that they point at.
      if (by.type === 'PromoteZone' && failureType(error) === 'Conflict') continue;
      const because = reasonOf(error);
      for (const left of parts.slice(at)) status.step(left.step, { state: 'left', error: because });
      return parts.slice(at).map((left) => ({ step: left.step, because }));
    }
  }
  return [];
}

/** Refuses to destroy a zone that may have stored data since it started serving. */
async function refuseIfHoldsData(zone: string): Promise<void> {
  const made = await readClusterResources(zone);
  if (made !== undefined && made.kept === undefined) return;
  const why =
    made === undefined ? 'it is not responding, so its volumes are unknown' : `it has volumes: ${made.kept}`;
  const type: FailureType = 'GateFailed';
  throw ApplicationFailure.nonRetryable(
    `${zone} was not destroyed: ${why}; to destroy it, run "zonewright zone destroy ${zone}"`,
    type,
  );
}

async function start(
  { status, input }: Operation,
  { type, id, what, input: own }: ChildOperation,
): Promise<void> {
  const { actor, actorName, reason, environment, questionDeadlineMs, onFailure } = input;
  const { workflowId } = workflowInfo();
  const inherited = { actor, actorName, environment, questionDeadlineMs, onFailure };
  try {
    await status.whileWaiting({ what: `${id} to ${what}` }, () =>
      executeChild(type, {
        workflowId: id,
        args: [{ ...inherited, reason: `for ${workflowId}${reason === '' ? '' : `: ${reason}`}`, ...own }],
        // Let the child finish even if this operation is terminated: stopping it halfway would be worse.
        parentClosePolicy: ParentClosePolicy.ABANDON,
        staticSummary: `${what}, for ${workflowId}`,
      }),
    );
  } catch (error) {
    if (!(error instanceof Error) || error.name !== 'WorkflowExecutionAlreadyStartedError') throw error;
    const conflict: FailureType = 'Conflict';
    throw ApplicationFailure.nonRetryable(
      `Cannot ${what}: an operation "${id}" is already running`,
      conflict,
    );
  }
}
