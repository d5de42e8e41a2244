import type { ServiceDescription } from '../../domain/services/state/description.ts';
import {
  addedInstances,
  removedInstances,
  type InPlaceServiceChange,
} from '../../domain/plans/service/change.ts';
import { formatServiceInstanceRange, instanceNumbers } from '../../domain/services/state/instances.ts';
import type { Generation } from '../../domain/services/state/record.ts';
import { isEqualJson } from '../../domain/hash.ts';
import type { Operation } from '../runtime/operation.ts';
import { applyPlan } from '../runtime/steps.ts';
import type { ServicesRecorder } from './record.ts';
import {
  startServiceInstancesInBatches,
  drainAndStopServiceInstances,
  registeredCount,
  type Found,
} from './instances.ts';
import type { RollResult } from '../../domain/operations/services.ts';
import { soakOnBorder } from './soak.ts';
import { soakSecondsOf } from '../../domain/plans/service/rollout-settings.ts';
import { serviceDefinitionUpdateStep, addInstancesStep, servicePlacementSteps } from './steps.ts';
import {
  serviceWaitOptions,
  stepDeadlineMs,
  waitUntilInstancesRegistered,
  waitUntilRoutersLoadDefinition,
} from './waits.ts';

/** Scales the running generation up or down and updates the service definition, without replacing any instance. */
export async function updateServiceInPlace(
  operation: Operation,
  plan: InPlaceServiceChange,
  found: ServiceDescription,
  recorder: ServicesRecorder,
): Promise<RollResult> {
  operation.stepGiveUpMs = stepDeadlineMs(plan);
  const { service, runs, count } = plan;
  const toStart = addedInstances(plan);
  const toStop = removedInstances(plan);
  await recorder.beginAdjustment(plan);
  if (toStart.count > 0) {
    await start(operation, plan, toStart, registeredCount(found.generations));
    await soak(operation, plan, toStart);
  }
  if (!isEqualJson(plan.definition, plan.definedAs)) {
    await applyPlan(operation, [serviceDefinitionUpdateStep(plan)]);
    await waitUntilRoutersLoadDefinition(operation, plan);
  }
  const cut = toStop.count === 0 ? [] : await stop(operation, plan, toStop, found.generations);
  await commit(operation, plan, recorder);
  return {
    service,
    version: runs.version,
    cut,
    instances: formatServiceInstanceRange(service, { ...runs, count }),
    stopped: toStop.count === 0 ? '' : formatServiceInstanceRange(service, toStop),
  };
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

async function stop(
  operation: Operation,
  plan: InPlaceServiceChange,
  toStop: Generation,
  described: Found,
): Promise<readonly string[]> {
  const isDegraded = registeredCount(described) < plan.runs.count;
  const repaired = isDegraded ? await repairInstancesThatStay(operation, plan, toStop) : undefined;
  const keep = repaired ? plan.count : Math.max(0, registeredCount(described) - toStop.count);
  const retirement = {
    going: [toStop],
    keep,
    drainSeconds: plan.spec.drain_seconds,
    found: repaired ?? described,
  };
  return drainAndStopServiceInstances(operation, plan, retirement);
}

/**
 * A StatefulSet can stop only its highest ordinals. Before a healthy instance stops, this replaces the unhealthy instances
 * that stay. Returns `undefined` if no healthy instance is to stop.
 */
async function repairInstancesThatStay(
  operation: Operation,
  plan: InPlaceServiceChange,
  toStop: Generation,
): Promise<Found | undefined> {
  const { zone, service, runs, count, health } = plan;
  const instances = await operation.read['service.instances'](
    { service },
    `describing the instances of ${service}`,
    zone,
  );
  const going = instanceNumbers(toStop);
  if (!instances.some(({ instance, healthy, routed }) => healthy && routed && going.includes(instance)))
    return undefined;
  const staying = { service, generation: runs.generation, first: runs.first, count };
  const text = formatServiceInstanceRange(service, staying);
  return operation.asStep(`repair ${text}`, async () => {
    const what = `${text} to be healthy before ${formatServiceInstanceRange(service, toStop)} can stop`;
    await operation.waitFor['service.grow'](
      { ...staying, health, replacesUnhealthy: true },
      serviceWaitOptions(plan, what),
    );
    return (await waitUntilInstancesRegistered(operation, plan, staying, count)).generations;
  });
}

async function soak(operation: Operation, plan: InPlaceServiceChange, added: Generation): Promise<void> {
  const { zone, service, health, options, spec } = plan;
  const seconds = soakSecondsOf(spec.strategy, options);
  if (seconds === 0) return;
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
  const { zone, service, runs, count, minAvailable } = plan;
  await operation.passCommitPoint(`${service} matches its spec`, async () => {
    const what = { service, stopped: [], stays: runs.generation, minAvailable };
    const summary = `setting the disruption budget of ${service} to ${minAvailable} available`;
    await operation.mutate['service.settle'](what, summary, zone);
    await recorder.finish({ ...plan, next: { ...runs, count } });
  });
}
