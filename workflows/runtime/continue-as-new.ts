/** Continues a long operation as a new run. Its state travels through the zone store, since it may exceed a payload. */
import {
  allHandlersFinished,
  CancellationScope,
  CancelledFailure,
  condition,
  continueAsNew,
  TemporalFailure,
  workflowInfo,
  sleep,
} from '@temporalio/workflow';
import { sha256Hex } from '../../domain/hash.ts';
import { continueAsNewStateName } from '../../domain/store/operation-text.ts';
import type { OperationInput } from '../../domain/operations/definition.ts';
import { scheduleReadOnlyActivity } from './activities.ts';
import type { ZoneLockClient } from './admission.ts';
import { markOperationApproved } from './approval.ts';
import { readTextFromStoreInPages, writeTextToStoreInPages } from './stored-text.ts';
import type { Operation } from './operation.ts';
import { SHORT_ACTIVITY_OPTIONS } from './retries.ts';
import type { SavedUndoStack } from './undo.ts';
import { MINUTE } from '../../domain/durations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { parseSavedState, serializeSavedState, type SavedState } from '../../domain/saved-state.ts';

/** History length, in events, at which an operation continues as new. Work between two checks adds a few hundred. */
const MAX_EVENTS = 1_000;

/** True if the workflow history has at least `most` events, or Temporal suggests continuing as new. */
export function isHistoryLong(most = MAX_EVENTS): boolean {
  const { historyLength, continueAsNewSuggested } = workflowInfo();
  return historyLength >= most || continueAsNewSuggested;
}

const nameOf = ({ id }: Operation, runs: number) => ({ operation: id, of: continueAsNewStateName(runs) });

/**
 * Continues as new if the history is long, and returns otherwise. Call it between two units of work, when nothing is in
 * progress. The new run passes `checkpoint` to the workflow's `resume` part.
 *
 * @param most a lower event limit, if the next unit of work adds more than a few hundred
 */
export async function continueAsNewIfHistoryIsLong<Checkpoint extends object>(
  operation: Operation<Checkpoint>,
  checkpoint: NoInfer<Checkpoint>,
  most = MAX_EVENTS,
): Promise<void> {
  if (!isHistoryLong(most)) return;
  const { status, undos, fence, input } = operation;
  const runs = (input.earlier?.runs ?? 0) + 1;
  const text = serializeSavedState({
    status: status.past,
    actors: status.actors,
    release: operation.authorization.release,
    undos: undos.left,
    fence,
    left: checkpoint,
    hasForgottenSteps: operation.hasForgottenSteps || undefined,
  });
  const pages = await writeTextToStoreInPages(nameOf(operation, runs), text, (page, summary) =>
    operation.mutate['page.write'](page, summary),
  );
  // A pause or an abort is not passed to the next run, so both are handled here.
  do {
    // A control whose proof is still being verified would be lost.
    if (!allHandlersFinished()) await condition(allHandlersFinished);
    await operation.waitIfPaused();
  } while (status.paused || operation.repairs.isPassing || !allHandlersFinished());
  if (CancellationScope.current().consideredCancelled) throw new CancelledFailure('Aborted');
  const { startedAt } = status.progress();
  await continueAsNew({ ...input, earlier: { runs, pages, sha256: sha256Hex(text), startedAt } });
}

/** Restores the state saved before continue-as-new. Reading it is not cancellable, because a rollback needs it. */
export async function restoreStateAfterContinueAsNew(
  operation: Operation,
  admission: ZoneLockClient,
  earlier: Earlier,
): Promise<void> {
  const saved = await CancellationScope.nonCancellable(() => readSavedState(operation, earlier));
  const { status, actors, release, undos, fence, left } = saved;
  if (saved.hasForgottenSteps) operation.hasForgottenSteps = true;
  operation.status.restore(status);
  if (actors !== undefined) operation.status.setActors(actors);
  operation.authorization.release = release;
  operation.undos.restore(undos);
  operation.checkpoint = left;
  admission.restore(fence);
  markOperationApproved(operation);
  await operation.waitIfPaused();
}

type Earlier = NonNullable<OperationInput['earlier']>;

const READ_AGAIN_MS = { first: 2_000, most: 10 * MINUTE };

/**
 * Reads the saved state, and waits for as long as that fails. Failing the workflow would lose its undo stack, and a
 * failed workflow task would only replay the failed read.
 */
async function readSavedState(
  operation: Operation,
  { runs, pages, sha256 }: Earlier,
): Promise<SavedState<SavedUndoStack>> {
  const { scheduleToCloseTimeout: _patient, ...options } = SHORT_ACTIVITY_OPTIONS;
  for (let delayMs = READ_AGAIN_MS.first; ; delayMs = Math.min(2 * delayMs, READ_AGAIN_MS.most)) {
    let problem = 'it was modified';
    try {
      const text = await readTextFromStoreInPages(nameOf(operation, runs), pages, (page, summary) =>
        scheduleReadOnlyActivity['page.read'](page, { ...options, summary }),
      );
      if (sha256Hex(text) === sha256) return parseSavedState(text);
    } catch (error) {
      if (!(error instanceof TemporalFailure)) throw error;
      problem = reasonOf(error);
    }
    const what = `the zone store to return the saved state of workflow run ${runs}: ${problem}`;
    await operation.status.whileWaiting({ what }, () =>
      sleep(delayMs, { summary: 'waiting before a retry' }),
    );
  }
}

/** Maximum number of finished steps that an operation's status lists before they are collapsed into one. */
const MAX_LISTED_STEPS = 300;

/**
 * Collapses a long list of finished steps into one, so that the state passed between runs does not grow with the zone.
 * Call it when nothing is in progress and everything is committed. The manifest still lists every resource.
 *
 * @param what the summary shown to the user: "120 workers have joined"
 */
export function collapseFinishedSteps({ status, undos }: Operation, what: string): void {
  if (!undos.isFullyCommitted || (!undos.areSummedUp && status.past.steps.length <= MAX_LISTED_STEPS)) return;
  undos.sumUp(what);
  status.sumUp(what);
}
