import { patched } from '@temporalio/workflow';
import type { ServiceDescription } from '../../activities/service/describe.ts';
import {
  addedInstances,
  removedInstances,
  type InPlaceServiceChange,
} from '../../domain/services/plan/change.ts';
import { formatServiceInstanceRange } from '../../domain/services/state/instances.ts';
import type { Generation } from '../../domain/services/state/record.ts';
import { isEqualJson } from '../../domain/hash.ts';
import type { Operation } from '../runtime/operation.ts';
import { applyPlan } from '../runtime/steps.ts';
import type { ServicesRecorder } from './record.ts';
import { startServiceInstancesInBatches, drainAndStopServiceInstances } from './instances.ts';
import type { RollResult } from './roll.ts';
import { soakByPolling, soakOnBorder, splitsTraffic } from './soak.ts';
import { STRICT_SOAK } from '../manifest/instance-history.ts';
import { soakSecondsOf } from '../../domain/services/plan/rollout-settings.ts';
import { serviceDefinitionUpdateStep, addInstancesStep, servicePlacementSteps } from './steps.ts';
import { waitUntilInstancesRegistered, waitUntilRoutersLoadDefinition } from './waits.ts';
import { applyServiceObjects, involvesManifests, settleServiceObjects } from './manifests.ts';
import { autoscalerOf } from '../../domain/services/spec/deployment.ts';

/** Scales the running generation up or down and updates the service definition, without replacing any instance. */
export async function updateServiceInPlace(
  operation: Operation,
  planned: InPlaceServiceChange,
  described: ServiceDescription,
  recorder: ServicesRecorder,
): Promise<RollResult> {
  const found = involvesManifests(planned) ? await applyServiceObjects(operation, planned) : described;
  const plan = autoscalerOf(planned.former) ? withCurrentCount(planned, found) : planned;
  const { service, runs, count, spec } = plan;
  const [toStart, toStop] = [addedInstances(plan), removedInstances(plan)];
  const serving = found.generations.reduce((sum, one) => sum + one.announced, 0);
  await recorder.beginAdjustment(plan);
  if (toStart.count > 0) await start(operation, plan, toStart, serving);
  if (toStart.count > 0 && patched(STRICT_SOAK)) await soak(operation, plan, toStart, found);
  if (!isEqualJson(plan.definition, plan.definedAs)) {
    await applyPlan(operation, [serviceDefinitionUpdateStep(plan)]);
    await waitUntilRoutersLoadDefinition(operation, plan);
  }
  const keep = Math.max(0, serving - toStop.count);
  const going = toStop.count === 0 ? [] : [toStop];
  const retirement = { going, keep, drainSeconds: spec.drain_seconds, found: found.generations };
  const cut = going.length === 0 ? [] : await drainAndStopServiceInstances(operation, plan, retirement);
  await commit(operation, plan, recorder);
  return {
    service,
    version: runs.version,
    cut,
    instances: formatServiceInstanceRange(service, { ...runs, count }),
    stopped: toStop.count === 0 ? '' : formatServiceInstanceRange(service, toStop),
  };
}

function withCurrentCount(
  plan: InPlaceServiceChange,
  { generations }: ServiceDescription,
): InPlaceServiceChange {
  const { count } = generations.find(({ generation }) => generation === plan.runs.generation) ?? plan;
  return { ...plan, count, runs: { ...plan.runs, count } };
}

async function start(
  operation: Operation,
  plan: InPlaceServiceChange,
  toStart: Generation,
  keep: number,
): Promise<void> {
  const { service, batches, health } = plan;
  const text = formatServiceInstanceRange(service, toStart);
  await operation.asStep(`start ${text}`, async () => {
    await applyPlan(operation, [...servicePlacementSteps(plan), addInstancesStep(plan, toStart, keep)]);
    await startServiceInstancesInBatches(operation, plan, toStart, { batches, health });
  });
  await operation.asStep(`announce ${text}`, () =>
    waitUntilInstancesRegistered(operation, plan, { service, ...toStart }, toStart.count),
  );
}

async function soak(
  operation: Operation,
  plan: InPlaceServiceChange,
  added: Generation,
  found: ServiceDescription,
): Promise<void> {
  const { zone, service, health, options, spec } = plan;
  const seconds = soakSecondsOf(spec.strategy, options);
  if (seconds === 0) return;
  if (!splitsTraffic(found)) return soakByPolling(operation, plan, added, health, seconds);
  const step = `watch ${formatServiceInstanceRange(service, added)}`;
  await operation.askOnFailure(step, () =>
    operation.asStep(step, () => soakOnBorder(operation, plan, { zone, service, health, ...added }, seconds)),
  );
}

async function commit(
  operation: Operation,
  plan: InPlaceServiceChange,
  recorder: ServicesRecorder,
): Promise<void> {
  const { zone, service, runs, count, minAvailable, spec } = plan;
  await operation.passCommitPoint(`${service} matches its spec`, async () => {
    const what = {
      service,
      stopped: [],
      stays: runs.generation,
      minAvailable: spec.from ? ('no budget' as const) : minAvailable,
    };
    const summary = spec.from
      ? `finishing the change of ${service}`
      : `setting the disruption budget of ${service} to ${minAvailable} available`;
    await operation.mutate['service.settle'](what, summary, zone);
    if (spec.from) await settleServiceObjects(operation, plan, runs.generation);
    await recorder.finish({ ...plan, next: { ...runs, count } });
  });
}
