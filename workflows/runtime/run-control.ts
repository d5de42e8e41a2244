import { CancellationScope, condition, isCancellation, TemporalFailure } from '@temporalio/workflow';
import type { FailureType } from '../../domain/errors.ts';
import type { LockScopeInput } from '../../domain/lock/scope.ts';
import type { OperationInput, OperationDefinition } from '../../domain/operations/definition.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { OperationStatus } from './status.ts';
import { Authorization } from './authorization.ts';
import { failureType, foreignResourceIds } from './failure-types.ts';
import { askUser, handleStepFailure, isSkip, type QuestionSpec, type QuestionContext } from './questions.ts';
import { PassingRepairs } from './passing-repairs.ts';
import { RestoreConfirmation } from './restored-database.ts';
import { UndoStack } from './undo.ts';
import { StopPoints } from './stop-points.ts';

/** Ends the planning without the zone lock. The operation then takes the lock, and plans again. */
class ZoneLockNeeded extends Error {}

/** An operation's control flow: pausing, questions, the failure policy, and the failure that ends it. */
export class RunControl implements QuestionContext {
  /** The definition of the operation's type. */
  readonly row: OperationDefinition;
  readonly input: OperationInput & LockScopeInput;
  readonly status: OperationStatus;
  readonly authorization: Authorization;
  /** The operation's undo stack. Only the runtime uses it directly; workflows call `commit` and `passCommitPoint`. */
  readonly undos = new UndoStack();
  /** Where the operation may stop. */
  readonly stops: StopPoints = new StopPoints(this);
  readonly afterRestore: RestoreConfirmation;
  readonly repairs: PassingRepairs;
  /** While `skippable` runs: the safety step's name, for the question that offers to skip it. */
  skipping: string | undefined;
  /** Set while the zone is of no use to any other operation, however urgent. */
  keepsLock = false;
  isPreempted = false;
  /** True after a reset or a restore of Temporal's database: the operation may have run steps whose undos it lacks. */
  hasForgottenSteps = false;
  /** True once the operation has planned without the zone lock. The zone may have changed since. */
  hasPlannedWithoutLock = false;
  /** If set, `askOnFailure` waits through this function for the decision about a failed step. */
  waitForDecision: ((decision: Promise<void>) => Promise<void>) | undefined;
  #isPlanningWithoutLock = false;
  #ending: TemporalFailure | undefined;
  #lastDecision: Promise<void> = Promise.resolve();
  /** Failures that were answered with `retry`, and the step that asked. Concurrent steps can share a failed zone manifest write. */
  readonly #retried = new WeakMap<TemporalFailure, string>();
  #onFailure: OperationInput['onFailure'];

  constructor(row: OperationDefinition, input: RunControl['input'], status: OperationStatus) {
    this.row = row;
    this.input = input;
    this.status = status;
    this.authorization = new Authorization(row, input, status);
    this.#onFailure = input.onFailure;
    this.repairs = new PassingRepairs(status);
    this.afterRestore = new RestoreConfirmation(this);
  }

  /** Runs `plan` before the zone lock is taken. Returns `undefined` if it has called `requireZoneLock`. */
  async planWithoutLock<T>(plan: () => Promise<T>): Promise<T | undefined> {
    this.#isPlanningWithoutLock = true;
    try {
      return await plan();
    } catch (error) {
      if (error instanceof ZoneLockNeeded) return undefined;
      throw error;
    } finally {
      this.#isPlanningWithoutLock = false;
      this.hasPlannedWithoutLock = true;
    }
  }

  /** Call this before a question other than the approval, and before a write that could race with another operation. */
  requireZoneLock(): void {
    if (this.#isPlanningWithoutLock) throw new ZoneLockNeeded();
  }

  /** The failure policy in effect: ask, roll back, or keep. */
  get onFailure(): OperationInput['onFailure'] {
    return this.#onFailure;
  }

  /** Runs `body` under a plan's own failure policy, unless the operation's input sets one other than `ask`. */
  async withFailurePolicy<T>(onFailure: 'roll-back' | undefined, body: () => Promise<T>): Promise<T> {
    const { onFailure: requested } = this.input;
    this.#onFailure = requested === 'ask' ? (onFailure ?? requested) : requested;
    try {
      return await body();
    } finally {
      this.#onFailure = requested;
    }
  }

  /** Runs a safety step. If it fails, the user may also answer `skip`, and the result is then `undefined`. */
  async skippable<T>(what: string, body: () => Promise<T>): Promise<T | undefined> {
    this.skipping = what;
    try {
      return await body();
    } catch (error) {
      if (isSkip(error)) return undefined;
      throw error;
    } finally {
      this.skipping = undefined;
    }
  }

  /** The failure that is ending the operation, if any. After it is set, no step starts and no question is asked. */
  get ending(): TemporalFailure | undefined {
    return this.#ending;
  }

  /** Marks the operation as ending with this failure, unless it already has one. Returns the failure that applies. */
  end(reason: TemporalFailure): TemporalFailure {
    this.#ending ??= reason;
    return this.#ending;
  }

  /** Runs steps after a failure or an abort, without questions. */
  async despiteEnding<T>(body: () => Promise<T>): Promise<T> {
    const ending = this.#ending;
    const onFailure = this.#onFailure;
    [this.#ending, this.#onFailure] = [undefined, 'keep'];
    try {
      return await body();
    } finally {
      [this.#ending, this.#onFailure] = [ending, onFailure];
    }
  }

  /** Waits while a repair passes the operation, and while it is paused and may stop here. Throws if it was aborted, or another step's failure is ending it. */
  async waitIfPaused(): Promise<void> {
    const { status } = this;
    if (this.stops.mustPause()) await condition(() => !status.paused || this.#ending !== undefined);
    if (this.afterRestore.isDue) await this.afterRestore.askMidway();
    while (this.repairs.isPassing && !this.#ending) await this.repairs.untilEnded();
    if (this.#ending) throw this.#ending;
  }

  /** Asks the user. The default answer applies at the deadline, or at once if a schedule started the operation. */
  ask(question: QuestionSpec, deadlineMs?: number): Promise<string> {
    return askUser(this, question, deadlineMs);
  }

  /** Runs tasks concurrently. The first one to throw cancels the others. */
  async runConcurrently(...tasks: readonly (() => Promise<unknown>)[]): Promise<void> {
    const scope = new CancellationScope();
    await scope.run(async () => {
      try {
        await Promise.all(tasks.map((task) => task()));
      } catch (error) {
        scope.cancel();
        throw error;
      }
    });
  }

  /**
   * Runs `body`, and applies the failure policy if it fails: by default the user chooses to retry, roll back or keep.
   * Failures of the `rethrown` types are left to the caller.
   */
  async askOnFailure<T>(
    step: string,
    body: (retries: number) => Promise<T>,
    ...rethrown: readonly FailureType[]
  ): Promise<T> {
    for (let retries = 0; ; retries++) {
      const isCuredByRepair = this.repairs.noteStart();
      try {
        const result = await body(retries);
        if (retries > 0) this.status.step(step, { state: 'done' });
        return result;
      } catch (error) {
        if (!(error instanceof TemporalFailure) || isCancellation(error) || isSkip(error)) throw error;
        const isCured = isCuredByRepair(error);
        if (isCured && (await isCured)) continue;
        if (rethrown.some((type) => type === failureType(error))) throw error;
        this.requireZoneLock();
        this.status.step(step, { state: 'failed', error: reasonOf(error) });
        for (const id of foreignResourceIds(error)) this.undos.exclude(id);
        // Failures are handled one at a time, because the decision about the first may end the operation.
        const decided = this.#lastDecision.then(() =>
          (this.#retried.get(error) ?? step) !== step
            ? undefined
            : handleStepFailure(this, step, error, retries),
        );
        this.#lastDecision = decided.catch(() => undefined);
        // The next step with this failure must find the answer at once, however long `waitForDecision` takes.
        void decided.then(
          () => this.#retried.set(error, step),
          () => undefined,
        );
        await (this.waitForDecision?.(decided) ?? decided);
      }
    }
  }
}
