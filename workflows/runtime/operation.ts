import {
  ActivityCancellationType,
  CancellationScope,
  isCancellation,
  workflowInfo,
  type ActivityOptions,
} from '@temporalio/workflow';
import { MAX_DURATION_MS, MINUTE } from '../../domain/durations.ts';
import type { Fence, Lease } from '../../domain/lock/fence.ts';
import { operationIdOf } from '../../domain/operations/operation-id.ts';
import type { OperationWait } from '../../domain/explain.ts';
import type { OperationDefinition } from '../../domain/operations/definition.ts';
import type { Kind } from '../../domain/resources/index.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { OperationStatus } from './status.ts';
import {
  activityProxy,
  isMutatingWaitActivity,
  scheduleActivityByName,
  scheduleActivityWithLockLease,
  type MutationActivityProxy,
  type ReadActivityProxy,
  type WaitActivityProxy,
} from './activities.ts';
import { waitUntilMutationAllowed, assertPlanApproved } from './approval.ts';
import { RunControl } from './run-control.ts';
import { convertScheduleToCloseTimeout } from './failure-types.ts';
import type { FailedUndo, UndoGuard } from './questions.ts';
import {
  SHORT_ACTIVITY_OPTIONS,
  UNDO_ACTIVITY_OPTIONS,
  pollingOptions,
  STATE_WRITE_ACTIVITY_OPTIONS,
  SHORT_GIVE_UP_MS,
} from './retries.ts';
import { runUndos } from './undo.ts';

export interface OperationWaitOptions {
  /** What is waited for, as shown to the user: "builder i-0abc to power off". */
  readonly what: string;
  /** DNS records that the user has to add. */
  readonly toAdd?: OperationWait['toAdd'];
  /** Deadline of the wait (default: `operation.machineGiveUpMs`). */
  readonly giveUpMs?: number;
  /** Text that tells the user what happens at the deadline (default: that they are asked what to do). */
  readonly then?: string;
  /** After this long the operation's state becomes `blocked`, which notifies users (default: 5 minutes). */
  readonly progressMs?: number;
  /** Timeout of one attempt (default: 1 minute). */
  readonly attemptMs?: number;
  /** Run the activity on this zone's task queue (default: the `aws` queue). */
  readonly zone?: string;
  /** The activity's summary in the Temporal UI (default: "waiting for <what>"). */
  readonly summary?: string;
  /** An abort does not wait for the activity to end. Only for activities that change nothing. */
  readonly cancelsAtOnce?: true;
}

export interface NonCancellableOptions {
  readonly zone?: string | undefined;
  /** How long to retry (default: one day, but one hour on a zone's task queue, because its border might be down). */
  readonly giveUpMs?: number;
}

export interface RollbackOutcome {
  /** True if the created resources are kept instead of rolled back. */
  readonly kept: boolean;
  /** Steps whose undo was attempted. */
  readonly undone: readonly string[];
  /** Steps whose undo was attempted and failed. */
  readonly stuck: readonly string[];
}

interface ZoneLock {
  readonly fence: Fence | undefined;
  whileReleased(wait: () => Promise<void>): Promise<void>;
}

export type FailureCallback = (end: RollbackOutcome) => Promise<void>;

/** Arguments after an activity's input: its summary in the Temporal UI, and the zone to run it in (default: none). */
type CallArgs = [summary: string, zone?: string];

/**
 * The handle through which an operation's workflow calls activities, created by `runOperation`. For example:
 * `operation.read['service.look']({ service }, summary, zone)`. Steps that have an undo go through `applyPlan` instead.
 */
export class Operation<Checkpoint = unknown> extends RunControl {
  /** The operation id that resources are tagged with. It includes the first run id, because workflow ids are reused. */
  readonly id: string;
  readonly #lockOf: () => ZoneLock;
  readonly #failureCallbacks: FailureCallback[] = [];
  #endsZone = false;
  /** The state that the previous run passed on when it continued as new, if there was one. */
  checkpoint: Checkpoint | undefined;
  /** Tells the user how to reverse what a rollback leaves in place. It ends the message of a failure or an abort. */
  wayBack: string | undefined;
  /** A sentence about what a rollback cannot undo. It is appended to the message of every failure or abort. */
  leftInPlace: string | undefined;
  /** How long each step and each undo may take before the user is asked (default: see `retries.ts`). */
  stepGiveUpMs: number | undefined;
  /** How long to wait for a machine to join, and for each of its health checks. */
  machineGiveUpMs = 30 * MINUTE;
  /** Set once a scale-up or a repair has shared the lease. The rest of the plan may no longer fit the zone's machines. */
  mayHaveNewNodes = false;

  /** Runs a read-only activity, after waiting while the operation is paused. A failure triggers the failure policy. */
  readonly read: ReadActivityProxy<CallArgs> = activityProxy(this.#read.bind(this));

  /** Runs a mutating activity that has no undo, under the operation's lease. Throws if no plan has been approved. */
  readonly mutate: MutationActivityProxy<CallArgs> = activityProxy(this.#mutate.bind(this));

  /**
   * Runs a mutation that must happen despite a pause, an abort or a failure, such as recording a created resource.
   * A failure is thrown without asking the user, unless that would leave a replacement unfinished.
   */
  readonly mutateNonCancellable: MutationActivityProxy<[summary: string, options?: NonCancellableOptions]> =
    activityProxy(this.#mutateNonCancellable.bind(this));

  /** Retries an activity until the condition that it checks holds. A timeout triggers the operation's failure policy. */
  readonly waitFor: WaitActivityProxy<[options: OperationWaitOptions]> = activityProxy(
    this.#waitFor.bind(this),
  );

  /** Like `waitFor`, but throws instead of asking the user: `GaveUp` at the deadline, any other failure as it is. */
  readonly waitOrThrow: WaitActivityProxy<[options: OperationWaitOptions]> = activityProxy(
    this.#waitOrThrow.bind(this),
  );

  constructor(
    row: OperationDefinition,
    input: RunControl['input'],
    status: OperationStatus,
    lockOf: () => ZoneLock,
  ) {
    super(row, input, status);
    const { workflowId, firstExecutionRunId } = workflowInfo();
    this.id = operationIdOf(workflowId, firstExecutionRunId);
    this.#lockOf = lockOf;
  }

  /** The fencing token of the zone lock. `undefined` if the operation holds no lock. */
  get fence(): Fence | undefined {
    return this.#lockOf().fence;
  }
  /** The lease that the runtime passes to every mutation and resource handler. */
  get lease(): Lease {
    return this.fence ?? this.leaseWithoutLock;
  }
  /** Valid until the operation has a record. The runs of a Temporal cron schedule share one id, so theirs names none. */
  get leaseWithoutLock(): Lease {
    const { cronSchedule, workflowId } = workflowInfo();
    return { none: cronSchedule ? workflowId : this.id };
  }
  /** True once something is committed, so that a rollback would no longer undo everything. */
  get hasCommitted(): boolean {
    return this.undos.stays.length > 0;
  }
  get endsZone(): boolean {
    return this.#endsZone;
  }
  get failureCallbacks(): readonly FailureCallback[] {
    return this.#failureCallbacks;
  }

  /** Runs `body` with another limit for each wait for a machine. */
  async withMachineGiveUp<T>(giveUpMs: number, body: () => Promise<T>): Promise<T> {
    const usual = this.machineGiveUpMs;
    this.machineGiveUpMs = giveUpMs;
    try {
      return await body();
    } finally {
      this.machineGiveUpMs = usual;
    }
  }

  /** Lets other operations have the zone lock while `wait` runs. Nothing may be left to undo. */
  withoutLock(wait: () => Promise<void>): Promise<void> {
    return this.#lockOf().whileReleased(wait);
  }

  /** Declares that the zone no longer exists after this operation, so that its lock manager can end. */
  markZoneEnded(): void {
    this.#endsZone = true;
  }

  /** Registers a callback that runs after a failure and its rollback, for example to update the manifest. */
  afterFailure(callback: FailureCallback): void {
    this.#failureCallbacks.push(callback);
  }

  get #shortOptions(): ActivityOptions {
    const scheduleToCloseTimeout = Math.min(SHORT_GIVE_UP_MS, this.stepGiveUpMs ?? Infinity);
    return { ...SHORT_ACTIVITY_OPTIONS, scheduleToCloseTimeout };
  }

  // The methods below are untyped because they are called only through the typed activity proxies above.

  async #read(name: string, input: unknown, summary: string, zone?: string): Promise<unknown> {
    await this.waitIfPaused();
    const read = () => scheduleActivityByName(name, input, { ...this.#shortOptions, summary }, zone);
    return this.askOnFailure(summary, read, 'MachineFailed');
  }

  async #mutate(name: string, input: unknown, summary: string, zone?: string): Promise<unknown> {
    await waitUntilMutationAllowed(this);
    const mutate = () =>
      scheduleActivityWithLockLease(name, input, this, { ...this.#shortOptions, summary }, zone);
    return this.askOnFailure(summary, mutate, 'MachineFailed');
  }

  async #mutateNonCancellable(
    name: string,
    input: unknown,
    summary: string,
    { zone, giveUpMs }: NonCancellableOptions = {},
  ): Promise<unknown> {
    assertPlanApproved(this);
    const defaults = zone === undefined ? STATE_WRITE_ACTIVITY_OPTIONS : UNDO_ACTIVITY_OPTIONS;
    const options = giveUpMs === undefined ? defaults : { ...defaults, scheduleToCloseTimeout: giveUpMs };
    const mutate = () =>
      CancellationScope.nonCancellable(() =>
        scheduleActivityWithLockLease(name, input, this, { ...options, summary }, zone),
      );
    return this.stops.isMidReplacement ? this.askOnFailure(summary, mutate) : mutate();
  }

  async #waitFor(name: string, input: unknown, options: OperationWaitOptions): Promise<unknown> {
    await this.#beforeWait(name);
    return this.askOnFailure(options.what, () => this.#waitOrThrow(name, input, options), 'MachineFailed');
  }

  async #waitOrThrow(name: string, input: unknown, options: OperationWaitOptions): Promise<unknown> {
    await this.#beforeWait(name);
    const { what, then, toAdd, attemptMs, zone } = options;
    const isCuredByRepair = this.repairs.noteStart();
    const { summary = `waiting for ${what}` } = options;
    const giveUpMs = Math.min(options.giveUpMs ?? this.machineGiveUpMs, MAX_DURATION_MS);
    const { progressMs = giveUpMs > 5 * MINUTE ? 5 * MINUTE : undefined } = options;
    const until = new Date(Date.now() + giveUpMs).toISOString();
    const note = {
      what,
      until,
      then:
        then ??
        (this.onFailure === 'ask' ? 'you are asked what to do, or the default applies' : 'the step fails'),
      progressMs,
      ...(toAdd === undefined ? {} : { toAdd }),
    };
    const activityOptions = {
      ...pollingOptions(giveUpMs, attemptMs),
      summary,
      ...(options.cancelsAtOnce && { cancellationType: ActivityCancellationType.TRY_CANCEL }),
    };
    try {
      return await this.status.whileWaiting(note, () =>
        isMutatingWaitActivity(name)
          ? scheduleActivityWithLockLease(name, input, this, activityOptions, zone)
          : scheduleActivityByName(name, input, activityOptions, zone),
      );
    } catch (error) {
      const failure = convertScheduleToCloseTimeout(giveUpMs, what, error);
      const isCured = isCuredByRepair(failure);
      if (isCured && (await isCured)) return this.#waitOrThrow(name, input, options);
      throw failure;
    }
  }

  #beforeWait(name: string): Promise<void> {
    return isMutatingWaitActivity(name) ? waitUntilMutationAllowed(this) : this.waitIfPaused();
  }

  /** Runs `body` and shows it as a step in the operation's progress. */
  async asStep<T>(step: string, body: () => Promise<T>, summary = step): Promise<T> {
    this.status.step(step, { state: 'running', summary });
    try {
      const result = await body();
      this.status.step(step, { state: 'done' });
      return result;
    } catch (error) {
      this.status.step(step, { state: 'failed', error: isCancellation(error) ? 'Aborted' : reasonOf(error) });
      throw error;
    }
  }

  /**
   * Commits the resources created so far, or only those of `kind`: a later rollback leaves them in place.
   *
   * @param what what is committed, as shown to the user
   */
  commit(what: string, kind?: Kind): void {
    this.undos.commit(what, kind);
  }

  /**
   * Declares that a rollback could remove the last thing that works. Until the next commit, a rollback first runs `check`.
   * If that objects, the user is asked, and everything is kept by default.
   */
  guardRollback(check: UndoGuard): void {
    this.undos.guardSteps(check);
  }

  /** Like `guardRollback`, for each undo of a child operation. `check` says what is wrong with the zone that it returns to. */
  guardRollbackOfChildren(check: UndoGuard): void {
    this.undos.guardChildren(check);
  }

  /** Undoes the steps that created one kind of resource. Their undos stay registered, so a rollback retries them. */
  undoNow(kind: Kind): Promise<readonly FailedUndo[]> {
    return runUndos(
      this.undos.entries.filter((entry) => entry.kind === kind),
      this,
    );
  }

  /** Like `undoNow`, for the given steps and within a time limit. */
  undoStepsNow(
    steps: readonly { readonly step: string }[],
    giveUpMs: number,
  ): Promise<readonly FailedUndo[]> {
    const entries = this.undos.entries.filter(({ input }) =>
      steps.some(({ step }) => step === input.owner.step),
    );
    return runUndos(entries, this, { ...UNDO_ACTIVITY_OPTIONS, scheduleToCloseTimeout: giveUpMs });
  }

  /**
   * Passes a commit point: commits everything so far, and runs `body`, which an abort and a pause wait for. Steps after
   * `body` can be undone again.
   *
   * @param what shown to the user as the reason for delaying an abort, and as what is committed
   */
  passCommitPoint<T>(what: string, body: () => Promise<T>): Promise<T> {
    return this.stops.passCommitPoint(what, body);
  }
}
