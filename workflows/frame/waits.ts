import { CancellationScope, isCancellation, sleep } from '@temporalio/workflow';
import { LONGEST_MS } from '../../domain/durations.ts';
import type { Wait } from '../../domain/explain.ts';
import { markdownSummary } from '../../domain/markdown.ts';

export interface WaitNote extends Omit<Wait, 'since'> {
  /** After this long people are told: state `blocked`. */
  readonly progressMs?: number | undefined;
}

/** What an operation waits for at this moment, and whether any of it takes longer than it should. */
export class Waits {
  readonly #open = new Set<Wait>();
  readonly #changed: () => void;
  #late = 0;

  constructor(changed: () => void) {
    this.#changed = changed;
  }

  get open(): readonly Wait[] {
    return [...this.#open];
  }
  get areLate(): boolean {
    return this.#late > 0;
  }

  /** Notes a wait while `body` runs; `change` says in other words what is waited for. */
  async during<T>(
    { progressMs, ...wait }: WaitNote,
    body: (change: (what: string) => void) => Promise<T>,
  ): Promise<T> {
    let noted = { since: new Date().toISOString(), ...wait };
    const note = (what: string) => {
      this.#open.delete(noted);
      noted = { ...noted, what };
      this.#open.add(noted);
      this.#changed();
    };
    note(wait.what);
    try {
      return await (progressMs === undefined
        ? body(note)
        : this.expecting(progressMs, wait.what, () => body(note)));
    } finally {
      this.#open.delete(noted);
      this.#changed();
    }
  }

  /** Runs `body`; when it takes longer than `progressMs`, people are told until it ends. */
  async expecting<T>(progressMs: number, what: string, body: () => Promise<T>): Promise<T> {
    const clock = new CancellationScope();
    let isLate = false;
    const alarm = clock.run(async () => {
      await sleep(Math.min(progressMs, LONGEST_MS), {
        summary: markdownSummary(`progress deadline of: ${what}`),
      });
      isLate = true;
      this.#late += 1;
      this.#changed();
    });
    alarm.catch((error: unknown) => {
      if (!isCancellation(error)) throw error;
    });
    try {
      return await body();
    } finally {
      if (isLate) this.#late -= 1;
      clock.cancel();
    }
  }
}
