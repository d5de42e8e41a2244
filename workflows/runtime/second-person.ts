import { ActivityFailure } from '@temporalio/workflow';
import type { ApprovalPolicy } from '../../domain/approvals/policy.ts';
import { identityOf, isSameUser, rolesThatCouldImpersonate } from '../../domain/approvals/same-person.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { scheduleReadOnlyActivity } from './activities.ts';
import { CHECK_ACTIVITY_OPTIONS } from './proofs.ts';

/** Says why the approver could be the starter under another name, or returns `undefined`. */
export async function samePersonRefusal(
  policy: ApprovalPolicy,
  starter: string,
  approver: string,
): Promise<string | undefined> {
  const [one, other] = [starter, approver].map((actor) => identityOf(policy, actor));
  const refusal = `${approver} does not count as a second person beside ${starter}`;
  if (one !== undefined && other !== undefined && isSameUser(one, other))
    return `${refusal}: "${one}" and "${other}" are the same AWS user`;
  for (const role of rolesThatCouldImpersonate(policy, starter, approver)) {
    const problem = await trustPolicyProblem(role);
    if (problem !== undefined)
      return `${refusal}: one of them could sign for the other with the role "${role}", ${problem}`;
  }
  return undefined;
}

async function trustPolicyProblem(role: string): Promise<string | undefined> {
  const options = {
    ...CHECK_ACTIVITY_OPTIONS,
    scheduleToCloseTimeout: 15_000,
    summary: 'reading a trust policy',
  };
  try {
    if (await scheduleReadOnlyActivity['role.fixesSessionNames']({ role }, options)) return undefined;
    return 'whose users can choose their session name. Give each person and Slack bot a separate role, or fix sts:RoleSessionName in the trust policy';
  } catch (error) {
    if (!(error instanceof ActivityFailure)) throw error;
    return `whose trust policy the aws worker did not read: ${reasonOf(error)}`;
  }
}
