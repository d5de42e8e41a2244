/** Sends the metrics that the control plane's CloudWatch alarms watch. */
import type { CloudWatch } from '@aws-sdk/client-cloudwatch';
import { METRIC_NAMESPACE, alarmMetricsOf } from '../../../domain/control-plane/alarms.ts';
import type { MachineHealth } from './serve-process.ts';

export async function publishAlarmMetrics(cloudWatch: CloudWatch, health: MachineHealth): Promise<void> {
  await cloudWatch.putMetricData({ Namespace: METRIC_NAMESPACE, MetricData: alarmMetricsOf(health) });
}
