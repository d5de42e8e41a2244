/** Retries a call within this process. Workflows leave their retries to Temporal. */
import { setTimeout as sleep } from 'node:timers/promises';

export interface RetryPolicy {
  /** Whether an error can pass. Default: every error. */
  readonly isRetryable?: (error: unknown) => boolean;
  /** The pause before each retry, or a list with one pause for each retry that is allowed. */
  readonly pauseMs: number | readonly number[];
  /** The largest number of calls. Default: unlimited. */
  readonly attempts?: number;
  /** A call that fails after this time is not repeated. Default: unlimited. */
  readonly giveUpMs?: number;
  /** Ends a pause with an `AbortError`. */
  readonly signal?: AbortSignal | undefined;
  /** Called before each pause, with the number of calls that have failed. */
  readonly onRetry?: (error: unknown, failures: number) => void;
}

/** @throws the error of the last call */
export async function retry<T>(call: () => Promise<T>, policy: RetryPolicy): Promise<T> {
  const {
    isRetryable = () => true,
    pauseMs,
    attempts = Infinity,
    giveUpMs = Infinity,
    signal,
    onRetry,
  } = policy;
  const deadline = performance.now() + giveUpMs;
  for (let failures = 1; ; failures++) {
    try {
      return await call();
    } catch (error) {
      const nextPauseMs = typeof pauseMs === 'number' ? pauseMs : pauseMs[failures - 1];
      const isOver = failures >= attempts || performance.now() >= deadline;
      if (nextPauseMs === undefined || isOver || !isRetryable(error)) throw error;
      onRetry?.(error, failures);
      await sleep(nextPauseMs, undefined, { signal });
    }
  }
}
