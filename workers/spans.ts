/** Spans of runs, activities and requests to AWS. Loaded only where `isTraced()`. */
import { SpanKind, trace, type Context } from '@opentelemetry/api';
import { ApplicationFailure, type Headers } from '@temporalio/common';
import type { ActivityInterceptorsFactory, InjectedSinks } from '@temporalio/worker';
import type { RequestListener } from '../activities/cloud/aws/request-metrics.ts';
import { beginSpan, contextIn, failed, inSpan, startTracing } from '../connections/tracing.ts';
import { spanOfRun, type TraceSinks } from '../domain/tracing.ts';

export interface WorkerTracing {
  readonly sinks: InjectedSinks<TraceSinks>;
  readonly activity: readonly ActivityInterceptorsFactory[];
  /** Who is told of requests to AWS. */
  readonly listeners: readonly RequestListener[];
  /** Sends what is left. */
  readonly stop: () => Promise<void>;
}

export const traceWorker = async (): Promise<WorkerTracing> => ({
  sinks,
  activity: [inOwnSpan],
  listeners: [noteRequest],
  stop: await startTracing('zonewright-worker'),
});

/** A run is told of once it has ended: what it did until then has its span as parent already. */
const sinks: InjectedSinks<TraceSinks> = {
  traces: {
    ended: {
      fn: ({ workflowType, workflowId, runId, runStartTime: startTime }, headers, error) => {
        const attributes = { 'temporal.workflow.id': workflowId, 'temporal.run.id': runId };
        const place = { startTime, attributes, id: spanOfRun(runId), ...partOf(contextIn(headers)) };
        const span = beginSpan(`RunWorkflow:${workflowType}`, place);
        if (error !== undefined) failed(span, error);
        span.end();
      },
    },
  },
};

const partOf = (parent: Context | undefined) => (parent === undefined ? {} : { parent });

const inOwnSpan: ActivityInterceptorsFactory = ({ info }) => ({
  inbound: {
    execute: (input, next) => {
      const parent = runIn(input.headers, info.workflowExecution?.runId);
      // What nobody traces, such as a zone's keeper, has no spans.
      if (parent === undefined) return next(input);
      const attributes = {
        'temporal.activity.id': info.activityId,
        'temporal.activity.attempt': info.attempt,
      };
      const place = { parent, kind: SpanKind.CONSUMER, attributes };
      return inSpan(`RunActivity:${info.activityType}`, place, () => next(input), isFailure);
    },
  },
});

/** What only has to be waited for is tried again, and no failure. */
const isFailure = (error: unknown): boolean =>
  !(error instanceof ApplicationFailure && error.category === 'BENIGN');

/** The run that an activity is of, as a parent for its span. */
function runIn(headers: Headers, runId = ''): Context | undefined {
  const parent = contextIn(headers);
  const asked = parent && trace.getSpanContext(parent);
  return asked && trace.setSpanContext(parent, { ...asked, spanId: spanOfRun(runId) });
}

/** As OpenTelemetry names calls of AWS's SDK. */
const noteRequest: RequestListener = ({ service, action }, outcome, tookMs) => {
  if (trace.getActiveSpan() === undefined) return;
  const attributes = {
    'rpc.system': 'aws-api',
    'rpc.service': service,
    'rpc.method': action,
    'zonewright.outcome': outcome,
  };
  const startTime = Date.now() - tookMs;
  beginSpan(`${service}.${action}`, { kind: SpanKind.CLIENT, startTime, attributes }).end();
};
