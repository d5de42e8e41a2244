/** The policy's verdict on a start or a control. Each function returns the reason for a refusal, or `undefined`. */
import {
  approversOf,
  hasOnlyConfinedRules,
  rulesFor,
  rulesOf,
  whyNotCovered,
  isPermitted,
  needsSecondPerson,
  permittedUsers,
  userOf,
} from './permissions.ts';
import { UNSIGNED_ACTIONS, type ApprovalPolicy } from './policy.ts';
import type { VerifiedSigner } from './proof.ts';
import { formatScope, type OperationScope, type ReleaseScope } from './scope.ts';

/** A verified actor, or the reason why the sender is not verified. */
export type Identity = { readonly actor: string } | { readonly refusal: string };

/** Returns the actor that a verified proof stands for: its signer, or the Slack user for whom a bot vouches. */
export function actorOfSigner(policy: ApprovalPolicy, { person, slackUser }: VerifiedSigner): Identity {
  if (slackUser === undefined) return { actor: person };
  return policy.slack?.bots.includes(person)
    ? { actor: `slack:${slackUser}` }
    : {
        refusal: `${person} is not listed under "approvals.slack.bots", and so cannot vouch for a Slack user`,
      };
}

const whoMay = (users: readonly string[]): string =>
  users.length === 0 ? 'no user may' : `allowed: ${users.join(', ')}`;

/** @param needsApproval whether the operation's type has a plan to approve */
export function startRefusal(
  policy: ApprovalPolicy,
  scope: OperationScope,
  starter: string,
  needsApproval: boolean,
): string | undefined {
  if (!isPermitted(policy, starter, 'start', scope)) {
    const {
      type,
      zones: [zone = ''],
      release,
    } = scope;
    const [rule] = rulesFor(policy, starter, 'start', type, zone);
    const why = rule && release ? `: the release ${whyNotCovered(rule, release)}` : '';
    return `the approval policy does not let ${starter} start ${formatScope(scope)}${why} (${whoMay(permittedUsers(policy, 'start', scope))})`;
  }
  if ((needsApproval || needsSecondPerson(policy, scope)) && approversOf(policy, scope, starter).length === 0)
    return `the approval policy lets no user approve ${formatScope(scope)} if ${starter} starts it`;
  return undefined;
}

/** A confined rule lets its users plan the releases that it covers, even without `start` and `approve`. */
export function comparisonRefusal(
  policy: ApprovalPolicy,
  zone: string,
  release: ReleaseScope,
  actor: string,
): string | undefined {
  const reasons = rulesOf(policy, actor)
    .filter(({ zones }) => zones?.includes(zone) ?? true)
    .map((rule) => whyNotCovered(rule, release));
  if (reasons.includes(undefined)) return undefined;
  const why = reasons.length === 0 ? '' : `: the release ${reasons[0]}`;
  return `the approval policy does not let ${actor} plan it in ${zone}${why}`;
}

/** Planning a restore from another zone's backup already shows that backup to the zone's borders. */
export function restorePlanRefusal(
  policy: ApprovalPolicy,
  scope: OperationScope,
  actor: string,
): string | undefined {
  // A bot plans on behalf of Slack users, whom its own policy file has checked.
  const isAllowed =
    policy.slack?.bots.includes(actor) ||
    isPermitted(policy, actor, 'start', scope) ||
    isPermitted(policy, actor, 'approve', scope);
  return isAllowed
    ? undefined
    : `the approval policy does not let ${actor} start or approve ${formatScope(scope)}`;
}

/** True if the `approvedPlan` of a start counts as the approval. */
export const mayApproveOwnPlan = (policy: ApprovalPolicy, scope: OperationScope, starter: string): boolean =>
  approversOf(policy, scope, starter).includes(userOf(policy, starter));

/** @param action `pause`, `resume`, `abort`, or the choice that answers a question */
export const isAllowedUnsigned = (policy: ApprovalPolicy, action: string): boolean =>
  policy.unsigned.some((allowed) => allowed === action);

export interface ControlAttempt {
  /** `pause`, `resume`, `abort`, or the choice that answers a question. */
  readonly action: string;
  /** The verified sender. */
  readonly actor: string;
  /** The actor who started the operation. */
  readonly starter: string;
}

export function controlRefusal(
  policy: ApprovalPolicy,
  scope: OperationScope,
  { action, actor, starter }: ControlAttempt,
): string | undefined {
  // These actions stop the approved plan or carry on with it. Any other answer can go beyond it.
  const staysWithinPlan = UNSIGNED_ACTIONS.some((one) => one === action);
  // A confined starter can stop a release before the workers have found its scope.
  const needsNoRule = hasOnlyConfinedRules(policy, actor)
    ? staysWithinPlan && actor === starter
    : isAllowedUnsigned(policy, action);
  if (needsNoRule) return undefined;
  const what = formatScope(scope);
  if (action === 'approve') {
    const approvers = approversOf(policy, scope, starter);
    if (approvers.includes(userOf(policy, actor))) return undefined;
    return userOf(policy, actor) === userOf(policy, starter) && needsSecondPerson(policy, scope)
      ? `${actor} started this operation, and ${what} needs a second person (${whoMay(approvers)})`
      : `the approval policy does not let ${actor} approve ${what} (${whoMay(approvers)})`;
  }
  if (isPermitted(policy, actor, 'approve', scope)) return undefined;
  if (staysWithinPlan && isPermitted(policy, actor, 'start', scope)) return undefined;
  return `the approval policy does not let ${actor} ${staysWithinPlan ? 'start or approve' : 'answer the questions of'} ${what}`;
}
