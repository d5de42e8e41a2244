import {
  ApplicationFailure,
  CancellationScope,
  CancelledFailure,
  TemporalFailure,
  isCancellation,
  workflowInfo,
} from '@temporalio/workflow';
import type { z } from 'zod';
import { InvalidInput, ZonewrightError } from '../../domain/errors.ts';
import { inputLimitIssue } from '../../domain/input/limits.ts';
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
import {
  approveInputIfSecondPersonNeeded,
  showStartersPlan,
  obtainPlanApproval,
  approveWithoutLock,
  asksBeforeLocking,
} from './approval.ts';
import { ABORTED_OPERATION_STATUS_LINE, installOperationHandlers } from './controls.ts';
import { finishFailedOperation, finishSucceededOperation } from './ending.ts';
import { readHandWrittenInput } from './hand-written-input.ts';
import { Operation, type RollbackOutcome } from './operation.ts';
import { ownParent } from './parent.ts';
import { guardAgainstRevival } from './revived-runs.ts';
import { restoreStateAfterContinueAsNew } from './continue-as-new.ts';

/** The result of a workflow's `plan` part. */
export interface Proposal<Plan> {
  readonly plan: Plan;
  /** The hash that the user approves. */
  readonly hash: string;
  /** Completes the question "Approve plan 1a2b to …?". */
  readonly action: string;
}

/** The workflow of an operation that needs an approval. */
export interface WorkflowParts<Input, Plan, Result, Checkpoint> {
  /**
   * Reads, checks and plans. If the operation has to ask for its approval, it plans without the zone lock, so that it
   * blocks no other operation while the user decides. Under the lock it then plans again, and the hash must be the same.
   */
  readonly plan: (operation: Operation, input: Input) => Promise<Proposal<Plan>>;
  /** Carries out the approved plan. It runs once, under the zone lock. */
  readonly apply: (operation: Operation<Checkpoint>, input: Input, plan: Plan) => Promise<Result>;
  /** Runs instead of `plan` and `apply` after `continueAsNewIfHistoryIsLong`. */
  readonly resume?: (
    operation: Operation<Checkpoint>,
    input: Input,
    checkpoint: Checkpoint,
  ) => Promise<Result>;
  /** Like `operation.afterFailure`, but also runs if a continued run is aborted before `resume` starts. */
  readonly afterFailure?: (
    operation: Operation<Checkpoint>,
    input: Input,
    end: RollbackOutcome,
  ) => Promise<void>;
}

/** An operation without an approval, such as a backup, has only an `apply` part. */
type Workflow<Input, Plan, Result, Checkpoint> =
  | WorkflowParts<Input, Plan, Result, Checkpoint>
  | ((operation: Operation<Checkpoint>, input: Input) => Promise<Result>);

/**
 * Runs an operation: validates its input, installs the queries and controls, takes the zone lock and runs `workflow`. After a
 * failure or an abort it runs the registered undos and sweeps for leftovers. It always writes the operation's record.
 */
export async function runOperation<S extends InputSchema, R, Plan, Checkpoint>(
  row: OperationDefinition<S>,
  raw: unknown,
  workflow: Workflow<z.output<S>, Plan, R, Checkpoint>,
): Promise<R> {
  const handWritten = readHandWrittenInput(raw, (full) => parseInput(row, full));
  // A hand-written input is incomplete until `handWritten.plan` has returned.
  const input = (handWritten?.input as z.output<S> | undefined) ?? parseInput(row, raw);
  const status = new OperationStatus(input);
  const root = new CancellationScope();
  const operation: Operation<Checkpoint> = new Operation(row, input, status, () => admission);
  const admission = createZoneLockClient(operation, () => root.cancel());
  const { plan, afterFailure } = typeof workflow === 'function' ? {} : workflow;
  if (afterFailure) operation.afterFailure((end) => afterFailure(operation, input, end));
  installOperationHandlers(status, () => root.cancel(), operation.authorization.authorizeControl);
  operation.afterRestore.installHandler();
  guardAgainstRevival(operation);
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
          else if (plan && asksBeforeLocking(operation))
            await approveWithoutLock(operation, () => plan(operation, input));
          await admission.admit();
        }
        return runWorkflow(operation, input, workflow);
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

async function runWorkflow<Input, Plan, Result, Checkpoint>(
  operation: Operation<Checkpoint>,
  input: Input,
  workflow: Workflow<Input, Plan, Result, Checkpoint>,
): Promise<Result> {
  if (typeof workflow === 'function') return workflow(operation, input);
  if (workflow.resume && operation.checkpoint !== undefined)
    return workflow.resume(operation, input, operation.checkpoint);
  const { plan, hash, action } = await workflow.plan(operation, input);
  await obtainPlanApproval(operation, hash, action);
  return workflow.apply(operation, input, plan);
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
  try {
    refuseOversized(raw, what);
    const input = parse(schema, raw, what);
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

/** Throws if a client's input exceeds the size limits. `verifyStarter` checks the input from a team's workflow. */
function refuseOversized(raw: unknown, what: string): void {
  const { parent, continuedFromExecutionRunId } = workflowInfo();
  if (parent !== undefined || continuedFromExecutionRunId !== undefined) return;
  const issue = inputLimitIssue(raw);
  if (issue !== undefined) throw new InvalidInput(what, [issue]);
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
  if (isStartedBySchedule(actor) && ownParent() === undefined && !startedBy.includes('schedule'))
    throw refuse('a user: this operation cannot be started by a schedule');
  if (isStartedByZoneWatch(actor) && !startedBy.includes('watch'))
    throw refuse('a user: this operation cannot be started by a zone watch');
}
