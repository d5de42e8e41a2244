import { CancellationScope, condition, isCancellation, TemporalFailure } from '@temporalio/workflow';
import type { FailureType } from '../../domain/errors.ts';
import type { About } from '../../domain/lock/scope.ts';
import type { OperationInput, OperationRow } from '../../domain/operations/row.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { OperationStatus } from './status.ts';
import { failureType, foreignIds } from './failure-types.ts';
import { needsTurn } from './early-approval.ts';
import { ask, overcome, type Asked, type Asking } from './questions.ts';
import { Undos } from './undo-stack.ts';

/** Whether an operation goes on: it may be paused, asked about, or at its end. */
export class RunControl implements Asking {
  /** What holds for its kind, whoever starts it. */
  readonly row: OperationRow;
  readonly input: OperationInput & About;
  readonly status: OperationStatus;
  /** The frame's alone; operations say `keep` and `pastReturn`. */
  readonly undos = new Undos();
  #ending: TemporalFailure | undefined;
  #turn: Promise<void> = Promise.resolve();
  #onFailure: OperationInput['onFailure'];

  constructor(row: OperationRow, input: RunControl['input'], status: OperationStatus) {
    this.row = row;
    this.input = input;
    this.status = status;
    this.#onFailure = input.onFailure;
  }

  /** What becomes of a failed step. */
  get onFailure(): OperationInput['onFailure'] {
    return this.#onFailure;
  }

  /** Does a part of the work whose plan says what becomes of its failures, unless whoever started all of it has. */
  async deciding<T>(onFailure: 'roll-back' | undefined, body: () => Promise<T>): Promise<T> {
    const { onFailure: told } = this.input;
    this.#onFailure = told === 'ask' ? (onFailure ?? told) : told;
    try {
      return await body();
    } finally {
      this.#onFailure = told;
    }
  }

  /** Why the operation ends; from then on no step starts and nothing is asked. */
  get ending(): TemporalFailure | undefined {
    return this.#ending;
  }

  /** Ends the operation. Returns why it ends, which is what was said first. */
  end(reason: TemporalFailure): TemporalFailure {
    this.#ending ??= reason;
    return this.#ending;
  }

  /** Resolves when not paused; throws when aborted or when another step's failure ends the operation. */
  async gate(): Promise<void> {
    const { status } = this;
    if (status.paused) await condition(() => !status.paused || this.#ending !== undefined);
    if (this.#ending) throw this.#ending;
  }

  /** Asks a person; the default is taken at the deadline, and at once when nobody may be asked. */
  ask(question: Asked, deadlineMs?: number): Promise<string> {
    return ask(this, question, deadlineMs);
  }

  /** Does several things at the same time. Once one has failed for good the others are given up. */
  async together(...things: readonly (() => Promise<unknown>)[]): Promise<void> {
    const scope = new CancellationScope();
    await scope.run(async () => {
      try {
        await Promise.all(things.map((thing) => thing()));
      } catch (error) {
        scope.cancel();
        throw error;
      }
    });
  }

  /**
   * Runs `body` until it succeeds or a person or deadline decides otherwise. Failures of the types `passing` are thrown
   * at once: whoever called decides about them.
   */
  async orDecide<T>(
    step: string,
    body: (retries: number) => Promise<T>,
    ...passing: readonly FailureType[]
  ): Promise<T> {
    for (let retries = 0; ; retries++) {
      try {
        const result = await body(retries);
        if (retries > 0) this.status.step(step, { state: 'done' });
        return result;
      } catch (error) {
        if (!(error instanceof TemporalFailure) || isCancellation(error)) throw error;
        if (passing.some((type) => type === failureType(error))) throw error;
        needsTurn(this);
        this.status.step(step, { state: 'failed', error: reasonOf(error) });
        for (const id of foreignIds(error)) this.undos.leave(id);
        // One failure after the other: what is decided about the first may end the operation.
        const decided = this.#turn.then(() => overcome(this, step, error));
        this.#turn = decided.catch(() => undefined);
        await decided;
      }
    }
  }
}
