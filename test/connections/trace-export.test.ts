/** The standard OpenTelemetry variables choose where spans go, and what they say. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { promisify } from 'node:util';
import { Server, ServerCredentials } from '@grpc/grpc-js';
import { trace } from '@opentelemetry/api';
import { inSpan, startTracing } from '../../connections/tracing.ts';

const received: string[] = [];
const server = createServer(async (request, response) => {
  received.push(`${request.url} ${JSON.stringify(request.headers)} ${await text(request)}`);
  response.setHeader('connection', 'close').end();
});
await once(server.listen(0, '127.0.0.1'), 'listening');
after(() => server.close());
const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

async function exportedWith(variables: Record<string, string>): Promise<string> {
  for (const name of Object.keys(process.env)) if (name.startsWith('OTEL_')) delete process.env[name];
  Object.assign(process.env, { OTEL_EXPORTER_OTLP_ENDPOINT: url, ...variables });
  const stop = await startTracing('the-service');
  await inSpan('the-span', {}, async () => undefined);
  await stop();
  trace.disable();
  return received.splice(0).join('\n');
}

for (const [variables, expected] of [
  [{}, /^\/v1\/traces .*x-protobuf.*the-service.*the-span/s],
  [{ OTEL_EXPORTER_OTLP_TRACES_PROTOCOL: 'http/json' }, /application\/json.*"the-span"/],
  [{ OTEL_EXPORTER_OTLP_HEADERS: 'x-team=blue' }, /"x-team":"blue"/],
  [{ OTEL_SERVICE_NAME: 'renamed' }, /renamed/],
  [{ OTEL_RESOURCE_ATTRIBUTES: 'team=green' }, /team.*green/s],
  [{ OTEL_NODE_RESOURCE_DETECTORS: 'os' }, /^(?!.*process\.pid).*os\.type/s],
  [{ OTEL_TRACES_SAMPLER: 'traceidratio', OTEL_TRACES_SAMPLER_ARG: '0' }, /^$/],
  [{ OTEL_TRACES_SAMPLER: 'parentbased_always_off' }, /^$/],
  [{ OTEL_TRACES_SAMPLER_ARG: '7', OTEL_TRACES_SAMPLER: 'parentbased_traceidratio' }, /the-span/],
  [{ OTEL_BSP_MAX_QUEUE_SIZE: '0' }, /^$/],
  [{ OTEL_TRACES_EXPORTER: 'zipkin', OTEL_EXPORTER_ZIPKIN_ENDPOINT: `${url}/z` }, /^\/z .*the-span/],
] as const)
  test(Object.keys(variables)[0] ?? 'the defaults', async () =>
    assert.match(await exportedWith(variables), expected),
  );

test('OTLP over gRPC', async (t) => {
  const grpc = new Server();
  t.after(() => grpc.forceShutdown());
  const handle = ({ request }: { request: string }, reply: (error: null, response: object) => void) => {
    received.push(request);
    reply(null, {});
  };
  const method = '/opentelemetry.proto.collector.trace.v1.TraceService/Export';
  grpc.register(method, handle, () => Buffer.alloc(0), String, 'unary');
  const port = await promisify(grpc.bindAsync.bind(grpc))('127.0.0.1:0', ServerCredentials.createInsecure());
  const variables = {
    OTEL_EXPORTER_OTLP_PROTOCOL: 'grpc',
    OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${port}`,
  };
  assert.match(await exportedWith(variables), /the-span/);
});
