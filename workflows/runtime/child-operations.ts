/** Runs operations as children of another. Each child has its own lease, rollback, questions and record. */
import {
  ApplicationFailure,
  CancellationScope,
  executeChild,
  ParentClosePolicy,
  TemporalFailure,
  workflowInfo,
} from '@temporalio/workflow';
import type { FailureType } from '../../domain/errors.ts';
import type { ChildOperation } from '../../domain/operations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { PARENT_ACTORS_MEMO } from './authorization.ts';
import { readAwsResourcesCreatedByCluster } from './cluster-resources.ts';
import { failureType } from './failure-types.ts';
import type { Operation } from './operation.ts';
import { whyUndoIsRefused, type FailedUndo } from './questions.ts';

/** Registers a second child operation that undoes the given one if the parent operation fails later. */
export const registerChildUndo = (
  { undos }: Operation,
  { what: step }: ChildOperation,
  by: ChildOperation,
): void => undos.addChildUndo({ step, by });

/**
 * Runs a child operation as a step of its parent. The child asks the user about its own failures; if the child fails
 * for good, the parent asks too.
 *
 * @returns the child's result
 */
export async function runChildOperation(operation: Operation, child: ChildOperation): Promise<unknown> {
  const { what } = child;
  await operation.waitIfPaused();
  return operation.askOnFailure(what, () => operation.asStep(what, () => start(operation, child), child.id));
}

/** Runs a child operation that rolls back if it fails. Its failure is thrown without a question. */
export async function runChildOperationOnce(operation: Operation, child: ChildOperation): Promise<unknown> {
  await operation.waitIfPaused();
  return operation.asStep(child.what, () => start(operation, child, 'roll-back'), child.id);
}

/** Runs a child operation that must run despite a pause, an abort or a failure. Its failure is thrown without a question. */
export const runChildOperationNonCancellable = (
  operation: Operation,
  child: ChildOperation,
): Promise<unknown> =>
  CancellationScope.nonCancellable(() =>
    operation.asStep(child.what, () => start(operation, child), child.id),
  );

/**
 * Undoes the child operations in reverse order. It stops at the first undo that fails, because the child that remains
 * might depend on the earlier ones.
 */
export async function undoChildOperations(operation: Operation): Promise<FailedUndo[]> {
  const { status, undos } = operation;
  const parts = undos.parts.toReversed();
  for (const [at, { step, by }] of parts.entries()) {
    status.step(step, { state: 'undoing' });
    try {
      if (by.type === 'DestroyZone') await refuseIfHoldsData(by.input.zone);
      await guardUndo(operation, by);
      await start(operation, by);
      status.step(step, { state: 'undone' });
    } catch (error) {
      if (!(error instanceof TemporalFailure)) throw error;
      // Another operation has changed the DNS records, so skip this undo. DestroyZone refuses a zone that DNS points at.
      if (by.type === 'PromoteZone' && failureType(error) === 'Conflict') continue;
      const because = reasonOf(error);
      for (const left of parts.slice(at)) status.step(left.step, { state: 'left', error: because });
      return parts.slice(at).map((left) => ({ step: left.step, because }));
    }
  }
  return [];
}

/** Throws unless the undo is safe, or the user insists on it. */
async function guardUndo(operation: Operation, undo: ChildOperation): Promise<void> {
  const guard = operation.undos.guards.children;
  if (guard === undefined) return;
  const checks = [guard];
  if (undo.type === 'DestroyZone') checks.unshift(() => whyNoBackup(operation, undo.input));
  for (const check of checks) {
    const refusal = await whyUndoIsRefused(operation, () =>
      check().then((why) => why && `The rollback would ${undo.what}, but ${why}`),
    );
    if (refusal) throw ApplicationFailure.nonRetryable(refusal, 'GateFailed' satisfies FailureType);
  }
}

/** Backs up a zone, or returns why it cannot. */
async function whyNoBackup(
  operation: Operation,
  { zone, bucket }: { readonly zone: string; readonly bucket: string },
): Promise<string | undefined> {
  try {
    await start(
      operation,
      {
        type: 'EtcdBackupRestore',
        id: `last-backup-${zone}`,
        what: `back up ${zone}`,
        input: { zone, bucket },
      },
      'roll-back',
    );
    return undefined;
  } catch (error) {
    if (!(error instanceof TemporalFailure)) throw error;
    return `it cannot be backed up: ${reasonOf(error)}`;
  }
}

/** Throws if the zone has persistent volumes or does not respond, so that a rollback never destroys data. */
async function refuseIfHoldsData(zone: string): Promise<void> {
  const made = await readAwsResourcesCreatedByCluster(zone);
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
  { status, input, onFailure: inheritedPolicy }: Operation,
  { type, id, what, input: own }: ChildOperation,
  onFailure = inheritedPolicy,
): Promise<unknown> {
  const { actor, actorName, reason, environment, questionDeadlineMs } = input;
  const { workflowId } = workflowInfo();
  const inherited = { actor, actorName, environment, questionDeadlineMs, onFailure };
  try {
    return await status.whileWaiting({ what: `${id} to ${what}`, child: id }, () =>
      executeChild(type, {
        workflowId: id,
        args: [{ ...inherited, reason: `for ${workflowId}${reason === '' ? '' : `: ${reason}`}`, ...own }],
        memo: { [PARENT_ACTORS_MEMO]: status.actors },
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
