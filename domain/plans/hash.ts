/** The hash that a user approves. It covers what a plan does, and not how its steps are described. */
import { withReleasedSummary } from '../compat/released-summaries.ts';
import { canonicalJson, sha256Hex } from '../hash.ts';
import type { PlannedStep } from '../plan.ts';
import type { ClientRelease } from '../compat/older-clients.ts';

const withoutSummary = (step: PlannedStep): object => ({ ...step, summary: undefined });

const isStep = (value: unknown): value is PlannedStep =>
  typeof value === 'object' && value !== null && 'step' in value && 'summary' in value;

export function hashPlan(plan: object, client?: ClientRelease): string {
  const hashedFormOf = client === undefined ? withoutSummary : withReleasedSummary;
  const text = JSON.stringify(plan, (_key, value: unknown) => (isStep(value) ? hashedFormOf(value) : value));
  return sha256Hex(canonicalJson(JSON.parse(text)));
}
