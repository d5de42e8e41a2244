/**
 * What tells an operation from an earlier one of the same workflow id, in tags, tokens, leases and records. Of the run
 * id its end: it begins with the time, so runs within a minute begin alike.
 */
export const operationIdOf = (workflowId: string, firstRunId: string): string =>
  `${workflowId}.${firstRunId.slice(-8)}`;

/** A run as Temporal lists or describes it, which put the id of the first run into different places. */
export interface Run {
  readonly workflowId: string;
  readonly runId: string;
  readonly raw: { readonly firstRunId?: string | null; readonly workflowExecutionInfo?: FirstRun | null };
}
interface FirstRun {
  readonly firstRunId?: string | null;
}

/** Of runs that continue each other the first. */
export const firstRunOf = ({ runId, raw }: Run): string =>
  raw.firstRunId || raw.workflowExecutionInfo?.firstRunId || runId;

/** The operation of which it is a run: `roll-zone03-web.c2ca84dc`. */
export const operationOf = (run: Run): string => operationIdOf(run.workflowId, firstRunOf(run));

export const workflowIdOf = (operation: string): string => operation.slice(0, operation.lastIndexOf('.'));
