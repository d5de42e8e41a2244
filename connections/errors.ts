/** The error that clients report to the user: a one-line message, what was expected, and an exit code. */

/**
 * The CLI's exit codes. 0: done. 1: failed (the operation reports what it left behind). 2: bad usage or input; nothing
 * was started. 3: refused (conflict, failed check, or not permitted). 4: the operation is still waiting.
 */
export const EXIT = { done: 0, failed: 1, usage: 2, refused: 3, waiting: 4 } as const;
export type ExitCode = (typeof EXIT)[keyof typeof EXIT];

export interface ClientErrorOptions {
  readonly cause?: unknown;
  /** What was expected or what to do next, e.g. `expected one of sandbox, prod`. */
  readonly expectation?: string;
}

/** `usage`: the request is invalid. `refused`: it is valid, but not possible or not permitted now. */
export type ClientErrorKind = Exclude<keyof typeof EXIT, 'done'>;

export class ClientError extends Error {
  readonly kind: ClientErrorKind;
  readonly exitCode: ExitCode;
  readonly expectation: string | undefined;

  constructor(kind: ClientErrorKind, message: string, options: ClientErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.name = 'ClientError';
    this.kind = kind;
    this.exitCode = EXIT[kind];
    this.expectation = options.expectation;
  }
}
