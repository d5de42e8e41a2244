import { patched, workflowInfo } from '@temporalio/workflow';
import { canonicalJson, sha256Hex } from '../../domain/hash.ts';
import type { RunControl } from './run-control.ts';
import {
  planHashApprovedBeforeLock,
  stopBodyIfZoneLockNotHeld,
  runUntilApprovalWithoutLock,
} from './early-approval.ts';
import { createDeclinedFailure } from './questions.ts';

/** Operations whose plan has been approved. */
const approved = new WeakSet<RunControl>();

/** Patch id. Older runs hold the zone lock while they wait for the approval. */
const ASKS_BEFORE_LOCK = 'asks-before-admission';

/**
 * True if this is a child operation that its parent's approval covers. For children of the ZoneWatch workflow, the
 * approval is the zone's `selfReplace` setting.
 */
const isApprovedWithParent = ({ input }: RunControl): boolean =>
  workflowInfo().parent !== undefined && input.doubt === undefined;

/** Asks for the approval before taking the zone lock. Skipped if the input has an approval, or no lock is needed. */
export async function approveBeforeLocking(
  operation: RunControl,
  body: () => Promise<unknown>,
): Promise<void> {
  const { row, input } = operation;
  const asks = row.approval && row.conflicts !== 'nothing' && input.approvedPlan === undefined;
  if (asks && !isApprovedWithParent(operation) && patched(ASKS_BEFORE_LOCK))
    await runUntilApprovalWithoutLock(operation, body);
}

/** Marks an operation as approved without asking. Used after continue-as-new, since the previous run was approved. */
export const markOperationApproved = (operation: RunControl): void => void approved.add(operation);

/**
 * Called before every change, so that no operation can skip its approval by mistake.
 *
 * @throws {ApplicationFailure} `Declined` if the operation type requires an approval and has none yet
 */
export function assertPlanApproved(operation: RunControl): void {
  if (!operation.row.approval || approved.has(operation)) return;
  throw createDeclinedFailure('Cannot change anything: no plan has been approved yet');
}

/** Requires the approval, then waits while the operation is paused. */
export async function waitUntilMutationAllowed(operation: RunControl): Promise<void> {
  assertPlanApproved(operation);
  await operation.waitIfPaused();
}

/**
 * Obtains approval for the plan with this hash. The input might already carry it (`--yes` sends the hash of the plan
 * that was shown). Otherwise the user is asked, and an unanswered question counts as a rejection.
 *
 * @throws {ApplicationFailure} `Declined` if the plan is rejected, or if a different plan was approved
 */
export async function obtainPlanApproval(
  operation: RunControl,
  planHash: string,
  what: string,
): Promise<void> {
  if (approved.has(operation)) return;
  await obtainApproval(operation, planHash, what);
  stopBodyIfZoneLockNotHeld(operation, planHash);
  approved.add(operation);
}

/** Returns a hash of the plan and run for use in a question's id, so that an answer cannot apply to another plan or run. */
export const hashPlanAndRunForQuestionId = (plan: string): string =>
  sha256Hex(canonicalJson({ plan, run: workflowInfo().firstExecutionRunId })).slice(0, 12);

async function obtainApproval(operation: RunControl, planHash: string, what: string): Promise<void> {
  if (operation.input.approvedPlan === undefined && isApprovedWithParent(operation)) return;
  const { approvedPlan = planHashApprovedBeforeLock(operation), doubt } = operation.input;
  if (approvedPlan === planHash) return;
  if (approvedPlan !== undefined) {
    throw createDeclinedFailure(
      `Cannot ${what}: plan ${approvedPlan.slice(0, 12)} was approved, but plan ${planHash.slice(0, 12)} would run; review the plan again`,
    );
  }
  const choice = await operation.ask({
    id: `approve-${hashPlanAndRunForQuestionId(planHash)}`,
    text: `Approve plan ${planHash.slice(0, 12)} to ${what}${doubt === undefined ? '' : `, although ${doubt}`}?`,
    choices: ['approve', 'reject'],
    default: 'reject',
  });
  if (choice !== 'approve')
    throw createDeclinedFailure(`Plan ${planHash.slice(0, 12)} to ${what} was not approved`);
}
