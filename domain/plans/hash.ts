/** The hash that a user approves. It covers what a plan does, and not how its steps are described. */
import { withReleasedSummary } from '../compat/released-summaries.ts';
import { canonicalJson, sha256Hex } from '../hash.ts';
import type { PlannedStep } from '../plan.ts';

const withoutSummary = (step: PlannedStep): object => ({ ...step, summary: undefined });

/** Plans hash the plans that they contain, at any depth, so this is not passed as an argument. */
let hashedFormOf = withoutSummary;

const isStep = (value: unknown): value is PlannedStep =>
  typeof value === 'object' && value !== null && 'step' in value && 'summary' in value;

export function hashPlan(plan: object): string {
  const text = JSON.stringify(plan, (_key, value: unknown) => (isStep(value) ? hashedFormOf(value) : value));
  return sha256Hex(canonicalJson(JSON.parse(text)));
}

/** Computes a plan with the hash that clients up to 0.3.0 give it. `compute` must be synchronous. */
export function withReleasedHash<Plan>(compute: () => Plan): Plan {
  hashedFormOf = withReleasedSummary;
  try {
    return compute();
  } finally {
    hashedFormOf = withoutSummary;
  }
}

/** True inside `withReleasedHash`, where a plan must not contain what those clients would not have shown. */
export const isPlanningForReleasedClient = (): boolean => hashedFormOf === withReleasedSummary;

/** Computes a plan, with the hash of an older client if that is the one that was approved. */
export function planForApproval<Plan extends Hashed | { readonly outline: Hashed }>(
  { approvedPlan }: { readonly approvedPlan?: string | undefined },
  compute: () => Plan,
): Plan {
  const isApproved = (one: Plan): boolean => ('hash' in one ? one : one.outline).hash === approvedPlan;
  const plan = compute();
  if (approvedPlan === undefined || isApproved(plan)) return plan;
  const released = withReleasedHash(compute);
  return isApproved(released) ? released : plan;
}

interface Hashed {
  readonly hash: string;
}
