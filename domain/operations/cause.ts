/** How a blocked operation learns why its waits do not end. A workflow cannot see the results of its own retries. */

/** The activity that reads them from Temporal, in `workers/cause-watch.ts`. It is no part of the operation's work, so clients leave it out. */
export const CAUSE_WATCH_ACTIVITY = 'cause.watch';

export interface CauseWatchInput {
  /** The fingerprint of the cause that the workflow knows. */
  readonly known?: string | undefined;
  /** How long to wait before the first check. */
  readonly gapMs: number;
}

export interface ObservedCause {
  /** Stays the same while only counters, ages and times in the lines change. */
  readonly fingerprint: string;
  readonly at: string;
  /** Plain text. */
  readonly lines: readonly string[];
  /** The run id of each child operation that is blocked or waits for a blocked child, by workflow id. */
  readonly childRuns: Readonly<Record<string, string>>;
}
