/**
 * CloudWatch alarms on the minimum of a metric, which the emulator would store but never evaluate.
 * https://docs.aws.amazon.com/AmazonCloudWatch/latest/monitoring/AlarmThatSendsEmail.html
 */
import type { MetricAlarm, PutMetricDataInput, StateValue } from '@aws-sdk/client-cloudwatch';
import { AwsError, type AwsCall, type AwsResponse, type AwsBehaviorMiddleware } from '../proxy/call.ts';
import type { EmailEmulation } from './email.ts';

/** Where data is missing, CloudWatch looks further back. Its examples add two periods. */
const EXTRA_PERIODS = 2;

type Request = MetricAlarm & PutMetricDataInput & { readonly AlarmNames?: readonly string[] };

export class AlarmEmulation implements AwsBehaviorMiddleware {
  readonly name = 'alarms';
  readonly actions = ['PutMetricData', 'PutMetricAlarm', 'DescribeAlarms', 'DeleteAlarms'].map(
    (action) => `monitoring:${action}`,
  );
  readonly #email: EmailEmulation;
  readonly #alarms = new Map<string | undefined, MetricAlarm>();
  readonly #points: { readonly metric: string; readonly value: number; at: number }[] = [];

  constructor(email: EmailEmulation) {
    this.#email = email;
    setInterval(() => void this.evaluate().catch(console.error), 60_000).unref();
  }

  async apply({ action, body }: AwsCall): Promise<AwsResponse> {
    const { AlarmNames, MetricData = [], ...alarm } = JSON.parse(String(body)) as Request;
    for (const { MetricName, Value: value = 0 } of MetricData)
      this.#points.push({ metric: `${alarm.Namespace}/${MetricName}`, value, at: Date.now() });
    if (action === 'PutMetricAlarm') {
      if (alarm.Statistic !== 'Minimum' || alarm.ComparisonOperator !== 'GreaterThanThreshold')
        throw new AwsError(
          'InvalidParameterValue',
          'The sandbox has only alarms on a minimum above a threshold',
        );
      this.#alarms.set(alarm.AlarmName, {
        ActionsEnabled: true,
        ...alarm,
        StateValue: this.#alarms.get(alarm.AlarmName)?.StateValue ?? 'INSUFFICIENT_DATA',
      });
    }
    if (action === 'DeleteAlarms') for (const name of AlarmNames ?? []) this.#alarms.delete(name);
    const MetricAlarms = [...this.#alarms.values()].filter(
      ({ AlarmName = '' }) => AlarmNames?.includes(AlarmName) ?? true,
    );
    return {
      status: 200,
      headers: { 'content-type': 'application/x-amz-json-1.0' },
      body: Buffer.from(JSON.stringify(action === 'DescribeAlarms' ? { MetricAlarms } : {})),
    };
  }

  /** @param skippedMs makes all data so much older, so that a test need not wait for a silence */
  async evaluate(skippedMs: number = 0): Promise<void> {
    for (const point of this.#points) point.at -= skippedMs;
    for (const alarm of this.#alarms.values()) {
      const state = this.#stateOf(alarm);
      if (state === undefined || state === alarm.StateValue) continue;
      alarm.StateValue = state;
      const topics = {
        ALARM: alarm.AlarmActions,
        OK: alarm.OKActions,
        INSUFFICIENT_DATA: alarm.InsufficientDataActions,
      }[state];
      for (const topic of (alarm.ActionsEnabled && topics) || [])
        await this.#email.publish(topic, `${state}: "${alarm.AlarmName}"`, alarm.AlarmDescription ?? '');
    }
  }

  /** Undefined if the alarm keeps its state. */
  #stateOf({
    Namespace,
    MetricName,
    Period = 60,
    EvaluationPeriods = 1,
    Threshold = 0,
    TreatMissingData,
  }: MetricAlarm): StateValue | undefined {
    const own = this.#points.filter(({ metric }) => metric === `${Namespace}/${MetricName}`);
    const periods = [...Map.groupBy(own, ({ at }) => Math.floor((Date.now() - at) / 1_000 / Period))]
      .filter(([age]) => age < EvaluationPeriods + EXTRA_PERIODS)
      .slice(-EvaluationPeriods);
    if (periods.some(([, points]) => points.some(({ value }) => value <= Threshold))) return 'OK';
    if (periods.length === EvaluationPeriods || TreatMissingData === 'breaching') return 'ALARM';
    if (TreatMissingData === 'ignore') return undefined;
    return TreatMissingData === 'notBreaching' ? 'OK' : 'INSUFFICIENT_DATA';
  }
}
