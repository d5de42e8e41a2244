import {
  CancellationScope,
  CancelledFailure,
  continueAsNew,
  TemporalFailure,
  workflowInfo,
} from '@temporalio/workflow';
import type { Past } from '../../domain/explain.ts';
import type { Fence } from '../../domain/lock/fence.ts';
import { sha256Hex } from '../../domain/hash.ts';
import { runText } from '../../domain/store/operation-text.ts';
import type { OperationInput } from '../../domain/operations/row.ts';
import { scheduleLook } from './activities.ts';
import type { Admission } from './admission.ts';
import { approvedBefore } from './approval.ts';
import { readText, writeText } from './stored-text.ts';
import type { Operation } from './operation.ts';
import { LOOK } from './retries.ts';
import type { LeftUndos } from './undo-stack.ts';

/** Once a history has so many events the next part of the work is the next run's: a part adds some hundred. */
const LONG = 1_000;

/** True when what can be left to the next run should be. @param most events that a run may have */
export function isLong(most = LONG): boolean {
  const { historyLength, continueAsNewSuggested } = workflowInfo();
  return historyLength >= most || continueAsNewSuggested;
}

/** All that one run has of an operation but its events. */
interface Legacy {
  readonly status: Past;
  readonly undos: LeftUndos;
  readonly fence?: Fence | undefined;
  readonly left: unknown;
}

const nameOf = ({ id }: Operation, runs: number) => ({ operation: id, of: runText(runs) });

/**
 * Goes on as a new run where the history has grown long; returns otherwise. To be called after a part of the work and
 * before another, where nothing is under way. The new run begins the body anew, which finds in `operation.left` how far
 * it was.
 *
 * @param most events that this run may have, where the next part adds more than some hundred
 */
export async function goOn(operation: Operation, left: unknown, most = LONG): Promise<void> {
  if (!isLong(most)) return;
  const { status, undos, fence, input } = operation;
  const runs = (input.earlier?.runs ?? 0) + 1;
  const legacy: Legacy = { status: status.past, undos: undos.left, fence, left };
  const text = JSON.stringify(legacy);
  const pages = await writeText(nameOf(operation, runs), text, (page, summary) =>
    operation.act('page.write', page, summary),
  );
  // What was said meanwhile holds: neither a pause nor an abort is for the next run to know.
  do await operation.gate();
  while (status.paused);
  if (CancellationScope.current().consideredCancelled) throw new CancelledFailure('Aborted');
  const { startedAt } = status.progress();
  await continueAsNew({ ...input, earlier: { runs, pages, sha256: sha256Hex(text), startedAt } });
}

/** Begins where the run before has left off, whatever is said meanwhile: without that nothing could be undone. */
export async function recall(operation: Operation, admission: Admission, earlier: Earlier): Promise<void> {
  const { status, undos, fence, left } = await CancellationScope.nonCancellable(() =>
    readLegacy(operation, earlier),
  );
  operation.status.recall(status);
  operation.undos.recall(undos);
  operation.left = left;
  admission.recall(fence);
  approvedBefore(operation);
  await operation.gate();
}

type Earlier = NonNullable<OperationInput['earlier']>;

async function readLegacy(operation: Operation, { runs, pages, sha256 }: Earlier): Promise<Legacy> {
  const { scheduleToCloseTimeout: _patient, ...options } = LOOK;
  try {
    const text = await readText(nameOf(operation, runs), pages, (page, summary) =>
      scheduleLook('page.read', page, { ...options, summary }),
    );
    if (sha256Hex(text) !== sha256) throw new Error(`Cannot go on: what run ${runs} has left was changed`);
    return JSON.parse(text) as Legacy;
  } catch (error) {
    if (!(error instanceof TemporalFailure)) throw error;
    // To end here would forget what is to be undone. As with a bug, the lease is kept until somebody has looked.
    throw new Error(`Cannot go on: what run ${runs} has left cannot be read`, { cause: error });
  }
}

/** Steps that an account names one by one, where it is summed up. */
const NAMED = 300;

/**
 * Once the account is long, says all that is done by one step: what a run leaves to the next does not grow with the zone.
 * To be called where nothing is under way or would be undone. The manifest has the parts.
 *
 * @param what as a person reads it: "120 workers have joined"
 */
export function sumUp({ status, undos }: Operation, what: string): void {
  if (!undos.areSettled || (!undos.areSummedUp && status.past.steps.length <= NAMED)) return;
  undos.sumUp(what);
  status.sumUp(what);
}
