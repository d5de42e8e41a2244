/** Tells whether one human could be behind two AWS identities. */
import { canonicalJson } from '../hash.ts';
import { userOf } from './permissions.ts';
import type { ApprovalPolicy } from './policy.ts';
import { roleOfSession } from '../aws/identities.ts';

/** Returns `<account>/<role>` for a role or its session. Identity Center's roles are exempt: it sets session names itself. */
export function roleWithChosenSessionNames(arn: string): string | undefined {
  const [, account, role] =
    /:(\d+):role\/(?:.*\/)?(?!AWSReservedSSO_)([^/]+)$/.exec(roleOfSession(arn) ?? arn) ?? [];
  return role && `${account}/${role}`;
}

/** True if a session of this role can sign as the actor. For a Slack user only the bots sign, and not the user's own role. */
function canRoleSignFor({ slack, identities = {} }: ApprovalPolicy, role: string, actor: string): boolean {
  const signers = actor.startsWith('slack:') ? (slack?.bots ?? []) : [actor];
  return signers.some(
    (signer) => roleWithChosenSessionNames(identities[signer] ?? '')?.toLowerCase() === role.toLowerCase(),
  );
}

/** The ARN of the person behind an actor. A Slack user who is tied to no person has none. */
export const identityOf = (policy: ApprovalPolicy, actor: string): string | undefined =>
  policy.identities?.[userOf(policy, actor)];

/** The roles with which either actor could sign as the other, if the role lets its users choose their session name. */
export function rolesThatCouldImpersonate(
  policy: ApprovalPolicy,
  starter: string,
  approver: string,
): string[] {
  const roleOf = (actor: string, other: string): string[] => {
    const role = roleWithChosenSessionNames(identityOf(policy, actor) ?? '');
    return role !== undefined && canRoleSignFor(policy, role, other) ? [role] : [];
  };
  return [...new Set([...roleOf(starter, approver), ...roleOf(approver, starter)])];
}

/** The name of an IAM or Identity Center user. */
const userNameOf = (arn: string): string | undefined =>
  /:(?:user|assumed-role\/AWSReservedSSO_[^/]+)\/(?:.*\/)?([^/]+)$/.exec(arn)?.[1];

const isNamedAfter = (arn: string, user: string): boolean =>
  arn.includes(':assumed-role/') && arn.split('/').at(-1) === userNameOf(user);

/** True for a user and a session with that user's name, such as one Identity Center user with two permission sets. */
export const isSameUser = (one: string, other: string): boolean =>
  isNamedAfter(one, other) || isNamedAfter(other, one);

interface TrustStatement {
  readonly Effect: string;
  readonly Action?: string | string[];
  readonly Principal?: { readonly Service?: unknown };
  readonly Condition?: Readonly<Record<string, Readonly<Record<string, string | string[]>>>>;
}

/** With SAML the identity provider sets the session name. An AWS service also sets the session name itself. */
const takesSessionName = ({ Effect, Action = '*', Principal = {} }: TrustStatement): boolean =>
  Effect === 'Allow' &&
  [Action].flat().some((action) => /\*|AssumeRole(WithWebIdentity)?$/i.test(action)) &&
  Object.keys(Principal).join() !== 'Service';

const isSessionName = ([key]: readonly [string, unknown]): boolean =>
  key.toLowerCase() === 'sts:rolesessionname';

/** @param document a role's trust policy, URL-encoded as IAM returns it */
export function letsCallerChooseSessionName(document: string): boolean {
  const { Statement = [] } = JSON.parse(decodeURIComponent(document)) as {
    readonly Statement?: TrustStatement | TrustStatement[];
  };
  const namesByCaller = new Map<string, string>();
  for (const { Principal, Condition = {} } of [Statement].flat().filter(takesSessionName)) {
    const { StringLike, StringEquals, ...others } = Condition;
    const conditions = Object.entries({ ...StringLike, ...StringEquals });
    const name = String(conditions.find(isSessionName)?.[1] ?? '*');
    const caller = canonicalJson([Principal, others, conditions.filter((one) => !isSessionName(one))]);
    if (/[*?,]/.test(name) || (namesByCaller.get(caller) ?? name) !== name) return true;
    namesByCaller.set(caller, name);
  }
  return false;
}
