import { CancellationScope, condition, workflowInfo } from '@temporalio/workflow';
import type { Decision, Explanation, Past, Progress, Question, StepView } from '../../domain/explain.ts';
import type { OperationInput } from '../../domain/operations/row.ts';
import { headlineOf, stateOf, youCan, type Phase, type Situation } from './headline.ts';
import { Publication } from './publication.ts';
import { StepLog } from './step-log.ts';
import { Waits } from './waits.ts';

const now = (): string => new Date().toISOString();

/** What an operation can say about itself at any moment, and what was said to it. */
export class Account {
  readonly #input: OperationInput & { readonly zone?: string | undefined };
  readonly #startedAt: string;
  readonly #steps = new StepLog();
  readonly #waits = new Waits(() => this.#publish());
  readonly #publication = new Publication();
  readonly #decisions: Decision[] = [];
  #phase: Phase = 'running';
  #undoing = '';
  #paused: Explanation['paused'];
  #question: Question | undefined;
  #questions = 0;
  #noReturn: string | undefined;
  #isStale = false;

  constructor(input: OperationInput & { readonly zone?: string | undefined }) {
    this.#input = input;
    this.#startedAt = input.earlier?.startedAt ?? now();
    this.#publication.announce(this.#identity());
    void CancellationScope.nonCancellable(() => this.#publishChanges());
  }

  get phase(): Phase {
    return this.#phase;
  }
  get paused(): Explanation['paused'] {
    return this.#paused;
  }
  get question(): Question | undefined {
    return this.#question;
  }
  get decisions(): readonly Decision[] {
    return this.#decisions;
  }
  /** Why there is no way back; absent as long as an abort undoes everything. */
  get noReturn(): string | undefined {
    return this.#noReturn;
  }

  readonly step = (step: string, change: Partial<StepView> & Pick<StepView, 'state'>): void =>
    this.#steps.note(step, change);
  readonly sumUp: StepLog['sumUp'] = (summary) => this.#steps.sumUp(summary);
  readonly during: Waits['during'] = (wait, body) => this.#waits.during(wait, body);
  readonly expecting: Waits['expecting'] = (progressMs, what, body) =>
    this.#waits.expecting(progressMs, what, body);

  pause(paused: NonNullable<Explanation['paused']>): void {
    this.#paused = paused;
    this.#publish();
  }

  resume(): void {
    this.#paused = undefined;
    this.#publish();
  }

  /** From now on an abort is refused for this reason; without one it is taken again. */
  pastReturn(reason: string | undefined): void {
    this.#noReturn = reason;
    this.#publish();
  }

  /** Opens a question; there is one at a time. */
  open(question: Question): void {
    this.#question = question;
    this.#publish();
  }

  /** Closes a question, whether or not somebody has answered it. */
  close(question: Question): void {
    if (this.#question === question) this.#question = undefined;
    this.#publish();
  }

  /** Notes who has decided what. A second answer finds no question, also one that arrives together with the first. */
  decided({
    actorName,
    ...decision
  }: Omit<Decision, 'at' | 'actorName'> & { actorName: string | undefined }) {
    this.#decisions.push({ ...decision, ...(actorName === undefined ? {} : { actorName }), at: now() });
    if (this.#question?.id === decision.question) this.#question = undefined;
  }

  /** Id of the next question about a failure: never used twice, so that a late answer meets no later question. */
  nextQuestionId(): string {
    return `failure-${++this.#questions}`;
  }

  get past(): Past {
    return { steps: this.#steps.views, decisions: this.#decisions, questions: this.#questions };
  }

  /** Goes on with the account of an earlier run; what was said to this one already comes after it. */
  recall({ steps, decisions, questions }: Past): void {
    this.#steps.recall(steps);
    this.#decisions.unshift(...decisions);
    this.#questions = questions;
    this.#publish();
  }

  /** From now on it only undoes; `headline` says what. */
  undoing(headline: string): void {
    this.#phase = 'undoing';
    this.#undoing = headline;
    this.#paused = undefined;
    this.#publish();
  }

  end(phase: 'done' | 'failed' | 'aborted'): void {
    this.#phase = phase;
    this.#publish();
  }

  explain(): Explanation {
    const situation = this.#situation();
    const { waits, question, paused, noReturn } = situation;
    return {
      ...this.#identity(),
      startedAt: this.#startedAt,
      state: stateOf(situation),
      headline: headlineOf(situation),
      waits,
      ...(question ? { question } : {}),
      ...(paused ? { paused } : {}),
      ...(noReturn === undefined ? {} : { noReturn }),
      youCan: youCan(situation),
      decisions: this.#decisions,
    };
  }

  progress(): Progress {
    return { state: stateOf(this.#situation()), startedAt: this.#startedAt, steps: this.#steps.views };
  }

  #situation(): Situation {
    return {
      phase: this.#phase,
      undoing: this.#undoing,
      waits: this.#waits.open,
      isLate: this.#waits.areLate,
      question: this.#question,
      paused: this.#paused,
      noReturn: this.#noReturn,
    };
  }

  #identity() {
    const { workflowId: operation, workflowType: type } = workflowInfo();
    const { actor, actorName, reason, zone } = this.#input;
    return {
      ...{ operation, type, actor, reason },
      ...(actorName === undefined ? {} : { actorName }),
      ...(zone === undefined ? {} : { zone }),
    };
  }

  #publish(): void {
    this.#isStale = true;
  }

  /** A change is written once all that happens at the same moment has happened: a wait that follows another is one. */
  async #publishChanges(): Promise<void> {
    for (;;) {
      this.#publication.write(this.explain());
      this.#isStale = false;
      await condition(() => this.#isStale);
    }
  }
}
