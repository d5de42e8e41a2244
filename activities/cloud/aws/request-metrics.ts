/** Tells what AWS is asked, and how and how fast it answers. */
import type { HandlerExecutionContext } from '@smithy/types';
import type { MetricMeter } from '@temporalio/common';
import { isAnswer, meaningOf, type Meaning } from './error-classes.ts';
import type { Client } from './read-requests.ts';

/** How a request ended, in the words of monitoring. */
const OUTCOMES: Readonly<Record<Meaning, string>> = {
  slower: 'throttled',
  retry: 'unavailable',
  wait: 'not yet',
  gone: 'not found',
  there: 'exists',
  ask: 'refused',
  final: 'refused',
};

export const REQUEST_SECONDS = 'zonewright_aws_request_seconds';

/** As AWS calls them: `EC2`, `DescribeVpcs`. */
export interface AwsRequest {
  readonly service: string;
  readonly action: string;
}

/** Is told of a request once it has ended, in the context of who sent it. */
export type RequestListener = (request: AwsRequest, outcome: string, tookMs: number) => void;

/** Counts requests by how they ended. */
export function requestMetrics(meter: MetricMeter): RequestListener {
  const requests = meter.createCounter(
    'zonewright_aws_requests_total',
    undefined,
    'Requests to AWS, by how they ended',
  );
  const seconds = meter.createHistogram(
    REQUEST_SECONDS,
    'float',
    undefined,
    'Time until AWS had answered a request',
  );
  return ({ service, action }, outcome, tookMs) => {
    requests.add(1, { service, action, outcome });
    seconds.record(tookMs / 1_000, { service, action });
  };
}

/** Says which services may write nothing to the zone's etcd any more; 0 of those that may again. */
export function overfullMetric(meter: MetricMeter): (services: readonly string[]) => void {
  const overfull = meter.createGauge(
    'zonewright_service_overfull',
    'int',
    undefined,
    'Whether a service keeps so much in the etcd of the zone that it may write no more',
  );
  let before: readonly string[] = [];
  return (services) => {
    for (const service of before) overfull.set(0, { service });
    for (const service of services) overfull.set(1, { service });
    before = services;
  };
}

const requestOf = ({ clientName = '', commandName = '' }: HandlerExecutionContext): AwsRequest => ({
  service: clientName.replace(/Client$/, ''),
  action: commandName.replace(/Command$/, ''),
});

/** Lets a client tell of its requests. What waits for its turn, or may not be sent, is none. */
export function measured<C extends Client>(client: C, listeners: readonly RequestListener[]): C {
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
      const ended = (outcome: string): void => {
        const began = sentAt.get(request);
        if (began === undefined) return;
        for (const tell of listeners) tell(requestOf(request), outcome, performance.now() - began);
      };
      try {
        const answer = await next(args);
        ended('ok');
        return answer;
      } catch (error) {
        ended(isAnswer(error) ? OUTCOMES[meaningOf(error)] : 'unanswered');
        throw error;
      }
    },
    { name: 'countAnswer', step: 'deserialize', priority: 'high' },
  );
  return client;
}
