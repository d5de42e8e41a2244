import { formatMetricGateThreshold, type MetricGate } from '../../domain/services/spec/strategy.ts';
import type { Operation } from '../runtime/operation.ts';
import { serviceWaitOptions, type ServiceWaitParams } from './waits.ts';

export const metricGateText = (gate: MetricGate): string =>
  `${gate.query} to be ${formatMetricGateThreshold(gate)}`;

/** Waits until a metric gate, a Prometheus query, is within its bounds. */
export const waitForMetricGate = (
  operation: Operation,
  plan: ServiceWaitParams,
  gate: MetricGate,
): Promise<void> =>
  operation.waitOrThrow['service.gate'](gate, serviceWaitOptions(plan, metricGateText(gate)));
