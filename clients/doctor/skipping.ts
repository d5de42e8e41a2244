/** A check that `doctor` cannot run with its credentials is reported as skipped, never as passed. */

export type SkippedCheckReporter = (reason: string) => void;

export const isThrottled = (error: unknown): boolean =>
  error instanceof Error &&
  /^(Throttling|TooManyRequests|RequestLimitExceeded)(Exception)?$/.test(error.name);
