import { patched, workflowInfo } from '@temporalio/workflow';
import { canonicalJson, sha256Hex } from '../../domain/hash.ts';
import type { RunControl } from './run-control.ts';
import { approvedFirst, endWith, lookFirst } from './early-approval.ts';
import { declined } from './questions.ts';

/** Operations whose plan somebody has approved. */
const approved = new WeakSet<RunControl>();

/** Operations that began before held their zone while people thought. */
const ASKS_FIRST = 'asks-before-admission';

/** What another workflow begins was approved with that: a watch, by the person who lets it replace machines. */
const isApprovedWithParent = ({ input }: RunControl): boolean =>
  workflowInfo().parent !== undefined && input.doubt === undefined;

/** Has a plan approved while others may work on the zone; whoever brings an approval, or holds no zone, is asked later or never. */
export async function askFirst(operation: RunControl, body: () => Promise<unknown>): Promise<void> {
  const { row, input } = operation;
  const asks = row.approval && row.conflicts !== 'nothing' && input.approvedPlan === undefined;
  if (asks && !isApprovedWithParent(operation) && patched(ASKS_FIRST)) await lookFirst(operation, body);
}

/** Says that an earlier run of the operation has changed something already: it was approved, where that is needed. */
export const approvedBefore = (operation: RunControl): void => void approved.add(operation);

/**
 * Called before anything is changed, so that no operation can forget to ask.
 *
 * @throws {ApplicationFailure} of type `Declined` where the operation's row wants an approval and there is none yet
 */
export function mustBeApproved(operation: RunControl): void {
  if (!operation.row.approval || approved.has(operation)) return;
  throw declined('Cannot change anything: nobody has approved a plan yet');
}

/** Resolves when it is approved and not paused; throws as `mustBeApproved` and `gate` do. */
export async function mayAct(operation: RunControl): Promise<void> {
  mustBeApproved(operation);
  await operation.gate();
}

/**
 * Nothing changes without an approval of exactly this plan. The starter may have given it already (`--yes` sends the
 * hash of the plan that was shown); otherwise it is asked for, and silence means no.
 *
 * @throws {ApplicationFailure} of type `Declined`, also when another plan was approved than the one that would run
 */
export async function approve(operation: RunControl, planHash: string, what: string): Promise<void> {
  if (approved.has(operation)) return;
  await mustAgree(operation, planHash, what);
  endWith(operation, planHash);
  approved.add(operation);
}

/** Of this plan and this operation: what was given for another, or for an earlier one of its workflow id, meets no question. */
export const questionKey = (plan: string): string =>
  sha256Hex(canonicalJson({ plan, run: workflowInfo().firstExecutionRunId })).slice(0, 12);

async function mustAgree(operation: RunControl, planHash: string, what: string): Promise<void> {
  if (operation.input.approvedPlan === undefined && isApprovedWithParent(operation)) return;
  const { approvedPlan = approvedFirst(operation), doubt } = operation.input;
  if (approvedPlan === planHash) return;
  if (approvedPlan !== undefined) {
    throw declined(
      `Cannot ${what}: plan ${approvedPlan.slice(0, 12)} was approved, but plan ${planHash.slice(0, 12)} would run; look at the plan again`,
    );
  }
  const choice = await operation.ask({
    id: `approve-${questionKey(planHash)}`,
    text: `Approve plan ${planHash.slice(0, 12)} to ${what}${doubt === undefined ? '' : `, although ${doubt}`}?`,
    choices: ['approve', 'reject'],
    default: 'reject',
  });
  if (choice !== 'approve') throw declined(`Plan ${planHash.slice(0, 12)} to ${what} was not approved`);
}
