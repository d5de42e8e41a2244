import { patched } from '@temporalio/workflow';
import type { FoundService } from '../../activities/service/describe.ts';
import { moment } from '../../domain/text/time.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { instancesText } from '../../domain/services/state/instances.ts';
import { sumOf, type Move } from '../../domain/services/plan/moves.ts';
import type { Generation } from '../../domain/services/state/record.ts';
import type { RollPlan } from '../../domain/services/plan/roll.ts';
import type { HealthCheck } from '../../domain/services/kubernetes/shape.ts';
import { boundText, withoutNaN, type Gate } from '../../domain/services/spec/strategy.ts';
import { questionKey } from '../runtime/approval.ts';
import type { Operation } from '../runtime/operation.ts';
import { declined } from '../runtime/questions.ts';
import { inParallel } from '../runtime/parallel.ts';
import { applyPlan } from '../runtime/steps.ts';
import type { ServicesKeeper } from './record.ts';
import { retire, without } from './retire.ts';
import { generationSteps, growthStep } from './steps.ts';
import { announced, waiting, type ServiceWait } from './waits.ts';

export interface RollResult {
  readonly service: string;
  readonly version: string;
  /** `web@6…10` */
  readonly instances: string;
  readonly stopped: string;
  /** Routers whose connections were not waited for any longer; none usually. */
  readonly cut: readonly string[];
}

/**
 * Replaces the instances of a service: start new, withdraw old only once the new are known to every router, stop old
 * only once nothing can reach them any more. Until it is settled everything can be undone, in the same careful order:
 * old ones are started and announced again before new ones are withdrawn.
 */
export async function rollService(
  operation: Operation,
  plan: RollPlan,
  found: FoundService,
  keeper: ServicesKeeper,
): Promise<RollResult> {
  const { service, next, old } = plan;
  const cut = await operation.deciding(plan.onFailure, async () => {
    const routers = await replace(operation, plan, found, keeper);
    await soak(operation, plan);
    await passGate(operation, plan);
    return routers;
  });
  await settle(operation, plan, keeper);
  return {
    service,
    version: next.version,
    cut,
    instances: instancesText(service, next),
    stopped: old.map((one) => instancesText(service, one)).join(', '),
  };
}

type Found = FoundService['generations'];
const announcedOf = (found: Found): number => sumOf(found.map(({ announced: count }) => ({ count })));

/** All new ones and then no old ones; or some after others, where there is no room for both. */
async function replace(
  operation: Operation,
  plan: RollPlan,
  found: FoundService,
  keeper: ServicesKeeper,
): Promise<readonly string[]> {
  const { old, next, least, drainSeconds } = plan;
  const atOnce = [{ start: next.count }, ...(old.length === 0 ? [] : [{ stop: old }])];
  const moves: readonly Move[] = plan.moves ?? atOnce;
  const cut: string[] = [];
  let { generations } = found;
  let from = 0;
  const make = async (one: Move, at: number) => {
    const move = plan.moves && at + 1;
    if ('start' in one) {
      generations = await start(operation, plan, generations, { from, to: one.start, move });
      from = one.start;
      return;
    }
    const staying = without(generations, one.stop);
    // Of old ones that are ill none is waited for while they go in parts.
    const keep = plan.moves ? Math.min(least, announcedOf(staying)) : least;
    const retirement = { going: one.stop, keep, drainSeconds, found: generations, move };
    cut.push(...(await retire(operation, plan, retirement)));
    generations = staying;
  };
  const [first, ...others] = moves;
  await inParallel(first ? make(first, 0) : Promise.resolve(), keeper.begin(plan));
  for (const [at, one] of others.entries()) await make(one, at + 1);
  return cut;
}

interface Growth {
  /** How many there are after each batch. */
  readonly batches: readonly number[];
  readonly health: HealthCheck;
  /** What so many have to prove before others follow. */
  readonly prove?: (count: number) => Promise<void>;
}

/** Starts instances in batches, each of them well before the next batch. */
export async function grow(
  operation: Operation,
  patience: ServiceWait,
  { generation, first }: Generation,
  { batches, health, prove }: Growth,
): Promise<void> {
  const { service } = patience;
  for (const count of batches) {
    const batch = { service, generation, first, count };
    const text = instancesText(service, batch);
    await operation.waitFor(
      'service.grow',
      { ...batch, health },
      { ...waiting(patience, `${text} to run and be healthy`), summary: `starting ${text}` },
    );
    await prove?.(count);
  }
}

interface Part {
  /** How many new ones there are before and after. */
  readonly from: number;
  readonly to: number;
  /** Which of several moves it is. */
  readonly move: number | undefined;
}

async function start(
  operation: Operation,
  plan: RollPlan,
  found: Found,
  { from, to, move }: Part,
): Promise<Found> {
  const { service, next, shape } = plan;
  const more = { ...next, first: next.first + from, count: to - from };
  const text = instancesText(service, more);
  await operation.asStep(`start ${text}`, async () => {
    // A new one may fall ill, and goes again with this part: none of them is counted on.
    const kept = announcedOf(found.filter(({ generation }) => generation !== next.generation));
    const steps = from === 0 ? generationSteps(plan, kept) : [growthStep(plan, more, kept, move)];
    await applyPlan(operation, steps);
    const batches = [...plan.batches.filter((count) => count > from && count < to), to];
    const prove = (count: number) => tryCanary(operation, plan, count);
    await grow(operation, plan, next, { batches, health: shape.health, prove });
  });
  const { generations } = await operation.asStep(`announce ${text}`, () =>
    announced(operation, plan, { service, ...next, count: to }, to),
  );
  return generations;
}

/** The new ones must hold out by themselves for a while; until then the way back is open. */
async function soak(operation: Operation, plan: RollPlan): Promise<void> {
  const { service, next, shape, soakSeconds } = plan;
  if (soakSeconds === 0) return;
  const text = instancesText(service, next);
  const until = new Date(Date.now() + soakSeconds * 1_000).toISOString();
  const instances = { service, ...next, until, health: shape.health };
  await operation.asStep(`watch ${text}`, () =>
    operation.waitFor('service.steady', instances, {
      ...waiting(plan, `${text} to stay healthy until ${moment(until)}`, soakSeconds * 1_000),
      summary: `watching ${text} until ${moment(until)}`,
    }),
  );
}

/** From here on there is no way back: what stopped is forgotten, what was made stays. */
async function settle(operation: Operation, plan: RollPlan, keeper: ServicesKeeper): Promise<void> {
  const { zone, service, next, old, budget, moves } = plan;
  await operation.pastReturn(`${instancesText(service, next)} have taken over`, async () => {
    const stopped = old.map(({ generation }) => generation);
    // Of what came in parts nothing is noted any more.
    const stays = moves ? { stays: next.generation } : {};
    const what = { service, stopped, minAvailable: budget.after, ...stays };
    const settled = operation.asStep(`settle ${service}`, () =>
      operation.act('service.settle', what, `forgetting what was stopped of ${service}`, zone),
    );
    await inParallel(settled, keeper.settled(plan));
  });
}

/**
 * Lets the canary serve beside the old ones, once just that many are there, until somebody agrees to the others or its
 * time is over.
 */
async function tryCanary(operation: Operation, plan: RollPlan, count: number): Promise<void> {
  const { service, next, hash, canary } = plan;
  if (canary?.count !== count) return;
  const { pauseSeconds } = canary;
  const first = { service, ...next, count };
  const text = instancesText(service, first);
  await operation.asStep(`try ${text}`, async () => {
    await announced(operation, plan, first, count);
    const question = {
      id: `canary-${questionKey(hash)}`,
      text: `${text} ${count === 1 ? 'serves' : 'serve'} beside the old ones. Go on with the others?`,
      choices: ['continue', 'roll-back'],
      default: pauseSeconds === undefined ? 'roll-back' : 'continue',
    };
    const choice = await operation.ask(question, pauseSeconds && pauseSeconds * 1_000);
    if (choice !== 'continue') throw declined(`Nobody agreed to go on from ${text}`);
    await passGate(operation, plan);
  });
}

/** Asks Prometheus whether what the plan names is as it shall be. */
async function passGate(operation: Operation, plan: RollPlan): Promise<void> {
  const { gate } = plan;
  if (gate === undefined) return;
  const what = `${gate.query} to be ${boundText(gate)}`;
  const ask = (query: string) => operation.within('service.gate', { ...gate, query }, waiting(plan, what));
  await operation.gate();
  await operation.orDecide(what, () => askIgnoringNaN(gate, ask), 'MachineFailed');
}

/** Patch id. In older runs a NaN fails the gate. */
const IGNORES_NAN = 'gate-ignores-nan';

/** A border of 0.2.0 fails a gate on NaN. It is then given a query from which Prometheus itself drops NaN. */
async function askIgnoringNaN(gate: Gate, ask: (query: string) => Promise<void>): Promise<void> {
  try {
    return await ask(gate.query);
  } catch (error) {
    const isNaN = reasonOf(error).includes(` is NaN, expected ${boundText(gate)}`);
    if (!isNaN || !patched(IGNORES_NAN)) throw error;
  }
  const { ofVector, ofScalar } = withoutNaN(gate.query);
  try {
    return await ask(ofVector);
  } catch (error) {
    if (!reasonOf(error).includes('Prometheus cannot answer')) throw error;
  }
  return ask(ofScalar);
}
