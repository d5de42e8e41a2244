/** What the route guard sends, and the cases that the drawn releases of `judged.test.ts` do not have. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { withDiscoveryEtcd } from '../../activities/cloud/etcd/discovery.ts';
import { COUNTED_ROUTES_PREFIX } from '../../domain/discovery/keys.ts';
import { startHttpLoadGenerator } from '../../sandbox/load/load.ts';
import { published, TestApplication } from '../services/applications.ts';
import { ServiceHarness } from '../services/harness.ts';
import { deployment, service, workload } from '../services/manifest-fixtures.ts';
import { eventually } from '../waiting.ts';
import { Cluster, ingress, makeZone, outsideService } from './fixture.ts';
import { nginx } from './objects.ts';
import { inOwnNetwork } from './own-network.ts';

const BROKEN = /The release has broken a route/;
const SOAK = { options: { soakSeconds: 3 } };
const PROBED = { readinessProbe: { httpGet: { path: '/healthz', port: 8080 } } };

const site = (name, tag, route, kind = 'Deployment') => [
  workload(kind, name, { tag, container: PROBED }),
  service(name),
  ingress(name, [[`${name}.test`, '/', 'Prefix', name]], route),
];
const routesOf = ({ checks }) => checks.find(({ check }) => check === 'routes');

inOwnNetwork('the route guard', { file: import.meta.filename, count: 20 }, () => {
  let lab, cluster;
  before(async () => {
    lab = await ServiceHarness.open(await makeZone());
    cluster = new Cluster(lab.zone);
  });
  after(() => lab.close());

  async function installed(name, objects, settings) {
    const app = new TestApplication(lab, name);
    await app.apply(objects, settings);
    return app;
  }
  const answer = async (name) => (await cluster.send(`${name}.test`)).content.trim();

  /** Releases a Deployment beside a route to a server of the test, and returns what that server has received. */
  async function requestsOfRelease(t, name, { route, more, location, admits = () => true }) {
    const received = [];
    const server = createServer(({ method, url, headers }, response) => {
      received.push({ method, url, headers });
      if (!admits()) return void response.writeHead(503).end();
      response
        .writeHead(location ? 302 : 200, { 'set-cookie': 'session=1', ...(location && { location }) })
        .end();
    }).listen(0, '10.90.0.1');
    await once(server, 'listening');
    t.after(() => server.close());
    const version = (tag) => [
      deployment(name, { tag }),
      ...outsideService('outside', server.address().port),
      ingress(name, [[`${name}.test`, '/shop', 'Prefix', 'outside']], route),
    ];
    const app = await installed(name, version('1'), { more });
    await cluster.until(`${name}.test/shop`, location ? 302 : 200);
    received.length = 0;
    return { received, result: routesOf(await app.apply(version('2'), { more })) };
  }

  test("clients' requests are judged even if the border's worker is down until the end of the soak", async (t) => {
    const app = await installed('gap', site('gap', '1', {}, 'StatefulSet'));
    await cluster.until('gap.test', 200);
    const url = `http://127.0.0.1:${lab.zone.router.httpPort}/api`;
    t.after(() => (lab.beforeActivity = async () => undefined));
    let attempts = 0;
    lab.beforeActivity = async (activity) => {
      if (activity !== 'routes.judge' || ++attempts !== 2) return;
      const load = startHttpLoadGenerator({ url, host: 'gap.test', rate: 2, keepAlive: true });
      t.after(() => load.stop());
      // The key's lease ends while no worker renews it.
      await withDiscoveryEtcd(lab.zone.access.discovery, (etcd) =>
        etcd.delete().prefix(COUNTED_ROUTES_PREFIX).exec(),
      );
      await sleep(9_000);
    };
    await app.fails(site('gap', 'api-errors', {}, 'StatefulSet'), BROKEN, { options: { soakSeconds: 8 } });
    assert.ok(attempts >= 2);
  });

  suite('releases', { concurrency: 5 }, () => {
    test('synthetic requests are recognisable GET requests, and follow no redirect to another host', async (t) => {
      const { received, result } = await requestsOfRelease(t, 'seen', { location: 'http://seen-too.test/' });
      assert.ok(result.synthetic > 0 && received.length > result.synthetic);
      for (const { method, url, headers } of received)
        assert.deepEqual(
          [method, url, headers.host, headers['user-agent'], headers.cookie, headers.authorization],
          ['GET', '/shop', 'seen.test', 'zonewright-route-check', undefined, undefined],
        );
    });

    const OFF = {
      annotation: { route: { annotations: { 'zonewright.dev/synthetic-requests': 'false' } } },
      setting: { more: { setting: { strategy: { synthetic_requests: false } } } },
    };
    for (const [name, off] of Object.entries(OFF))
      test(`the ${name} turns them off, and the result says so`, async (t) => {
        const { received, result } = await requestsOfRelease(t, name, off);
        assert.deepEqual(received, []);
        assert.match(result.note, /is not checked, because no client used it and synthetic requests are off/);
      });

    for (const kind of ['Deployment', 'StatefulSet'])
      test(`a few clients stop a ${kind} that fails only below the route's path`, async (t) => {
        const name = `api-${kind.toLowerCase()}`;
        const app = await installed(name, site(name, '1', {}, kind));
        await eventually(async () => assert.equal(await answer(name), 'web:1'));
        const url = `http://127.0.0.1:${lab.zone.router.httpPort}/api/orders`;
        const load = startHttpLoadGenerator({ url, host: `${name}.test`, rate: 1, keepAlive: true });
        t.after(() => load.stop());
        await sleep(3_000);
        await app.fails(site(name, 'api-errors', {}, kind), /failed .* of (the|their) requests/, {
          options: { soakSeconds: undefined },
        });
        await eventually(async () => assert.equal(await answer(name), 'web:1'));
      });

    test('a route that admits only other addresses is judged at its pods', async () => {
      const route = nginx({ 'whitelist-source-range': '192.0.2.0/24' });
      const app = await installed('private', site('private', '1', route));
      await cluster.until('private.test', 403);
      await app.fails(site('private', 'errors', route), BROKEN, SOAK);
    });

    test('a rate limit that the synthetic requests exhaust does not stop a release', async (t) => {
      // Like nginx's limit_req with rate=1r/s and burst=5.
      let excess = 0;
      let last = 0;
      const admits = () => {
        const next = Math.max(0, excess - (Date.now() - last) / 1_000 + 1);
        if (next <= 5) [excess, last] = [next, Date.now()];
        return next <= 5;
      };
      assert.ok((await requestsOfRelease(t, 'limited', { admits })).result.failed > 0);
    });

    test('requests that go straight to the pods have the rewritten path', async (t) => {
      const route = nginx({ 'whitelist-source-range': '127.0.0.0/8', 'rewrite-target': '/start' });
      const { received } = await requestsOfRelease(t, 'rewritten', { route });
      assert.deepEqual([...new Set(received.map(({ url }) => url))], ['/start']);
    });

    for (const tag of ['2', 'errors'])
      test(`an Ingress that replaces another is judged at its own Service: ${tag}`, async () => {
        const name = `renamed-${tag}`;
        const version = (to, image) => [
          deployment(`${name}-${to}`, { tag: image, container: PROBED }),
          service(`${name}-${to}`),
          ingress(to, [[`${name}.test`, '/', 'Prefix', `${name}-${to}`]]),
        ];
        const kept = deployment(name);
        const app = await installed(name, [kept, ...version('old', '1')]);
        await cluster.until(`${name}.test`, 200);
        const next = [kept, ...version('new', tag)];
        const settings = { prune: true, ...SOAK };
        await (tag === 'errors' ? app.fails(next, BROKEN, settings) : app.apply(next, settings));
        await eventually(async () => assert.equal(await answer(name), tag === 'errors' ? 'web:1' : 'web:2'));
      });

    for (const selected of ['new', 'old'])
      test(`a pruned Deployment does not answer the last check: the Service selects the ${selected} one`, async () => {
        const name = `pruned-${selected}`;
        const version = (which, tag, behind) => [
          deployment(name),
          deployment(`${name}-${which}`, { tag, container: PROBED }),
          { ...service(`${name}-${behind}`), metadata: { name } },
          ingress(name, [[`${name}.test`, '/', 'Prefix', name]]),
        ];
        const app = await installed(name, version('old', '1', 'old'));
        await cluster.until(`${name}.test`, 200);
        const next = version('new', '2', selected);
        const settings = { prune: true, ...SOAK };
        await (selected === 'old' ? app.fails(next, BROKEN, settings) : app.apply(next, settings));
        await eventually(async () =>
          assert.equal(await answer(name), selected === 'old' ? 'web:1' : 'web:2'),
        );
      });

    test("a worker's threshold and soak do not apply to the route of another service", async () => {
      const more = { 'own-worker': { strategy: { error_threshold: 'off', soak_seconds: 3_600 } } };
      const version = (tag) => [...site('own', tag), deployment('own-worker')];
      const app = await installed('own', version('1'), { more });
      await cluster.until('own.test', 200);
      await app.fails(version('errors'), /failed/, { more, options: { soakSeconds: undefined } });
      assert.ok(
        routesOf(await app.apply(version('2'), { more, options: { soakSeconds: undefined } })).synthetic,
      );
    });

    test("a database's restart does not excuse the failures of a trial that follows it", async (t) => {
      const version = (tag, other) => [
        ...site('portal', tag).with(
          0,
          deployment('portal', { tag, container: PROBED, spec: { replicas: 1 } }),
        ),
        workload('StatefulSet', 'portal-db', { tag: other, container: PROBED }),
        service('portal-db'),
      ];
      const app = await installed('portal', version('1', '1'));
      await cluster.until('portal.test', 200);
      const url = `http://127.0.0.1:${lab.zone.router.httpPort}/`;
      const load = startHttpLoadGenerator({ url, host: 'portal.test', rate: 5, keepAlive: true });
      t.after(() => load.stop());
      await app.fails(version('errors', '2'), /the new instances failed/, { options: { soakSeconds: 30 } });
      // The outage of a workload that others call would have excused 300.
      assert.ok((await load.stop()).failed < 100);
    });

    test('a broken StatefulSet stops a release before its canary asks', async () => {
      const more = { paused: { strategy: { canary: { instances: 1 } } } };
      const version = (tag, other) => [
        ...site('paused-db', other, {}, 'StatefulSet'),
        deployment('paused', { tag }),
      ];
      const app = await installed('paused', version('1', '1'), { more });
      await cluster.until('paused-db.test', 200);
      await app.fails(version('2', 'errors'), BROKEN, { more });
    });

    test('failing routes stop a release while it waits for pods', async (t) => {
      const version = (tag, other) => [...site('waiting', tag), deployment('waiting-slow', { tag: other })];
      const app = await installed('waiting', version('1', '1'));
      await cluster.until('waiting.test', 200);
      const url = `http://127.0.0.1:${lab.zone.router.httpPort}/`;
      const load = startHttpLoadGenerator({ url, host: 'waiting.test', rate: 5, keepAlive: true });
      t.after(() => load.stop());
      await sleep(3_000);
      const next = version('1', 'never-ready');
      next[2].metadata.annotations = nginx({ 'backend-protocol': 'GRPC' }).annotations;
      await app.fails(next, BROKEN);
    });

    test('a version without a start page is released, with a note', async () => {
      const app = await installed('moved', site('moved', '1'));
      await cluster.until('moved.test', 200);
      const { note } = routesOf(await app.apply(site('moved', 'no-pages'), SOAK));
      assert.match(note, /moved.test\/ answered 200 before, and now answers 404/);
    });

    test('a published service without clients is judged too', async () => {
      const more = published('quiet');
      const version = (tag) => [deployment('quiet', { tag, container: PROBED })];
      const app = await installed('quiet', version('1'), { more });
      await app.fails(version('errors'), /failed/, { more, ...SOAK });
    });

    test('an installation names a route that fails, and a release can repair it', async () => {
      const app = new TestApplication(lab, 'repaired');
      const { note } = routesOf(await app.apply(site('repaired', 'errors')));
      assert.match(note, /repaired.test\/ of Ingress .* does not answer: HTTP 500/);
      await cluster.until('repaired.test', 500);
      await app.apply(site('repaired', '2'), SOAK);
      await eventually(async () => assert.equal(await answer('repaired'), 'web:2'));
    });
  });
});
