/**
 * Where an operation may stop. By default that is between any two steps: a pause waits there, and an abort, a preemption
 * or a failure rolls back from there. A workflow declares the exceptions with the methods of `StopPoints`.
 */
import { CancellationScope, CancelledFailure, type TemporalFailure } from '@temporalio/workflow';
import type { OperationStatus } from './status.ts';

/** How often a failed step of an unfinished replacement is retried without an answer. */
const DEFAULT_RETRIES = 2;

interface StoppableOperation {
  readonly status: OperationStatus;
  readonly undos: { readonly entries: readonly unknown[]; commit(what: string): void };
  readonly repairs: { machineInHand: string | undefined };
  waitIfPaused(): Promise<void>;
  end(reason: TemporalFailure): TemporalFailure;
}

export class StopPoints {
  readonly #operation: StoppableOperation;
  #isAtCommitPoint = false;
  #isReplacing = false;
  #isAbortDeferred = false;
  /** Set if a watch repairs what a failure leaves behind. A retry would then only keep the zone lock for longer. */
  isRetriedByWatch = false;

  constructor(operation: StoppableOperation) {
    this.#operation = operation;
  }

  /** True from the start of a commit point until its steps have succeeded. A failure then cannot be rolled back. */
  get isAtCommitPoint(): boolean {
    return this.#isAtCommitPoint;
  }

  /** True if a replacement has deleted the old resource, and the new one does not work yet. */
  get isMidReplacement(): boolean {
    return this.#isReplacing && this.#operation.status.noReturn !== undefined;
  }

  /** True while an abort waits for the next safe state. Questions get their default answer meanwhile. */
  get isAbortDeferred(): boolean {
    return this.#isAbortDeferred && this.#operation.status.noReturn !== undefined;
  }

  /** True if the operation is paused and may stop here. */
  mustPause(): boolean {
    const { paused, whyPauseWaits } = this.#operation.status;
    return paused !== undefined && whyPauseWaits === undefined;
  }

  /** True if the default answer to a failure is `retry`, after the step has been retried `retries` times. */
  retriesByDefault(retries: number): boolean {
    // The user who aborted, or urgent work, may be waiting to repair what makes the step fail.
    return (
      this.isMidReplacement &&
      !this.isRetriedByWatch &&
      retries < (this.#isAbortDeferred ? 1 : DEFAULT_RETRIES)
    );
  }

  /** Applies an abort, a cancellation or a preemption: at once, or when the next safe state is reached. */
  abort(): 'now' | 'deferred' {
    const { status } = this.#operation;
    if (status.noReturn === undefined) {
      this.#operation.end(new CancelledFailure('Aborted'));
      return 'now';
    }
    this.#isAbortDeferred = true;
    const { question, decisions } = status;
    const { actor = 'Temporal' } = decisions.findLast((one) => one.question === 'abort') ?? {};
    if (question)
      status.decided({ question: question.id, choice: question.default, actor, reason: 'aborted' });
    return 'deferred';
  }

  /** See `Operation.passCommitPoint`. */
  async passCommitPoint<T>(what: string, body: () => Promise<T>): Promise<T> {
    const { status, undos } = this.#operation;
    await this.#operation.waitIfPaused();
    undos.commit(what);
    status.setCommitPointReason(what);
    this.#isAtCommitPoint = true;
    const result = await CancellationScope.nonCancellable(body);
    this.#isAtCommitPoint = false;
    if (!this.#isReplacing) this.#reachSafeState();
    return result;
  }

  /**
   * Runs a replacement that deletes the old resource before the new one works. It may stop until its first commit point,
   * and then not before `body` has ended: an abort, a preemption and a pause wait, and a failed step is retried by default.
   *
   * @param done what is committed at the end, as shown to the user: "border-0 has a new machine"
   */
  async replaceWithoutStop<T>(done: string, body: () => Promise<T>): Promise<T> {
    if (this.#isReplacing) return body();
    const { status, undos } = this.#operation;
    const { cancelRequested } = CancellationScope.current();
    this.#isReplacing = true;
    try {
      const result = await CancellationScope.nonCancellable(() => {
        const scope = new CancellationScope();
        cancelRequested.catch(() => {
          if (status.noReturn === undefined) scope.cancel();
        });
        return scope.run(body);
      });
      if (undos.entries.length > 0) undos.commit(done);
      this.#reachSafeState();
      return result;
    } finally {
      this.#isReplacing = false;
      this.#operation.repairs.machineInHand = undefined;
    }
  }

  /**
   * Runs steps between which the zone or a service does not work fully. A pause waits until `body` has ended. An abort
   * does not, because the rollback restores what worked.
   *
   * @param why shown to a user who pauses meanwhile: "the old directors are stopped"
   */
  async withoutPause<T>(why: string, body: () => Promise<T>): Promise<T> {
    const { status } = this.#operation;
    await this.#operation.waitIfPaused();
    status.setWhyPauseWaits(why);
    try {
      return await body();
    } finally {
      status.setWhyPauseWaits(undefined);
    }
  }

  #reachSafeState(): void {
    this.#operation.status.setCommitPointReason(undefined);
    if (CancellationScope.current().consideredCancelled) this.#operation.end(new CancelledFailure('Aborted'));
  }
}
