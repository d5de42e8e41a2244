/** Tests `monitoring_endpoints` with a real Prometheus, which discovers targets and scrapes them with mutual TLS. */
import { PutObjectCommand } from '@aws-sdk/client-s3';
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer as createProxy } from 'node:http';
import { createServer } from 'node:https';
import { connect, type AddressInfo, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { stringify } from 'yaml';
import { newSerial } from '../../../activities/pki/authority.ts';
import { signCsr } from '../../../activities/pki/sign-request.ts';
import { createSigningRequest } from '../../../agents/host/key-pairs.ts';
import { findFreeLocalPort } from '../../../connections/free-port.ts';
import { MetricsExporter, serveMetrics } from '../../../clients/metrics/exporter.ts';
import { loadContext } from '../../../connections/contexts.ts';
import { emptyServicesRecord, servicesRecordKey } from '../../../domain/services/state/record.ts';
import { certificateProfilesOfService } from '../../../domain/services/spec/credentials.ts';
import { serviceSchema } from '../../../domain/services/spec/service.ts';
import { manifestKey } from '../../../domain/zone/state/zone-manifest.ts';
import { startCloud } from '../../activities/emulator.ts';
import { makeAuthorities, nodeFacts, type Authorities } from '../../agents/machine-fixture.ts';
import { recordedService } from '../../domain/recorded-service.ts';
import { activeZone } from '../../domain/zone-fixtures.ts';
import { runPrometheus } from '../../workers/run-prometheus.ts';
import { zonewright } from './cli.ts';
import { ToyOperations } from './toy-operations.ts';
import { untilValue } from '../../waiting.ts';

const CREATED = '2026-02-01T11:00:00.000Z';
const BUCKET = 'targets-store';

test('Prometheus scrapes each instance by name with a client certificate, and marks a missing one as down', async (t) => {
  const [toys, cloud, authorities] = await Promise.all([
    ToyOperations.open(),
    startCloud(),
    makeAuthorities(),
  ]);
  t.after(() => Promise.all([toys.close(), cloud.stop()]));
  await cloud.bucket(BUCKET);
  toys.writeContext(toys.address, 'toy', { aws: cloud.aws, store: { bucket: BUCKET } });
  const web = recordedService('web', { num_instances: 2, monitoring_endpoints: [{ port: 9100 }] });
  const written = { ...emptyServicesRecord('zone03', CREATED, CREATED), services: { web } };
  const zone = activeZone({}, CREATED);
  // Worker nodes are irrelevant to this test.
  const manifest = { ...zone, made: zone.made.filter(({ kind }) => kind !== 'node-admission') };
  for (const [Key, document] of [
    [manifestKey('zone03'), manifest],
    [servicesRecordKey('zone03'), written],
  ] as const)
    await cloud.clients.s3.send(
      new PutObjectCommand({ Bucket: BUCKET, Key, Body: JSON.stringify(document) }),
    );

  const printed = await zonewright(['metrics', 'targets', 'zone03'], { env: toys.env });
  assert.equal(printed.code, 0, printed.stderr);
  assert.deepEqual(JSON.parse(printed.stdout)[0].targets, ['1.web.zone.local:9100', '2.web.zone.local:9100']);

  Object.assign(process.env, toys.env);
  const exporter = new MetricsExporter({ client: toys.client, context: loadContext() }, assert.fail);
  const targets = `127.0.0.1:${await findFreeLocalPort()}`;
  const served = await serveMetrics(exporter, targets);
  t.after(() => served.close());
  const { names, callers, proxy } = await instances(t, authorities);
  const files = pairFiles(t, authorities, 'prometheus', 'client');
  const ask = await startPrometheus(t, {
    job_name: 'zone03',
    scrape_interval: '1s',
    proxy_url: proxy,
    http_sd_configs: [{ url: `http://${targets}/targets/zone03`, refresh_interval: '30s' }],
    tls_config: { ca_file: files.ca, cert_file: files.cert, key_file: files.key },
  });
  const up = await untilValue(
    () => ask('up{job="web", service="web", zone="zone03"}'),
    (found) => found['1.web.zone.local:9100'] === '1' && found['2.web.zone.local:9100'] === '0',
  );
  assert.equal(Object.keys(up).length, 2);
  assert.deepEqual(await ask('answers'), { '1.web.zone.local:9100': '42' });
  assert.deepEqual([...callers], [`prometheus@${nodeFacts().instanceId}`]);
  assert.deepEqual([...names].toSorted(), ['1.web.zone.local:9100', '2.web.zone.local:9100']);
});

interface Pair {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

/** Issues a service's certificate and key in the same way as a machine and its signer. */
function pairOf(authorities: Authorities, service: string, side: 'client' | 'server'): Pair {
  const { service_credentials: wanted } = serviceSchema.parse({ service_credentials: [{ name: service }] });
  const { instanceId, privateIp } = nodeFacts();
  const host = { instanceId, privateIp, role: 'worker' } as const;
  const profile = certificateProfilesOfService(host, service, wanted).find(({ usages }) =>
    usages.includes(side),
  )!;
  const { privateKey } = generateKeyPairSync('rsa', {
    modulusLength: 2048,
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  });
  const csrPem = createSigningRequest(privateKey, profile.id);
  const authority = authorities.services;
  const cert = signCsr({ csrPem, profile, authority, notBefore: new Date(), serial: newSerial() });
  return { ca: authority.certificatePem, cert, key: privateKey };
}

function pairFiles(t: TestContext, authorities: Authorities, service: string, side: 'client'): Pair {
  const folder = temporary(t);
  const pair = pairOf(authorities, service, side);
  for (const [name, text] of Object.entries(pair)) writeFileSync(join(folder, name), text);
  return { ca: join(folder, 'ca'), cert: join(folder, 'cert'), key: join(folder, 'key') };
}

/** Starts instance 1 of `web`, and a proxy that replaces the zone's DNS and resolves only that instance. */
async function instances(t: TestContext, authorities: Authorities) {
  const callers = new Set<string>();
  const names = new Set<string>();
  const own = pairOf(authorities, 'web', 'server');
  const server = createServer(
    { ...own, requestCert: true, rejectUnauthorized: true },
    (request, response) => {
      callers.add(
        String((request.socket as unknown as import('node:tls').TLSSocket).getPeerCertificate().subject.CN),
      );
      response.end('answers 42\n');
    },
  );
  const port = await listen(t, server);
  const proxy = createProxy();
  proxy.on('connect', ({ url = '' }, socket) => {
    names.add(url);
    if (!url.startsWith('1.web.')) return void socket.end('HTTP/1.1 502 Unknown\r\n\r\n');
    const upstream = connect(port, '127.0.0.1', () => socket.write('HTTP/1.1 200 OK\r\n\r\n'));
    socket.pipe(upstream).pipe(socket);
    for (const [one, other] of [
      [socket, upstream],
      [upstream, socket],
    ] as const)
      one.on('error', () => other.destroy());
    t.after(() => upstream.destroy());
  });
  return { callers, names, proxy: `http://127.0.0.1:${await listen(t, proxy)}` };
}

async function listen(t: TestContext, server: Server): Promise<number> {
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => server.close());
  return (server.address() as AddressInfo).port;
}

/** Starts Prometheus, and returns a query function whose results are keyed by instance. */
async function startPrometheus(t: TestContext, scrape: object) {
  const folder = temporary(t);
  writeFileSync(join(folder, 'prometheus.yml'), stringify({ scrape_configs: [scrape] }));
  const { fetchApi: ask, stop } = await runPrometheus(folder);
  t.after(stop);
  return async (query: string): Promise<Record<string, string>> => {
    const { data } = await ask<{
      data: { result: { metric: { instance: string }; value: [number, string] }[] };
    }>(`query?query=${encodeURIComponent(query)}`);
    return Object.fromEntries(data.result.map(({ metric, value }) => [metric.instance, value[1]]));
  };
}

function temporary(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-prometheus-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}
