/** The CloudWatch alarms that watch the installed control plane from outside, and the metrics that its machine sends. */
import { partitionOf } from '../aws/partitions.ts';
import type { MachineReport } from './installation.ts';

export const ALERT_TOPIC = 'zonewright-control-plane';
export const METRIC_NAMESPACE = 'zonewright';

export const alertTopicArn = ({
  region,
  accountId,
}: {
  readonly region: string;
  readonly accountId: string;
}): string => `arn:${partitionOf(region)}:sns:${region}:${accountId}:${ALERT_TOPIC}`;

/** Each alarm fires once its metric has stayed above zero for ten minutes, which is longer than a replacement takes. */
export const ALARM_RULE = {
  Namespace: METRIC_NAMESPACE,
  Statistic: 'Minimum',
  Period: 60,
  EvaluationPeriods: 10,
  ComparisonOperator: 'GreaterThanThreshold',
  Threshold: 0,
} as const;

export const ALARMS = [
  {
    AlarmName: 'zonewright-control-plane-down',
    MetricName: 'ControlPlaneProblems',
    TreatMissingData: 'breaching',
    AlarmDescription:
      'The control plane is silent or unhealthy, so backups, repairs and scaling may have stopped. Zones keep serving. "zonewright control-plane status" says why, and "zonewright control-plane up" brings it back.',
  },
  {
    AlarmName: 'zonewright-backup-overdue',
    MetricName: 'OverdueBackups',
    TreatMissingData: 'ignore',
    AlarmDescription:
      'A scheduled etcd backup is overdue. "zonewright control-plane status" names the zone, and "zonewright etcd backup ZONE" takes a backup or says why it cannot.',
  },
] as const;

/** While `serve` does not answer, nothing is known about the backups. */
export const alarmMetricsOf = ({
  problems,
  overdueBackups,
}: Pick<MachineReport, 'problems' | 'overdueBackups'>): { MetricName: string; Value: number }[] => [
  { MetricName: ALARMS[0].MetricName, Value: problems.length },
  ...(overdueBackups ? [{ MetricName: ALARMS[1].MetricName, Value: overdueBackups.length }] : []),
];
