/**
 * An operation's parent workflow. A parent of zonewright's own has been approved and verified, and passes that on. Any
 * other parent is a team's workflow, which is treated like a client.
 */
import {
  getExternalWorkflowHandle,
  log,
  scheduleLocalActivity,
  workflowInfo,
  type ParentWorkflowInfo,
} from '@temporalio/workflow';
import { APPROVAL_REQUEST_SIGNAL, type ApprovalRequest } from '../../domain/operations/approval-request.ts';
import type { DescribeParentInput, ParentRecord } from '../../domain/approvals/parents.ts';

/** Set once the parent is known to be a team's. Each workflow run has its own copy of this module. */
let foreign: Pick<ParentRecord, 'terminatesChild'> | undefined;

/**
 * Asks Temporal what the parent is. It is a local activity, so that a repair waits for no other Temporal worker. The activity
 * also compares the task queues and namespaces: `workflowInfo()` has those of the worker, and a replay worker has others.
 */
export async function identifyParent(): Promise<void> {
  const info = workflowInfo();
  const { workflowId, runId, namespace } = info.parent as ParentWorkflowInfo;
  const input: DescribeParentInput = { namespace, workflowId, runId, child: info.workflowId };
  const { isOwn, terminatesChild } = await scheduleLocalActivity<ParentRecord>('parent.describe', [input], {
    startToCloseTimeout: '10 seconds',
    retry: { maximumInterval: '5 seconds' },
    summary: 'reading the parent workflow',
  });
  if (!isOwn) foreign = { terminatesChild };
}

/** The parent, if it is zonewright's. This is final once `Authorization.verifyStarter` has returned. */
export const ownParent = (): ParentWorkflowInfo | undefined => (foreign ? undefined : workflowInfo().parent);

export const hasForeignParent = (): boolean => foreign !== undefined;

/** Names the option with which a team's parent lets Temporal end this operation without a rollback, and the fix. */
export function unsafeChildOption(): string | undefined {
  if (foreign === undefined) return undefined;
  const { parent, executionTimeoutMs, runTimeoutMs } = workflowInfo();
  const helper = 'or use executeOperation() from "zonewright/workflow"';
  if (foreign.terminatesChild)
    return `Temporal would terminate it without a rollback when its parent "${parent?.workflowId}" closes; set the parent close policy to REQUEST_CANCEL or ABANDON, ${helper}`;
  if (executionTimeoutMs || runTimeoutMs)
    return `its workflow timeout would end it without a rollback; remove the timeout and cancel the child instead, ${helper}`;
  return undefined;
}

/** Tells a team's parent about the approval that the operation is about to ask for. A workflow cannot query its child. */
export function sendApprovalRequest(question: Pick<ApprovalRequest, 'question' | 'text' | 'plan'>): void {
  const { parent, workflowId, workflowType: type } = workflowInfo();
  if (foreign === undefined || parent === undefined) return;
  const request: ApprovalRequest = { workflowId, type, ...question };
  getExternalWorkflowHandle(parent.workflowId, parent.runId)
    .signal(APPROVAL_REQUEST_SIGNAL, request)
    // The parent has closed. A user can still answer.
    .catch((error: unknown) => log.info('Cannot ask the parent workflow for the approval', { error }));
}
