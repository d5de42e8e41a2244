import { reasonOf } from '../../domain/failures/failure.ts';
import {
  formatMetricGateThreshold,
  queriesWithoutNaN,
  type MetricGate,
} from '../../domain/services/spec/strategy.ts';

/**
 * Evaluates a metric gate, ignoring NaN results. A border that runs release 0.2.0 fails on NaN, so it is asked again
 * with a query that makes Prometheus drop NaN values.
 */
export async function askIgnoringNaN(gate: MetricGate, ask: (query: string) => Promise<void>): Promise<void> {
  try {
    return await ask(gate.query);
  } catch (error) {
    const isNaN = reasonOf(error).includes(` is NaN, expected ${formatMetricGateThreshold(gate)}`);
    if (!isNaN) throw error;
  }
  const { ofVector, ofScalar } = queriesWithoutNaN(gate.query);
  try {
    return await ask(ofVector);
  } catch (error) {
    if (!reasonOf(error).includes('Prometheus cannot answer')) throw error;
  }
  return ask(ofScalar);
}
