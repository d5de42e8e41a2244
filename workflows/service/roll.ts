/**
 * Rolls a service: starts new instances, retires old ones, and checks the result. `rolling-service-update.ts` lists
 * the steps.
 */
import { patched } from '@temporalio/workflow';
import type { ServiceDescription } from '../../activities/service/describe.ts';
import { formatTime } from '../../domain/text/time.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { formatServiceInstanceRange } from '../../domain/services/state/instances.ts';
import { totalInstances, type SurgeStep } from '../../domain/services/plan/rollout-settings.ts';
import type { Generation } from '../../domain/services/state/record.ts';
import type { RollPlan } from '../../domain/services/plan/roll.ts';
import type { HealthCheck } from '../../domain/services/kubernetes/shape.ts';
import {
  formatMetricGateThreshold,
  queriesWithoutNaN,
  type MetricGate,
} from '../../domain/services/spec/strategy.ts';
import { hashPlanAndRunForQuestionId } from '../runtime/approval.ts';
import type { Operation } from '../runtime/operation.ts';
import { createDeclinedFailure } from '../runtime/questions.ts';
import { inParallel } from '../runtime/parallel.ts';
import { applyPlan } from '../runtime/steps.ts';
import type { ServicesRecorder } from './record.ts';
import {
  stepsForNewServiceGeneration,
  addInstancesStep,
  stopInstancesSteps,
  deregistrationSteps,
  type StoppingInstances,
} from './steps.ts';
import {
  waitUntilInstancesRegistered,
  waitUntilInstancesDrained,
  serviceWaitOptions,
  type ServiceWaitParams,
} from './waits.ts';

export interface RollResult {
  readonly service: string;
  readonly version: string;
  /** The range of instances that now run, such as `web@6…10`. */
  readonly instances: string;
  readonly stopped: string;
  /** Routers whose connections were still open at the drain timeout. Usually empty. */
  readonly cut: readonly string[];
}

/**
 * Replaces the instances of a service. Old instances are deregistered only once every router knows the new ones, and
 * stopped only once no router can reach them. A rollback is as careful: it starts and registers the old instances
 * before it deregisters the new ones.
 */
export async function rollService(
  operation: Operation,
  plan: RollPlan,
  found: ServiceDescription,
  recorder: ServicesRecorder,
): Promise<RollResult> {
  const { service, next, old } = plan;
  const cut = await operation.withFailurePolicy(plan.onFailure, async () => {
    const routers = await replace(operation, plan, found, recorder);
    await soak(operation, plan);
    await checkMetricGate(operation, plan);
    return routers;
  });
  await commit(operation, plan, recorder);
  return {
    service,
    version: next.version,
    cut,
    instances: formatServiceInstanceRange(service, next),
    stopped: old.map((one) => formatServiceInstanceRange(service, one)).join(', '),
  };
}

type Found = ServiceDescription['generations'];
const registeredCount = (found: Found): number =>
  totalInstances(found.map(({ announced: count }) => ({ count })));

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
    const keep = plan.moves ? Math.min(least, registeredCount(staying)) : least;
    const retirement = { going: one.stop, keep, drainSeconds, found: generations, move };
    cut.push(...(await drainAndStopServiceInstances(operation, plan, retirement)));
    generations = staying;
  };
  const [first, ...others] = moves;
  await inParallel(first ? runMove(first, 0) : Promise.resolve(), recorder.beginRoll(plan));
  for (const [at, one] of others.entries()) await runMove(one, at + 1);
  return cut;
}

interface Growth {
  /** The total number of instances after each batch. */
  readonly batches: readonly number[];
  readonly health: HealthCheck;
  /** An extra check after each batch, given the number of instances so far. */
  readonly prove?: (count: number) => Promise<void>;
}

/** Starts instances in batches. Each batch must be healthy before the next starts. */
export async function startServiceInstancesInBatches(
  operation: Operation,
  target: ServiceWaitParams,
  { generation, first }: Generation,
  { batches, health, prove }: Growth,
): Promise<void> {
  const { service } = target;
  for (const count of batches) {
    const batch = { service, generation, first, count };
    const text = formatServiceInstanceRange(service, batch);
    await operation.waitFor['service.grow'](
      { ...batch, health },
      { ...serviceWaitOptions(target, `${text} to run and be healthy`), summary: `starting ${text}` },
    );
    await prove?.(count);
  }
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

interface Retirement {
  /** The instances to stop: whole generations, or the highest-numbered instances of one. */
  readonly going: readonly Generation[];
  /** How many other instances must be registered in service discovery before the retiring ones are deregistered. */
  readonly keep: number;
  readonly drainSeconds: number;
  /** The last known state of all generations. */
  readonly found: ServiceDescription['generations'];
  /** The 1-based number of this stage, if the roll alternates between starting and stopping instances. */
  readonly move?: number | undefined;
}

/**
 * Deregisters instances, drains them, and stops them once no router can reach them.
 *
 * @returns the routers whose connections were still open at the drain timeout
 */
export async function drainAndStopServiceInstances(
  operation: Operation,
  target: ServiceWaitParams,
  { going, keep, drainSeconds, found, move }: Retirement,
): Promise<readonly string[]> {
  const { service } = target;
  const text = going.map((one) => formatServiceInstanceRange(service, one)).join(', ');
  const cut = await operation.asStep(`withdraw and drain ${text}`, async () => {
    await applyPlan(operation, deregistrationSteps(target, statusOf(going, found), keep, move));
    return waitUntilInstancesDrained(operation, target, going, drainSeconds);
  });
  await operation.asStep(`stop ${text}`, async () => {
    await applyPlan(operation, stopInstancesSteps(target, statusOf(going, found), move));
  });
  return cut;
}

/** Waits until stopped instances have terminated. */
export async function waitUntilServiceInstancesStopped(
  operation: Operation,
  target: ServiceWaitParams,
  going: readonly Generation[],
): Promise<void> {
  const { service } = target;
  const waits = going.map((one) =>
    operation.waitFor['service.stopped'](
      { service, ...one },
      serviceWaitOptions(target, `${formatServiceInstanceRange(service, one)} to terminate`),
    ),
  );
  await Promise.all(waits);
}

/** The state of the generations after the given instances have stopped. */
function withoutInstances(
  found: ServiceDescription['generations'],
  going: readonly Generation[],
): ServiceDescription['generations'] {
  const gone = new Map(statusOf(going, found).map((one) => [one.generation, one]));
  return found.map((one) => {
    const { count = 0, announced = 0, up = 0 } = gone.get(one.generation) ?? {};
    return { ...one, count: one.count - count, announced: one.announced - announced, up: one.up - up };
  });
}

/**
 * Counts how many of the instances to stop are registered and running. If only part of a generation stops, its unhealthy
 * instances are assumed to be in that part.
 */
const statusOf = (
  going: readonly Generation[],
  found: ServiceDescription['generations'],
): StoppingInstances[] =>
  going.map((one) => {
    const {
      count = 0,
      announced = 0,
      up = 0,
    } = found.find(({ generation }) => generation === one.generation) ?? {};
    const stay = Math.max(0, count - one.count);
    return { ...one, announced: Math.max(0, announced - stay), up: Math.max(0, up - stay) };
  });

/** Checks that the new instances stay healthy for the soak time. A rollback is still possible meanwhile. */
async function soak(operation: Operation, plan: RollPlan): Promise<void> {
  const { service, next, shape, soakSeconds } = plan;
  if (soakSeconds === 0) return;
  const text = formatServiceInstanceRange(service, next);
  const until = new Date(Date.now() + soakSeconds * 1_000).toISOString();
  const instances = { service, ...next, until, health: shape.health };
  await operation.asStep(`watch ${text}`, () =>
    operation.waitFor['service.steady'](instances, {
      ...serviceWaitOptions(plan, `${text} to stay healthy until ${formatTime(until)}`, soakSeconds * 1_000),
      summary: `watching ${text} until ${formatTime(until)}`,
    }),
  );
}

/** Commits a roll: deletes the stopped generations and records the new one. The roll cannot be undone afterwards. */
async function commit(operation: Operation, plan: RollPlan, recorder: ServicesRecorder): Promise<void> {
  const { zone, service, next, old, budget, moves } = plan;
  await operation.passCommitPoint(
    `${formatServiceInstanceRange(service, next)} have taken over`,
    async () => {
      const stopped = old.map(({ generation }) => generation);
      // A roll in several stages leaves annotations on the new generation, so have those cleared too.
      const stays = moves ? { stays: next.generation } : {};
      const what = { service, stopped, minAvailable: budget.after, ...stays };
      const settled = operation.asStep(`settle ${service}`, () =>
        operation.mutate['service.settle'](what, `deleting the stopped generations of ${service}`, zone),
      );
      await inParallel(settled, recorder.finish(plan));
    },
  );
}

/**
 * If `count` is the canary's size, lets the canary instances serve next to the old ones until the user decides whether to
 * continue or the canary pause ends. Otherwise does nothing.
 */
async function tryCanary(operation: Operation, plan: RollPlan, count: number): Promise<void> {
  const { service, next, hash, canary } = plan;
  if (canary?.count !== count) return;
  const { pauseSeconds } = canary;
  const first = { service, ...next, count };
  const text = formatServiceInstanceRange(service, first);
  await operation.asStep(`try ${text}`, async () => {
    await waitUntilInstancesRegistered(operation, plan, first, count);
    const question = {
      id: `canary-${hashPlanAndRunForQuestionId(hash)}`,
      text: `${text} ${count === 1 ? 'is' : 'are'} serving next to the old instances. Continue the roll?`,
      choices: ['continue', 'roll-back'],
      default: pauseSeconds === undefined ? 'roll-back' : 'continue',
    };
    const choice = await operation.ask(question, pauseSeconds && pauseSeconds * 1_000);
    if (choice !== 'continue')
      throw createDeclinedFailure(`The roll was not continued after the canary ${text}`);
    await checkMetricGate(operation, plan);
  });
}

/** Waits until the plan's metric gate, a Prometheus query, is within its bounds. */
async function checkMetricGate(operation: Operation, plan: RollPlan): Promise<void> {
  const { gate } = plan;
  if (gate === undefined) return;
  const what = `${gate.query} to be ${formatMetricGateThreshold(gate)}`;
  const ask = (query: string) =>
    operation.waitOrThrow['service.gate']({ ...gate, query }, serviceWaitOptions(plan, what));
  await operation.waitIfPaused();
  await operation.askOnFailure(what, () => askIgnoringNaN(gate, ask), 'MachineFailed');
}

/** Patch id. In runs that started before the patch, a NaN query result fails the metric gate. */
const IGNORES_NAN = 'gate-ignores-nan';

/**
 * Evaluates a metric gate, ignoring NaN results. A border that runs release 0.2.0 fails on NaN, so it is asked again
 * with a query that makes Prometheus drop NaN values.
 */
async function askIgnoringNaN(gate: MetricGate, ask: (query: string) => Promise<void>): Promise<void> {
  try {
    return await ask(gate.query);
  } catch (error) {
    const isNaN = reasonOf(error).includes(` is NaN, expected ${formatMetricGateThreshold(gate)}`);
    if (!isNaN || !patched(IGNORES_NAN)) throw error;
  }
  const { ofVector, ofScalar } = queriesWithoutNaN(gate.query);
  try {
    return await ask(ofVector);
  } catch (error) {
    if (!reasonOf(error).includes('Prometheus cannot answer')) throw error;
  }
  return ask(ofScalar);
}
