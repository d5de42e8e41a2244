/** What the route guard sends, and the cases that the drawn releases of `judged.test.ts` do not have. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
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

inOwnNetwork('the route guard', { file: import.meta.filename, count: 9 }, () => {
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
  async function requestsOfRelease(t, name, { route, more, location }) {
    const received = [];
    const server = createServer(({ method, url, headers }, response) => {
      received.push({ method, url, headers });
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

    test('a release can repair a route that is broken', async () => {
      const app = await installed('repaired', site('repaired', 'errors'));
      await cluster.until('repaired.test', 500);
      await app.apply(site('repaired', '2'), SOAK);
      await eventually(async () => assert.equal(await answer('repaired'), 'web:2'));
    });
  });
});
