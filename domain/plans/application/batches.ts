/** `--batch` and `strategy.batch` for Deployments. Without either, only Kubernetes' own limits apply. */
import type { DeploymentChange, ReleaseRequest } from '../../applications/release.ts';
import { resolveInstanceCount, type CountOrPercentage } from '../../services/spec/strategy.ts';
import { cumulativeRollBatchSizes, MAX_BATCHES } from '../service/rollout-settings.ts';
import { deploymentChecksOf } from './checks.ts';
import type { ReleasedService, ReleasePlan } from './plan.ts';

type Options = Pick<ReleasePlan, 'options'>;

export const batchOf = ({ options }: Options, { spec }: ReleasedService): CountOrPercentage | undefined =>
  options.batch ?? spec.strategy?.batch;

/** Like a canary, batches need a trial with all replicas. */
export function requestForBorder(plan: ReleasePlan): ReleaseRequest {
  const batched = new Set(
    plan.services.filter((one) => batchOf(plan, one) !== undefined).map(({ service }) => service),
  );
  const deployments = plan.request.deployments.map((one) =>
    batched.has(one.service) ? { ...one, hasCanary: true } : one,
  );
  return { ...plan.request, deployments };
}

/**
 * The size of a trial, or of a Deployment that is installed or scaled up, after each batch. Empty if no batch size is set, or
 * if zonewright starts no pod itself.
 */
export function batchSizesOf(plan: Options, one: ReleasedService, change: DeploymentChange): number[] {
  const batch = batchOf(plan, one);
  const { method, count, formerCount, trialSize } = change;
  const [from, to] = method === 'trial' ? [0, trialSize] : [formerCount, count];
  if (batch === undefined || method === 'kubernetes' || method === 'none' || to <= from) return [];
  const size = Math.max(resolveInstanceCount(batch, count), Math.ceil((to - from) / MAX_BATCHES));
  const canary = deploymentChecksOf(plan, one, change).canary[0]?.count;
  return cumulativeRollBatchSizes(one.service, to - from, size, canary).map((started) => from + started);
}
