/** Finds unknown names in an approval policy, and rules under which an operation could never run. */
import type { AccessUsers } from '../access.ts';
import { approversOf, isConfinedRule, needsSecondPerson, permittedUsers, userOf } from './permissions.ts';
import type { ApprovalPolicy } from './policy.ts';
import {
  EVERY_ZONE,
  formatScope,
  OPERATION_TYPE_NAMES,
  RELEASE_TYPES,
  traitsOf,
  type OperationScope,
} from './scope.ts';

export interface PolicyIssue {
  /** The path of the value in the context. */
  readonly path: (string | number)[];
  /** What was expected. */
  readonly message: string;
}

export function approvalPolicyIssues(policy: ApprovalPolicy, people: AccessUsers = {}): PolicyIssue[] {
  const issues = [
    ...nameIssues(policy, Object.keys(people)),
    ...sharedIdentityIssues(people),
    ...confinementIssues(policy),
  ];
  return issues.length > 0 ? issues : lockoutIssues(policy);
}

function* nameIssues(policy: ApprovalPolicy, people: readonly string[]): Generator<PolicyIssue> {
  const { bots = [], users = {} } = policy.slack ?? {};
  const known = `a name under "people" (${people.length > 0 ? people.join(', ') : 'the context has none'})`;
  const expectedPerson = (name: string): string | undefined => {
    if (!people.includes(name)) return known;
    return bots.includes(name) ? 'a user, not a bot: a bot can act as any Slack user' : undefined;
  };
  const expectedSlackUser = (name: string): string | undefined => {
    if (!/^slack:[UW][A-Z0-9]+$/.test(name)) return 'the id of a Slack user, e.g. "slack:U012AB3CD"';
    if (bots.length === 0) return 'a bot under "approvals.slack.bots" that vouches for this Slack user';
    // Otherwise one human could start an operation in the CLI and approve it in Slack.
    return policy.secondPerson.length > 0 && userOf(policy, name) === name && namesPeople(policy)
      ? 'a Slack user who is tied to a person under "approvals.slack.users", so that no user can be their own second person'
      : undefined;
  };
  for (const [at, bot] of bots.entries())
    if (!people.includes(bot)) yield { path: ['approvals', 'slack', 'bots', at], message: known };
  for (const [id, person] of Object.entries(users)) {
    const message = expectedPerson(person);
    if (message !== undefined) yield { path: ['approvals', 'slack', 'users', id], message };
  }
  for (const [rule, { who }] of policy.rules.entries()) {
    for (const [at, name] of who.entries()) {
      const message = name.startsWith('slack:') ? expectedSlackUser(name) : expectedPerson(name);
      if (message !== undefined) yield { path: ['approvals', 'rules', rule, 'who', at], message };
    }
  }
}

function* confinementIssues({ rules }: ApprovalPolicy): Generator<PolicyIssue> {
  for (const [index, rule] of rules.entries()) {
    const path = ['approvals', 'rules', index];
    if (!isConfinedRule(rule)) {
      if (rule.imagesOnly)
        yield { path: [...path, 'imagesOnly'], message: '"services" or "applications" in the same rule' };
      continue;
    }
    const message = `${RELEASE_TYPES.join(', ')} or "*" for both, because the rule names services or applications`;
    for (const permission of ['start', 'approve'] as const) {
      const at = rule[permission].findIndex((type) => type !== '*' && !RELEASE_TYPES.includes(type));
      if (at >= 0) yield { path: [...path, permission, at], message };
    }
  }
}

const namesPeople = (policy: ApprovalPolicy): boolean =>
  policy.rules.some(({ who }) => who.some((name) => !userOf(policy, name).startsWith('slack:')));

/** Two names for one AWS identity would count as two users, although only one of them can ever be verified. */
function* sharedIdentityIssues(people: AccessUsers): Generator<PolicyIssue> {
  const entries = Object.entries(people);
  for (const [name, { aws }] of entries) {
    const [first] = entries.find(([, other]) => other.aws === aws) ?? [];
    if (first !== name)
      yield { path: ['people', name, 'aws'], message: `an ARN other than that of "${first}"` };
  }
}

function lockoutIssues(policy: ApprovalPolicy): PolicyIssue[] {
  const expected = (message: string): PolicyIssue[] => [{ path: ['approvals', 'rules'], message }];
  const startable = distinctScopes(policy).filter(
    (scope) => permittedUsers(policy, 'start', scope).length > 0,
  );
  if (startable.length === 0) return expected('a rule with "start": no user could start any operation');
  for (const scope of startable) {
    if (!traitsOf(scope.type).approval && !needsSecondPerson(policy, scope)) continue;
    const starters = permittedUsers(policy, 'start', scope);
    if (starters.some((starter) => approversOf(policy, scope, starter).length > 0)) continue;
    return expected(
      permittedUsers(policy, 'approve', scope).length === 0
        ? `a rule with "approve" for ${formatScope(scope)}: ${starters.join(', ')} may start it, but no user may approve it`
        : `a second user for ${formatScope(scope)}: it needs a second person, but only ${starters.join(', ')} may start and approve it`,
    );
  }
  return [];
}

/** Each operation type in all zones, and in each zone that the policy treats differently. */
function distinctScopes({ rules, secondPerson }: ApprovalPolicy): OperationScope[] {
  const named = new Set([...rules, ...secondPerson].flatMap(({ zones = [] }) => zones));
  return OPERATION_TYPE_NAMES.flatMap((type) =>
    [...(traitsOf(type).everyZone ? [] : named), EVERY_ZONE].map((zone) => ({ type, zones: [zone] })),
  );
}
