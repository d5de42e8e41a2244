/** OpenTelemetry spans, from a command to the operation that it starts. Loaded only if tracing is enabled. */
import {
  context,
  propagation,
  ROOT_CONTEXT,
  SpanKind,
  SpanStatusCode,
  trace,
  type Context,
  type Span,
  type SpanOptions,
} from '@opentelemetry/api';
import type { WorkflowClientInterceptor } from '@temporalio/client';
import { defaultPayloadConverter, type Headers } from '@temporalio/common';
import { randomBytes } from 'node:crypto';
import { TRACE_HEADER } from '../domain/tracing.ts';

/** Trace and span id generator. Ids are random unless `known` presets the next span id, as for a workflow run's span. */
const ids = {
  known: undefined as string | undefined,
  generateTraceId: (): string => randomBytes(16).toString('hex'),
  generateSpanId(): string {
    const id = ids.known ?? randomBytes(8).toString('hex');
    ids.known = undefined;
    return id;
  },
};

/**
 * Starts exporting spans as configured by the `OTEL_*` variables.
 *
 * @param service the service name to use if `OTEL_SERVICE_NAME` is not set
 * @returns a function that flushes pending spans and shuts tracing down
 */
export async function startTracing(service: string): Promise<() => Promise<void>> {
  // Import the SDK lazily: it takes as long to load as the rest of a command, and most users never enable tracing.
  const { registerTracerProvider } = await import('./trace-export.ts');
  const provider = await registerTracerProvider(service, ids);
  return () => provider.shutdown().catch(() => undefined);
}

interface SpanPlacement extends SpanOptions {
  /** The parent context (default: the active context). */
  readonly parent?: Context;
  /** A predetermined span id, if child spans already refer to it. */
  readonly id?: string;
}

export function beginSpan(name: string, { parent = context.active(), id, ...options }: SpanPlacement): Span {
  ids.known = id;
  return trace.getTracer('zonewright').startSpan(name, options, parent);
}

/** Runs `body` in a span. @param isFailure returns false for errors that should not mark the span as failed */
export async function inSpan<T>(
  name: string,
  placement: SpanPlacement,
  body: (span: Span) => Promise<T>,
  isFailure: (error: unknown) => boolean = () => true,
): Promise<T> {
  const span = beginSpan(name, placement);
  try {
    return await context.with(trace.setSpan(placement.parent ?? context.active(), span), () => body(span));
  } catch (error) {
    if (isFailure(error)) markSpanFailed(span, error instanceof Error ? error.message : String(error));
    throw error;
  } finally {
    span.end();
  }
}

export const markSpanFailed = (span: Span, message: string): Span =>
  span.setStatus({ code: SpanStatusCode.ERROR, message });

/** Extracts the trace context from the headers of a workflow or activity. */
export function extractTraceContext(headers: Headers): Context | undefined {
  const sent = headers[TRACE_HEADER];
  return sent === undefined
    ? undefined
    : propagation.extract(ROOT_CONTEXT, defaultPayloadConverter.fromPayload(sent));
}

function withTrace(headers: Headers): Headers {
  const carrier = {};
  propagation.inject(context.active(), carrier);
  return { ...headers, [TRACE_HEADER]: defaultPayloadConverter.toPayload(carrier) };
}

/** A client interceptor that wraps each workflow start in a span and passes the trace context to the workflow. */
export const tracingClientInterceptor: WorkflowClientInterceptor = {
  startWithDetails: (input, next) =>
    inSpan(`StartWorkflow:${input.workflowType}`, { kind: SpanKind.PRODUCER }, () =>
      next({ ...input, headers: withTrace(input.headers) }),
    ),
};
