/** Sets up OpenTelemetry's tracer provider and exporters from the standard `OTEL_*` variables. */
import { readFileSync } from 'node:fs';
import type { ChannelCredentials } from '@grpc/grpc-js';
import { context, diag, DiagConsoleLogger, propagation, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import {
  CompositePropagator,
  diagLogLevelFromString,
  getStringFromEnv,
  getStringListFromEnv,
  W3CBaggagePropagator,
  W3CTraceContextPropagator,
} from '@opentelemetry/core';
import * as resources from '@opentelemetry/resources';
import {
  BatchSpanProcessor,
  ConsoleSpanExporter,
  TracerProvider,
  type IdGenerator,
  type SpanExporter,
} from '@opentelemetry/sdk-trace';
import { hasProxy, proxyFor } from '../domain/network/proxy.ts';
import { printWarning } from './warnings.ts';
import { OutboundAgent } from './proxy.ts';
import { batchSettings, sampler, spanLimits } from './trace-settings.ts';
import { checkAgainst, ipAddressOf, PLACEHOLDER_SERVER_NAME } from './tls-server-name.ts';

/** By their names in `OTEL_NODE_RESOURCE_DETECTORS`. Later ones take precedence. */
const DETECTORS = {
  serviceinstance: resources.serviceInstanceIdDetector,
  process: resources.processDetector,
  host: resources.hostDetector,
  os: resources.osDetector,
  env: resources.envDetector,
};

export async function registerTracerProvider(
  service: string,
  idGenerator: IdGenerator,
): Promise<TracerProvider> {
  const logLevel = diagLogLevelFromString(getStringFromEnv('OTEL_LOG_LEVEL'));
  if (logLevel !== undefined) diag.setLogger(new DiagConsoleLogger(), logLevel);
  const names = [...new Set(getStringListFromEnv('OTEL_TRACES_EXPORTER') ?? ['otlp'])];
  const exporters = names.includes('none') ? [] : await Promise.all(names.map(createExporter));
  const provider = new TracerProvider({
    idGenerator,
    sampler: sampler(),
    spanLimits: spanLimits(),
    resource: describeProcess(getStringFromEnv('OTEL_SERVICE_NAME') ?? service),
    spanProcessors: exporters.flatMap((exporter) =>
      exporter ? [new BatchSpanProcessor({ exporter, ...batchSettings() })] : [],
    ),
  });
  trace.setGlobalTracerProvider(provider);
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  const propagators = [new W3CTraceContextPropagator(), new W3CBaggagePropagator()];
  propagation.setGlobalPropagator(new CompositePropagator({ propagators }));
  return provider;
}

function describeProcess(service: string): resources.Resource {
  const wanted = getStringListFromEnv('OTEL_NODE_RESOURCE_DETECTORS') ?? ['all'];
  const detectors = Object.entries(DETECTORS)
    .filter(([name]) => wanted.includes('all') || wanted.includes(name))
    .map(([, detector]) => detector);
  return resources
    .defaultResource()
    .merge(resources.detectResources({ detectors }))
    .merge(resources.resourceFromAttributes({ 'service.name': service }));
}

async function createExporter(name: string): Promise<SpanExporter | undefined> {
  if (name === 'otlp') return otlpSetting('PROTOCOL') === 'grpc' ? grpcExporter() : httpExporter();
  if (name === 'zipkin') return new (await import('@opentelemetry/exporter-zipkin')).ZipkinExporter();
  if (name === 'console') return new ConsoleSpanExporter();
  printWarning(`warning: OTEL_TRACES_EXPORTER has "${name}"; expected otlp, zipkin, console or none`);
  return undefined;
}

const otlpSetting = (name: string): string | undefined =>
  (
    getStringFromEnv(`OTEL_EXPORTER_OTLP_TRACES_${name}`) ?? getStringFromEnv(`OTEL_EXPORTER_OTLP_${name}`)
  )?.trim();

function tlsFiles(): { readonly [Name in 'ca' | 'cert' | 'key']: Buffer | undefined } {
  const [ca, cert, key] = ['CERTIFICATE', 'CLIENT_CERTIFICATE', 'CLIENT_KEY'].map((name) => {
    const path = otlpSetting(name);
    return path ? readFileSync(path) : undefined;
  });
  return { ca, cert, key };
}

async function grpcExporter(): Promise<SpanExporter> {
  const { env } = process;
  const { OTLPTraceExporter } = await import('@opentelemetry/exporter-trace-otlp-grpc');
  const endpoint = otlpSetting('ENDPOINT') ?? 'http://localhost:4317';
  const scheme = otlpSetting('INSECURE')?.toLowerCase() === 'true' ? 'http' : 'https';
  const url = URL.parse(endpoint.includes('://') ? endpoint : `${scheme}://${endpoint}`);
  if (url === null) return new OTLPTraceExporter();
  if (hasProxy(env)) {
    // This exporter takes no proxy option, but grpc-js gives these two variables priority over the usual ones.
    const proxy = proxyFor(endpoint.includes('://') ? url : `https://${endpoint}`, env);
    if (proxy === undefined) env['no_grpc_proxy'] ??= url.hostname;
    else env['grpc_proxy'] ??= proxy;
  }
  const address = url.protocol === 'https:' ? ipAddressOf(url.hostname) : undefined;
  return new OTLPTraceExporter(address === undefined ? {} : { credentials: await credentialsFor(address) });
}

/** The exporter takes no channel options, so its credentials have to set the server name for an IP address. */
async function credentialsFor(address: string): Promise<ChannelCredentials> {
  const { credentials } = await import('@grpc/grpc-js');
  const { ca, cert, key } = tlsFiles();
  const client = cert && key ? { cert, key } : undefined;
  const ssl = credentials.createSsl(ca, client?.key, client?.cert, {
    checkServerIdentity: checkAgainst(address),
  });
  const createConnector = ssl._createSecureConnector.bind(ssl);
  ssl._createSecureConnector = (target, options, ...rest) =>
    createConnector(
      target,
      { ...options, 'grpc.ssl_target_name_override': PLACEHOLDER_SERVER_NAME },
      ...rest,
    );
  return ssl;
}

async function httpExporter(): Promise<SpanExporter> {
  const { OTLPTraceExporter } = await (otlpSetting('PROTOCOL') === 'http/json'
    ? import('@opentelemetry/exporter-trace-otlp-http')
    : import('@opentelemetry/exporter-trace-otlp-proto'));
  if (!hasProxy(process.env)) return new OTLPTraceExporter();
  // Only a custom HTTP agent follows the proxy variables, but the exporter then ignores its TLS variables, so read them here.
  const files = tlsFiles();
  return new OTLPTraceExporter({ httpAgentOptions: () => new OutboundAgent(files) });
}
