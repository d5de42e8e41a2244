import { setImmediate as nextTurn } from 'node:timers/promises';

/** Simulated time. It stands still while a workflow task or an activity runs, and otherwise jumps to the next timer. */
export class Clock {
  now = Date.now();
  readonly #tasks = new Set<Promise<void>>();
  /** Until this time, only timers outside Temporal fire, as while its server is down. */
  frozenUntil = 0;
  readonly #timers = new Set<{ at: number; fire: () => void; isOutside: boolean }>();
  readonly #onError: (error: unknown) => void;

  constructor(onError: (error: unknown) => void) {
    this.#onError = onError;
  }

  /** Runs a task in a later turn of the event loop. No timer fires until it has ended. */
  run(task: () => Promise<void>): Promise<void> {
    const running = nextTurn()
      .then(task)
      .catch(this.#onError)
      .finally(() => this.#tasks.delete(running));
    this.#tasks.add(running);
    return running;
  }

  /** Returns a function that cancels the timer, and says whether the timer was still pending. */
  after(ms: number, fire: () => void, isOutside = false): () => boolean {
    const timer = { at: this.now + ms, fire, isOutside };
    this.#timers.add(timer);
    return () => this.#timers.delete(timer);
  }

  async untilIdle(): Promise<void> {
    while (this.#tasks.size > 0) await Promise.all(this.#tasks);
  }

  /** Fires the timers that are due first. Returns false if there is no timer. */
  advance(): boolean {
    for (const timer of this.#timers) if (!timer.isOutside) timer.at = Math.max(timer.at, this.frozenUntil);
    const timers = [...this.#timers].toSorted((a, b) => a.at - b.at);
    this.now = Math.max(this.now, timers[0]?.at ?? 0);
    for (const timer of timers) if (timer.at <= this.now && this.#timers.delete(timer)) timer.fire();
    return timers.length > 0;
  }
}
