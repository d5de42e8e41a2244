/** Spans for OpenTelemetry, from a command to the operation that it starts. Loaded only where `isTraced()`. */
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
import type { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-proto';
import type { WorkflowClientInterceptor } from '@temporalio/client';
import { defaultPayloadConverter, type Headers } from '@temporalio/common';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { hasProxy, proxyFor } from '../domain/network/proxy.ts';
import { TRACE_HEADER } from '../domain/tracing.ts';
import { OutboundAgent } from './proxy.ts';

/** Random ids; but the span of a workflow's run has one that others know before it is sent. */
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
 * Sends spans as `OTEL_*` says.
 *
 * @param service name of this process, where `OTEL_SERVICE_NAME` gives none
 * @returns ends it, once everything is sent or given up
 */
export async function startTracing(service: string): Promise<() => Promise<void>> {
  // Only here: it takes as long to load as the rest of a command, and most people never trace.
  const { NodeSDK } = await import('@opentelemetry/sdk-node');
  const traceExporter = hasProxy(process.env) ? await exporterBehindProxy(process.env) : undefined;
  const sdk = new NodeSDK({
    ...(traceExporter && { traceExporter }),
    serviceName: process.env['OTEL_SERVICE_NAME'] ?? service,
    // Metrics and logs are Prometheus' and journald's.
    idGenerator: ids,
    metricReaders: [],
    logRecordProcessors: [],
  });
  sdk.start();
  return () => sdk.shutdown().catch(() => undefined);
}

/** The SDK's own exporters would send loopback traffic to the proxy, and some ignore it. `undefined` leaves the choice to the SDK. */
async function exporterBehindProxy(env: NodeJS.ProcessEnv): Promise<OTLPTraceExporter | undefined> {
  const otlp = (name: string): string | undefined =>
    env[`OTEL_EXPORTER_OTLP_TRACES_${name}`] || env[`OTEL_EXPORTER_OTLP_${name}`];
  if (otlp('PROTOCOL') === 'grpc') {
    // This exporter takes no proxy option, but grpc-js gives these two variables priority over the usual ones.
    const endpoint = otlp('ENDPOINT') || 'http://localhost:4317';
    const url = new URL(endpoint.includes('://') ? endpoint : `https://${endpoint}`);
    const proxy = proxyFor(url, env);
    if (proxy === undefined) env['no_grpc_proxy'] ??= url.hostname;
    else env['grpc_proxy'] ??= proxy;
    return undefined;
  }
  if ((env['OTEL_TRACES_EXPORTER'] || 'otlp') !== 'otlp') return undefined;
  const { OTLPTraceExporter } = await (otlp('PROTOCOL') === 'http/json'
    ? import('@opentelemetry/exporter-trace-otlp-http')
    : import('@opentelemetry/exporter-trace-otlp-proto'));
  // With an agent of ours, the exporter no longer reads these variables.
  const [ca, cert, key] = ['CERTIFICATE', 'CLIENT_CERTIFICATE', 'CLIENT_KEY'].map((name) => {
    const path = otlp(name);
    return path ? readFileSync(path) : undefined;
  });
  return new OTLPTraceExporter({ httpAgentOptions: () => new OutboundAgent({ ca, cert, key }) });
}

interface Place extends SpanOptions {
  /** What it is part of; without it, what is at work in this context. */
  readonly parent?: Context;
  /** Its id, where others know it already. */
  readonly id?: string;
}

export function beginSpan(name: string, { parent = context.active(), id, ...options }: Place): Span {
  ids.known = id;
  return trace.getTracer('zonewright').startSpan(name, options, parent);
}

/** Does something as a span. @param isFailure false for errors that are none */
export async function inSpan<T>(
  name: string,
  place: Place,
  body: (span: Span) => Promise<T>,
  isFailure: (error: unknown) => boolean = () => true,
): Promise<T> {
  const span = beginSpan(name, place);
  try {
    return await context.with(trace.setSpan(place.parent ?? context.active(), span), () => body(span));
  } catch (error) {
    if (isFailure(error)) failed(span, error instanceof Error ? error.message : String(error));
    throw error;
  } finally {
    span.end();
  }
}

export const failed = (span: Span, message: string): Span =>
  span.setStatus({ code: SpanStatusCode.ERROR, message });

/** What the headers of a workflow or activity say that it is part of. */
export function contextIn(headers: Headers): Context | undefined {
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

/** Lets a client say with what it starts which span that is part of. */
export const startInSpan: WorkflowClientInterceptor = {
  startWithDetails: (input, next) =>
    inSpan(`StartWorkflow:${input.workflowType}`, { kind: SpanKind.PRODUCER }, () =>
      next({ ...input, headers: withTrace(input.headers) }),
    ),
};
