/** Ends an operation: cleans up after success, rolls back after a failure, and writes the operation's record. */
import { ApplicationFailure, isCancellation, log, TemporalFailure, workflowInfo } from '@temporalio/workflow';
import type { SweepScope } from '../../activities/cloud/aws/found.ts';
import { splitIntoPages } from '../../domain/store/operation-text.ts';
import { reasonOf, appendToFirstLine } from '../../domain/failures/failure.ts';
import { KINDS_HANDLED_ON_BORDER, type Kind, type PlanOf } from '../../domain/resources/index.ts';
import { CLEAN_UP_COMMAND } from '../../domain/operations/terminated.ts';
import { scheduleMutation, type MutationInput } from './activities.ts';
import { ABORTED_OPERATION_STATUS_LINE, abortReasonText } from './controls.ts';
import {
  failureType,
  markFailureAsNoRollback,
  NO_ROLLBACK_FAILURE_TYPE,
  isChildFailure,
} from './failure-types.ts';
import { writeTextToStoreInPages } from './stored-text.ts';
import type { Operation } from './operation.ts';
import { undoChildOperations } from './child-operations.ts';
import { whyUndoIsRefused, type FailedUndo, type UndoGuard } from './questions.ts';
import { hasUnrepeatedCreations } from './revival-guard.ts';
import { STATE_WRITE_ACTIVITY_OPTIONS } from './retries.ts';
import {
  failedUndoThatNeeds,
  sweepForLeftoverResources,
  runUndosAndAskOnFailure,
  type UndoEntry,
} from './undo.ts';

/**
 * Ends a successful operation: deletes its temporary resources and writes its record. If a deletion fails, the
 * operation fails without a rollback.
 */
export async function finishSucceededOperation<R>(operation: Operation, result: R): Promise<R> {
  const { status, undos } = operation;
  const hasTemporary = undos.entries.some((entry) => entry.temporary);
  if (hasTemporary) status.undoing('deleting temporary resources');
  const { stuck, left } = hasTemporary ? await deleteTemporaryResources(operation) : { stuck: [], left: [] };
  const clean = stuck.length + left.length === 0;
  const failure = clean ? undefined : incompleteRollbackFailure(operation, stuck, left);
  status.end(failure ? 'failed' : 'done', failure?.message);
  await writeRecord(operation, {
    outcome: 'done',
    result,
    ...(clean ? {} : { left: [...namesOf(stuck), ...left] }),
  });
  if (failure) throw failure;
  return result;
}

/** Deletes the temporary resources before the operation goes on, and fails if any remains. */
export async function deleteTemporaryResourcesNow(operation: Operation): Promise<void> {
  const { stuck, left } = await deleteTemporaryResources(operation);
  if (stuck.length + left.length > 0) throw incompleteRollbackFailure(operation, stuck, left);
  operation.undos.dropTemporary();
}

async function deleteTemporaryResources(
  operation: Operation,
): Promise<{ readonly stuck: readonly FailedUndo[]; readonly left: readonly string[] }> {
  const temporary = operation.undos.entries.filter((entry) => entry.temporary);
  const stuck = await runUndosAndAskOnFailure(temporary, operation);
  const left = await sweepForLeftoverResources(
    scopeOf(operation),
    { kept: keptIds(operation, temporary), undos: temporary, kinds: kindsOf(operation) },
    operation,
  );
  return { stuck, left };
}

/** Where to search for leftover resources. For an operation on a zone, other zones' files in the store are skipped. */
const scopeOf = ({ id, input: { zone } }: Operation): SweepScope => ({
  operation: id,
  ...(zone === undefined ? {} : { zone }),
});

/** The kinds of resource that the operation created, except in-cluster ones, which a search by AWS tag cannot find. */
const kindsOf = ({ undos }: Operation): Kind[] =>
  [...new Set(undos.entries.map(({ kind }) => kind))].filter(
    (kind) => !(KINDS_HANDLED_ON_BORDER as readonly Kind[]).includes(kind),
  );

/** Ids of resources that the cleanup must not delete: those that are not being undone, and those of other owners. */
function keptIds({ status, undos }: Operation, undone: readonly UndoEntry[]): ReadonlySet<string> {
  const gone = new Set(undone.map(({ input }) => input.owner.step));
  const made = status.progress().steps.flatMap(({ step, made: id }) => (gone.has(step) ? [] : (id ?? [])));
  return new Set([...undos.others, ...made]);
}

const isKept = (error: TemporalFailure): boolean =>
  error instanceof ApplicationFailure && error.type === NO_ROLLBACK_FAILURE_TYPE;

/** Returns a failure without a rollback instead, if `check` finds the rollback unsafe and no user insists on it. */
async function guardRollback(
  operation: Operation,
  error: TemporalFailure,
  check: UndoGuard,
): Promise<TemporalFailure> {
  operation.end(error);
  operation.status.undoing('checking that a rollback is safe');
  const why = await whyUndoIsRefused(operation, check);
  return why === undefined
    ? error
    : markFailureAsNoRollback(
        ApplicationFailure.nonRetryable(`${reasonOf(error)}. ${why}`, failureType(error)),
      );
}

/**
 * A rollback that has forgotten a resource could delete what that resource points at. After a restore of Temporal's database
 * that is unknown, so only a user's abort or answer rolls back.
 */
const mustKeepChanges = ({ afterRestore, undos, status }: Operation, failure: TemporalFailure): boolean =>
  (hasUnrepeatedCreations() ||
    (afterRestore.forbidsRollback &&
      !isCancellation(failure) &&
      status.decisions.at(-1)?.choice !== 'roll-back')) &&
  undos.entries.length + undos.parts.length > 0 &&
  !isKept(failure);

/** Rolls back a failed or aborted operation. Returns the failure that the workflow throws. */
export async function finishFailedOperation(
  operation: Operation,
  failure: TemporalFailure,
): Promise<TemporalFailure> {
  const { status, undos } = operation;
  const guard = undos.guards.steps;
  const cause = mustKeepChanges(operation, failure) ? markFailureAsNoRollback(failure) : failure;
  const isGuarded = guard !== undefined && !isKept(cause);
  const error = isGuarded ? await guardRollback(operation, cause, guard) : cause;
  const kept = isKept(error);
  const outcome = kept ? 'kept' : isCancellation(error) ? 'aborted' : 'rolled back';
  operation.end(error);
  status.undoing(outcome === 'aborted' ? ABORTED_OPERATION_STATUS_LINE : 'undoing what was done');
  await undos.plansEnded();
  const entries = kept ? undos.entries.filter((entry) => entry.temporary) : undos.entries;
  const stuck = [
    ...(await runUndosAndAskOnFailure(entries, operation)),
    ...(kept ? [] : await undoChildOperations(operation)),
  ];
  const kinds = kindsOf(operation);
  const undone = entries.map(({ input }) => input.owner.step);
  // The search for leftovers deletes what it finds, so it must not get the undos that were held back.
  const harmless = entries.filter((entry) => failedUndoThatNeeds(entry, entries, stuck) === undefined);
  const of = undos.areSummedUp ? undone : undefined;
  const left =
    kept || kinds.length === 0
      ? []
      : await sweepForLeftoverResources(
          scopeOf(operation),
          { kept: keptIds(operation, harmless), undos: harmless, kinds, of },
          operation,
        );
  if (outcome === 'aborted') status.end(outcome);
  else status.end('failed', reasonOf(error));
  for (const callback of operation.failureCallbacks)
    await logFailure(() => callback({ kept, undone, stuck: namesOf(stuck) }));
  const end = { outcome, error: reasonOf(error), stays: undos.stays, left: [...namesOf(stuck), ...left] };
  await logFailure(() => writeRecord(operation, end));
  if (stuck.length + left.length > 0) return incompleteRollbackFailure(operation, stuck, left, error);
  return failureToReport(operation, error);
}

function failureToReport(operation: Operation, error: TemporalFailure): TemporalFailure {
  const kept = isKept(error);
  if (isCancellation(error)) {
    return ApplicationFailure.create({
      type: 'Aborted',
      nonRetryable: true,
      message: `Aborted; ${rollbackText(operation, kept)}${abortReasonText(operation.status)}${wayBackText(operation, kept)}`,
      cause: error,
    });
  }
  const inner = failureType(error);
  return ApplicationFailure.create({
    type: inner,
    nonRetryable: true,
    message: withRollbackText(error, rollbackText(operation, kept)) + wayBackText(operation, kept),
    cause: error,
  });
}

const ALL_UNDONE = 'everything was undone';
const NOTHING_CREATED = 'nothing was created';

/** How the failure of a child operation says that its own rollback has left nothing. */
const CHILD_LEFT_NOTHING = new RegExp(` \\((${ALL_UNDONE}|${NOTHING_CREATED})\\)`, 'g');

/** Adds what the rollback has left. A child's failure says that too, and the two remarks must not contradict each other. */
function withRollbackText(error: TemporalFailure, text: string): string {
  const reason = reasonOf(error).replace(CHILD_LEFT_NOTHING, '');
  const childMayHaveLeftSome = isChildFailure(error) && reason === reasonOf(error);
  return appendToFirstLine(
    reason,
    childMayHaveLeftSome && text === ALL_UNDONE ? 'the other steps were undone' : text,
  );
}

/** Runs a callback that records an outcome, and only logs its failure, so that the operation's own error is reported. */
async function logFailure(callback: () => Promise<void>): Promise<void> {
  try {
    await callback();
  } catch (error) {
    if (!(error instanceof TemporalFailure)) throw error;
    log.error('Cannot record the outcome of a failed operation', { error });
  }
}

/** Describes for the user what the rollback did with the resources that the operation created. */
function rollbackText(operation: Operation, kept: boolean): string {
  const { status, undos, stops, leftInPlace } = operation;
  const { stays, entries } = undos;
  if (operation.hasForgottenSteps && !stops.isAtCommitPoint)
    return `${kept ? 'created resources were kept' : 'the steps that it remembers were undone'}; what it did before Temporal was reset or restored may remain, so run "${CLEAN_UP_COMMAND}"`;
  if (stops.isAtCommitPoint) return `it cannot be undone: ${status.noReturn}; run it again to finish it`;
  if (kept) return 'created resources were kept';
  if (stays.length > 0) {
    const since = entries.length > 0 ? '; later steps were undone' : '';
    return `${[...new Set(stays)].join(', ')}, and that is not undone${since}`;
  }
  if (leftInPlace !== undefined) return 'its objects were put back';
  return entries.length + status.progress().steps.length === 0
    ? NOTHING_CREATED
    : ALL_UNDONE + hostsText(entries);
}

/** Says what a rollback leaves on hosts outside EC2, on which zonewright cannot run anything. */
const hostsText = (entries: readonly UndoEntry[]): string =>
  [
    ...new Set(
      entries.flatMap(({ kind, input }) => (kind === 'host' ? (input.plan as PlanOf<'host'>).address : [])),
    ),
  ]
    .map(
      (address) =>
        `; if the host at ${address} has run its script, it keeps its programs, keys and data: run the script there with "leave"`,
    )
    .join('');

const wayBackText = ({ wayBack, leftInPlace, hasCommitted }: Operation, kept: boolean): string =>
  [leftInPlace, hasCommitted || kept ? wayBack : undefined]
    .map((text) => (text === undefined ? '' : `\n${text}`))
    .join('');

const namesOf = (stuck: readonly FailedUndo[]): string[] => stuck.map(({ step }) => step);

/** The `Leftover` failure, which lists the steps that could not be undone and the resources that remain. */
export function incompleteRollbackFailure(
  operation: Operation,
  stuck: readonly FailedUndo[],
  left: readonly string[],
  cause?: Error,
) {
  const parts = [
    stuck.length > 0 ? `cannot undo ${stuck.map(({ step }) => `"${step}"`).join(', ')}` : '',
    left.length > 0 ? `still there: ${left.join(', ')}` : '',
  ].filter((part) => part !== '');
  return ApplicationFailure.create({
    type: 'Leftover',
    nonRetryable: true,
    message: `Cannot clean up after "${operation.id}": ${parts.join('; ')}${hostsText(operation.undos.entries)}${stuck[0] ? `\n${stuck[0].because}` : ''}`,
    details: [{ stuck: namesOf(stuck), left }],
    ...(cause ? { cause } : {}),
  });
}

/** Writes the operation's record to the zone store, where it outlives the history. It needs no approval. */
async function writeRecord(operation: Operation, end: Readonly<Record<string, unknown>>): Promise<void> {
  const { status, input } = operation;
  const { workflowType, workflowId } = workflowInfo();
  const { steps, startedAt } = status.progress();
  // The list of steps grows with the zone, so a long one is written in pages.
  const text = JSON.stringify(steps);
  const isLong = splitIntoPages(text).length > 1;
  const content = {
    operation: operation.id,
    workflowId,
    type: workflowType,
    input: { ...input, earlier: undefined },
    verified: false,
    ...status.actors,
    startedAt,
    endedAt: new Date().toISOString(),
    decisions: status.decisions,
    ...(operation.hasForgottenSteps && { hasForgottenSteps: true }),
    ...(isLong ? {} : { steps }),
    ...end,
  };
  const { id, lease } = operation;
  // Written without the lease, so that an operation that has lost the zone lock to a preemption still gets its record.
  const unlocked = { lease: operation.leaseWithoutLock };
  try {
    const write = (page: MutationInput<'page.write'>, summary: string) =>
      scheduleMutation['page.write'](page, unlocked, { ...STATE_WRITE_ACTIVITY_OPTIONS, summary });
    const stepPages = isLong ? await writeTextToStoreInPages({ operation: id, of: 'steps' }, text, write) : 0;
    const record = { operation: id, content, stepPages, ...('none' in lease ? {} : { fence: lease }) };
    await scheduleMutation['record.write'](record, unlocked, {
      ...STATE_WRITE_ACTIVITY_OPTIONS,
      summary: 'writing the record',
    });
  } catch (error) {
    if (!(error instanceof TemporalFailure)) throw error;
    throw ApplicationFailure.create({
      type: failureType(error),
      nonRetryable: true,
      message: `Cannot write the record of "${operation.id}": ${reasonOf(error)}`,
      cause: error,
    });
  }
}
