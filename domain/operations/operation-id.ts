/**
 * The operation id, which distinguishes operations with the same workflow id in tags, tokens, leases and records. It
 * uses the end of the run id, because run ids begin with a timestamp.
 */
export const operationIdOf = (workflowId: string, firstRunId: string): string =>
  `${workflowId}.${firstRunId.slice(-8)}`;

/** Temporal's list API leaves out the id of a workflow's first run, so an operation keeps that id in its memo. */
export const FIRST_RUN_MEMO = 'firstRunId';

/** A run from Temporal's list or describe API. */
export interface WorkflowRunInfo {
  readonly workflowId: string;
  readonly runId: string;
  readonly memo?: Readonly<Record<string, unknown>> | undefined;
  readonly raw: { readonly firstRunId?: string | null; readonly workflowExecutionInfo?: FirstRun | null };
}
interface FirstRun {
  readonly firstRunId?: string | null;
}

/** The id of the first run in a continue-as-new chain. */
export function firstRunIdOf({ runId, raw, memo }: WorkflowRunInfo): string {
  const noted = memo?.[FIRST_RUN_MEMO];
  return (
    raw.firstRunId || raw.workflowExecutionInfo?.firstRunId || (typeof noted === 'string' ? noted : runId)
  );
}

/** The id of the operation that a run belongs to: `roll-zone03-web.c2ca84dc`. */
export const operationIdOfRun = (run: WorkflowRunInfo): string =>
  operationIdOf(run.workflowId, firstRunIdOf(run));

export const workflowIdOf = (operation: string): string => operation.slice(0, operation.lastIndexOf('.'));
