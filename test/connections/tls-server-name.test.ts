/** TLS servers that are reached by their IP address, which Node refuses as a server name. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:https';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { setDefaultCACertificates } from 'node:tls';
import { promisify } from 'node:util';
import { Server, ServerCredentials } from '@grpc/grpc-js';
import { trace } from '@opentelemetry/api';
import { fetch, ProxyAgent } from 'undici';
import { connectTemporal } from '../../connections/temporal.ts';
import { proxyTlsOptions } from '../../connections/tls-server-name.ts';
import { inSpan, startTracing } from '../../connections/tracing.ts';
import { TemporalConnectionPool } from '../../workers/zone-proxy/upstream.ts';

const CERTIFIED = '127.0.0.1';
const OTHER = '127.0.0.2';
const SYSTEM_INFO = '/temporal.api.workflowservice.v1.WorkflowService/GetSystemInfo';
const EXPORT = '/opentelemetry.proto.collector.trace.v1.TraceService/Export';

const folder = mkdtempSync(join(tmpdir(), 'zonewright-tls-'));
after(() => rmSync(folder, { recursive: true }));
const keyFile = join(folder, 'key.pem');
const caFile = join(folder, 'cert.pem');
const request = `req -x509 -newkey rsa:2048 -nodes -subj /CN=test -addext subjectAltName=IP:${CERTIFIED}`;
execFileSync('openssl', [...request.split(' '), '-keyout', keyFile, '-out', caFile], { stdio: 'ignore' });
const key = readFileSync(keyFile);
const cert = readFileSync(caFile);

const asIs = (bytes) => bytes;
const received = [];
const grpc = new Server();
after(() => grpc.forceShutdown());
function answer(call, reply) {
  received.push(call.getPath());
  reply(null, Buffer.alloc(0));
}
for (const method of [SYSTEM_INFO, EXPORT]) grpc.register(method, answer, asIs, asIs, 'unary');
async function listen(host) {
  const credentials = ServerCredentials.createSsl(null, [{ private_key: key, cert_chain: cert }]);
  return `${host}:${await promisify(grpc.bindAsync.bind(grpc))(`${host}:0`, credentials)}`;
}
const certified = await listen(CERTIFIED);
const other = await listen(OTHER);

test('a client and the zone proxy reach Temporal at an IP address, or with one as its server name', async () => {
  for (const [address, serverName] of [[certified], [other, CERTIFIED]]) {
    const temporal = { address, namespace: 'default', tls: { caFile, serverName } };
    const { connection } = await connectTemporal({ name: 'test', temporal });
    await new TemporalConnectionPool(connection.options).use(async (client) => {
      await promisify(client.makeUnaryRequest.bind(client))(SYSTEM_INFO, asIs, asIs, Buffer.alloc(0));
      client.close();
    });
    await connection.close();
    assert.deepEqual(received.splice(0), [SYSTEM_INFO, SYSTEM_INFO]);
  }
});

test('spans go over gRPC to an IP address, but only to the one in the certificate', async () => {
  for (const [address, expected] of [
    [certified, [EXPORT]],
    [other, []],
  ]) {
    Object.assign(process.env, {
      OTEL_EXPORTER_OTLP_PROTOCOL: 'grpc',
      OTEL_EXPORTER_OTLP_ENDPOINT: `https://${address}`,
      OTEL_EXPORTER_OTLP_CERTIFICATE: caFile,
    });
    const stop = await startTracing('the-service');
    await inSpan('the-span', {}, async () => undefined);
    await stop();
    trace.disable();
    assert.deepEqual(received.splice(0), expected);
  }
});

test('an HTTPS proxy works at an IP address, but only at the one in its certificate', async (t) => {
  setDefaultCACertificates([cert]);
  async function serve(host) {
    const server = createServer({ key, cert }, (_request, response) => response.end('arrived'));
    server.on('connect', ({ url }, socket) => {
      const target = connect(Number(url.split(':')[1]), CERTIFIED, () =>
        socket.write('HTTP/1.1 200 OK\r\n\r\n'),
      );
      socket
        .on('error', () => {})
        .pipe(target.on('error', () => {}))
        .pipe(socket);
    });
    await once(server.listen(0, host), 'listening');
    t.after(() => server.close());
    return `https://${host}:${server.address().port}`;
  }
  const site = await serve(CERTIFIED);
  async function through(uri) {
    const dispatcher = new ProxyAgent({ uri, ...proxyTlsOptions(uri) });
    try {
      return await (await fetch(site, { dispatcher })).text();
    } finally {
      await dispatcher.destroy();
    }
  }
  assert.equal(await through(await serve(CERTIFIED)), 'arrived');
  await assert.rejects(through(await serve(OTHER)));
});
