/** A workflow runs only the plan whose hash the client sent, so the planners can also plan as an older client does. */
import type { PlannedStep } from '../plan.ts';
import type { ControlPlaneState } from '../zone/state/control-plane.ts';
import type { SecurityGroupRuleSet } from '../zone/steps/rules.ts';
import { HOST_NETWORK_WEBHOOKS } from '../zone/steps/security-groups.ts';

/** The release of the client that a plan is for. `0.3.0` includes earlier releases; `undefined` is any later release. */
export type ClientRelease = '0.3.0' | undefined;

interface Hashed {
  readonly hash: string;
}

/** Returns an older client's plan if it has the approved hash, and the current plan otherwise. */
export function planForApproval<Plan extends Hashed | { readonly outline: Hashed }>(
  { approvedPlan }: { readonly approvedPlan?: string | undefined },
  planFor: (client: ClientRelease) => Plan,
): Plan {
  const isApproved = (plan: Plan): boolean => ('hash' in plan ? plan : plan.outline).hash === approvedPlan;
  const current = planFor(undefined);
  if (approvedPlan === undefined || isApproved(current)) return current;
  const older = planFor('0.3.0');
  return isApproved(older) ? older : current;
}

/** Leaves out the security group rule that an older client does not show. */
export const withRulesKnownTo = (client: ClientRelease, steps: readonly PlannedStep[]): PlannedStep[] =>
  steps.map((step) => {
    if (client === undefined || step.kind !== 'security-group-rules') return step;
    const rules = step.plan as SecurityGroupRuleSet;
    const egress = rules.egress.filter(
      ({ description }) => description !== HOST_NETWORK_WEBHOOKS.description,
    );
    return { ...step, plan: { ...step.plan, egress } };
  });

/** An older client ignores outages of availability zones, and replaces every dead border before a restore. */
export const controlPlaneSeenBy = (client: ClientRelease, state: ControlPlaneState): ControlPlaneState =>
  client === undefined ? state : { directors: state.directors, borders: state.borders, bordersFirst: true };
