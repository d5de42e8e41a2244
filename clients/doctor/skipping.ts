/** A check that `doctor` cannot run with its credentials is reported as skipped, never as passed. */

export type SkippedCheckReporter = (reason: string) => void;

/** Whether AWS refused a request for lack of permission. `withAws` wraps such errors. */
export const isAccessDenied = (error: unknown): boolean =>
  error instanceof Error &&
  (/^(AccessDenied(Exception)?|UnauthorizedOperation|Forbidden)$/.test(error.name) ||
    isAccessDenied(error.cause));

export const isThrottled = (error: unknown): boolean =>
  error instanceof Error &&
  /^(Throttling|TooManyRequests|RequestLimitExceeded)(Exception)?$/.test(error.name);
