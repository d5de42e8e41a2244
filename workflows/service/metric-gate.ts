import { patched } from '@temporalio/workflow';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { RollPlan } from '../../domain/services/plan/roll.ts';
import {
  formatMetricGateThreshold,
  queriesWithoutNaN,
  type MetricGate,
} from '../../domain/services/spec/strategy.ts';
import type { Operation } from '../runtime/operation.ts';
import { serviceWaitOptions } from './waits.ts';

export const metricGateText = (gate: MetricGate): string =>
  `${gate.query} to be ${formatMetricGateThreshold(gate)}`;

/** Waits until a metric gate, a Prometheus query, is within its bounds. */
export const waitForMetricGate = (operation: Operation, plan: RollPlan, gate: MetricGate): Promise<void> =>
  askIgnoringNaN(gate, (query) =>
    operation.waitOrThrow['service.gate']({ ...gate, query }, serviceWaitOptions(plan, metricGateText(gate))),
  );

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
