import { CancelledFailure, ensureApplicationFailure } from '@temporalio/common';
import protos from '@temporalio/proto';
import { MockActivityEnvironment } from '@temporalio/testing';
import { DefaultLogger } from '@temporalio/worker';
import { fromPayload, toFailure, toPayload } from './payloads.ts';
import { durationMs } from './sdk-internals.ts';

const { PendingActivityState, RetryState } = protos.temporal.api.enums.v1;
const { ActivityCancellationType } = protos.coresdk.workflow_commands;
const logger = new DefaultLogger('ERROR');

/**
 * A scheduled activity, with Temporal's rules for retries and cancellation. An attempt takes no simulated time, so only the
 * schedule-to-close timeout can expire.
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
      attempt: ++this.#attempt,
      scheduledTimestampMs: this.#scheduledAt,
      currentAttemptScheduledTimestampMs: this.#run.clock.now,
    };
    this.#environment = new MockActivityEnvironment(info, { logger });
    try {
      const result = await this.#environment.run(perform, ...(payloads ?? []).map(fromPayload));
      this.#close('activityTaskCompleted', { completed: { result: toPayload(result) } });
    } catch (error) {
      if (this.#isCancelRequested && error instanceof CancelledFailure)
        this.#close('activityTaskCanceled', this.#cancelled());
      else this.#retryOrFail(toFailure(ensureApplicationFailure(error)));
    } finally {
      this.#environment = undefined;
    }
  }

  #retryOrFail(cause): void {
    const failure = cause.applicationFailureInfo;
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
    if (!this.#run.activities.delete(this.#command.seq)) return;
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
