/** A compact progress display: one line per group of steps, with failures and questions in full. */
import { formatDuration } from '../../domain/durations.ts';
import type { StepView } from '../../domain/explain.ts';
import { formatUnpolledQueueWarning, isRetryCausedByError } from '../../domain/operations/notices.ts';
import type { ProgressScreen, ScreenState } from './presenter.ts';
import { STEP_SYMBOLS } from './progress-tree.ts';
import { questionLines } from './screen.ts';

export interface SummaryListener {
  /** Prints a line. */
  say(line: string): void;
  /** Sets the status to print after a long silence; undefined while a question is open. */
  status(text: string | undefined): void;
}

export class SummaryScreen implements ProgressScreen {
  readonly #listener: SummaryListener;
  readonly #said = new Set<string>();
  #undone: readonly StepView[] = [];

  constructor(listener: SummaryListener) {
    this.#listener = listener;
  }

  show({ progress, explanation, unpolled }: ScreenState): void {
    const steps = progress?.steps ?? [];
    for (const [name, group] of groupsOf(steps)) {
      if (group.every(({ state }) => state === 'done')) this.#once(`done ${name}`, groupLine(name, group));
    }
    if (progress !== undefined) this.#undone = steps.filter(({ state }) => state === 'undone');
    for (const { step, state, error } of steps) {
      if (state === 'failed' || state === 'left')
        this.#once(`${state} ${step} ${error}`, `${STEP_SYMBOLS[state]} ${step}: ${error ?? state}`);
    }
    for (const queue of unpolled) this.#once(`unpolled ${queue}`, formatUnpolledQueueWarning(queue));
    if (explanation?.question !== undefined) {
      const { operation, question } = explanation;
      this.#once(`question ${question.id}`, ...questionLines(operation, question));
      this.#listener.status(undefined);
      return;
    }
    const retries = (explanation?.retries ?? []).filter(isRetryCausedByError);
    const failures = retries.map(({ activity, error }) => `; retrying ${activity}: ${error.split('\n')[0]}`);
    this.#listener.status(`${activityOf(steps, explanation?.waits[0]?.what)}${failures.join('')}`);
  }

  end(): void {
    if (this.#undone.length === 0) return;
    const names = new Set(this.#undone.map(({ step }) => groupName(step)));
    this.#once('undone', `${STEP_SYMBOLS.undone} deleted: ${[...names].join(', ')}`);
  }

  #once(key: string, ...lines: readonly string[]): void {
    if (this.#said.has(key)) return;
    this.#said.add(key);
    for (const line of lines) this.#listener.say(`  ${line}`);
  }
}

/** `network` for `network/vpc`, and `machines/worker-0` for `machines/worker-0/instance`. */
const groupName = (step: string): string => /^(machines\/)?[^/]+/.exec(step)?.[0] ?? step;

/** Groups steps by the prefix of their id. If they all share one prefix, each step becomes its own group. */
function groupsOf(steps: readonly StepView[]): Map<string, StepView[]> {
  const groups = Map.groupBy(steps, ({ step }) => groupName(step));
  return groups.size === 1 ? Map.groupBy(steps, ({ step }) => step) : groups;
}

function groupLine(name: string, steps: readonly StepView[]): string {
  const times = steps.flatMap(({ startedAt, endedAt }) =>
    startedAt === undefined || endedAt === undefined ? [] : [Date.parse(startedAt), Date.parse(endedAt)],
  );
  const took = times.length === 0 ? '' : ` (${formatDuration(Math.max(...times) - Math.min(...times))})`;
  const [only] = steps;
  if (only === undefined || steps.length > 1)
    return `${STEP_SYMBOLS.done} ${name}: ${steps.length} steps${took}`;
  return `${STEP_SYMBOLS.done} ${only.summary}${took}`;
}

function activityOf(steps: readonly StepView[], waitsFor: string | undefined): string {
  const done = steps.filter(({ state }) => state === 'done').length;
  const active = steps.find(({ state }) => state === 'running' || state === 'undoing');
  if (active === undefined)
    return `${done} steps done${waitsFor === undefined ? '' : `; waiting for ${waitsFor}`}`;
  return `${done} steps done; ${active.state === 'undoing' ? `undoing ${active.step}` : active.summary}`;
}
