/** Learns why an operation's waits do not end, for its Current Details. It never delays or fails the operation. */
import {
  ActivityCancellationType,
  CancellationScope,
  isCancellation,
  log,
  scheduleActivity,
} from '@temporalio/workflow';
import { HOUR, MAX_DURATION_MS } from '../../domain/durations.ts';
import {
  CAUSE_WATCH_ACTIVITY,
  type CauseWatchInput,
  type ObservedCause,
} from '../../domain/operations/cause.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { pollingOptions } from './retries.ts';

/** Each change of the cause adds six events to the history, so the minimum time between two changes grows. */
const GAP_MS = { first: 15_000, factor: 4, longest: 12 * HOUR };

export class CauseWatch {
  readonly #changed: () => void;
  #cause: ObservedCause | undefined;
  #scope: CancellationScope | undefined;
  #waits = 0;

  constructor(changed: () => void) {
    this.#changed = changed;
  }

  get cause(): ObservedCause | undefined {
    return this.#cause;
  }

  /** Watches until the returned function is called. All waits that overlap share one activity. */
  start(): () => void {
    if (this.#waits++ === 0) {
      // The cancellation of the first wait must not end the watch for the others.
      const parent = new CancellationScope({ cancellable: false });
      const scope = new CancellationScope({ parent, cancellable: true });
      this.#scope = scope;
      scope
        .run(() => this.#watch(scope))
        .catch((error: unknown) => {
          if (!isCancellation(error)) log.warn('Cannot read the last check for Current Details', { error });
        });
    }
    return () => {
      if (--this.#waits > 0) return;
      this.#scope?.cancel();
      [this.#scope, this.#cause] = [undefined, undefined];
    };
  }

  async #watch(scope: CancellationScope): Promise<void> {
    for (let gapMs = 0; ; gapMs = Math.min(gapMs * GAP_MS.factor || GAP_MS.first, GAP_MS.longest)) {
      const input: CauseWatchInput = { known: this.#cause?.fingerprint, gapMs };
      const cause = await scheduleActivity<ObservedCause>(CAUSE_WATCH_ACTIVITY, [input], {
        ...pollingOptions(MAX_DURATION_MS),
        // The lock manager does not count activities on this queue as abandoned work.
        taskQueue: TASK_QUEUES.keeper,
        cancellationType: ActivityCancellationType.TRY_CANCEL,
        summary: 'copying the last check to Current Details',
      });
      if (this.#scope !== scope) return;
      this.#cause = cause;
      this.#changed();
    }
  }
}
