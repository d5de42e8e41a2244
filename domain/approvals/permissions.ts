/** What the approval policy allows. A "user" is a name under `people`, or `slack:U…` for a Slack user tied to none. */
import type { ApprovalPolicy } from './policy.ts';
import { EVERY_ZONE, traitsOf, type OperationScope } from './scope.ts';
import type { OperationType } from '../operations.ts';

export type Permission = 'start' | 'approve';

/** Returns the user behind an actor: a Slack user who is tied to a person is that person. */
export function userOf({ slack }: ApprovalPolicy, actor: string): string {
  const tied = Object.entries(slack?.users ?? {}).find(([id]) => actor === `slack:${id}`);
  return tied?.[1] ?? actor;
}

const lists = (types: readonly string[], type: string): boolean =>
  types.includes('*') || types.includes(type);

/** True if the rules give the actor this permission in every zone of the operation. */
export function isPermitted(
  policy: ApprovalPolicy,
  actor: string,
  permission: Permission,
  { type, zones }: OperationScope,
): boolean {
  const user = userOf(policy, actor);
  const rules = policy.rules.filter(
    (rule) => rule.who.some((name) => userOf(policy, name) === user) && lists(rule[permission], type),
  );
  return zones.every((zone) => rules.some((rule) => rule.zones?.includes(zone) ?? true));
}

/** The users who have this permission for the operation, sorted by name. */
export function permittedUsers(
  policy: ApprovalPolicy,
  permission: Permission,
  scope: OperationScope,
): string[] {
  const users = new Set(policy.rules.flatMap(({ who }) => who.map((name) => userOf(policy, name))));
  return [...users].filter((user) => isPermitted(policy, user, permission, scope)).toSorted();
}

/** Extends each `secondPerson` entry to the operations with the same effect. */
export const withEquivalentOperations = (policy: ApprovalPolicy): ApprovalPolicy => ({
  ...policy,
  secondPerson: policy.secondPerson.map((entry) => ({
    ...entry,
    operations: [
      ...new Set(
        entry.operations.flatMap((type) => [type, ...((traitsOf(type).alsoDoneBy ?? []) as OperationType[])]),
      ),
    ],
  })),
});

/** True if the operation, or one whose work it includes, needs a second person in any of its zones. */
export function needsSecondPerson(policy: ApprovalPolicy, { type, zones }: OperationScope): boolean {
  const isListed = policy.secondPerson.some(
    (entry) =>
      lists(entry.operations, type) &&
      zones.some((zone) => zone === EVERY_ZONE || (entry.zones?.includes(zone) ?? true)),
  );
  const { includes = [] } = traitsOf(type);
  return isListed || includes.some((part) => needsSecondPerson(policy, { type: part, zones }));
}

/** The users who may approve the operation if `starter` starts it. */
export function approversOf(policy: ApprovalPolicy, scope: OperationScope, starter: string): string[] {
  const excluded = needsSecondPerson(policy, scope) ? userOf(policy, starter) : undefined;
  return permittedUsers(policy, 'approve', scope).filter((user) => user !== excluded);
}

/** Describes a person's permissions, one line for each: `may start DestroyZone in zone03`. */
export function describePermissions(policy: ApprovalPolicy, person: string): string[] {
  if (policy.slack?.bots.includes(person)) return ['may vouch for Slack users'];
  const rules = policy.rules.filter(({ who }) => who.some((name) => userOf(policy, name) === person));
  const lines = rules.flatMap((rule) =>
    (['start', 'approve'] as const)
      .filter((permission) => rule[permission].length > 0)
      .map((permission) => {
        const what = rule[permission].includes('*') ? 'every operation' : rule[permission].join(', ');
        return `may ${permission} ${what} in ${rule.zones?.join(', ') ?? 'all zones'}`;
      }),
  );
  return lines.length > 0 ? lines : ['may not start or approve any operation'];
}
