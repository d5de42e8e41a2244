/** What routers report about a release: their health checks and request counts, with real HAProxy and etcd. */
import assert from 'node:assert/strict';
import type { Etcd3 } from 'etcd3';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, request, type RequestListener, type Server } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import type { EtcdAccess } from '../../activities/cloud/etcd/client.ts';
import { createSelfSignedCa, newSerial } from '../../activities/pki/authority.ts';
import { signCsr } from '../../activities/pki/sign-request.ts';
import { failedChecks } from '../../activities/service/reachability.ts';
import {
  outdatedRouters,
  readServiceRouting,
  type ServiceRouting,
} from '../../activities/service/routing.ts';
import { createSigningRequest, generateKey } from '../../agents/host/key-pairs.ts';
import {
  agentLivenessKey,
  instanceRegistrationKey,
  routingDefinitionKey,
  trafficSplitKey,
} from '../../domain/discovery/keys.ts';
import type { RequestCount, RouterReport } from '../../domain/discovery/values.ts';
import { deadlineMs, until } from '../waiting.ts';
import { BORDER, nodeOf, TestDiscovery } from './discovery-fixture.ts';
import { listenOnPodAddress, TestBorder, WEBSOCKET } from './router-fixture.ts';

suite('a router', { timeout: deadlineMs(180) }, () => {
  const node = nodeOf('a');
  let discovery: TestDiscovery;
  let border: TestBorder;
  let nodeRouter: TestBorder;
  let root: Etcd3;
  let worker: Etcd3;
  let access: EtcdAccess;
  const servers: Server[] = [];

  before(async () => {
    discovery = await TestDiscovery.start();
    root = await discovery.root();
    access = await discovery.access('border', BORDER, 'discovery-operator');
    const { runner, border: first, a } = await discovery.members();
    await runner.create(first);
    await runner.create({ ...a, plan: { ...a.plan, router: true } });
    worker = await discovery.worker('a');
    await worker.put(agentLivenessKey(node)).value('{}');
    border = await TestBorder.start(discovery);
    nodeRouter = await TestBorder.start(discovery, { worker: 'a' });
  });
  after(async () => {
    for (const server of servers) server.close().closeAllConnections();
    await nodeRouter?.stop();
    await border?.stop();
    for (const client of [worker, root]) client?.close();
    await discovery?.stop();
  });

  test('refuses connections until it has read the routes, instead of answering 404', async (t) => {
    // The discovery etcd does not know this border yet.
    const stranger = await TestBorder.start(discovery, { instanceId: 'i-0123456789abcdef9' });
    t.after(() => stranger.stop());
    const get = ({ httpPort }: TestBorder) => fetch(`http://127.0.0.1:${httpPort}/web/`);
    await assert.rejects(get(stranger), ({ cause }) => cause.code === 'ECONNREFUSED');
    await until('the known border answers', 15, async () => (await get(border)).status === 404);
  });

  const answer: RequestListener = (_, response) => response.end();

  /** Starts a roll in which instance 1 is old, and the others are new and have `percent` of the traffic. */
  async function roll(
    service: string,
    scheme: string,
    percent: number,
    instances: readonly Server[],
  ): Promise<void> {
    await root.put(routingDefinitionKey(service)).value(JSON.stringify({ scheme, port: 80 }));
    const split = { operation: 'roll', sequence: 1, first: 2, percent, countAs: service };
    await root.put(trafficSplitKey(service)).value(JSON.stringify(split));
    for (const [at, server] of instances.entries()) {
      servers.push(server);
      const { address } = await listenOnPodAddress(server);
      await worker
        .put(instanceRegistrationKey(node, service, at + 1))
        .value(JSON.stringify({ address, pod: 'p', uid: 'u' }));
    }
    await until('both routers have checked all instances', 15, async () => {
      const routing = await readServiceRouting(access, service);
      const isLoaded =
        routing.hosts.size === instances.length &&
        routing.routers.size === 2 &&
        outdatedRouters(routing).length === 0;
      return isLoaded && failedChecks(routing, [...routing.hosts.keys()]).every(({ failure }) => failure);
    });
  }

  const statusOf = (service: string, headers: Record<string, string> = {}): Promise<number | undefined> =>
    new Promise((resolve, reject) => {
      const call = request(`http://127.0.0.1:${border.httpPort}/${service}/`, { agent: false, headers });
      call.on('response', (response) => resolve(response.resume().statusCode)).on('error', reject);
      call.on('upgrade', ({ statusCode }, socket) =>
        socket
          .end()
          .resume()
          .once('close', () => resolve(statusCode)),
      );
      call.end();
    });

  async function assertCounted(service: string, expected: RequestCount): Promise<void> {
    const read = async () =>
      (await readServiceRouting(access, service)).routers.get(BORDER)?.counts?.[service]?.next;
    await until(
      'the requests are counted',
      5,
      async () => JSON.stringify(await read()) === JSON.stringify(expected),
    ).catch(() => undefined);
    assert.deepEqual(await read(), expected);
  }

  test('checks instances that get no traffic yet, and reports each one that it cannot verify', async () => {
    const [authority, other, key] = await Promise.all([
      createSelfSignedCa({ commonName: 'services' }, 1),
      createSelfSignedCa({ commonName: 'other' }, 1),
      generateKey(),
    ]);
    const serving = (host: string, signer = authority): Server => {
      const profile = {
        id: host,
        commonName: host,
        dnsNames: [host],
        ipAddresses: [],
        usages: ['server'],
        lifetimeDays: 1,
      } as const;
      const csrPem = createSigningRequest(key, host);
      const notBefore = new Date(Date.now() - 60_000);
      const cert = signCsr({ csrPem, profile, authority: signer, notBefore, serial: newSerial() });
      return createTlsServer({ key, cert }, answer);
    };
    for (const { folder } of [border, nodeRouter])
      writeFileSync(join(folder, 'services-ca.crt'), authority.certificatePem);
    const host = 'tls.zone.local';
    await roll('tls', 'https', 0, [
      serving(host),
      serving(host),
      serving('else.zone.local'),
      serving(host, other),
      createServer(answer),
    ]);
    const failed = failedChecks(await readServiceRouting(access, 'tls'), [2, 3, 4, 5]);
    assert.deepEqual(
      failed.map(({ router, number, isRefused, wasReached }) => [router, number, isRefused, wasReached]),
      [BORDER, node].flatMap((router) => [3, 4, 5].map((number) => [router, number, true, undefined])),
    );
    assert.equal(await statusOf('tls'), 200);
  });

  test('counts its own 503s, and reports an instance that it has lost', async () => {
    const next = createServer(answer);
    await roll('gone', 'http', 100, [createServer(answer), next]);
    assert.equal(await statusOf('gone'), 200);
    await once(next.close(), 'close');
    // The first requests use up their retries, and the later ones find no server.
    for (let sent = 0; sent < 4; sent++)
      assert.deepEqual(
        await Promise.all([1, 2, 3, 4, 5].map(() => statusOf('gone'))),
        [503, 503, 503, 503, 503],
      );
    await assertCounted('gone', { requests: 21, failed: 20 });
    const [lost] = failedChecks(await readServiceRouting(access, 'gone'), [2]);
    assert.deepEqual([lost?.router, lost?.isRefused, lost?.wasReached], [BORDER, true, true]);
  });

  test('does not count a failed connection that a retry saved', async () => {
    const dying = createServer(answer);
    await roll('saved', 'http', 100, [createServer(answer), createServer(answer), dying]);
    await once(dying.close(), 'close');
    for (let sent = 0; sent < 10; sent++) assert.equal(await statusOf('saved'), 200);
    await assertCounted('saved', { requests: 10, failed: 0 });
  });

  test('takes a 101 for an answer, but not a 103', async () => {
    const next = createServer((incoming, response) =>
      response.writeEarlyHints({ link: '</a.css>; rel=preload' }, () =>
        incoming.headers['x-drop'] ? setTimeout(() => incoming.socket.destroy(), 20) : response.end(),
      ),
    );
    next.on('upgrade', (_, socket) =>
      socket
        .resume()
        .end(
          `HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: ${WEBSOCKET.accept}\r\n\r\n`,
        ),
    );
    await roll('hints', 'http', 100, [createServer(answer), next]);
    const upgrade = { connection: 'Upgrade', upgrade: 'websocket', 'sec-websocket-key': WEBSOCKET.key };
    for (let sent = 0; sent < 6; sent++) assert.equal(await statusOf('hints'), 200);
    for (let sent = 0; sent < 3; sent++) assert.equal(await statusOf('hints', upgrade), 101);
    for (let sent = 0; sent < 4; sent++) await statusOf('hints', { 'x-drop': '1' }).catch(() => undefined);
    await assertCounted('hints', { requests: 13, failed: 4 });
  });
});

test('a roll does not wait for a router that is cut off, if another reaches the new instances', () => {
  const down = { failure: 'Layer4 timeout' };
  const waitsFor = (reports: Record<string, RouterReport['unreached']>): string[] => {
    const routers = new Map(Object.entries(reports).map(([id, unreached]) => [id, { unreached }]));
    const routing = {
      service: 'web',
      routers,
      nodeRouters: new Set(['node']),
      hosts: new Map([
        [1, 'old'],
        [2, 'new'],
      ]),
    };
    return failedChecks(routing as unknown as ServiceRouting, [2]).map(({ router }) => router);
  };
  assert.deepEqual(waitsFor({ a: {}, node: { web: { 2: down } } }), []);
  assert.deepEqual(waitsFor({ a: {}, node: { web: { 2: {} } } }), ['node']);
  assert.deepEqual(waitsFor({ a: {}, node: { web: { 2: { ...down, isRefused: true } } } }), ['node']);
  assert.deepEqual(waitsFor({ a: {}, b: { web: { 2: down } } }), ['b']);
  assert.deepEqual(waitsFor({ a: {}, b: { web: { 1: down, 2: down } } }), []);
  assert.deepEqual(waitsFor({ older: undefined, b: { web: { 1: down, 2: down } } }), ['b']);
});
