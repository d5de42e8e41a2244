/** OpenTelemetry spans for workflow runs, activities and AWS requests. Loaded only if tracing is enabled. */
import { SpanKind, trace, type Context } from '@opentelemetry/api';
import { ApplicationFailure, type Headers } from '@temporalio/common';
import type { ActivityInterceptorsFactory, InjectedSinks } from '@temporalio/worker';
import type { RequestListener } from '../activities/cloud/aws/request-metrics.ts';
import {
  beginSpan,
  extractTraceContext,
  markSpanFailed,
  inSpan,
  startTracing,
} from '../connections/tracing.ts';
import { spanIdOfRun, type TraceSinks } from '../domain/tracing.ts';

export interface WorkerTracing {
  readonly sinks: InjectedSinks<TraceSinks>;
  readonly activity: readonly ActivityInterceptorsFactory[];
  /** Called for each AWS request. */
  readonly listeners: readonly RequestListener[];
  /** Flushes the remaining spans. */
  readonly stop: () => Promise<void>;
}

export const traceWorker = async (): Promise<WorkerTracing> => ({
  sinks,
  activity: [inOwnSpan],
  listeners: [recordRequest],
  stop: await startTracing('zonewright-worker'),
});

/** Creates a workflow run's span when the run ends. The span id derives from the run id, so child spans can precede it. */
const sinks: InjectedSinks<TraceSinks> = {
  traces: {
    ended: {
      fn: ({ workflowType, workflowId, runId, runStartTime: startTime }, headers, error) => {
        const attributes = { 'temporal.workflow.id': workflowId, 'temporal.run.id': runId };
        const place = {
          startTime,
          attributes,
          id: spanIdOfRun(runId),
          ...parentOption(extractTraceContext(headers)),
        };
        const span = beginSpan(`RunWorkflow:${workflowType}`, place);
        if (error !== undefined) markSpanFailed(span, error);
        span.end();
      },
    },
  },
};

const parentOption = (parent: Context | undefined) => (parent === undefined ? {} : { parent });

const inOwnSpan: ActivityInterceptorsFactory = ({ info }) => ({
  inbound: {
    execute: (input, next) => {
      const parent = runContext(input.headers, info.workflowExecution?.runId);
      // Workflows without a trace context, such as the lock manager, get no spans.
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

/** True if an activity's error should mark its span as failed. `BENIGN` errors are polling retries, not failures. */
const isFailure = (error: unknown): boolean =>
  !(error instanceof ApplicationFailure && error.category === 'BENIGN');

/** The context of the activity's workflow run, as the parent of its span. */
function runContext(headers: Headers, runId = ''): Context | undefined {
  const parent = extractTraceContext(headers);
  const spanContext = parent && trace.getSpanContext(parent);
  return spanContext && trace.setSpanContext(parent, { ...spanContext, spanId: spanIdOfRun(runId) });
}

/** Records an AWS request, following OpenTelemetry's conventions for the AWS SDK. */
const recordRequest: RequestListener = ({ service, action }, outcome, tookMs) => {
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
