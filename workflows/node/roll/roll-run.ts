/** How a roll waits, and what it asks when a wait runs out. */
import { ApplicationFailure } from '@temporalio/workflow';
import { MINUTE } from '../../../domain/durations.ts';
import { reasonOf, truncateMiddle } from '../../../domain/failures/failure.ts';
import { questionIdOf } from '../../../domain/node-roll/record.ts';
import type { InputOf } from '../../../domain/operations.ts';
import { nodeRollId } from '../../../domain/operations/node-roll.ts';
import { failureType } from '../../runtime/failure-types.ts';
import type { Operation, OperationWaitOptions } from '../../runtime/operation.ts';

/** The meaning of each choice in a question, apart from `abort`. */
type Choices<Choice extends string> = Readonly<Record<Choice, string>>;

/** Long enough for a probe's two pods, and for the slowest check. */
const ATTEMPT_MS = 2 * MINUTE;

export class RollRun {
  readonly operation: Operation<object>;
  readonly input: InputOf<'NodeRoll'>;
  /** Names the task queue of the user's process. */
  readonly zone: string;

  constructor(operation: Operation<object>, input: InputOf<'NodeRoll'>) {
    this.operation = operation;
    this.input = input;
    this.zone = nodeRollId(input.cluster);
  }

  /** Without an answer, the roll is aborted. */
  async ask<Choice extends string>(
    topic: string,
    because: string,
    choices: Choices<Choice>,
  ): Promise<Choice> {
    const { operation } = this;
    const meanings = Object.entries<string>(choices).map(([choice, meaning]) => `"${choice}" ${meaning}`);
    const choice = await operation.ask({
      id: questionIdOf(operation.status.nextQuestionId(), topic),
      text: `${truncateMiddle(because, 900).replace(/\.$/, '')}. ${meanings.join('; ')}.`,
      choices: [...Object.keys(choices), 'abort'],
      default: 'abort',
    });
    // Not `Declined`, whose exit code says that nothing has changed.
    if (choice === 'abort') throw ApplicationFailure.nonRetryable(because, 'GaveUp');
    return choice as Choice;
  }

  /** Returns the result of the wait, or what the user has chosen instead of waiting longer. */
  async waitOrAsk<Result, Choice extends string>(
    what: string,
    wait: (options: OperationWaitOptions) => Promise<Result>,
    choices: Choices<Choice>,
    giveUpMs = this.input.timeoutMs,
  ): Promise<{ readonly result: Result } | Choice> {
    const options = {
      what,
      giveUpMs,
      zone: this.zone,
      attemptMs: ATTEMPT_MS,
      then: 'you are asked what to do',
    };
    for (;;) {
      try {
        return { result: await this.operation.askOnFailure(what, () => wait(options), 'GaveUp') };
      } catch (error) {
        if (failureType(error) !== 'GaveUp' || this.operation.ending) throw error;
        const choice = await this.ask<Choice | 'wait'>(what, reasonOf(error).split('\n')[0] ?? '', {
          wait: 'waits again',
          ...choices,
        });
        if (choice !== 'wait') return choice as Choice;
      }
    }
  }

  /** Waits for the probe of a node, for a shorter time than for the node itself. */
  probe<Choice extends string>(node: string, what: string, choices: Choices<Choice>): Promise<unknown> {
    const wait = (options: OperationWaitOptions) =>
      this.operation.waitOrThrow['roll.probe']({ node }, options);
    return this.waitOrAsk(what, wait, choices, Math.min(this.input.timeoutMs, 5 * MINUTE));
  }

  /** From here on, a failure must not say that everything was undone. */
  commitChanges(): void {
    if (!this.operation.hasCommitted) this.operation.commit('the roll has drained or changed nodes');
  }

  passOver(what: string, isBaseline = false): Promise<void> {
    return this.operation.mutate['roll.passOver']({ what, isBaseline }, 'recording the answer', this.zone);
  }

  leaveOut(node: string, as: 'gone' | 'skipped'): Promise<void> {
    return this.operation.mutate['roll.leaveOut']({ node, as }, `leaving ${node} out`, this.zone);
  }
}
