/** Checks that one user cannot pass for two of the context's `people`. */
import type { ContextFile } from '../../domain/context.ts';
import type { InputIssue } from '../../domain/errors.ts';
import { readableRole, type DoctorContext } from './permissions.ts';
import type { SkippedCheckReporter } from './skipping.ts';
import {
  letsCallerChooseSessionName,
  roleWithChosenSessionNames,
} from '../../domain/approvals/same-person.ts';

/** The people who differ only in their session names, by `<account>/<role>`. Identity Center sets session names itself. */
export function sharedRolesOf({ people = {} }: Pick<ContextFile, 'people'>): Map<string, string[]> {
  const names = new Map<string, string[]>();
  for (const [name, { aws }] of Object.entries(people)) {
    const role = roleWithChosenSessionNames(aws);
    if (role) names.getOrInsert(role, []).push(name);
  }
  return new Map([...names].filter(([, some]) => some.length > 1));
}

export async function findChosenSessionNames(
  { aws, context, caller }: DoctorContext,
  skip: SkippedCheckReporter,
): Promise<InputIssue[]> {
  const issues: InputIssue[] = [];
  for (const [key, value] of sharedRolesOf(context)) {
    const [account, name = ''] = key.split('/');
    const role = account === caller.accountId ? await readableRole(aws, name) : undefined;
    if (role === undefined) skip(`cannot read the trust policy of role "${name}"`);
    const expected = `a role for each, or a trust policy of role "${name}" that fixes sts:RoleSessionName, e.g. to \${aws:username}: any user of the role can now act as all of them`;
    if (letsCallerChooseSessionName(role?.AssumeRolePolicyDocument ?? '{}'))
      issues.push({ path: 'people', value, expected });
  }
  return issues;
}
