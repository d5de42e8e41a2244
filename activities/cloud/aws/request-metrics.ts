/** Metrics for the outcome and latency of AWS requests, and for services that exceed their etcd quota. */
import type { HandlerExecutionContext } from '@smithy/types';
import type { MetricMeter } from '@temporalio/common';
import { isAwsServiceError, classifyAwsError, type AwsErrorClass } from './error-classes.ts';
import type { SdkClient } from './mutation-check.ts';

/** The value of the `outcome` label for each error class. */
const OUTCOMES: Readonly<Record<AwsErrorClass, string>> = {
  slower: 'throttled',
  retry: 'unavailable',
  wait: 'not yet',
  gone: 'not found',
  there: 'exists',
  ask: 'refused',
  final: 'refused',
};

export const AWS_REQUEST_SECONDS_METRIC = 'zonewright_aws_request_seconds';

/** Identifies an AWS request by its service and action, e.g. `EC2` and `DescribeVpcs`. */
export interface AwsRequest {
  readonly service: string;
  readonly action: string;
}

/** Called after each request, in the async context of the request's sender. */
export type RequestListener = (request: AwsRequest, outcome: string, tookMs: number) => void;

/** Records request counts by outcome, and request latency. */
export function createAwsRequestMetricsListener(meter: MetricMeter): RequestListener {
  const requests = meter.createCounter('zonewright_aws_requests_total', undefined, 'AWS requests by outcome');
  const seconds = meter.createHistogram(
    AWS_REQUEST_SECONDS_METRIC,
    'float',
    undefined,
    'Latency of AWS requests',
  );
  return ({ service, action }, outcome, tookMs) => {
    requests.add(1, { service, action, outcome });
    seconds.record(tookMs / 1_000, { service, action });
  };
}

/** Returns a function that sets the gauge to 1 for services over their etcd quota, and back to 0 once they are not. */
export function createEtcdQuotaGaugeSetter(meter: MetricMeter): (services: readonly string[]) => void {
  const overfull = meter.createGauge(
    'zonewright_service_overfull',
    'int',
    undefined,
    'Whether a service is over its quota in the discovery etcd and may no longer write',
  );
  let previous: readonly string[] = [];
  return (services) => {
    for (const service of previous) overfull.set(0, { service });
    for (const service of services) overfull.set(1, { service });
    previous = services;
  };
}

const requestOf = ({ clientName = '', commandName = '' }: HandlerExecutionContext): AwsRequest => ({
  service: clientName.replace(/Client$/, ''),
  action: commandName.replace(/Command$/, ''),
});

/**
 * Reports the outcome and duration of a client's requests to listeners. The duration excludes time in the rate limiter.
 * Requests that the mutation guard blocks are not reported.
 */
export function withRequestListeners<C extends SdkClient>(
  client: C,
  listeners: readonly RequestListener[],
): C {
  const sentAt = new WeakMap<object, number>();
  client.middlewareStack.add(
    (next, request) => (args) => {
      sentAt.set(request, performance.now());
      return next(args);
    },
    { name: 'noteSending', step: 'deserialize', priority: 'low' },
  );
  client.middlewareStack.add(
    (next, request) => async (args) => {
      const report = (outcome: string): void => {
        const startedAt = sentAt.get(request);
        if (startedAt === undefined) return;
        for (const listener of listeners)
          listener(requestOf(request), outcome, performance.now() - startedAt);
      };
      try {
        const response = await next(args);
        report('ok');
        return response;
      } catch (error) {
        report(isAwsServiceError(error) ? OUTCOMES[classifyAwsError(error)] : 'unanswered');
        throw error;
      }
    },
    { name: 'countAnswer', step: 'deserialize', priority: 'high' },
  );
  return client;
}
