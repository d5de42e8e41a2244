/** Answers a roll's questions from `--answer` or the terminal. */
import { createInterface } from 'node:readline/promises';
import type { OperationQuestion } from '../../domain/explain.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { topicOfQuestion } from '../../domain/node-roll/record.ts';
import { canAsk } from '../terminal/confirm.ts';
import type { Output } from '../terminal/output.ts';

/** The value of `--answer`, and the topic of the question at which the roll has stopped. */
export interface GivenAnswer {
  readonly choice: string;
  readonly topic: string | undefined;
}

export interface QuestionSettings {
  readonly answer: GivenAnswer | undefined;
  /** If set, other users can answer in Slack, the Temporal UI or with `op decide`. */
  readonly hasControlPlane: boolean;
  readonly send: (question: string, choice: string) => Promise<unknown>;
}

export class RollQuestions {
  readonly #output: Output;
  readonly #settings: QuestionSettings;
  #answer: GivenAnswer | undefined;
  #open: { readonly id: string; readonly closed: AbortController } | undefined;

  constructor(output: Output, settings: QuestionSettings) {
    this.#output = output;
    this.#settings = settings;
    this.#answer = settings.answer;
  }

  /** Call it with each state of the operation. */
  update(question: OperationQuestion | undefined): void {
    if (question?.id === this.#open?.id) return;
    this.#open?.closed.abort();
    this.#open = question && { id: question.id, closed: new AbortController() };
    // Under an approval policy, the operation itself decides who may approve.
    if (question === undefined || question.choices.includes('approve')) return;
    const { signal } = this.#open!.closed;
    this.#choose(question, signal)
      .then((choice) => choice && this.#settings.send(question.id, choice))
      .catch((error: unknown) => {
        if (signal.aborted) return;
        this.#output.progress(`cannot answer: ${reasonOf(error)}`);
        this.#open = undefined;
      });
  }

  async #choose(
    { id, text, choices, default: fallback }: OperationQuestion,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const { hasControlPlane } = this.#settings;
    const given = this.#answer?.topic === topicOfQuestion(id) ? this.#answer?.choice : undefined;
    if (given !== undefined) this.#answer = undefined;
    if (!hasControlPlane) this.#output.progress(text);
    if (given !== undefined && choices.includes(given)) {
      this.#output.progress(`answering "${given}"`);
      return given;
    }
    if (canAsk(this.#output)) return prompt(choices, fallback, signal);
    if (hasControlPlane) return undefined;
    this.#output.progress(
      'There is no terminal to ask at. Run the command again at a terminal, or with --answer.',
    );
    return fallback;
  }
}

async function prompt(choices: readonly string[], fallback: string, signal: AbortSignal): Promise<string> {
  using terminal = createInterface({ input: process.stdin, output: process.stderr });
  try {
    for (;;) {
      const answer = (await terminal.question(`Type one of ${choices.join(', ')}: `, { signal })).trim();
      if (choices.includes(answer)) return answer;
    }
  } catch (error) {
    if (signal.aborted) throw error;
    // Ctrl-C or Ctrl-D.
    return fallback;
  }
}
