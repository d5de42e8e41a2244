/** What the approval policy allows. A "user" is a name under `people`, or `slack:U…` for a Slack user tied to none. */
import type { ApprovalPolicy, ApprovalRule } from './policy.ts';
import { EVERY_ZONE, traitsOf, type OperationScope, type ReleaseScope } from './scope.ts';
import type { OperationType } from '../operations.ts';
import type { PersonAccess } from '../access.ts';

export type Permission = 'start' | 'approve';

/** Returns the user behind an actor: a Slack user who is tied to a person is that person. */
export function userOf({ slack }: ApprovalPolicy, actor: string): string {
  const tied = Object.entries(slack?.users ?? {}).find(([id]) => actor === `slack:${id}`);
  return tied?.[1] ?? actor;
}

const lists = (types: readonly string[], type: string): boolean =>
  types.includes('*') || types.includes(type);

export const rulesOf = (policy: ApprovalPolicy, actor: string): ApprovalRule[] =>
  policy.rules.filter(({ who }) => who.some((name) => userOf(policy, name) === userOf(policy, actor)));

export const isConfinedRule = ({ services, applications }: ApprovalRule): boolean =>
  (services ?? applications) !== undefined;

export function hasOnlyConfinedRules(policy: ApprovalPolicy, actor: string): boolean {
  const rules = rulesOf(policy, actor);
  return rules.length > 0 && rules.every(isConfinedRule);
}

/** True for a user who has no business outside the services that their rules name, such as a pipeline. */
export function isConfinedUser(
  policy: ApprovalPolicy | undefined,
  { person, may }: { readonly person: string; readonly may: PersonAccess },
): boolean {
  if (may === 'none') return policy === undefined || rulesOf(policy, person).every(isConfinedRule);
  return policy !== undefined && may === 'view' && hasOnlyConfinedRules(policy, person);
}

/** Says why a rule does not cover a release, or returns `undefined`. The reason completes "The release …". */
export function whyNotCovered(rule: ApprovalRule, release: ReleaseScope | undefined): string | undefined {
  if (!isConfinedRule(rule)) return undefined;
  if (!release?.services.length) return release?.beyondService ?? 'names no service';
  const foreign = release.services.find(
    ({ service, application = '' }) =>
      !rule.services?.includes(service) && !rule.applications?.includes(application),
  );
  if (foreign) return `touches service "${foreign.service}", which the rule does not name`;
  const { beyondService, beyondImages } = release;
  if (beyondService !== undefined) return beyondService;
  return rule.imagesOnly && beyondImages ? `${beyondImages}, but the rule allows only images` : undefined;
}

const gives = (rule: ApprovalRule, permission: Permission, type: string, zone: string): boolean =>
  lists(rule[permission], type) && (rule.zones?.includes(zone) ?? true);

/** The actor's rules that give a permission for an operation type in a zone, whichever services they name. */
export const rulesFor = (
  policy: ApprovalPolicy,
  actor: string,
  permission: Permission,
  type: string,
  zone: string,
): ApprovalRule[] => rulesOf(policy, actor).filter((rule) => gives(rule, permission, type, zone));

/** True if a rule that names services or applications could let a user approve the operation. */
export const hasConfinedApprovers = (policy: ApprovalPolicy, type: string, zone: string): boolean =>
  policy.rules.some((rule) => isConfinedRule(rule) && gives(rule, 'approve', type, zone));

/** True if the rules give the actor this permission in every zone of the operation. */
export function isPermitted(
  policy: ApprovalPolicy,
  actor: string,
  permission: Permission,
  { type, zones, release }: OperationScope,
): boolean {
  return zones.every((zone) =>
    rulesFor(policy, actor, permission, type, zone).some(
      (rule) => whyNotCovered(rule, release) === undefined,
    ),
  );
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

/** True for a `cluster-admin` user, and for a user who could become one by applying manifests without another's approval. */
export function mayReadSecrets(policy: ApprovalPolicy, actor: string, zone: string): boolean {
  if (policy.administrators?.includes(userOf(policy, actor))) return true;
  const scope = { type: 'ApplyServices', zones: [zone] };
  return (
    isPermitted(policy, actor, 'start', scope) &&
    isPermitted(policy, actor, 'approve', scope) &&
    !needsSecondPerson(policy, scope)
  );
}

/** The users who may approve the operation if `starter` starts it. */
export function approversOf(policy: ApprovalPolicy, scope: OperationScope, starter: string): string[] {
  const excluded = needsSecondPerson(policy, scope) ? userOf(policy, starter) : undefined;
  return permittedUsers(policy, 'approve', scope).filter((user) => user !== excluded);
}

/** Describes a person's permissions, one line for each: `may start DestroyZone in zone03`. */
export function describePermissions(policy: ApprovalPolicy, person: string): string[] {
  if (policy.slack?.bots.includes(person)) return ['may vouch for Slack users'];
  const lines = rulesOf(policy, person).flatMap(describeRule);
  return lines.length > 0 ? lines : ['may not start or approve any operation'];
}

function describeRule(rule: ApprovalRule): string[] {
  const { zones, services = [], applications = [], imagesOnly } = rule;
  const isConfined = isConfinedRule(rule);
  const target = isConfined ? ` of ${[...applications, ...services].join(', ')}` : '';
  const where = `${target} in ${zones?.join(', ') ?? 'all zones'}${imagesOnly ? ' (images only)' : ''}`;
  const all = isConfined ? 'releases' : 'every operation';
  const lines = (['start', 'approve'] as const)
    .filter((permission) => rule[permission].length > 0)
    .map(
      (permission) =>
        `may ${permission} ${rule[permission].includes('*') ? all : rule[permission].join(', ')}${where}`,
    );
  return isConfined && lines.length === 0 ? [`may plan releases${where}`] : lines;
}
