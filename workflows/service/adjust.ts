import type { FoundService } from '../../activities/service/describe.ts';
import { added, ended, type Adjustment } from '../../domain/services/plan/change.ts';
import { instancesText } from '../../domain/services/state/instances.ts';
import type { Generation } from '../../domain/services/state/record.ts';
import { isSame } from '../../domain/same.ts';
import type { Operation } from '../runtime/operation.ts';
import { applyPlan } from '../runtime/steps.ts';
import type { ServicesKeeper } from './record.ts';
import { retire } from './retire.ts';
import { grow, type RollResult } from './roll.ts';
import { adjustmentStep, growthStep, placementSteps } from './steps.ts';
import { announced, reached } from './waits.ts';

/** Starts or stops only the instances that are too few or too many, and changes what is around all of them. */
export async function adjustService(
  operation: Operation,
  plan: Adjustment,
  found: FoundService,
  keeper: ServicesKeeper,
): Promise<RollResult> {
  const { service, runs, count, spec } = plan;
  const [more, fewer] = [added(plan), ended(plan)];
  const serving = found.generations.reduce((sum, one) => sum + one.announced, 0);
  await keeper.adjusts(plan);
  if (more.count > 0) await start(operation, plan, more, serving);
  if (!isSame(plan.definition, plan.definedAs)) {
    await applyPlan(operation, [adjustmentStep(plan)]);
    await reached(operation, plan);
  }
  const keep = Math.max(0, serving - fewer.count);
  const going = fewer.count === 0 ? [] : [fewer];
  const retirement = { going, keep, drainSeconds: spec.drain_seconds, found: found.generations };
  const cut = going.length === 0 ? [] : await retire(operation, plan, retirement);
  await settle(operation, plan, keeper);
  return {
    service,
    version: runs.version,
    cut,
    instances: instancesText(service, { ...runs, count }),
    stopped: fewer.count === 0 ? '' : instancesText(service, fewer),
  };
}

async function start(operation: Operation, plan: Adjustment, more: Generation, keep: number): Promise<void> {
  const { service, batches, health } = plan;
  const text = instancesText(service, more);
  await operation.asStep(`start ${text}`, async () => {
    await applyPlan(operation, [...placementSteps(plan), growthStep(plan, more, keep)]);
    await grow(operation, plan, more, { batches, health });
  });
  await operation.asStep(`announce ${text}`, () =>
    announced(operation, plan, { service, ...more }, more.count),
  );
}

async function settle(operation: Operation, plan: Adjustment, keeper: ServicesKeeper): Promise<void> {
  const { zone, service, runs, count, minAvailable } = plan;
  await operation.pastReturn(`${service} is as it was specified`, async () => {
    const what = { service, stopped: [], stays: runs.generation, minAvailable };
    const summary = `letting evictions leave ${minAvailable} of ${service}`;
    await operation.act('service.settle', what, summary, zone);
    await keeper.settled({ ...plan, next: { ...runs, count } });
  });
}
