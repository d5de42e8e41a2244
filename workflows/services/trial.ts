import { patched } from '@temporalio/workflow';
import { reasonOf } from '../../domain/reasons/failure.ts';
import { instancesText } from '../../domain/services/instances.ts';
import type { RollPlan } from '../../domain/services/roll.ts';
import { boundText, withoutNaN, type Gate } from '../../domain/services/strategy.ts';
import { questionKey } from '../frame/approval.ts';
import type { Operation } from '../frame/operation.ts';
import { declined } from '../frame/questions.ts';
import { announced, waiting } from './waits.ts';

/**
 * Lets the canary serve beside the old ones, once just that many are there, until somebody agrees to the others or its
 * time is over.
 */
export async function tryCanary(operation: Operation, plan: RollPlan, count: number): Promise<void> {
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
export async function passGate(operation: Operation, plan: RollPlan): Promise<void> {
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
