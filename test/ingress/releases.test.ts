/** Releases of Deployments that only an Ingress publishes, with no services file. Requests through the router judge them. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { startHttpLoadGenerator } from '../../sandbox/load/load.ts';
import { abort, published, TestApplication } from '../services/applications.ts';
import { ServiceHarness } from '../services/harness.ts';
import { annotated, deployment, object } from '../services/manifest-fixtures.ts';
import { eventually, until } from '../waiting.ts';
import { waitForQuestion } from '../workflows/toy-runtime.ts';
import { changeTrafficSplit } from '../../activities/service/traffic.ts';
import { explainEndedOperation } from '../../clients/runs/explain.ts';
import { threadReplies } from '../../clients/slack/thread.ts';
import { withDiscoveryEtcd } from '../../activities/cloud/etcd/discovery.ts';
import { Cluster, ingress, makeZone } from './fixture.ts';
import { inOwnNetwork } from './own-network.ts';
import { nginx } from './objects.ts';

function chart(
  name,
  tag,
  {
    replicas = 2,
    containerPort = 8080,
    targetPort = 'http',
    port = 80,
    routedPort = port,
    selector = { app: name },
    route,
  } = {},
) {
  return [
    deployment(name, { tag, spec: { replicas }, container: { ports: [{ name: 'http', containerPort }] } }),
    object('Service', name, { spec: { selector, ports: [{ name: 'http', port, targetPort }] } }),
    ingress(name, [[`${name}.test`, '/', 'Prefix', name, routedPort]], route),
  ];
}

const SOAK = { options: { soakSeconds: 3 } };
const LONG_SOAK = { options: { soakSeconds: 60 } };
const BAD = /the new instances failed .* of their requests/;

inOwnNetwork(
  'a Deployment behind an Ingress is released like a published service',
  { file: import.meta.filename, count: 19 },
  () => {
    let lab, cluster;
    before(async () => {
      lab = await ServiceHarness.open(await makeZone());
      cluster = new Cluster(lab.zone);
    });
    after(() => lab.close());

    function startLoad(t, name, path = '/') {
      const load = startHttpLoadGenerator({
        url: `http://127.0.0.1:${lab.zone.router.httpPort}${path}`,
        host: `${name}.test`,
        rate: 20,
        keepAlive: true,
      });
      t.after(() => load.stop());
      return load;
    }
    async function installed(name, options) {
      const app = new TestApplication(lab, name);
      await app.apply(chart(name, '1', options));
      return app;
    }
    const answer = async (name) => (await cluster.send(`${name}.test`)).content.trim();

    suite('releases', { concurrency: 3 }, () => {
      const GOOD = {
        one: [{ replicas: 1 }, { replicas: 1 }],
        five: [{ replicas: 5 }, { replicas: 5 }],
        'target-port': [{ targetPort: 8080 }, { targetPort: 9090, containerPort: 9090 }],
        'all-ports': [{}, { port: 81, containerPort: 81 }],
      };
      for (const [name, [first, second]] of Object.entries(GOOD))
        test(`a good release loses no request: ${name}`, async (t) => {
          const app = await installed(name, first);
          const load = startLoad(t, name);
          const { checks } = await app.apply(chart(name, '2', second), SOAK);
          await eventually(
            async () =>
              assert.doesNotMatch(await app.kubectl('get', 'pods', '-o=jsonpath={..image}'), /web:1/),
            60,
            1_000,
          );
          assert.deepEqual((await load.stop()).errors, {});
          assert.equal(await answer(name), 'web:2');
          assert.deepEqual(
            checks.map(({ check, skipped, note }) => skipped ?? note ?? check),
            ['error guard', 'soak', 'routes'],
          );
          assert.ok(checks[0].requests > 0);
        });

      for (const tag of ['errors', 'hanging'])
        test(`a bad release is stopped: ${tag}`, async (t) => {
          const app = await installed(tag);
          startLoad(t, tag);
          await app.fails(chart(tag, tag), BAD, LONG_SOAK);
          assert.deepEqual([await answer(tag), await answer(tag), await answer(tag)], Array(3).fill('web:1'));
        });

      test('the error guard counts every port of a Deployment', async (t) => {
        const app = new TestApplication(lab, 'ports');
        const version = (tag) => {
          const [workload, service] = chart('ports', '1');
          workload.spec.template.spec.containers.push({
            name: 'api',
            image: `api:${tag}`,
            ports: [{ containerPort: 9000 }],
          });
          service.spec.ports.push({ name: 'api', port: 9000 });
          return [
            workload,
            service,
            ingress('ports', [
              ['ports.test', '/', 'Prefix', 'ports'],
              ['ports.test', '/api', 'Prefix', 'ports', 'api'],
            ]),
          ];
        };
        await app.apply(version('1'));
        assert.deepEqual(
          [await answer('ports'), (await cluster.send('ports.test/api')).content],
          ['web:1', 'api:1\n'],
        );
        startLoad(t, 'ports', '/api');
        await app.fails(version('errors'), BAD, LONG_SOAK);
      });

      test('a takeover from kubectl has the error guard, although the Ingress stays with kubectl', async (t) => {
        const app = new TestApplication(lab, 'taken');
        await app.kubectlApply(chart('taken', '1'));
        await cluster.until('taken.test', 200);
        startLoad(t, 'taken');
        await app.fails(chart('taken', 'errors').slice(0, 2), BAD, LONG_SOAK);
        assert.equal(await answer('taken'), 'web:1');
        await app.apply(chart('taken', '2').slice(0, 2));
        await eventually(async () => assert.equal(await answer('taken'), 'web:2'));
      });

      test('an annotation sets a canary, and an abort ends it', async () => {
        const app = await installed('canary');
        const [workload, ...others] = chart('canary', '2');
        const handle = await app.start([
          annotated(workload, { 'zonewright.dev/strategy': 'canary: { traffic_percent: 10 }' }),
          ...others,
        ]);
        await waitForQuestion({ handle });
        const newAnswers = async () =>
          (await Promise.all(Array.from({ length: 100 }, () => answer('canary')))).filter(
            (one) => one === 'web:2',
          ).length;
        const share = await newAnswers();
        assert.ok(share >= 6 && share <= 14, `${share} of 100`);
        await abort(handle);
        assert.equal(await newAnswers(), 0);
      });

      test('the plan refuses what would break a working route, but not a scale to zero', async () => {
        const app = await installed('refused');
        for (const [mistake, reason] of [
          [{ routedPort: 81 }, /refused.test\/ would stop working: Service "refused" has no TCP port 81/],
          [{ selector: { app: 'typo' } }, /would stop working: Service "refused" selects no pod/],
          [{ targetPort: 'htpp' }, /would stop working: Service "refused" selects no pod/],
          [{ route: nginx({ 'auth-type': 'basic' }) }, /it is served now.*auth-type/],
        ])
          await assert.rejects(app.plan(chart('refused', '1', mistake)), reason);
        await app.apply(chart('refused', '1', { replicas: 0 }));
        await cluster.until('refused.test', 503);
      });

      test('a release that replaces no pod, but breaks its route, is taken back', async () => {
        const app = await installed('broken');
        for (const mistake of [{ targetPort: 9999 }, { route: nginx({ 'backend-protocol': 'HTTPS' }) }]) {
          await app.fails(
            chart('broken', '1', mistake),
            /has broken a route. broken.test\/ of Ingress broken\/broken does not answer/,
          );
          await cluster.until('broken.test', 200);
        }
      });

      test('new pods behind a wrong target port get no request', async (t) => {
        const app = await installed('wrong');
        const load = startLoad(t, 'wrong');
        await app.fails(chart('wrong', '2', { targetPort: 9999 }), /must listen on port 9999/);
        assert.deepEqual((await load.stop()).errors, {});
      });

      test('a route that never worked blocks no release, and the result names it', async () => {
        const app = await installed('never', { targetPort: 9999 });
        const { checks } = await app.apply(chart('never', '2', { targetPort: 9999 }));
        assert.match(checks.at(-1).note, /cannot connect to .*:9999/);
      });

      test('the plan and the result of a first installation name a Service that selects no pod', async () => {
        const app = new TestApplication(lab, 'typo');
        const objects = chart('typo', '1', { selector: { app: 'tpyo' } });
        assert.match(
          (await app.plan(objects)).text,
          /typo.test\/ answers 503: Service "typo" selects no pod/,
        );
        const { checks } = await app.apply(objects);
        assert.equal(await cluster.outcome('typo.test'), 503);
        assert.match(checks.at(-1).note, /typo.test\/ of Ingress typo\/typo does not answer/);
      });

      test('the plan names the routes, the DNS record and what is not served', async () => {
        const admin = ingress(
          'admin',
          [['planned.test', '/admin', 'Prefix', 'planned']],
          nginx({ 'auth-url': 'https://id.test' }),
        );
        const foreign = ingress('foreign', [['foreign.test', '/', 'Prefix', 'planned']], {
          ingressClassName: 'alb',
        });
        const route = { tls: [{ hosts: ['planned.test'], secretName: 'tls' }] };
        const { text } = await new TestApplication(lab, 'planned').plan([
          ...chart('planned', '1', { route }),
          admin,
          foreign,
        ]);
        for (const line of [
          /ingress +planned.test\/\n/,
          /"planned.test. CNAME border.zone03.example.com."/,
          /Ingress planned\/admin: not served: .*auth-url/,
          /Ingress planned\/foreign will get no requests.*classes: \[alb\]/,
          /has no certificate until Secret planned\/tls exists/,
        ])
          assert.match(text, line);
        assert.doesNotMatch(text, /not published/);
      });

      test('the plan names all obstacles at once, and the result has the hosts that do not answer', async () => {
        const app = new TestApplication(lab, 'obstacles');
        const rule = (host, path = '/', service = 'obstacles') => [
          host,
          path,
          'ImplementationSpecific',
          service,
        ];
        const objects = [
          ...chart('obstacles', '1'),
          ingress('all', [rule('all.test', '/[0-9]+'), rule('border.zone03.example.com')], {
            ingressClassName: 'traefik',
            ...nginx({ 'auth-type': 'basic', 'use-regex': 'true' }),
          }),
          ingress('closed', [rule('closed.test')], nginx({ 'server-snippet': 'deny all;' })),
          ingress('forced', [rule('forced.test')], nginx({ 'force-ssl-redirect': 'true' })),
          ingress('half', [rule('half.test'), rule('half.test', '/api', 'missing')]),
        ];
        const planned = await app.plan(objects);
        assert.match(planned.text, /classes: \[traefik\].*auth-type.*regular expression.*name of the zone/);
        const handle = await app.start(objects, { planned });
        const { unserved } = await handle.result();
        const silent = [];
        for (const url of [
          'obstacles.test',
          'all.test/1',
          'border.zone03.example.com',
          'closed.test',
          'forced.test',
          'half.test/api',
        ])
          if ((await cluster.outcome(url)) !== 200) silent.push(url.split('/')[0]);
        assert.deepEqual(
          unserved.flatMap(({ hosts }) => hosts),
          silent,
        );
        assert.deepEqual(
          unserved.map(({ isRefused }) => isRefused),
          [true, true, false, false],
        );
        const ended = await explainEndedOperation(lab.client, handle.workflowId, handle.firstExecutionRunId);
        assert.match(
          threadReplies(ended, undefined, new Date().toISOString()).at(-1).text,
          /does not answer: closed.test .*server-snippet.*answers only in part: half.test/s,
        );
        assert.match(
          (await app.plan(objects)).text,
          /answers only in part: half.test .*"missing" does not exist/,
        );
      });

      const STICKY = { replicas: 3, route: nginx({ affinity: 'cookie' }) };

      /** A browser: it returns the last cookie that it got. */
      const browserOf = (name) => {
        let cookie = '';
        return async () => {
          const { response, content } = await cluster.send(`${name}.test`, { headers: { cookie } });
          cookie = response.headers['set-cookie']?.[0].split(';')[0] ?? cookie;
          return `${response.statusCode} ${content.trim()}`;
        };
      };

      test('clients with a cookie lose no request in a release, and change their version once', async () => {
        const app = await installed('sticky', STICKY);
        const browsers = Array.from({ length: 4 }, () => ({ visit: browserOf('sticky'), seen: [] }));
        const visitAll = () =>
          Promise.all(
            browsers.map(async ({ visit, seen }) => {
              const one = await visit();
              if (one !== seen.at(-1)) seen.push(one);
            }),
          );
        await visitAll();
        let isDone = false;
        const release = app.apply(chart('sticky', '2', STICKY), SOAK).finally(() => (isDone = true));
        await Promise.all([
          release,
          until('the release has ended', 120, () => visitAll().then(() => isDone), 100),
        ]);
        await visitAll();
        for (const { seen } of browsers) assert.deepEqual(seen, ['200 web:1', '200 web:2']);
      });

      test('a trial gets its share of new clients, and no cookie reaches a version without traffic', async () => {
        const app = await installed('tried', STICKY);
        const [workload, ...others] = chart('tried', '2', STICKY);
        const handle = await app.start([
          annotated(workload, { 'zonewright.dev/strategy': 'canary: { traffic_percent: 25 }' }),
          ...others,
        ]);
        await waitForQuestion({ handle });
        const browsers = Array.from({ length: 40 }, () => browserOf('tried'));
        const visitAll = () => Promise.all(browsers.map((visit) => visit()));
        const first = await visitAll();
        const share = first.filter((one) => one === '200 web:2').length;
        assert.ok(share >= 6 && share <= 14, `${share} of 40`);
        assert.deepEqual(await visitAll(), first);
        // A release sets the split before it deregisters any pod, and a router must obey that alone.
        for (const [percent, expected] of [
          [0, '200 web:1'],
          [100, '200 web:2'],
        ]) {
          await changeTrafficSplit(lab.zone.access, 'tried', (stored) => ({ ...stored, percent }));
          await eventually(async () => assert.deepEqual([...new Set(await visitAll())], [expected]), 10, 200);
        }
        await abort(handle);
        assert.deepEqual([...new Set(await visitAll())], ['200 web:1']);
      });

      test('an Ingress does not go around a sign-in', async () => {
        const app = new TestApplication(lab, 'private');
        const [workload, service] = chart('private', '1');
        await app.apply([workload, service, ingress('side', [['side.test', '/', 'Prefix', 'private']])], {
          more: published('private'),
        });
        assert.equal(await answer('side'), 'web:1');
        const definition = JSON.stringify({ ...lab.recorded.private.definition, signIn: true });
        await withDiscoveryEtcd(lab.zone.access.discovery, (client) =>
          client.put('/definitions/private').value(definition).exec(),
        );
        await Promise.all([
          cluster.until('side.test', 503),
          cluster.untilEvent('private', /requires sign-in/),
        ]);
      });
    });
  },
);
