import { ActivityFailure } from '@temporalio/workflow';
import { userOf } from '../../domain/approvals/permissions.ts';
import type { ApprovalPolicy } from '../../domain/approvals/policy.ts';
import {
  canRoleSignFor,
  isSameUser,
  roleWithChosenSessionNames,
} from '../../domain/approvals/same-person.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { scheduleReadOnlyActivity } from './activities.ts';
import { CHECK_ACTIVITY_OPTIONS } from './proofs.ts';

/** Says why the approver could be the starter under another name, or returns `undefined`. */
export async function samePersonRefusal(
  policy: ApprovalPolicy,
  starter: string,
  approver: string,
): Promise<string | undefined> {
  const [one, other] = [starter, approver].map((actor) => policy.identities?.[userOf(policy, actor)]);
  if (one === undefined || other === undefined) return undefined;
  const refusal = `${approver} does not count as a second person beside ${starter}`;
  if (isSameUser(one, other)) return `${refusal}: "${one}" and "${other}" are the same AWS user`;
  const role = roleWithChosenSessionNames(one);
  if (role === undefined || role !== roleWithChosenSessionNames(other)) return undefined;
  if (![starter, approver].some((actor) => canRoleSignFor(policy, role, actor))) return undefined;
  const options = {
    ...CHECK_ACTIVITY_OPTIONS,
    scheduleToCloseTimeout: 15_000,
    summary: 'reading a trust policy',
  };
  try {
    if (await scheduleReadOnlyActivity['role.fixesSessionNames']({ role }, options)) return undefined;
    return `${refusal}: they share the role "${role}", whose users can choose their session name. Give each a role, or fix sts:RoleSessionName in its trust policy`;
  } catch (error) {
    if (!(error instanceof ActivityFailure)) throw error;
    return `${refusal}: they share the role "${role}", whose trust policy the aws worker did not read: ${reasonOf(error)}`;
  }
}
