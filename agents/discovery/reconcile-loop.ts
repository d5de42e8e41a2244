import { setTimeout as sleep } from 'node:timers/promises';

/** Wakes a reconcile loop. Any number of calls during a run cause exactly one more run. */
export class ReconcileTrigger {
  #isTriggered = false;
  #wake = () => {};

  readonly fire = (): void => {
    this.#isTriggered = true;
    this.#wake();
  };

  /** Waits until triggered or for `ms`. Returns at once if it was triggered since the last wait. */
  async wait(ms: number): Promise<void> {
    if (!this.#isTriggered) {
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, ms);
        this.#wake = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
    this.#isTriggered = false;
  }
}

export interface ReconcileLoopOptions {
  readonly trigger: ReconcileTrigger;
  readonly signal: AbortSignal;
  /** Resync interval: the loop runs at least this often, to catch missed events. */
  readonly everyMs: number;
  /** Pause after each run, and longer after a slow run, so that a stream of changes is handled in batches. */
  readonly isPaced?: boolean;
}

/** The longest rest of a paced loop, and so the longest that pacing delays a change. */
const MAX_REST_MS = 400;
const MIN_REST_MS = 10;
/** A run this quick costs little, and a pause would only delay a roll. */
const QUICK_RUN_MS = 40;

/**
 * Calls `round` repeatedly until the signal is aborted, then throws the abort reason.
 *
 * @param round may return when the next run is due, in milliseconds since the epoch
 */
export async function runReconcileLoop(
  { trigger, signal, everyMs, isPaced = false }: ReconcileLoopOptions,
  round: () => Promise<number | undefined>,
): Promise<never> {
  signal.addEventListener('abort', trigger.fire, { once: true });
  for (;;) {
    signal.throwIfAborted();
    const began = performance.now();
    const due = await round();
    const tookMs = performance.now() - began;
    if (isPaced) await sleep(Math.min(MAX_REST_MS, Math.max(MIN_REST_MS, 4 * (tookMs - QUICK_RUN_MS))));
    const delayMs = due === undefined ? everyMs : Math.max(0, due - Date.now());
    await trigger.wait(Math.min(everyMs, delayMs));
  }
}
