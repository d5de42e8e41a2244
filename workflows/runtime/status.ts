/** An operation's status: its phase, steps, waits, open question and decisions, and how they are published. */
import {
  CancellationScope,
  condition,
  isCancellation,
  setCurrentDetails,
  sleep,
  upsertMemo,
  upsertSearchAttributes,
  workflowInfo,
} from '@temporalio/workflow';
import type { OperationActors } from '../../domain/approvals/actors.ts';
import { MAX_DURATION_MS } from '../../domain/durations.ts';
import {
  memoFingerprint,
  formatPausedBy,
  type AnsweredQuestion,
  type Explanation,
  type ContinueAsNewStatus,
  type OperationProgress,
  type OperationQuestion,
  type RefusedSignal,
  type StepView,
  type OperationWait,
} from '../../domain/explain.ts';
import { truncateMiddle } from '../../domain/failures/failure.ts';
import { truncate } from '../../domain/text/truncate.ts';
import { markdownSummary } from '../../domain/text/markdown.ts';
import { currentDetailsMarkdown } from '../../domain/operations/current-details.ts';
import type { OperationInput } from '../../domain/operations/definition.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { hasEnded, type OperationState } from '../../domain/operations/states.ts';
import { FIRST_RUN_MEMO } from '../../domain/operations/operation-id.ts';
import type { ObservedCause } from '../../domain/operations/cause.ts';
import { CauseWatch } from './cause-watch.ts';

/**
 * Publishes the status where it can be read even if no worker is running: memo and search attributes.
 * Each write adds history events, so only changes are written.
 */
class StatusPublisher {
  #text = '';
  #state: OperationState | undefined;

  /** Sets the search attributes that never change. */
  announce({ type, actor, zone }: Pick<Explanation, 'type' | 'actor' | 'zone'>): void {
    upsertSearchAttributes({
      [SEARCH_ATTRIBUTES.operation]: [type],
      [SEARCH_ATTRIBUTES.actor]: [actor],
      ...(zone === undefined ? {} : { [SEARCH_ATTRIBUTES.zone]: [zone] }),
    });
  }

  write(explanation: Explanation): void {
    const { verified, approvedBy } = explanation;
    const text = memoFingerprint(explanation) + JSON.stringify({ verified, approvedBy });
    if (text === this.#text) return;
    const once = this.#text === '' && { [FIRST_RUN_MEMO]: workflowInfo().firstExecutionRunId };
    this.#text = text;
    upsertMemo({ explain: explanation, ...once });
    if (explanation.state === this.#state) return;
    this.#state = explanation.state;
    upsertSearchAttributes({ [SEARCH_ATTRIBUTES.state]: [explanation.state] });
  }
}

const MAX_REFUSED_SIGNALS = 3;

const now = (): string => new Date().toISOString();
/** The state of each step, as shown in the operation's progress. */
class StepLog {
  readonly #steps = new Map<string, StepView>();

  get views(): readonly StepView[] {
    return [...this.#steps.values()];
  }

  recall(steps: readonly StepView[]): void {
    for (const view of steps) this.#steps.set(view.step, view);
  }

  /** Replaces all steps with a single finished one. */
  sumUp(summary: string): void {
    const { startedAt = now() } = this.views[0] ?? {};
    this.#steps.clear();
    this.note('so far', { state: 'done', summary, startedAt });
  }

  note(step: string, change: Partial<StepView> & Pick<StepView, 'state'>): void {
    const known: StepView = this.#steps.get(step) ?? { step, summary: step, state: 'waiting' };
    // A step that runs again loses the error and end time of its previous attempt.
    const { endedAt: _endedAt, error: _error, ...fresh } = known;
    const before: Partial<StepView> = change.state === 'running' || change.state === 'done' ? fresh : known;
    this.#steps.set(step, { step, summary: known.summary, ...before, ...timesOf(change, before), ...change });
  }
}

function timesOf({ state }: Pick<StepView, 'state'>, { startedAt }: Partial<StepView>): Partial<StepView> {
  if (state === 'waiting') return {};
  return state === 'running' || state === 'undoing' ? { startedAt: startedAt ?? now() } : { endedAt: now() };
}

export interface WaitDescription extends Omit<OperationWait, 'since'> {
  /** After this long the operation's state becomes `blocked`, which notifies users. */
  readonly progressMs?: number | undefined;
  /** Set if the other waits cannot end before this one, and so are not shown. */
  readonly hidesOthers?: true;
}

/** Most child operations that end sooner than this never need a user, so their parents do not watch them. */
const SLOW_CHILD_MS = 30_000;

/** An operation's current waits, and whether any of them is overdue. */
export class OperationWaits {
  readonly #shown = new Set<OperationWait>();
  readonly #hiding = new Set<OperationWait>();
  readonly #changed: () => void;
  readonly #causeWatch: CauseWatch;
  #late = 0;

  constructor(changed: () => void) {
    this.#changed = changed;
    this.#causeWatch = new CauseWatch(changed);
  }

  get open(): readonly OperationWait[] {
    return [...(this.#hiding.size > 0 ? this.#hiding : this.#shown)];
  }
  get areLate(): boolean {
    return this.#late > 0;
  }
  get cause(): ObservedCause | undefined {
    return this.#causeWatch.cause;
  }

  /** Shows the wait in the operation's status while `body` runs. `body` gets a callback that updates the wait's text. */
  async during<T>(
    { progressMs, hidesOthers, ...wait }: WaitDescription,
    body: (change: (what: string) => void) => Promise<T>,
  ): Promise<T> {
    const open = hidesOthers ? this.#hiding : this.#shown;
    let noted = { since: new Date().toISOString(), ...wait };
    const note = (what: string) => {
      open.delete(noted);
      noted = { ...noted, what };
      open.add(noted);
      this.#changed();
    };
    note(wait.what);
    const stopWatching =
      wait.child !== undefined
        ? afterDelay(SLOW_CHILD_MS, `first check of ${wait.child}`, () => this.#causeWatch.start())
        : undefined;
    try {
      return await (progressMs === undefined
        ? body(note)
        : this.expecting(progressMs, wait.what, () => body(note)));
    } finally {
      stopWatching?.();
      open.delete(noted);
      this.#changed();
    }
  }

  /** Runs `body`. Once it has taken longer than `progressMs`, the operation is `blocked` until it ends. */
  async expecting<T>(progressMs: number, what: string, body: () => Promise<T>): Promise<T> {
    const stop = afterDelay(progressMs, `progress deadline of: ${what}`, () => {
      this.#late += 1;
      this.#changed();
      const stopWatching = this.#causeWatch.start();
      return () => {
        this.#late -= 1;
        stopWatching();
      };
    });
    try {
      return await body();
    } finally {
      stop();
    }
  }
}

/** Calls `start` after a delay. Returns a function that cancels the timer, and stops what `start` has started. */
function afterDelay(delayMs: number, summary: string, start: () => () => void): () => void {
  const clock = new CancellationScope();
  let isStopped = false;
  let stop: (() => void) | undefined;
  const alarm = clock.run(async () => {
    await sleep(Math.min(delayMs, MAX_DURATION_MS), { summary: markdownSummary(summary) });
    if (!isStopped) stop = start();
  });
  alarm.catch((error: unknown) => {
    if (!isCancellation(error)) throw error;
  });
  return () => {
    isStopped = true;
    stop?.();
    clock.cancel();
  };
}

/** The state behind an operation's `explain` and `progress` queries. */
export class OperationStatus {
  readonly #input: OperationInput & { readonly zone?: string | undefined };
  readonly #startedAt: string;
  readonly #steps = new StepLog();
  readonly #waits = new OperationWaits(() => this.#publish());
  readonly #publisher = new StatusPublisher();
  readonly #decisions: AnsweredQuestion[] = [];
  #refusedSignals: readonly RefusedSignal[] = [];
  #unsignedControls: readonly string[] | undefined;
  #idRequiredUntil: string | undefined;
  readonly #offeredChoices = new Set<string>();
  #phase: OperationPhase = 'running';
  #undoing = '';
  #error: string | undefined;
  #paused: Explanation['paused'];
  #question: OperationQuestion | undefined;
  #questions = 0;
  #plan: string | undefined;
  #noReturn: string | undefined;
  #whyPauseWaits: string | undefined;
  #actors: OperationActors = {};
  #isStale = false;
  #isAbandoned = false;

  constructor(input: OperationInput & { readonly zone?: string | undefined }) {
    this.#input = input;
    this.#startedAt = input.earlier?.startedAt ?? now();
    this.#publisher.announce(this.#identity());
    void CancellationScope.nonCancellable(() => this.#publishChanges());
  }

  get phase(): OperationPhase {
    return this.#phase;
  }
  get paused(): Explanation['paused'] {
    return this.#paused;
  }
  get question(): OperationQuestion | undefined {
    return this.#question;
  }
  get decisions(): readonly AnsweredQuestion[] {
    return this.#decisions;
  }
  /** Why an abort has to wait, if the operation is between a commit point and its next safe state. */
  get noReturn(): string | undefined {
    return this.#noReturn;
  }
  /** Why a pause has to wait, if the operation may not stop now. */
  get whyPauseWaits(): string | undefined {
    return this.#noReturn ?? this.#whyPauseWaits;
  }

  readonly step = (step: string, change: Partial<StepView> & Pick<StepView, 'state'>): void =>
    this.#steps.note(step, change);
  readonly sumUp: StepLog['sumUp'] = (summary) => this.#steps.sumUp(summary);
  readonly whileWaiting: OperationWaits['during'] = (wait, body) => this.#waits.during(wait, body);
  readonly withProgressDeadline: OperationWaits['expecting'] = (progressMs, what, body) =>
    this.#waits.expecting(progressMs, what, body);

  get actors(): OperationActors {
    return this.#actors;
  }

  /** Notes that the starter was verified, which may have changed the input's actor, or who approved the plan. */
  setActors(actors: OperationActors): void {
    this.#actors = { ...this.#actors, ...actors };
    if (actors.verified) this.#publisher.announce(this.#identity());
    this.#publish();
  }

  pause(paused: NonNullable<Explanation['paused']>): void {
    this.#paused = paused;
    this.#publish();
  }

  resume(): void {
    this.#paused = undefined;
    this.#publish();
  }

  /** Sets the reason for delaying an abort while the operation passes a commit point. */
  setCommitPointReason(reason: string | undefined): void {
    this.#noReturn = reason;
    this.#publish();
  }

  setWhyPauseWaits(reason: string | undefined): void {
    this.#whyPauseWaits = reason;
    this.#publish();
  }

  /** Shows a question to the user in the operation's status. Only one question can be open at a time. */
  open(question: OperationQuestion): void {
    this.#question = question;
    this.#idRequiredUntil = undefined;
    for (const choice of question.choices) this.#offeredChoices.add(choice);
    this.#publish();
  }

  /** Sets the text of the plan to show while the operation asks for approval. */
  showPlan(plan: string | undefined): void {
    this.#plan = plan;
  }

  /** Closes a question, whether or not it was answered. */
  close(question: OperationQuestion): void {
    if (this.#question === question) this.#question = undefined;
    this.#publish();
  }

  /** Records a decision and closes its question at once, so that a second answer in the same task is refused. */
  decided({
    actorName,
    ...decision
  }: Omit<AnsweredQuestion, 'at' | 'actorName'> & { actorName?: string | undefined }) {
    this.#decisions.push({ ...decision, ...(actorName === undefined ? {} : { actorName }), at: now() });
    if (this.#question?.id === decision.question) this.#question = undefined;
  }

  /** Notes a signal that was not applied. Only the latest few are kept. */
  refuseSignal(signal: string, reason: string): void {
    const refused = { signal: truncate(signal, 60), reason: truncateMiddle(reason, 500), at: now() };
    this.#refusedSignals = [refused, ...this.#refusedSignals].slice(0, MAX_REFUSED_SIGNALS);
    this.#showDetails();
  }

  /** Under an approval policy: names the controls and choices that need no proof, for Current Details. */
  setUnsignedControls(names: readonly string[]): void {
    this.#unsignedControls = names;
    this.#showDetails();
  }

  /** True if an answer that was meant for an earlier question could fit this one. Earlier runs' questions are unknown. */
  resemblesEarlierQuestion({ choices }: OperationQuestion): boolean {
    return this.#input.earlier !== undefined || choices.some((choice) => this.#offeredChoices.has(choice));
  }

  /** Set while the open question accepts only answers that name it: the time at which that ends. */
  get idRequiredUntil(): string | undefined {
    return this.#idRequiredUntil;
  }

  requireQuestionId(until: string | undefined): void {
    this.#idRequiredUntil = until;
    this.#showDetails();
  }

  /** Id of the next question about a failure. Ids are never reused, so a late answer cannot match a later question. */
  nextQuestionId(): string {
    return `failure-${++this.#questions}`;
  }

  get past(): ContinueAsNewStatus {
    return { steps: this.#steps.views, decisions: this.#decisions, questions: this.#questions };
  }

  /** Restores the previous run's status. Decisions that this run has already received stay last. */
  restore({ steps, decisions, questions }: ContinueAsNewStatus): void {
    this.#steps.recall(steps);
    this.#decisions.unshift(...decisions);
    this.#questions = questions;
    this.#publish();
  }

  /** Marks the operation as rolling back, and shows `headline` as its status line. */
  undoing(headline: string): void {
    this.#phase = 'undoing';
    this.#undoing = headline;
    this.#paused = undefined;
    this.#publish();
  }

  /** @param error shown until the workflow has closed, after which clients read its failure */
  end(phase: 'done' | 'failed' | 'aborted', error?: string): void {
    this.#phase = phase;
    this.#error = error && truncateMiddle(error, 500);
    this.#publish();
  }

  /** Ends the operation in the middle of its steps, so that its waits and its question never close by themselves. */
  abandon(error: string): void {
    this.#isAbandoned = true;
    [this.#question, this.#paused, this.#noReturn] = [undefined, undefined, undefined];
    this.end('failed', error);
  }

  explain(): Explanation {
    const snapshot = this.#snapshot();
    const { waits, question, paused, noReturn } = snapshot;
    return {
      ...this.#identity(),
      ...this.#actors,
      startedAt: this.#startedAt,
      state: stateOf(snapshot),
      headline: headlineOf(snapshot),
      waits,
      ...(question ? { question } : {}),
      ...(question?.id.startsWith('approve-') && this.#plan !== undefined ? { plan: this.#plan } : {}),
      ...(paused ? { paused } : {}),
      ...(noReturn === undefined ? {} : { noReturn }),
      youCan: availableControls(snapshot),
      decisions: this.#decisions,
    };
  }

  progress(): OperationProgress {
    return { state: stateOf(this.#snapshot()), startedAt: this.#startedAt, steps: this.#steps.views };
  }

  #snapshot(): StatusSnapshot {
    return {
      phase: this.#phase,
      undoing: this.#undoing,
      error: this.#error,
      waits: this.#isAbandoned ? [] : this.#waits.open,
      isLate: this.#waits.areLate,
      question: this.#question,
      paused: this.#paused,
      noReturn: this.#noReturn,
      whyPauseWaits: this.whyPauseWaits,
    };
  }

  #identity() {
    const { workflowId: operation, workflowType: type } = workflowInfo();
    const { actor, actorName, reason, zone } = this.#input;
    return {
      operation,
      type,
      actor,
      reason,
      ...(actorName === undefined ? {} : { actorName }),
      ...(zone === undefined ? {} : { zone }),
    };
  }

  #publish(): void {
    this.#isStale = true;
  }

  /** Current Details is the answer to a query: setting it adds nothing to the history. */
  #showDetails(): void {
    setCurrentDetails(
      currentDetailsMarkdown(this.explain(), {
        namespace: workflowInfo().namespace,
        refused: this.#refusedSignals,
        idRequiredUntil: this.#idRequiredUntil,
        unsigned: this.#unsignedControls,
        cause: this.#waits.cause,
      }),
    );
  }

  /** Publishes the status whenever it changes, but only once per workflow activation, to limit history events. */
  async #publishChanges(): Promise<void> {
    for (;;) {
      this.#publisher.write(this.explain());
      this.#showDetails();
      this.#isStale = false;
      await condition(() => this.#isStale);
    }
  }
}

/** An operation's phase: running, rolling back, or ended as done, failed or aborted. */
export type OperationPhase = 'running' | 'undoing' | 'done' | 'failed' | 'aborted';

export interface StatusSnapshot {
  readonly phase: OperationPhase;
  readonly question: Explanation['question'];
  readonly paused: Explanation['paused'];
  readonly noReturn: Explanation['noReturn'];
  readonly whyPauseWaits?: string | undefined;
  /** The status line to show while the operation is rolling back. */
  readonly undoing: string;
  /** Why the operation has failed. */
  readonly error?: string | undefined;
  readonly waits: readonly OperationWait[];
  /** True if a wait is overdue. */
  readonly isLate: boolean;
}

function stateOf({ phase, question, paused, waits, isLate }: StatusSnapshot): OperationState {
  if (hasEnded(phase)) return phase;
  if (question !== undefined || isLate) return 'blocked';
  if (phase === 'undoing') return phase;
  return paused !== undefined || waits.length > 0 ? 'waiting' : 'running';
}

function headlineOf({
  phase,
  question,
  paused,
  whyPauseWaits,
  waits,
  undoing,
  error,
}: StatusSnapshot): string {
  if (question) return `asks: ${question.text}`;
  if (paused && whyPauseWaits) return `pauses at its next safe state, as asked by ${formatPausedBy(paused)}`;
  if (paused) return `paused by ${formatPausedBy(paused)}`;
  if (phase === 'undoing') return undoing;
  if (waits.length > 0) return `waits for ${waits.map((wait) => wait.what).join(', ')}`;
  return error ?? phase;
}

/** Lists the commands that a user can send now. A rollback cannot be paused or aborted, but can have an open question. */
function availableControls({ phase, question, paused }: StatusSnapshot): string[] {
  if (hasEnded(phase)) return [];
  const decide = question?.choices.map((choice) => `decide ${choice}`) ?? [];
  if (phase === 'undoing') return decide;
  if (question) return [...decide, 'abort'];
  return [paused ? 'resume' : 'pause', 'abort'];
}
