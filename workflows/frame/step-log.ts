import type { StepView } from '../../domain/explain.ts';

const now = (): string => new Date().toISOString();

/** How far each step is, as a person follows it. */
export class StepLog {
  readonly #steps = new Map<string, StepView>();

  get views(): readonly StepView[] {
    return [...this.#steps.values()];
  }

  recall(steps: readonly StepView[]): void {
    for (const view of steps) this.#steps.set(view.step, view);
  }

  /** One step stands for all that there are. */
  sumUp(summary: string): void {
    const { startedAt = now() } = this.views[0] ?? {};
    this.#steps.clear();
    this.note('so far', { state: 'done', summary, startedAt });
  }

  note(step: string, change: Partial<StepView> & Pick<StepView, 'state'>): void {
    const known: StepView = this.#steps.get(step) ?? { step, summary: step, state: 'waiting' };
    // Once a step runs again, how it ended before is history.
    const { endedAt: _endedAt, error: _error, ...fresh } = known;
    const before: Partial<StepView> = change.state === 'running' || change.state === 'done' ? fresh : known;
    this.#steps.set(step, { step, summary: known.summary, ...before, ...timesOf(change, before), ...change });
  }
}

function timesOf({ state }: Pick<StepView, 'state'>, { startedAt }: Partial<StepView>): Partial<StepView> {
  if (state === 'waiting') return {};
  return state === 'running' || state === 'undoing' ? { startedAt: startedAt ?? now() } : { endedAt: now() };
}
