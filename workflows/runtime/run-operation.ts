import {
  ApplicationFailure,
  CancellationScope,
  CancelledFailure,
  TemporalFailure,
  isCancellation,
  log,
  patched,
  workflowInfo,
} from '@temporalio/workflow';
import type { z } from 'zod';
import { InvalidInput, ZonewrightError } from '../../domain/errors.ts';
import { inputLimitIssue } from '../../domain/input/limits.ts';
import { migrateDeprecatedInput, inputDeprecationNotes } from '../../domain/compat/deprecated-inputs.ts';
import {
  isStartedBySchedule,
  isStartedByZoneWatch,
  type InputSchema,
  type OperationInput,
  type OperationDefinition,
} from '../../domain/operations/definition.ts';
import { parse } from '../../domain/input/parse.ts';
import { OperationStatus } from './status.ts';
import { createZoneLockClient } from './admission.ts';
import { approveBeforeLocking, approveInputIfSecondPersonNeeded, showStartersPlan } from './approval.ts';
import { ABORTED_OPERATION_STATUS_LINE, installOperationHandlers } from './controls.ts';
import { finishFailedOperation, finishSucceededOperation } from './ending.ts';
import { readHandWrittenInput } from './hand-written-input.ts';
import { Operation, type RollbackOutcome } from './operation.ts';
import { restoreStateAfterContinueAsNew } from './continue-as-new.ts';

/**
 * Runs an operation: validates its input, installs the queries and controls, takes the zone lock and runs `body`. After a
 * failure or an abort it runs the registered undos and sweeps for leftovers. It always writes the operation's record.
 *
 * @param afterFailure like `operation.afterFailure`, but also if a continued run is aborted before it reaches `body`
 */
export async function runOperation<S extends InputSchema, R>(
  row: OperationDefinition<S>,
  raw: unknown,
  body: (operation: Operation, input: z.output<S>) => Promise<R>,
  afterFailure?: (operation: Operation, input: z.output<S>, end: RollbackOutcome) => Promise<void>,
): Promise<R> {
  const handWritten = readHandWrittenInput(raw, (full) => parseInput(row, full));
  // A hand-written input is incomplete until `handWritten.plan` has returned.
  const input = (handWritten?.input as z.output<S> | undefined) ?? parseInput(row, raw);
  const status = new OperationStatus(input);
  const root = new CancellationScope();
  const operation: Operation = new Operation(row, input, status, () => admission);
  const admission = createZoneLockClient(operation, () => root.cancel());
  if (afterFailure) operation.afterFailure((end) => afterFailure(operation, input, end));
  installOperationHandlers(status, () => root.cancel(), operation.authorization.authorizeControl);
  root.cancelRequested.catch(() => {
    if (operation.stops.abort() === 'now' && status.phase === 'running')
      status.undoing(ABORTED_OPERATION_STATUS_LINE);
  });
  let result: R;
  try {
    result = await root.run(() =>
      asFailures(async () => {
        if (input.earlier) await restoreStateAfterContinueAsNew(operation, admission, input.earlier);
        else {
          await operation.authorization.verifyStarter(raw ?? {});
          if (handWritten) await handWritten.plan(operation);
          else showStartersPlan(operation);
          operation.authorization.assertStartPermitted();
          await approveInputIfSecondPersonNeeded(operation);
          if (handWritten?.already !== undefined) return handWritten.already as R;
          if (handWritten) await handWritten.approveAndUpload(operation);
          else await approveBeforeLocking(operation, () => body(operation, input));
          await admission.admit();
        }
        return body(operation, input);
      }),
    );
    // An abort can arrive together with the last activity result. It was accepted, so roll back if anything can be undone.
    if (root.consideredCancelled && !operation.undos.isFullyCommitted) throw new CancelledFailure('Aborted');
  } catch (error) {
    // A bug in workflow code undoes nothing: the task is retried until fixed code is deployed.
    if (!(error instanceof TemporalFailure)) throw error;
    const aborted = root.consideredCancelled && status.noReturn === undefined;
    const cause = aborted && !isCancellation(error) ? new CancelledFailure('Aborted', [], error) : error;
    throw await CancellationScope.nonCancellable(async () => {
      const failure = await finishFailedOperation(operation, cause);
      await admission.release();
      return failure;
    });
  }
  return CancellationScope.nonCancellable(async () => {
    try {
      const done = await finishSucceededOperation(operation, result);
      await admission.release();
      return done;
    } catch (error) {
      // After a bug in workflow code the zone lock is not released, so that no other operation sees half-finished work.
      if (error instanceof TemporalFailure) await admission.release();
      throw error;
    }
  });
}

/** Turns errors from `domain/`, such as an impossible plan, into failures. Temporal would retry them as bugs. */
async function asFailures<T>(body: () => Promise<T>): Promise<T> {
  try {
    return await body();
  } catch (error) {
    if (!(error instanceof ZonewrightError)) throw error;
    throw ApplicationFailure.create({
      type: error.type,
      nonRetryable: true,
      message: error.message,
      details: [error.details],
    });
  }
}

function parseInput<S extends InputSchema>(
  { input: schema, startedBy }: OperationDefinition<S>,
  raw: unknown,
) {
  const { workflowType } = workflowInfo();
  const what = `the input of ${workflowType}`;
  // The Temporal worker logs these deprecation warnings. The SDK suppresses them during a replay.
  for (const note of inputDeprecationNotes(workflowType, raw)) log.warn(`deprecated: ${note}`);
  try {
    refuseOversized(raw, what);
    const input = parse(schema, migrateDeprecatedInput(workflowType, raw), what);
    refuseDisallowedActor(input, startedBy, what);
    refuseForgedState(input, what);
    // The proof is read from the raw input. It must not reach a plan, a record or the next run.
    delete input.proof;
    return input;
  } catch (error) {
    if (!(error instanceof InvalidInput)) throw error;
    throw ApplicationFailure.nonRetryable(error.message, 'InvalidInput', { issues: error.issues });
  }
}

/** Patch id of the input size limits. Runs that started before the patch accept input of any size. */
const INPUT_LIMITS = 'input-limits';

/** Throws if a client's input exceeds the size limits. The input of a child or a continued run is not checked. */
function refuseOversized(raw: unknown, what: string): void {
  const { parent, continuedFromExecutionRunId } = workflowInfo();
  if (parent !== undefined || continuedFromExecutionRunId !== undefined) return;
  const issue = inputLimitIssue(raw);
  if (issue !== undefined && patched(INPUT_LIMITS)) throw new InvalidInput(what, [issue]);
}

/** Throws if a client set `earlier`. That field points at saved undo state, so only continue-as-new can set it. */
function refuseForgedState({ earlier }: OperationInput, what: string): void {
  if (earlier === undefined || workflowInfo().continuedFromExecutionRunId !== undefined) return;
  throw new InvalidInput(what, [
    { path: 'earlier', value: earlier, expected: 'no value, because only continue-as-new sets this field' },
  ]);
}

/** Throws if a schedule or the ZoneWatch workflow started an operation whose type does not allow that. */
function refuseDisallowedActor(
  { actor }: OperationInput,
  startedBy: OperationDefinition['startedBy'],
  what: string,
): void {
  const refuse = (expected: string) => new InvalidInput(what, [{ path: 'actor', value: actor, expected }]);
  // A scheduled operation passes its actor on to its children.
  if (isStartedBySchedule(actor) && workflowInfo().parent === undefined && !startedBy.includes('schedule'))
    throw refuse('a user: this operation cannot be started by a schedule');
  if (isStartedByZoneWatch(actor) && !startedBy.includes('watch'))
    throw refuse('a user: this operation cannot be started by a zone watch');
}
