/** The reasons why a sandbox command can fail. */
export type SandboxErrorCode =
  | 'not-linux'
  | 'not-root'
  | 'no-space'
  | 'unsuitable-host'
  | 'port-in-use'
  | 'no-index'
  | 'already-up'
  | 'not-up'
  | 'start-failed'
  | 'left-behind';

/** Failures that occur after something was started. All others exit with the code for invalid input. */
const RUNTIME_FAILURES: readonly SandboxErrorCode[] = ['start-failed', 'left-behind'];

export class SandboxError extends Error {
  override readonly name = 'SandboxError';
  readonly code: SandboxErrorCode;
  /** The process exit code: 2 if the command failed before it started anything, otherwise 1. */
  readonly exitCode: 1 | 2;

  constructor(code: SandboxErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.code = code;
    this.exitCode = RUNTIME_FAILURES.includes(code) ? 1 : 2;
  }
}
