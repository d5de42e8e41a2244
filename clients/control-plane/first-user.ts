/** Lists the user of `control-plane up` under `people`, with an identity that they will still have tomorrow. */
import { type AccessUsers, personWithArn } from '../../domain/access.ts';
import { withAws } from '../../connections/aws.ts';
import { getCallerIdentity } from '../../planning/account/account.ts';
import { lastingIdentity, roleOfSession, isRoleArn } from '../../domain/aws/identities.ts';
import { isEqualJson } from '../../domain/hash.ts';
import { roleWithChosenSessionNames } from '../../domain/approvals/same-person.ts';
import { type ZonewrightContext, contextPath } from '../../connections/contexts.ts';
import { InvalidInput } from '../../domain/errors.ts';
import type { ControlPlaneAccount } from './installer.ts';

export interface FirstUser {
  readonly people: AccessUsers;
  /** Lines for the plan. */
  readonly plan: readonly string[];
}

/** @throws {InvalidInput} if the user's next login would not be an administrator's */
export async function planFirstUser({
  context,
  caller,
}: Pick<ControlPlaneAccount, 'context' | 'caller'>): Promise<FirstUser> {
  // A new client opens a new session, as each login does.
  const { arn: next } = await withAws(context, getCallerIdentity);
  const aws = next === caller.arn ? lastingIdentity(next) : (roleOfSession(next) ?? next);
  const { people: listed = {} } = context;
  const name = (aws.split(/[:/]/).at(-1) ?? '').replaceAll(/[^\w.@+-]/g, '-');
  const isListed = personWithArn(listed, aws) !== undefined;
  const people: AccessUsers = isListed ? listed : { [name]: { aws, may: 'cluster-admin' }, ...listed };
  assertListedAsAdministrator({ ...context, people }, next);
  return { people, plan: [`users     ${Object.keys(people).join(', ')}`, ...sharedRoleWarnings({}, people)] };
}

/** Names each role whose users would all become administrators. */
export const sharedRoleWarnings = (before: AccessUsers, after: AccessUsers): string[] =>
  Object.entries(after).flatMap(([name, { aws, may }]) => {
    if (may !== 'cluster-admin' || isEqualJson(before[name], after[name])) return [];
    const warning = `warning: everyone who can assume ${roleOfSession(aws) ?? aws} gets cluster-admin access as "${name}"`;
    if (isRoleArn(aws)) return `${warning}, and they count as one approver`;
    return roleWithChosenSessionNames(aws)
      ? `${warning}, unless its trust policy fixes the session name`
      : [];
  });

/** @throws {InvalidInput} if these settings would lock the caller out */
export function assertListedAsAdministrator({ name, people = {} }: ZonewrightContext, arn: string): void {
  if (personWithArn(people, arn)?.may === 'cluster-admin') return;
  const expected = `an entry for yourself: { aws: '${lastingIdentity(arn)}', may: cluster-admin }. "zonewright control-plane context" prints the control plane's present settings`;
  throw new InvalidInput(contextPath(name), [{ path: 'people', value: Object.keys(people), expected }]);
}
