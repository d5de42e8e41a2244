import { workflowInfo } from '@temporalio/workflow';
import { formatScope, scopeOf } from '../../domain/approvals/scope.ts';
import { canonicalJson, sha256Hex } from '../../domain/hash.ts';
import { operationInput, STARTERS_PLAN_MEMO } from '../../domain/operations/definition.ts';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import { truncate } from '../../domain/text/truncate.ts';
import { sendApprovalRequest } from './parent.ts';
import type { RunControl } from './run-control.ts';
import { createDeclinedFailure } from './questions.ts';

/** Operations whose plan has been approved. */
const approved = new WeakSet<RunControl>();

/** The hash of the plan that the user approved before the operation took the zone lock. */
const hashesApprovedBeforeLock = new WeakMap<RunControl, string>();

/**
 * True if this is a child operation that its parent's approval covers. For children of the ZoneWatch workflow, the
 * approval is the zone's `selfReplace` setting.
 */
const isApprovedWithParent = ({ input, authorization }: RunControl): boolean =>
  authorization.isApprovedByParent && input.doubt === undefined;

/** True if the input has the hash of an approved plan, and the approval policy accepts that as the approval. */
const isApprovedInInput = ({ input, authorization }: RunControl): boolean =>
  input.approvedPlan !== undefined && authorization.acceptsApprovalInInput;

/** If the policy requires a second person for a type that has no plan to approve, asks them to approve its input. */
export async function approveInputIfSecondPersonNeeded(operation: RunControl): Promise<void> {
  const { row, input, authorization } = operation;
  if (row.approval || !authorization.needsSecondPerson) return;
  const options = Object.entries(input).filter(([key]) => !(key in operationInput.shape) && key !== 'bucket');
  const text = canonicalJson(Object.fromEntries(options));
  const what = `run ${formatScope(scopeOf(workflowInfo().workflowType, input))} with ${truncate(text, 500)}`;
  await obtainPlanApproval(operation, sha256Hex(text), what);
}

/** False if the input has an approval, or if the operation needs no approval or no lock. */
export function asksBeforeLocking(operation: RunControl): boolean {
  const { row } = operation;
  const asks = row.approval && row.conflicts !== 'nothing' && !isApprovedInInput(operation);
  return asks && !isApprovedWithParent(operation);
}

/** Plans and asks before the zone lock is taken. This allows no change yet: `obtainPlanApproval` must get the same hash. */
export async function approveWithoutLock(
  operation: RunControl,
  plan: () => Promise<{ readonly hash: string; readonly action: string; readonly text?: string }>,
): Promise<void> {
  // A hand-written input that needs a bake has a second plan, with an approval of its own.
  hashesApprovedBeforeLock.delete(operation);
  const proposal = await operation.planWithoutLock(plan);
  if (proposal === undefined) return;
  await obtainApproval(operation, proposal.hash, proposal.action, proposal.text);
  hashesApprovedBeforeLock.set(operation, proposal.hash);
}

/** Shows the plan that the starter's client printed to the user who is asked for the approval. */
export function showStartersPlan({ status }: RunControl): void {
  const plan = workflowInfo().memo?.[STARTERS_PLAN_MEMO];
  // The hash fixes what runs. The workflow cannot check that this text describes it, so name its source.
  if (typeof plan === 'string') status.showPlan(`As sent by the starter's client:\n\n${plan}`);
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
 * that was shown). Otherwise, or if the approval policy wants another user's approval, the operation asks,
 * and an unanswered question counts as a rejection.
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
  approved.add(operation);
}

/** Returns a hash of the plan and run for use in a question's id, so that an answer cannot apply to another plan or run. */
export const hashPlanAndRunForQuestionId = (plan: string): string =>
  sha256Hex(canonicalJson({ plan, run: workflowInfo().firstExecutionRunId })).slice(0, 12);

/** @param plan the plan's text, for a team's parent workflow */
async function obtainApproval(
  operation: RunControl,
  planHash: string,
  what: string,
  plan?: string,
): Promise<void> {
  const { input, authorization } = operation;
  if (input.approvedPlan === undefined && isApprovedWithParent(operation)) return;
  const approvedBeforeLock = hashesApprovedBeforeLock.get(operation);
  const { approvedPlan = approvedBeforeLock, doubt } = input;
  if (approvedPlan !== undefined && approvedPlan !== planHash) {
    throw createDeclinedFailure(
      `Cannot ${what}: plan ${approvedPlan.slice(0, 12)} was approved, but plan ${planHash.slice(0, 12)} would run; review the plan again, with a client of the Temporal workers' release, ${ZONEWRIGHT_VERSION}`,
    );
  }
  if (approvedBeforeLock === planHash) return;
  if (isApprovedInInput(operation)) return authorization.recordApproval();
  const question = {
    id: `approve-${hashPlanAndRunForQuestionId(planHash)}`,
    text: `Approve plan ${planHash.slice(0, 12)} to ${what}${doubt === undefined ? '' : `, although ${doubt}`}?${authorization.approversText}`,
  };
  sendApprovalRequest({ question: question.id, text: question.text, plan });
  const choice = await operation.ask({ ...question, choices: ['approve', 'reject'], default: 'reject' });
  if (choice !== 'approve')
    throw createDeclinedFailure(`Plan ${planHash.slice(0, 12)} to ${what} was not approved`);
  authorization.recordApproval(question.id);
}
