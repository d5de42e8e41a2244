/** Tests discovery from a node's registrations to HAProxy's routing, with real etcd (auth enabled) and HAProxy. */
import assert from 'node:assert/strict';
import type { Etcd3 } from 'etcd3';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { request } from 'node:http';
import { connect, createServer } from 'node:net';
import { after, afterEach, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { RouterConfiguration } from '../../agents/router/configuration.ts';
import { readServiceRouting } from '../../activities/service/routing.ts';
import { routerMutations } from '../../activities/service/router-mutations.ts';
import { discoveryQueries } from '../../activities/service/discovery-queries.ts';
import type { EtcdAccess } from '../../activities/cloud/etcd/client.ts';
import {
  ROUTING_CHANGED_KEY,
  agentLivenessKey,
  routingDefinitionKey,
  staleRoutesKey,
  ROUTING_PROBLEMS_KEY,
  instanceRegistrationKey,
  routerReportKey,
} from '../../domain/discovery/keys.ts';
import { parseHaproxyServers } from '../../domain/discovery/haproxy-servers.ts';
import {
  routerReportSchema,
  type RoutingDefinition,
  type RouterReport,
} from '../../domain/discovery/values.ts';
import { inActivity, retryActivity } from '../activities/run-handler.ts';
import { startHttpLoadGenerator } from '../../sandbox/load/load.ts';
import { Scrape } from '../workers/scrape.ts';
import { BORDER, nodeOf, TestDiscovery, type WorkerName } from './discovery-fixture.ts';
import { startUppercaseServer, TestBorder, TestInstance } from './router-fixture.ts';
import { checkDrainProgress } from '../../activities/service/draining.ts';
import { until, deadlineMs } from '../waiting.ts';
import { startPresence, type PodState } from './presence-fixture.ts';

suite('discovery', { timeout: deadlineMs(240) }, () => {
  let discovery: TestDiscovery;
  let border: TestBorder;
  let root: Etcd3;
  let rootAccess: EtcdAccess;
  const nodes = {} as Record<WorkerName, Etcd3>;

  before(async () => {
    discovery = await TestDiscovery.start();
    root = await discovery.root();
    rootAccess = await discovery.access('border', BORDER, 'discovery-operator');
    const members = await discovery.members();
    for (const each of [members.border, members.a, members.b]) await members.runner.create(each);
    nodes.a = await discovery.worker('a');
    nodes.b = await discovery.worker('b');
    for (const name of ['a', 'b'] as const) await nodes[name].put(agentLivenessKey(nodeOf(name))).value('{}');
    border = await TestBorder.start(discovery);
  });
  after(async () => {
    await border?.stop();
    for (const client of [root, nodes.a, nodes.b]) client?.close();
    await discovery?.stop();
  });

  const define = (service: string, definition: Partial<RoutingDefinition> = {}) =>
    root
      .put(routingDefinitionKey(service))
      .value(JSON.stringify({ scheme: 'http', port: 80, publicNames: [], ...definition }));
  const register = (name: WorkerName, service: string, number: number, address: string) =>
    nodes[name]
      .put(instanceRegistrationKey(nodeOf(name), service, number))
      .value(JSON.stringify({ address, pod: `${service}-${number}`, uid: 'u' }));
  const deregister = (name: WorkerName, service: string, number: number) =>
    nodes[name].delete().key(instanceRegistrationKey(nodeOf(name), service, number));
  const report = async (): Promise<RouterReport | undefined> => {
    const text = await root.get(routerReportKey(BORDER)).string();
    return text === null ? undefined : routerReportSchema.parse(JSON.parse(text));
  };
  /** Returns the revision of the last change to a service's hosts. */
  const revisionOf = async (service: string) =>
    Number((await root.get(`/services/${service}/scheme`).exec()).kvs[0]?.mod_revision ?? 0);
  const hosts = async (service: string) => root.getAll().prefix(`/services/${service}/hosts/`).strings();
  const routed = (service: string, numbers: readonly number[]) =>
    until(
      `${service} is routed to ${numbers.join(', ')}`,
      10,
      async () => {
        const actual = Object.keys(await hosts(service)).map((key) => Number(key.split('/').at(-1)));
        if (JSON.stringify(actual.toSorted((x, y) => x - y)) !== JSON.stringify(numbers)) return undefined;
        const wanted = await revisionOf(service);
        return ((await report())?.revision ?? 0) >= wanted && wanted;
      },
      20,
    );
  const drained = (revision: number) =>
    until(
      `connections older than revision ${revision} are drained`,
      15,
      async () => ((await report())?.drained ?? 0) >= revision,
      20,
    );
  /** Forwarding headers forged by the client. */
  const FORGED_HEADERS = { 'x-forwarded-for': '10.0.0.1', forwarded: 'for=10.0.0.1' };
  const httpGet = (host: string, path = '/'): Promise<{ status: number; lines: string[] }> =>
    new Promise((resolve, reject) => {
      const call = request(
        {
          host: '127.0.0.1',
          port: border.httpPort,
          path,
          headers: { ...FORGED_HEADERS, host },
          agent: false,
        },
        (answer) => {
          let text = '';
          answer.on('data', (part: Buffer) => (text += part.toString()));
          answer.on('end', () => resolve({ status: answer.statusCode ?? 0, lines: text.split('\n') }));
        },
      );
      call.on('error', reject);
      call.end();
    });
  /** Services to remove after the test, in whatever state it left them. */
  const used: string[] = [];
  afterEach(async () => {
    for (const service of used.splice(0)) {
      await root.delete().key(routingDefinitionKey(service));
      for (const name of ['a', 'b'] as const)
        await nodes[name].delete().prefix(`/nodes/${nodeOf(name)}/${service}/`);
      await until(`${service} is gone`, 10, async () => Object.keys(await hosts(service)).length === 0, 20);
    }
  });

  test('a node can write only under its own prefix', async () => {
    const { a, b } = nodes;
    const ours = instanceRegistrationKey(nodeOf('a'), 'web', 1);
    const theirs = instanceRegistrationKey(nodeOf('b'), 'web', 1);
    await a.put(ours).value('x');
    const lease = b.lease(30);
    const id = await lease.grant();
    await lease.put(theirs).value('y').exec();
    const denied = /permission denied/;
    await assert.rejects(a.put(theirs).value('x').exec(), denied);
    await assert.rejects(
      a
        .put(`/nodes/${nodeOf('a')}`)
        .value('x')
        .exec(),
      denied,
    );
    await assert.rejects(
      a
        .put(`/nodes/${nodeOf('a')}x/web/1`)
        .value('x')
        .exec(),
      denied,
    );
    await assert.rejects(a.delete().key(theirs).exec(), denied);
    await assert.rejects(a.delete().all().exec(), denied);
    await assert.rejects(a.leaseClient.leaseRevoke({ ID: id }), denied);
    for (const key of [
      '/services/web/scheme',
      '/members/x',
      '/definitions/web',
      routerReportKey(BORDER),
      ROUTING_PROBLEMS_KEY,
    ]) {
      await assert.rejects(a.put(key).value('x').exec(), denied, key);
      await assert.rejects(a.get(key).exec(), denied, key);
    }
    await assert.rejects(a.getAll().prefix('/nodes/').exec(), denied);
    await assert.rejects(a.auth.userList(), denied);
    await assert.rejects(a.auth.authDisable(), denied);
    assert.equal(await root.get(theirs).string(), 'y');
    await lease.revoke();
    await a.delete().key(ours);
  });

  test('the projector and the router can write only their own keys', async () => {
    const open = async (id: string) => {
      const { connectToDiscoveryEtcd } = await import('../../agents/discovery/client.ts');
      const key = id === 'discovery-router' ? routerReportKey(BORDER) : ROUTING_PROBLEMS_KEY;
      return connectToDiscoveryEtcd(await discovery.access('border', BORDER, id), key);
    };
    const projector = await open('discovery-projector');
    const router = await open('discovery-router');
    const denied = /permission denied/;
    try {
      for (const key of ['/nodes/x/web/1', '/members/x', '/definitions/x', routerReportKey(BORDER)])
        await assert.rejects(projector.put(key).value('x').exec(), denied, key);
      for (const key of [
        '/services/web/hosts/1',
        '/nodes/x/web/1',
        ROUTING_PROBLEMS_KEY,
        routerReportKey('i-0'),
      ])
        await assert.rejects(router.put(key).value('x').exec(), denied, key);
      await assert.rejects(router.getAll().prefix('/nodes/').exec(), denied);
    } finally {
      projector.close();
      router.close();
    }
  });

  test('a service is reached by host name, public name, path and port', async () => {
    used.push('web', 'shout');
    const one = await TestInstance.start('one', '127.0.1.1');
    const uppercaseServer = await startUppercaseServer('127.0.2.9');
    const port = await findFreeLocalPort();
    try {
      await define('web', { publicNames: ['shop.example.com'] });
      await define('shout', { scheme: 'tcp', hostPort: port });
      await register('a', 'web', 7, one.address);
      await register('b', 'shout', 1, uppercaseServer.address);
      await Promise.all([routed('web', [7]), routed('shout', [1])]);
      assert.deepEqual(await httpGet('web.zone03.prod.example.com', '/x?y=1'), {
        status: 200,
        lines: ['one', '/x?y=1', ''],
      });
      assert.deepEqual((await httpGet('web.x', '/client')).lines, ['127.0.0.1', 'undefined']);
      assert.deepEqual((await httpGet('WEB.elsewhere.example:80', '/')).lines[0], 'one');
      assert.deepEqual((await httpGet('shop.example.com')).lines[0], 'one');
      assert.deepEqual((await httpGet('zone03.prod.example.com', '/web/x')).lines, ['one', '/x', '/web']);
      assert.deepEqual((await httpGet('zone03.prod.example.com', '/web')).lines, ['one', '/', '/web']);
      for (const [host, path] of [
        ['zone03.prod.example.com', '/'],
        ['website.example.com', '/'],
        ['a', '/website'],
      ] as const)
        assert.deepEqual((await httpGet(host, path)).status, 404, host + path);
      // A TCP service has no host name.
      assert.equal((await httpGet('shout.example.com')).status, 404);
      const socket = connect(port, '127.0.0.1');
      socket.write('hello');
      const [answer] = (await once(socket, 'data')) as [Buffer];
      assert.equal(answer.toString(), 'HELLO');
      socket.destroy();
    } finally {
      one.die();
      uppercaseServer.stop();
    }
  });

  test('malformed registrations are skipped and reported', async () => {
    used.push('web');
    const one = await TestInstance.start('one', '127.0.1.1');
    await define('web');
    const prefix = `/nodes/${nodeOf('a')}/web/`;
    const bad: Record<string, string> = {
      [`${prefix}x`]: '{}',
      [`${prefix}2`]: 'not json',
      [`${prefix}3`]: JSON.stringify({ address: '127.0.2.1:80', pod: 'p', uid: 'u' }),
      [`${prefix}4`]: JSON.stringify({
        address: '127.0.1.1:80\n  server evil 1.2.3.4:80',
        pod: 'p',
        uid: 'u',
      }),
      [`/nodes/${nodeOf('a')}/nobody/1`]: JSON.stringify({ address: '127.0.1.1:80', pod: 'p', uid: 'u' }),
    };
    for (const [key, value] of Object.entries(bad)) await nodes.a.put(key).value(value);
    await register('a', 'web', 1, one.address);
    await routed('web', [1]);
    const problems = await until(
      'problems are reported',
      10,
      async () => {
        const found = JSON.parse((await root.get(ROUTING_PROBLEMS_KEY).string()) ?? '[]') as {
          key: string;
          reason: string;
        }[];
        return found.length === 5 && found;
      },
      20,
    );
    assert.deepEqual(problems.map(({ key }) => key).toSorted(), Object.keys(bad).toSorted());
    assert.equal((await httpGet('web.x')).lines[0], 'one');
    one.die();
    for (const key of Object.keys(bad)) await nodes.a.delete().key(key);
    await until(
      'the problems are cleared',
      10,
      async () => (await root.get(ROUTING_PROBLEMS_KEY).string()) === '[]',
      20,
    );
  });

  test('a static instance is routed from its first health check until it is deregistered, and resolved only while healthy', async (t) => {
    used.push('web');
    const one = await TestInstance.start('one', '127.0.1.1');
    const two = await TestInstance.start('two', '127.0.2.1');
    const presence = await startPresence(discovery, 'b');
    t.after(async () => {
      await presence.stop();
      await nodes.b.put(agentLivenessKey(nodeOf('b'))).value('{}');
      for (const instance of [one, two]) instance.die();
    });
    await define('web');
    await register('a', 'web', 1, one.address);
    const becomes = async (
      pod: PodState,
      expected: { answers: string; records: number; toDrain: boolean },
    ) => {
      presence.report('web', 2, two.address, pod);
      const look = async () => {
        const answers = await Promise.all(
          Array.from({ length: 6 }, async () => (await httpGet('web.x')).lines[0] ?? ''),
        );
        const records = (await root.getAll().prefix('/skydns/local/zone/web/').keys()).length;
        const routing = await readServiceRouting(rootAccess, 'web');
        const { because = '' } = await inActivity(async () => checkDrainProgress(routing, [2], undefined, 1));
        return {
          answers: [...new Set(answers)].toSorted().join(),
          records,
          toDrain: because.includes('still registered'),
        };
      };
      await until('the routes', 10, async () => (assert.deepEqual(await look(), expected), true), 100);
      await sleep(500);
      assert.deepEqual(await look(), expected);
    };
    const without = { answers: 'one', records: 1, toDrain: false };
    const healthy = { answers: 'one,two', records: 2, toDrain: true };
    await becomes({ isStatic: true, isReady: false }, without);
    await becomes({ isStatic: true, isReady: true }, healthy);
    await becomes({ isStatic: true, isReady: false }, { ...healthy, records: 1 });
    await becomes({ isStatic: true, isReady: false, isWithdrawn: true }, without);
    await becomes({ isStatic: false, isReady: true }, healthy);
    await becomes({ isStatic: false, isReady: false }, without);
  });

  test('routes are frozen when all registrations are lost, and follow them again when they return', async () => {
    used.push('web');
    const one = await TestInstance.start('one', '127.0.1.1');
    const two = await TestInstance.start('two', '127.0.2.1');
    await define('web');
    await register('a', 'web', 1, one.address);
    await register('b', 'web', 2, two.address);
    await routed('web', [1, 2]);
    // Imitate lease expiry: all keys of a node are deleted in one revision, one node at a time.
    for (const name of ['a', 'b'] as const) {
      await nodes[name].delete().prefix(`/nodes/${nodeOf(name)}/`);
      await sleep(300);
    }
    await until(
      'the service is frozen',
      10,
      async () => (await root.get(staleRoutesKey('web')).string()) !== null,
      20,
    );
    assert.equal(Object.keys(await hosts('web')).length, 2);
    const answers = new Set<string | undefined>(
      await Promise.all(Array.from({ length: 8 }, async () => (await httpGet('web.x')).lines[0])),
    );
    assert.deepEqual(answers, new Set(['one', 'two']));
    for (const name of ['a', 'b'] as const) await nodes[name].put(agentLivenessKey(nodeOf(name))).value('{}');
    await register('b', 'web', 2, two.address);
    await routed('web', [2]);
    assert.equal(await root.get(staleRoutesKey('web')).string(), null);
    one.die();
    two.die();
  });

  for (const keepAlive of [true, false]) {
    test(`no request is lost while all instances are repeatedly replaced under load, ${keepAlive ? 'with' : 'without'} keep-alive`, async () => {
      used.push('web');
      await define('web');
      const start = (round: number) =>
        Promise.all(
          [1, 2, 3].map((at) =>
            TestInstance.start(`round-${round}`, `127.0.${1 + (at % 2)}.${10 * round + at}`, 100),
          ),
        );
      const numbers = (round: number) => [1, 2, 3].map((at) => 10 * round + at);
      const put = (round: number, all: readonly TestInstance[]) =>
        Promise.all(
          all.map((each, at) => register(at % 2 === 0 ? 'b' : 'a', 'web', 10 * round + at + 1, each.address)),
        );
      const deregisterRound = (round: number) =>
        Promise.all(numbers(round).map((number, at) => deregister(at % 2 === 0 ? 'b' : 'a', 'web', number)));
      let old = await start(0);
      await put(0, old);
      await routed('web', numbers(0));
      const load = startHttpLoadGenerator({
        url: `http://127.0.0.1:${border.httpPort}/`,
        host: 'web.x',
        rate: 250,
        keepAlive,
      });
      try {
        for (let round = 1; round <= 3; round++) {
          const next = await start(round);
          await put(round, next);
          await routed('web', [...numbers(round - 1), ...numbers(round)]);
          await deregisterRound(round - 1);
          const revision = await routed('web', numbers(round));
          await drained(revision);
          for (const each of old) each.die();
          old = next;
        }
        await sleep(500);
      } finally {
        const done = await load.stop();
        for (const each of old) each.die();
        assert.deepEqual([done.failed, done.errors], [0, {}], JSON.stringify(done));
        assert.ok(done.sent / done.seconds > 200, `${done.sent} requests in ${done.seconds} s`);
        assert.deepEqual(Object.keys(done.answers).toSorted(), ['round-0', 'round-1', 'round-2', 'round-3']);
      }
    });
  }

  test('instances are added and removed without a reload, and a removed one drains after its last request', async () => {
    used.push('web');
    await define('web');
    const slow = await TestInstance.start('slow', '127.0.1.1', 2_000);
    const two = await TestInstance.start('two', '127.0.2.1');
    const three = await TestInstance.start('three', '127.0.1.3');
    await register('a', 'web', 1, slow.address);
    await routed('web', [1]);
    const pid = async () => (await border.process.loaded()).current?.pid;
    const before = await pid();
    const asked = httpGet('web.x');
    await sleep(200);
    await register('b', 'web', 2, two.address);
    await routed('web', [1, 2]);
    await deregister('a', 'web', 1);
    const revision = await routed('web', [2]);
    assert.ok(((await report())?.drained ?? 0) < revision, 'a request is in flight');
    for (let at = 0; at < 4; at++) assert.equal((await httpGet('web.x')).lines[0], 'two');
    assert.equal((await asked).lines[0], 'slow');
    await drained(revision);
    // The file on disk is current, so a restarted HAProxy has the same routes.
    assert.deepEqual(
      [...parseHaproxyServers(readFileSync(border.file, 'utf8')).keys()],
      ['service_web/web.2'],
    );
    // An instance that registers again at the same address needs no reload.
    await register('a', 'web', 1, slow.address);
    await routed('web', [1, 2]);
    const answers = await Promise.all([httpGet('web.x'), httpGet('web.x')]);
    assert.deepEqual(new Set(answers.map(({ lines }) => lines[0])), new Set(['slow', 'two']));
    assert.equal(await pid(), before);
    // At a new address it needs a reload, because the running process already has a server of that name.
    await register('a', 'web', 1, three.address);
    await until(
      'the instance responds at its new address',
      10,
      async () => {
        const { lines } = await httpGet('web.x');
        return lines[0] === 'three';
      },
      20,
    );
    assert.notEqual(await pid(), before);
    for (const each of [slow, two, three]) each.die();
  });

  test('hundreds of instances can be added and removed at once', async () => {
    used.push('web');
    await define('web');
    const one = await TestInstance.start('one', '127.0.2.1');
    await register('b', 'web', 1, one.address);
    const many = Array.from({ length: 260 }, (_, at) => at + 2);
    await Promise.all(many.map((number) => register('a', 'web', number, `127.0.1.1:${10_000 + number}`)));
    await routed('web', [1, ...many]);
    await nodes.a.delete().prefix(`/nodes/${nodeOf('a')}/web/`);
    await routed('web', [1]);
    assert.equal((await httpGet('web.x')).lines[0], 'one');
    // A reload drops the removed servers.
    const { file, process: haproxy } = border;
    assert.equal((await haproxy.loaded()).current?.servers.size, 261);
    const { current } = await new RouterConfiguration(file, haproxy).load(readFileSync(file, 'utf8'));
    assert.deepEqual([...(current?.servers.keys() ?? [])], ['service_web/web.1']);
    one.die();
  });

  test('after a reload, an idle connection keeps the old HAProxy process alive for a few seconds', async () => {
    used.push('web', 'other');
    await define('web');
    const one = await TestInstance.start('one', '127.0.1.1');
    await register('a', 'web', 1, one.address);
    await routed('web', [1]);
    const idle = async () => {
      const socket = connect(border.httpPort, '127.0.0.1');
      await once(socket, 'connect');
      const asked = async () => {
        socket.write('GET / HTTP/1.1\r\nHost: web.x\r\n\r\n');
        return String((await once(socket, 'data'))[0]);
      };
      assert.match(await asked(), /200 OK/);
      return { socket, asked };
    };
    const reused = await idle();
    const silent = await idle();
    // A new service requires a reload.
    await define('other');
    await register('b', 'other', 1, '127.0.2.1:80');
    const revision = await routed('other', [1]);
    assert.ok(((await report())?.drained ?? 0) < revision, 'the old process still has connections');
    // The old process serves one more request and then closes the connection.
    assert.match(await reused.asked(), /200 OK[\s\S]*connection: close/i);
    const startedAt = Date.now();
    // The router has to close the idle connection itself.
    await drained(revision);
    const took = Date.now() - startedAt;
    assert.ok(took > 2_000, `the idle connection delayed the drain by only ${took} ms`);
    silent.socket.destroy();
    reused.socket.destroy();
    one.die();
  });

  test('on request, a router closes a keep-alive connection after its next response, and only once', async () => {
    used.push('web');
    await define('web');
    const one = await TestInstance.start('one', '127.0.1.1');
    await register('a', 'web', 1, one.address);
    await routed('web', [1]);
    const socket = connect(border.httpPort, '127.0.0.1');
    const ask = async () => {
      socket.write('GET / HTTP/1.1\r\nHost: web.x\r\n\r\n');
      return String((await once(socket, 'data'))[0]);
    };
    const pid = async () =>
      (await border.process.loadedWithin(5_000, ({ current }) => !!current)).current?.pid;
    const reconnect = (machine: string) =>
      inActivity(() => routerMutations(rootAccess)['router.reconnect']({ machine }));
    try {
      await reconnect('border-7');
      await sleep(500);
      assert.doesNotMatch(await ask(), /connection: close/i);
      const before = await pid();
      await reconnect('border-0');
      const reloaded = await until(
        'a reload',
        10,
        async () => ((await pid()) === before ? undefined : pid()),
        20,
      );
      await sleep(1_000);
      assert.match(await ask(), /200 OK[\s\S]*connection: close/i);
      assert.equal(await pid(), reloaded);
    } finally {
      socket.destroy();
      one.die();
    }
  });

  test('a router does not repeat its report while a long-lived connection stays open', async () => {
    used.push('shout', 'web');
    const uppercaseServer = await startUppercaseServer('127.0.1.1');
    const hostPort = await findFreeLocalPort();
    await define('shout', { scheme: 'tcp', hostPort });
    await register('a', 'shout', 1, uppercaseServer.address);
    await routed('shout', [1]);
    const socket = connect(hostPort, '127.0.0.1');
    socket.write('still here');
    await once(socket, 'data');
    await define('web');
    await register('a', 'web', 1, '127.0.1.1:80');
    await routed('web', [1]);
    const reports = async () => Number((await root.get(routerReportKey(BORDER)).exec()).kvs[0]?.version);
    await sleep(4_000);
    const before = await reports();
    await sleep(3_000);
    const newReports = (await reports()) - before;
    assert.equal(newReports, 0);
    socket.destroy();
    uppercaseServer.stop();
  });

  test('a port that is in use is skipped and reported, and other services are still routed', async () => {
    used.push('web', 'taken');
    const other = createServer().listen(0, '127.0.0.1');
    await once(other, 'listening');
    const one = await TestInstance.start('one', '127.0.1.1');
    await define('web');
    await register('a', 'web', 1, one.address);
    await routed('web', [1]);
    const { port } = other.address() as { port: number };
    await define('taken', { scheme: 'tcp', hostPort: port });
    const { error } = await until(
      'the router reports the error',
      10,
      async () => {
        const found = await report();
        return found?.error !== undefined && found;
      },
      20,
    );
    assert.match(error ?? '', new RegExp(`port ${port} is taken`));
    assert.match(
      (await readServiceRouting(rootAccess, 'taken')).unreached ?? '',
      new RegExp(`port ${port} is already in use on .`),
    );
    await register('a', 'web', 2, one.address);
    await routed('web', [1, 2]);
    await inActivity(async () =>
      discoveryQueries(rootAccess)['discovery.loaded']({ revision: await revisionOf('web') }),
    );
    other.close();
    await until('the router has bound the port', 10, async () => (await report())?.error === undefined, 20);
    assert.equal((await readServiceRouting(rootAccess, 'taken')).unreached, undefined);
    one.die();
  });

  test('a router keeps its routes when etcd is new and nothing has been projected yet', async () => {
    used.push('web');
    const one = await TestInstance.start('one', '127.0.1.1');
    await define('web');
    await register('a', 'web', 1, one.address);
    await routed('web', [1]);
    await border.stopAgents();
    // Delete everything in one transaction, to imitate the empty etcd of a replacement director.
    const gone = [routingDefinitionKey('web'), ROUTING_CHANGED_KEY].map((key) => ({ key: Buffer.from(key) }));
    const services = { key: Buffer.from('/services/'), range_end: Buffer.from('/services0') };
    const success = [...gone, services].map((request_delete_range) => ({ request_delete_range }));
    await root.kv.txn({ compare: [], failure: [], success });
    await border.startAgents();
    await until('the router has read the empty etcd', 10, async () => (await report())?.revision === 0, 20);
    assert.equal((await httpGet('web.x')).lines[0], 'one');
    await define('web');
    await routed('web', [1]);
    // A route that the projector deletes is still removed.
    await root.delete().key(routingDefinitionKey('web'));
    await until('web is no longer routed', 10, async () => (await httpGet('web.x')).status === 404, 20);
    one.die();
  });

  test(
    'routes survive a restart of HAProxy and the agents while etcd is down',
    { timeout: deadlineMs(60) },
    async () => {
      used.push('web');
      await define('web');
      const one = await TestInstance.start('one', '127.0.1.1');
      await register('a', 'web', 1, one.address);
      await routed('web', [1]);
      await discovery.kill();
      await border.stopAgents();
      await border.killHaproxy();
      await border.startHaproxy();
      await border.startAgents();
      const behindSince = await currentAt();
      assert.equal((await httpGet('web.x')).lines[0], 'one');
      await sleep(1_000);
      assert.equal((await httpGet('web.x')).lines[0], 'one');
      assert.equal(await currentAt(), behindSince);
      await discovery.run();
      const two = await TestInstance.start('two', '127.0.2.1');
      await retryUntilEtcdResponds(() => register('b', 'web', 2, two.address).exec());
      await deregister('a', 'web', 1);
      await routed('web', [2]);
      assert.equal((await httpGet('web.x')).lines[0], 'two');
      assert.ok((await currentAt()) > behindSince);
      one.die();
      two.die();
    },
  );

  /** Returns the time at which the router was last up to date, from the metric that the alert uses. */
  const currentAt = async (): Promise<number> =>
    (await Scrape.of(border.metrics)).value('zonewright_router_current_timestamp_seconds') ?? Number.NaN;

  const retryUntilEtcdResponds = (run: () => Promise<unknown>) =>
    until(
      'etcd responds again',
      10,
      async () => {
        try {
          await run();
          return true;
        } catch {
          return undefined;
        }
      },
      20,
    );

  test('the Temporal worker waits for routers, and skips an unresponsive one after its lease and a reload period', async () => {
    const loaded = (revision: number, age: number) =>
      inActivity(() => discoveryQueries(rootAccess)['discovery.loaded']({ revision }), { age });
    assert.deepEqual(await retryActivity(() => loaded(1, 0)), { routers: [BORDER], silent: [] });
    await root.put('/borders/i-0ffffffffffffffff').value('{"name":"border-1"}');
    await assert.rejects(loaded(1, 0), /"i-0ffffffffffffffff" is not reporting/);
    assert.deepEqual((await loaded(1, 71_000)).silent, ['i-0ffffffffffffffff']);
    await root.delete().key('/borders/i-0ffffffffffffffff');
  });

  test('removing a machine deletes its etcd user and keys, and is idempotent', async () => {
    const { runner, b } = await discovery.members();
    await assert.rejects(
      runner.create({ ...b, plan: { ...b.plan, podCidr: '127.0.9.0/24' } }),
      /value is .*127\.0\.2\.0/,
    );
    assert.deepEqual(await runner.create(b), await runner.create(b));
    await register('b', 'web', 1, '127.0.2.1:80');
    await runner.delete(b);
    await runner.delete(b);
    assert.deepEqual(
      await root
        .getAll()
        .prefix(`/nodes/${nodeOf('b')}/`)
        .strings(),
      {},
    );
    await assert.rejects(
      register('b', 'web', 1, '127.0.2.1:80').exec(),
      /user name not found|permission denied/,
    );
    await runner.create(b);
    await retryUntilEtcdResponds(() => register('b', 'web', 1, '127.0.2.1:80').exec());
    await deregister('b', 'web', 1);
  });
});
