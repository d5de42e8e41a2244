/** The router's connections to pods, with real HAProxy, etcd and servers. The clients never repeat a request. */
import assert from 'node:assert/strict';
import type { Etcd3 } from 'etcd3';
import { spawn, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { Agent } from 'node:http';
import { join } from 'node:path';
import { after, before, suite, test, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdAccess } from '../../activities/cloud/etcd/client.ts';
import { outdatedRouters, readServiceRouting } from '../../activities/service/routing.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { renderIngressLookups, type IngressLookups } from '../../domain/discovery/haproxy-ingress.ts';
import { renderHaproxy } from '../../domain/discovery/haproxy.ts';
import { parseIngressTable } from '../../domain/discovery/ingress-table.ts';
import {
  agentLivenessKey,
  INGRESS_BACKENDS_PREFIX,
  INGRESS_ROUTES_PREFIX,
  instanceRegistrationKey,
  routingDefinitionKey,
} from '../../domain/discovery/keys.ts';
import type { ServiceRoutes } from '../../domain/discovery/values.ts';
import { readAnnotations } from '../../domain/ingress/annotations.ts';
import { parse } from '../../domain/input/parse.ts';
import { serviceDefinitionOf, servicePodSettingsOf } from '../../domain/services/kubernetes/shape.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { skipWithout } from '../optional-tools.ts';
import { drawPoints } from '../sampling.ts';
import { deadlineMs, until } from '../waiting.ts';
import { BORDER, nodeOf, TestDiscovery } from './discovery-fixture.ts';
import {
  CLOSE_DELAY_MS,
  Relay,
  send,
  startNginx,
  startNode,
  startSingleThreaded,
  type Call,
  type Outcome,
  type RealServer,
} from './reuse-fixture.ts';
import { TestBorder } from './router-fixture.ts';

const POST: Call = { method: 'POST', body: 'order=1' };
const SHARING: readonly Call[] = [{}, { method: 'OPTIONS' }, { headers: { authorization: 'Bearer token' } }];
const ALONE: readonly Call[] = [
  POST,
  { ...POST, headers: { connection: 'keep-alive' } },
  { ...POST, headers: { connection: 'Upgrade', upgrade: 'h2c' } },
  { method: 'PUT', body: 'a' },
  { method: 'PATCH', body: 'a' },
  { method: 'DELETE' },
  { method: 'HEAD' },
  { headers: { 'content-length': 1 }, body: 'a' },
  { headers: { 'transfer-encoding': 'chunked' }, body: 'a' },
  {
    headers: { connection: 'Upgrade', upgrade: 'websocket', 'sec-websocket-key': 'dGhlIHNhbXBsZSBub25jZQ==' },
  },
  { headers: { authorization: 'NTLM TlRMTVNTUAAB' } },
  { headers: { authorization: 'negotiate YIIB' } },
];

const withoutNginx = await skipWithout('nginx');
const withoutPython = spawnSync('python3', ['-V']).status !== 0 && 'needs python3';

/** The definition that `services.yml` gives a service. */
function definitionOf(name: string, router: object = {}) {
  const written = {
    containers: [{ name: 'web', image: 'web:1', port: 80 }],
    public_endpoints: [{ name, port: 80, scheme: 'http' }],
    router,
  };
  const spec = parse(servicesSchema, { [name]: written }, 'the test')[name]!;
  return serviceDefinitionOf(spec, servicePodSettingsOf(spec));
}

function assertAnsweredOnce(outcomes: readonly Outcome[], relays: readonly Relay[]): void {
  assert.deepEqual(
    outcomes.filter(({ status }) => status !== 200),
    [],
  );
  assert.deepEqual(relays.flatMap(({ ids }) => ids).toSorted(), outcomes.map(({ id }) => id).toSorted());
}

const sharedIds = (relay: Relay): string[] => relay.connections.filter((ids) => ids.length > 1).flat();

suite("a router's connections to pods", { timeout: deadlineMs(180) }, () => {
  const node = nodeOf('a');
  let discovery: TestDiscovery;
  let border: TestBorder;
  let root: Etcd3;
  let worker: Etcd3;
  let access: EtcdAccess;

  before(async () => {
    discovery = await TestDiscovery.start();
    root = await discovery.root();
    access = await discovery.access('border', BORDER, 'discovery-operator');
    const { runner, border: first, a } = await discovery.members();
    for (const member of [first, a]) await runner.create(member);
    worker = await discovery.worker('a');
    await worker.put(agentLivenessKey(node)).value('{}');
    border = await TestBorder.start(discovery);
  });
  after(async () => {
    await border?.stop();
    for (const client of [worker, root]) client?.close();
    await discovery?.stop();
  });

  const untilRouted = (service: string, numbers: readonly number[]) =>
    until(
      `${service} is routed to ${numbers}`,
      30,
      async () => {
        const routing = await readServiceRouting(access, service);
        const isLoaded = routing.unreached === undefined && outdatedRouters(routing).length === 0;
        return isLoaded && `${[...routing.hosts.keys()]}` === `${numbers}` && routing;
      },
      50,
    );

  const register = (service: string, number: number, address: string) =>
    worker
      .put(instanceRegistrationKey(node, service, number))
      .value(JSON.stringify({ address, pod: 'p', uid: 'u' }));

  async function define(service: string, router?: object): Promise<void> {
    await root.put(routingDefinitionKey(service)).value(JSON.stringify(definitionOf(service, router)));
    await untilRouted(service, []);
  }

  function relayTo(t: TestContext, server: RealServer): Relay {
    const relay = new Relay(server);
    t.after(() => relay.kill());
    return relay;
  }

  /** The instance is added at runtime, which takes its options from another place than a reload does. */
  async function publish(
    t: TestContext,
    service: string,
    server: RealServer,
    router?: object,
  ): Promise<Relay> {
    const relay = relayTo(t, server);
    await define(service, router);
    await register(service, 1, await relay.listen());
    await untilRouted(service, [1]);
    return relay;
  }

  function clientOf(t: TestContext, service: string, port = border.httpPort) {
    const agent = new Agent({ keepAlive: true });
    t.after(() => agent.destroy());
    return (call: Call = {}) => send(port, agent, { host: `${service}.test`, ...call });
  }

  /** Each client sends the calls by turns until `during` has ended. */
  async function underLoad(
    t: TestContext,
    { service, calls, clients }: { service: string; calls: readonly Call[]; clients: number },
    during: () => Promise<unknown>,
  ): Promise<Outcome[]> {
    const outcomes: Outcome[] = [];
    const ended = new AbortController();
    const running = Array.from({ length: clients }, async () => {
      const call = clientOf(t, service);
      for (let turn = 0; !ended.signal.aborted; turn++) {
        outcomes.push(await call(calls[turn % calls.length]));
        await sleep(5);
      }
    });
    await during().finally(() => ended.abort());
    await Promise.all(running);
    return outcomes;
  }

  /** Sends all kinds of request in a drawn order. Returns the kinds that shared a connection. */
  async function kindsThatShare(call: (call: Call) => Promise<Outcome>, relay: Relay): Promise<Set<Call>> {
    const kinds = [...SHARING, ...ALONE];
    const sent = new Map<Outcome, Call>();
    for (const point of drawPoints('kinds', 200, 0, 1e9)) {
      const kind = kinds[point % kinds.length]!;
      for (const one of [SHARING[sent.size % 3]!, kind]) sent.set(await call(one), one);
    }
    assertAnsweredOnce([...sent.keys()], [relay]);
    const shared = new Set(sharedIds(relay));
    return new Set([...sent].flatMap(([{ id }, kind]) => (shared.has(id) ? [kind] : [])));
  }

  test('only requests without a body, a side effect or a handshake share a connection', async (t) => {
    const relay = await publish(t, 'kinds', await startNode(5));
    assert.deepEqual(await kindsThatShare(clientOf(t, 'kinds'), relay), new Set(SHARING));
  });

  test('with reuse_connections: false, no request does', async (t) => {
    const relay = await publish(t, 'off', await startNode(5), { reuse_connections: false });
    assert.deepEqual(await kindsThatShare(clientOf(t, 'off'), relay), new Set());
  });

  /** Starts another HAProxy, with one Ingress that leads to the instance of a service. Returns its port. */
  async function serveIngress(
    t: TestContext,
    address: string,
    annotations: Record<string, string>,
    router: object,
  ) {
    const versions = [{ service: 'web', block: 0, port: Number(address.split(':')[1]) }];
    const { policy } = readAnnotations(annotations);
    const routes = [{ host: 'shop.test', match: 'prefix', path: '/', backend: 'web_80' }];
    const table = parseIngressTable(
      Object.entries({
        [`${INGRESS_BACKENDS_PREFIX}web_80`]: {
          namespace: 'a',
          service: 'web',
          port: 80,
          policy,
          versions,
          endpoints: [],
        },
        [`${INGRESS_ROUTES_PREFIX}a/shop`]: {
          namespace: 'a',
          name: 'shop',
          hosts: [],
          routes,
          certificates: [],
          problems: [],
        },
      }).map(([key, value]) => ({ key, value: JSON.stringify(value), created: 1 })),
    );
    const httpPort = await findFreeLocalPort();
    const write = (name: string, content: string): string => {
      writeFileSync(join(border.folder, `${httpPort}.${name}`), content);
      return join(border.folder, `${httpPort}.${name}`);
    };
    const { texts, hosts } = renderIngressLookups(table);
    const files = Object.fromEntries(Object.entries(texts).map(([name, one]) => [name, write(name, one)]));
    const { proxy = {} } = definitionOf('web', router);
    const services: ServiceRoutes = new Map([
      ['web', { scheme: 'tcp', names: [], hosts: { 1: address }, proxy }],
    ]);
    const ingress = { backends: table.backends, files: files as IngressLookups, hosts };
    const settings = { statsSocket: write('sock', ''), bind: '127.0.0.1', httpPort, ingress };
    const config = write('cfg', renderHaproxy(services, settings));
    const haproxy = spawn(border.program, ['-db', '-dW', '-f', config], { stdio: 'ignore' });
    t.after(() => haproxy.kill('SIGKILL'));
    await until('HAProxy listens', 15, async () => (await send(httpPort, false)).status === 404, 50);
    return httpPort;
  }

  for (const [name, annotations, router, sharing] of [
    ['by default', {}, {}, SHARING],
    ['with its annotation', { 'nginx.ingress.kubernetes.io/connection-proxy-header': 'close' }, {}, []],
    ["with the service's key", {}, { reuse_connections: false }, []],
  ] as const)
    test(`an Ingress has the same rules ${name}`, async (t) => {
      const relay = relayTo(t, await startNode(5));
      const port = await serveIngress(t, await relay.listen(), annotations, router);
      assert.deepEqual(await kindsThatShare(clientOf(t, 'shop', port), relay), new Set(sharing));
    });

  suite(
    'no request is lost that is sent as a server closes its idle connections',
    { concurrency: true },
    () => {
      for (const [name, start, skip] of [
        ['node', startNode, false],
        ['nginx', startNginx, withoutNginx],
      ] as const)
        for (const seconds of [1, 2, 3, 5])
          test(`${name}, after ${seconds} s`, { skip }, async (t) => {
            const service = `${name}-${seconds}`;
            const relay = await publish(t, service, await start(seconds));
            const call = clientOf(t, service);
            const outcomes: Outcome[] = [];
            for (let round = 0; round < 5 / seconds; round++) {
              const sharedBefore = sharedIds(relay).length;
              const fillPool = async () => {
                outcomes.push(...(await Promise.all([call(), call(), call(), call()])));
                return sharedIds(relay).length > sharedBefore;
              };
              await until('a connection is shared', 15, fillPool, 1);
              await sleep(seconds * 1_000 + CLOSE_DELAY_MS / 2);
              outcomes.push(...(await Promise.all([call(POST), call(), call(POST), call()])));
            }
            assertAnsweredOnce(outcomes, [relay]);
          });
    },
  );

  test('a busy connection is retired too, so that the load cannot keep one in the pool until it is closed', async (t) => {
    const relay = await publish(t, 'busy', await startNode(1));
    const call = clientOf(t, 'busy');
    const answeredAt = new Map<string, number>();
    const sentAt = new Map<string, number>();
    for (const began = performance.now(); performance.now() - began < 1_500;) {
      const at = performance.now();
      const { id } = await call();
      sentAt.set(id, at);
      answeredAt.set(id, performance.now());
    }
    for (const ids of relay.connections.filter(({ length }) => length > 1))
      assert.ok(sentAt.get(ids.at(-1)!)! - answeredAt.get(ids[0]!)! < 1_000);
  });

  test('no POST is lost or repeated if a server closes its idle connections at any time, as in a reload', async (t) => {
    const server = await startNode(5);
    const relay = await publish(t, 'closing', server);
    const call = clientOf(t, 'closing');
    const posts: Outcome[] = [];
    for (let round = 0; round < 20; round++) {
      await Promise.all([call(), call()]);
      server.closeIdle();
      posts.push(await call(POST));
    }
    assert.deepEqual(new Set(posts.map(({ status }) => status)), new Set([200]));
    assert.deepEqual(
      relay.ids.filter((id) => id.startsWith('POST')).toSorted(),
      posts.map(({ id }) => id).toSorted(),
    );
  });

  test('rolls and reloads lose no request, and a drained instance gets none', async (t) => {
    const relays = [await publish(t, 'rolled', await startNode(1))];
    const outcomes = await underLoad(
      t,
      { service: 'rolled', calls: [{}, {}, POST], clients: 4 },
      async () => {
        for (let number = 2; number <= 5; number++) {
          const old = relays.at(-1)!;
          const next = relayTo(t, await (number % 2 || withoutNginx ? startNode : startNginx)(1));
          relays.push(next);
          await until(
            'the old instance has shared a connection',
            30,
            async () => sharedIds(old).length > 0,
            20,
          );
          await register('rolled', number, await next.listen());
          await untilRouted('rolled', [number - 1, number]);
          if (number > 3) await define(`reload-${number}`);
          await worker.delete().key(instanceRegistrationKey(node, 'rolled', number - 1));
          const isDrained = async () => {
            const { revision, routers } = await untilRouted('rolled', [number]);
            return routers.get(BORDER)!.drained >= revision;
          };
          await until('the old instance is drained', 30, isDrained, 20);
          const received = old.ids.length;
          if (number % 2 === 0) await sleep(300);
          old.kill();
          assert.equal(old.ids.length, received);
        }
      },
    );
    assertAnsweredOnce(outcomes, relays);
  });

  test("no connection to Python's own server is shared", { skip: withoutPython }, async (t) => {
    const relay = await publish(t, 'python', await startSingleThreaded());
    const call = clientOf(t, 'python');
    for (let sent = 0; sent < 20; sent++) await call();
    assert.deepEqual([relay.ids.length, sharedIds(relay)], [20, []]);
  });

  test('after a slow response, the next request gets its own connection', async (t) => {
    const relay = await publish(t, 'slow', await startNode(5));
    const call = clientOf(t, 'slow');
    for (let round = 0; round < 5; round++) {
      await call({ headers: { 'x-delay': 120 } });
      const [{ id }] = [await call(), await call(), await call()];
      assert.ok(!sharedIds(relay).includes(id));
    }
  });

  test('another single-threaded server answers every client', { skip: withoutPython }, async (t) => {
    const relay = await publish(t, 'single', await startSingleThreaded('other'));
    const load = { service: 'single', calls: [{}, {}, {}, POST], clients: 4 };
    // The load ends only after another client has got its answers between the others'.
    const outcomes: Outcome[] = [];
    const call = clientOf(t, 'single');
    outcomes.push(
      ...(await underLoad(t, load, async () => {
        for (let sent = 0; sent < 10; sent++) outcomes.push(await call());
      })),
    );
    assertAnsweredOnce(outcomes, [relay]);
  });
});
