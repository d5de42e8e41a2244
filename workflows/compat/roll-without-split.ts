/** The roll of a zone whose routers predate 0.4.0. The old instances stop before the soak, and no requests are counted. */
import type { ServiceDescription } from '../../domain/services/state/description.ts';
import { formatServiceInstanceRange } from '../../domain/services/state/instances.ts';
import type { SurgeStep } from '../../domain/plans/service/rollout-settings.ts';
import { rollChecksOf, type RollPlan } from '../../domain/plans/service/roll.ts';
import type { Operation } from '../runtime/operation.ts';
import { inParallel } from '../runtime/parallel.ts';
import { applyPlan } from '../runtime/steps.ts';
import type { ServicesRecorder } from '../service/record.ts';
import { stepsForNewServiceGeneration, addInstancesStep } from '../service/steps.ts';
import { waitUntilInstancesRegistered } from '../service/waits.ts';
import { askAboutCanary, canaryDeclined, numberedCanaryText } from '../service/canary.ts';
import {
  drainAndStopServiceInstances,
  registeredCount,
  startServiceInstancesInBatches,
  withoutInstances,
  type Found,
} from '../service/instances.ts';
import { metricGateText, waitForMetricGate } from '../service/metric-gate.ts';
import { soakByPolling } from '../service/soak.ts';
import { InstanceHistory } from '../shared/instance-history.ts';
import { commitRoll, withRollPolicy } from '../service/roll.ts';
import type { RollResult } from '../../domain/operations/services.ts';

export async function rollWithoutSplit(
  operation: Operation,
  plan: RollPlan,
  found: ServiceDescription,
  recorder: ServicesRecorder,
): Promise<RollResult> {
  const cut = await withRollPolicy(operation, plan, async () => {
    const routers = await replace(operation, plan, found, recorder);
    await soak(operation, plan);
    await checkMetricGate(operation, plan);
    return routers;
  });
  return commitRoll(operation, plan, recorder, { standby: [], cut }, rollChecksOf(plan).listed);
}

/** Starts all new instances, then stops the old ones. If there is no room for both, alternates starting and stopping. */
async function replace(
  operation: Operation,
  plan: RollPlan,
  found: ServiceDescription,
  recorder: ServicesRecorder,
): Promise<readonly string[]> {
  const { old, next, least, drainSeconds } = plan;
  const atOnce = [{ start: next.count }, ...(old.length === 0 ? [] : [{ stop: old }])];
  const moves: readonly SurgeStep[] = plan.moves ?? atOnce;
  const cut: string[] = [];
  let { generations } = found;
  let from = 0;
  const runMove = async (one: SurgeStep, at: number) => {
    const move = plan.moves && at + 1;
    if ('start' in one) {
      generations = await start(operation, plan, generations, { from, to: one.start, move });
      from = one.start;
      return;
    }
    const staying = withoutInstances(generations, one.stop);
    // If old instances are stopped in several stages, do not wait for unhealthy ones to register.
    const usual = plan.moves ? Math.min(least, registeredCount(staying)) : least;
    const keep = plan.options.rollback ? Math.min(usual, from) : usual;
    const retirement = { going: one.stop, keep, drainSeconds, found: generations, move };
    cut.push(...(await drainAndStopServiceInstances(operation, plan, retirement)));
    generations = staying;
  };
  const [first, ...others] = moves;
  await inParallel(first ? runMove(first, 0) : Promise.resolve(), recorder.beginRoll(plan));
  for (const [at, one] of others.entries()) await runMove(one, at + 1);
  return cut;
}

interface StartMove {
  /** The number of new instances before (`from`) and after (`to`) this stage of the roll. */
  readonly from: number;
  readonly to: number;
  /** The 1-based number of this stage, if the roll alternates between starting and stopping instances. */
  readonly move: number | undefined;
}

async function start(
  operation: Operation,
  plan: RollPlan,
  found: Found,
  { from, to, move }: StartMove,
): Promise<Found> {
  const { service, next, shape } = plan;
  const more = { ...next, first: next.first + from, count: to - from };
  const text = formatServiceInstanceRange(service, more);
  await operation.asStep(`start ${text}`, async () => {
    // Count only old instances: new ones may become unhealthy, and a rollback removes them.
    const kept = registeredCount(found.filter(({ generation }) => generation !== next.generation));
    const steps =
      from === 0 ? stepsForNewServiceGeneration(plan, kept) : [addInstancesStep(plan, more, kept, move)];
    await applyPlan(operation, steps);
    const batches = [...plan.batches.filter((count) => count > from && count < to), to];
    const prove = (count: number) => tryCanary(operation, plan, count);
    await startServiceInstancesInBatches(operation, plan, next, { batches, health: shape.health, prove });
  });
  const { generations } = await operation.asStep(`announce ${text}`, () =>
    waitUntilInstancesRegistered(operation, plan, { service, ...next, count: to }, to),
  );
  return generations;
}

/** Checks that the new instances stay healthy for the soak time. A rollback is still possible meanwhile. */
async function soak(operation: Operation, plan: RollPlan): Promise<void> {
  const { next, shape, soakSeconds } = plan;
  if (soakSeconds === 0) return;
  return soakByPolling(operation, plan, next, shape.health, soakSeconds);
}

/**
 * If `count` is the canary's size, lets the canary instances serve next to the old ones until the user decides whether to
 * continue or the canary pause ends. Otherwise does nothing.
 */
async function tryCanary(operation: Operation, plan: RollPlan, count: number): Promise<void> {
  const { service, next, canary } = plan;
  if (canary?.count !== count) return;
  const first = { service, ...next, count };
  const text = formatServiceInstanceRange(service, first);
  await operation.asStep(`try ${text}`, async () => {
    await waitUntilInstancesRegistered(operation, plan, first, count);
    const history = new InstanceHistory(plan, first);
    const look = () => operation.askOnFailure(`watch ${text}`, async () => history.look());
    await look();
    const question = numberedCanaryText(plan, { count });
    if (!(await askAboutCanary(operation, question, canary.pauseSeconds))) throw canaryDeclined(question);
    await look();
    await checkMetricGate(operation, plan);
  });
}

async function checkMetricGate(operation: Operation, plan: RollPlan): Promise<void> {
  const { gate } = plan;
  if (gate === undefined) return;
  await operation.waitIfPaused();
  await operation.askOnFailure(
    metricGateText(gate),
    () => waitForMetricGate(operation, plan, gate),
    'MachineFailed',
  );
}
