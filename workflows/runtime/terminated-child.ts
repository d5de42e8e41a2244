/** A team's workflows import this file too, through `clients/library/workflow.ts`. */
import { ChildWorkflowFailure, TerminatedFailure } from '@temporalio/workflow';

/** The failure that Temporal does not deliver when the reset of an earlier run terminates a child workflow. */
export function childTerminatedByReset(
  workflowType: string,
  execution: { readonly workflowId: string; readonly runId: string },
): ChildWorkflowFailure {
  const cause = new TerminatedFailure('terminated by the reset of an earlier run with the same workflow id');
  return new ChildWorkflowFailure(undefined, execution, workflowType, 'NON_RETRYABLE_FAILURE', cause);
}
