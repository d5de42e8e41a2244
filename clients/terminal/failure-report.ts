/** The machine-readable reason why a command failed. */
export interface FailureReport {
  readonly type: string;
  readonly message: string;
  readonly expectation?: string;
  readonly exitCode: number;
  /** The underlying causes, outermost first. */
  readonly causes: readonly string[];
}
