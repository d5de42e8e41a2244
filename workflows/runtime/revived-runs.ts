/**
 * What an operation does when it is reset, or comes back after its end. It goes on only if it can repeat everything that
 * it has forgotten. Otherwise it ends and undoes nothing, because a rollback could remove what is now in use.
 */
import { ApplicationFailure, setHandler, TemporalFailure, workflowInfo } from '@temporalio/workflow';
import type { FailureType } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { ResetVerdict } from '../../domain/operations/resets.ts';
import { hasEnded } from '../../domain/operations/states.ts';
import { CLEAN_UP_COMMAND } from '../../domain/operations/terminated.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { scheduleActivityWithoutLockLease } from './activities.ts';
import { UNKNOWN_SIGNAL_REASON } from './controls.ts';
import { alreadyEndedSignal } from './messages.ts';
import type { Operation } from './operation.ts';
import { SHORT_ACTIVITY_OPTIONS } from './retries.ts';
import { areHeldBack, endRun, expectRepeats, handleEndedOperation, handleResets } from './revival-guard.ts';

export function guardAgainstRevival(operation: Operation): void {
  const { status } = operation;
  const refuseEnded = (): void => {
    // An operation that is closing has written that record itself, and the runs of a cron schedule share one id.
    if (!hasEnded(status.phase) && !workflowInfo().cronSchedule) endRun(alreadyEndedFailure(operation));
  };
  handleResets(() => checkReset(operation));
  handleEndedOperation(refuseEnded);
  setHandler(alreadyEndedSignal, (id) => {
    // The Temporal UI offers this signal too.
    if (id === operation.id) refuseEnded();
    else status.refuseSignal(alreadyEndedSignal.name, UNKNOWN_SIGNAL_REASON);
  });
}

/** Returns if the operation may go on. */
async function checkReset(operation: Operation): Promise<void> {
  const found = await readVerdict(operation);
  if (found.kind === 'ended') throw alreadyEndedFailure(operation);
  if (found.kind === 'cannot go on') throw cutShortFailure(operation, found.because);
  if (found.kind !== 'repeats steps') return;
  if (!areHeldBack(found.next))
    throw cutShortFailure(operation, 'it discards a change that the new run would not repeat');
  operation.hasForgottenSteps = true;
  expectRepeats(found.creations);
}

async function readVerdict({ id, status }: Operation): Promise<ResetVerdict> {
  const wait = {
    what: 'the keeper worker to check what the reset has discarded',
    hidesOthers: true,
  } as const;
  const options = { ...SHORT_ACTIVITY_OPTIONS, taskQueue: TASK_QUEUES.keeper, summary: 'checking the reset' };
  try {
    return await status.whileWaiting(wait, () =>
      scheduleActivityWithoutLockLease['keeper.checkReset']({ operation: id }, options),
    );
  } catch (error) {
    if (!(error instanceof TemporalFailure)) throw error;
    return { kind: 'cannot go on', because: `it cannot be checked (${reasonOf(error)})` };
  }
}

const cutShortFailure = (operation: Operation, because: string): ApplicationFailure =>
  abandon(
    operation,
    'Leftover',
    `Cannot continue after the reset: ${because}. The operation has ended as if it were terminated, and nothing was undone; run "${CLEAN_UP_COMMAND}", and then start it again`,
  );

const alreadyEndedFailure = (operation: Operation): ApplicationFailure =>
  abandon(
    operation,
    'Conflict',
    `Cannot run "${operation.id}" again: this operation has already ended; its workflow was reset, or Temporal was restored from a backup. Nothing was undone, and "zonewright op list --all" has its outcome; to repeat it, start a new operation`,
  );

function abandon({ status }: Operation, type: FailureType, message: string): ApplicationFailure {
  status.abandon(message);
  return ApplicationFailure.nonRetryable(message, type);
}
