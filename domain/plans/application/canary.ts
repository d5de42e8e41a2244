import { canaryOf, type CanaryStep } from '../service/rollout-settings.ts';
import type { ReleasedService, ReleasePlan } from './plan.ts';
import type { DeploymentChange } from '../../applications/release.ts';

/** The steps of a Deployment's canary that fit into its trial. */
export function canaryStepsOf(
  { options }: Pick<ReleasePlan, 'options'>,
  { spec: { strategy = {} } }: ReleasedService,
  { method, count, trialSize }: DeploymentChange,
): CanaryStep[] {
  const canary = method === 'trial' && !options.rollback ? canaryOf(strategy, count) : undefined;
  if (canary === undefined) return [];
  return (
    canary.steps?.filter((step) => step.count <= trialSize) ?? [{ count: Math.min(canary.count, trialSize) }]
  );
}
