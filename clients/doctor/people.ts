/** Checks that one user cannot pass for two of the context's `people`. */
import type { ContextFile } from '../../domain/context.ts';
import type { InputIssue } from '../../domain/errors.ts';
import { readableRole, type DoctorContext } from './permissions.ts';
import type { SkippedCheckReporter } from './skipping.ts';

/** The people who differ only in their session names, by `<account>/<role>`. Identity Center sets session names itself. */
export function sharedRolesOf({ people = {} }: Pick<ContextFile, 'people'>): Map<string, string[]> {
  const names = new Map<string, string[]>();
  for (const [name, { aws }] of Object.entries(people)) {
    const [, account, role] = /:(\d+):assumed-role\/(?!AWSReservedSSO_)([^/]+)\//.exec(aws) ?? [];
    if (role) names.set(`${account}/${role}`, [...(names.get(`${account}/${role}`) ?? []), name]);
  }
  return new Map([...names].filter(([, some]) => some.length > 1));
}

interface TrustStatement {
  readonly Effect: string;
  readonly Action?: string | string[];
  readonly Principal?: { readonly Service?: unknown };
  readonly Condition?: Readonly<Record<string, Readonly<Record<string, string | string[]>>>>;
}

function letsCallerChooseName({ Effect, Action, Principal = {}, Condition = {} }: TrustStatement): boolean {
  // With SAML the identity provider sets the session name. An AWS service also sets the session name itself.
  const assumes = [Action ?? '*'].flat().some((action) => /\*|AssumeRole(WithWebIdentity)?$/i.test(action));
  if (Effect !== 'Allow' || !assumes || Object.keys(Principal).join() === 'Service') return false;
  return !Object.entries({ ...Condition['StringLike'], ...Condition['StringEquals'] }).some(
    ([key, value]) => key.toLowerCase() === 'sts:rolesessionname' && !/[*?,]/.test(String(value)),
  );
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
    const { Statement = [] } = JSON.parse(decodeURIComponent(role?.AssumeRolePolicyDocument ?? '{}')) as {
      readonly Statement?: TrustStatement | TrustStatement[];
    };
    const expected = `a role for each, or a trust policy of role "${name}" that fixes sts:RoleSessionName, e.g. to \${aws:username}: any user of the role can now act as all of them`;
    if ([Statement].flat().some(letsCallerChooseName)) issues.push({ path: 'people', value, expected });
  }
  return issues;
}
