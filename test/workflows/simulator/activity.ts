import { CancelledFailure, ensureApplicationFailure, TimeoutFailure } from '@temporalio/common';
import protos from '@temporalio/proto';
import { MockActivityEnvironment } from '@temporalio/testing';
import { DefaultLogger } from '@temporalio/worker';
import { fromPayload, toFailure, toPayload } from './payloads.ts';
import { durationMs } from './sdk-internals.ts';

const { PendingActivityState, RetryState } = protos.temporal.api.enums.v1;
const { ActivityCancellationType } = protos.coresdk.workflow_commands;
const logger = new DefaultLogger('ERROR');

/**
 * An activity throws this to let simulated time pass. It is called again after `ms`, or at `Simulator.wake`, unless a timeout
 * expires first.
 */
export class Unanswered extends Error {
  readonly ms: number;
  /** False while no worker polls the task queue. */
  readonly isStarted: boolean;

  constructor({ ms = Infinity, isStarted = true } = {}) {
    super('unanswered');
    this.ms = ms;
    this.isStarted = isStarted;
  }
}

/**
 * A scheduled activity, with Temporal's rules for retries and cancellation. Unless it throws `Unanswered`, an attempt takes no
 * simulated time, so only the schedule-to-close timeout can expire.
 */
export class Activity {
  readonly #run;
  readonly #command;
  readonly #scheduledAt: number;
  #attempt = 0;
  /** Present during an attempt. */
  #environment: MockActivityEnvironment | undefined;
  #isCancelRequested = false;
  #isResolved = false;
  #heartbeatDetails;
  /** Present while the attempt is unanswered. */
  #waiting: { scheduledAt: number; startedAt?: number; stop: () => boolean } | undefined;

  constructor(run, command) {
    this.#run = run;
    this.#command = command;
    this.#scheduledAt = run.clock.now;
    this.#schedule();
  }

  /** Its entry in the description of the workflow. */
  describe() {
    const state = this.#isCancelRequested ? 'CANCEL_REQUESTED' : this.#environment ? 'STARTED' : 'SCHEDULED';
    return {
      activityId: this.#command.activityId,
      activityType: { name: this.#command.activityType },
      state: PendingActivityState[`PENDING_ACTIVITY_STATE_${state}`],
    };
  }

  cancel(): void {
    const { cancellationType } = this.#command;
    if (cancellationType !== ActivityCancellationType.WAIT_CANCELLATION_COMPLETED)
      this.#resolve(this.#cancelled());
    if (cancellationType === ActivityCancellationType.ABANDON) return;
    this.#isCancelRequested = true;
    this.#run.record('activityTaskCancelRequested');
    if (this.#environment) this.#environment.cancel();
    else this.#close('activityTaskCanceled', this.#cancelled());
  }

  wake(): void {
    if (this.#waiting?.stop()) this.#waiting.stop = this.#run.clock.after(0, () => this.#schedule());
  }

  #schedule(): void {
    void this.#run.clock.run(async () => {
      if (this.#run.activities.has(this.#command.seq)) await this.#runAttempt();
    });
  }

  async #runAttempt(): Promise<void> {
    const { activityId, activityType, taskQueue, arguments: payloads } = this.#command;
    const { workflowId, runId, workflowType } = this.#run.info;
    const perform = this.#run.simulator.findActivity(taskQueue, activityType);
    const info = {
      activityId,
      activityType,
      taskQueue,
      workflowType,
      workflowExecution: { workflowId, runId },
      attempt: this.#waiting ? this.#attempt : ++this.#attempt,
      heartbeatDetails: this.#heartbeatDetails,
      scheduledTimestampMs: this.#scheduledAt,
      currentAttemptScheduledTimestampMs: this.#run.clock.now,
    };
    this.#environment = new MockActivityEnvironment(info, { logger });
    this.#environment.on('heartbeat', (details) => (this.#heartbeatDetails = details));
    try {
      const result = await this.#environment.run(perform, ...(payloads ?? []).map(fromPayload));
      this.#close('activityTaskCompleted', { completed: { result: toPayload(result) } });
    } catch (error) {
      if (this.#isCancelRequested && (error instanceof CancelledFailure || error instanceof Unanswered))
        this.#close('activityTaskCanceled', this.#cancelled());
      else if (error instanceof Unanswered) this.#wait(error);
      else this.#retryOrFail(toFailure(ensureApplicationFailure(error)));
    } finally {
      this.#environment = undefined;
    }
  }

  #wait({ ms, isStarted }: Unanswered): void {
    const { clock } = this.#run;
    const { scheduledAt = clock.now, startedAt = isStarted ? clock.now : undefined } = this.#waiting ?? {};
    const limit = (name: string): number => durationMs(this.#command[`${name}Timeout`]) || Infinity;
    const [[at, type]] = [
      [clock.now + ms],
      [this.#scheduledAt + limit('scheduleToClose'), 'SCHEDULE_TO_CLOSE'],
      startedAt === undefined
        ? [scheduledAt + limit('scheduleToStart'), 'SCHEDULE_TO_START']
        : [startedAt + limit('startToClose'), 'START_TO_CLOSE'],
    ].toSorted(([a], [b]) => (a === b ? 0 : a - b));
    const timeOut = () => {
      const cause = toFailure(new TimeoutFailure(`activity ${type} timeout`, undefined, type));
      if (type === 'START_TO_CLOSE') this.#retryOrFail(cause);
      else
        this.#close('activityTaskTimedOut', {
          failed: this.#failure('Activity task timed out', cause, 'TIMEOUT'),
        });
    };
    const stop = clock.after(Math.min(at - clock.now, 2 ** 40), () => (type ? timeOut() : this.#schedule()));
    this.#waiting = { scheduledAt, startedAt, stop };
  }

  #retryOrFail(cause): void {
    this.#waiting = undefined;
    const failure = cause.applicationFailureInfo ?? {};
    const delayMs = durationMs(failure.nextRetryDelay) || this.#backoffMs();
    const retryState = this.#whyNotRetried(failure, delayMs);
    if (retryState === undefined) this.#run.clock.after(delayMs, () => this.#schedule());
    else
      this.#close('activityTaskFailed', { failed: this.#failure('Activity task failed', cause, retryState) });
  }

  #backoffMs(): number {
    const { initialInterval, backoffCoefficient, maximumInterval } = this.#command.retryPolicy ?? {};
    const firstMs = durationMs(initialInterval) || 1_000;
    const longestMs = durationMs(maximumInterval) || 100 * firstMs;
    return Math.min(Math.round(firstMs * (backoffCoefficient || 2) ** (this.#attempt - 1)), longestMs);
  }

  #whyNotRetried({ type, nonRetryable }, delayMs: number): string | undefined {
    const { nonRetryableErrorTypes, maximumAttempts } = this.#command.retryPolicy ?? {};
    const deadline = this.#scheduledAt + (durationMs(this.#command.scheduleToCloseTimeout) || Infinity);
    if (this.#isCancelRequested) return 'CANCEL_REQUESTED';
    if (nonRetryable || nonRetryableErrorTypes?.includes(type)) return 'NON_RETRYABLE_FAILURE';
    if (this.#attempt >= (maximumAttempts || Infinity)) return 'MAXIMUM_ATTEMPTS_REACHED';
    return this.#run.clock.now + delayMs >= deadline ? 'TIMEOUT' : undefined;
  }

  #cancelled() {
    const cause = toFailure(new CancelledFailure('CANCELLED'));
    return { cancelled: this.#failure('Activity cancelled', cause, 'CANCEL_REQUESTED') };
  }

  #failure(message: string, cause, state: string) {
    const { activityId, activityType: name } = this.#command;
    const activityFailureInfo = {
      activityId,
      activityType: { name },
      retryState: RetryState[`RETRY_STATE_${state}`],
    };
    return { failure: { message, cause, activityFailureInfo } };
  }

  #close(event: string, result): void {
    this.#waiting?.stop();
    if (!this.#run.activities.delete(this.#command.seq)) return;
    if (result.failed && this.#isResolved && !this.#isCancelRequested)
      throw new Error(`The SDK cannot go on after the abandoned ${this.#command.activityType} has failed`);
    if (this.#environment) this.#run.record('activityTaskStarted');
    this.#run.record(event, result.completed ?? result.failed);
    this.#resolve(result);
  }

  /** A workflow that does not wait for a cancellation gets its result before the activity closes. */
  #resolve(result): void {
    if (!this.#isResolved) this.#run.deliver({ resolveActivity: { seq: this.#command.seq, result } });
    this.#isResolved = true;
  }
}
