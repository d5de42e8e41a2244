/** The hash that a user approves. It covers what a plan does, and not how its steps are described. */
import { canonicalJson, sha256Hex } from '../hash.ts';
import type { PlannedStep } from '../plan.ts';

const withoutSummary = (step: PlannedStep): object => ({ ...step, summary: undefined });

const isStep = (value: unknown): value is PlannedStep =>
  typeof value === 'object' && value !== null && 'step' in value && 'summary' in value;

export function hashPlan(plan: object): string {
  const text = JSON.stringify(plan, (_key, value: unknown) =>
    isStep(value) ? withoutSummary(value) : value,
  );
  return sha256Hex(canonicalJson(JSON.parse(text)));
}
