/** Certificates, annotations and the ownership of hosts. A bystander's requests must succeed throughout. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { connect } from 'node:http2';
import { createServer } from 'node:https';
import { after, before, suite, test } from 'node:test';
import { startHttpLoadGenerator } from '../../sandbox/load/load.ts';
import { eventually } from '../waiting.ts';
import { withDiscoveryEtcd } from '../../activities/cloud/etcd/discovery.ts';
import { Cluster, ingress, makeZone, outsideService } from './fixture.ts';
import { inOwnNetwork } from './own-network.ts';
import { forgedForwardingHeaders, mirror, nginx, selfSigned, tlsSecret } from './objects.ts';

/** An Ingress for all paths of `<name>.test`. */
const site = (name, more, service = 'web') => ingress(name, [[`${name}.test`, '/', 'Prefix', service]], more);
const tlsOf = (name) => ({ tls: [{ hosts: [`${name}.test`], secretName: name }] });

inOwnNetwork(
  'the router serves Ingresses, and one harms no other',
  { file: import.meta.filename, count: 21 },
  () => {
    let cluster, load;
    before(async () => {
      cluster = new Cluster(await makeZone());
      await cluster.zone.start();
      await cluster.apply('blue', ...mirror('web'), site('bystander'));
      await cluster.apply('red', ...mirror('red'));
      await cluster.until('bystander.test', 'web');
      load = startHttpLoadGenerator({
        url: `http://127.0.0.1:${cluster.zone.router.httpPort}/`,
        host: 'bystander.test',
        rate: 30,
        keepAlive: true,
      });
    });
    after(() => cluster.zone.stop());

    suite('at the same time', { concurrency: 4 }, () => {
      test('HTTPS follows a renewal, and keeps the last good certificate', async () => {
        const first = selfSigned('renewed.test');
        const second = selfSigned('renewed.test');
        await cluster.apply('blue', site('renewed', tlsOf('renewed')));
        for (const pair of [first, second]) {
          await cluster.apply('blue', tlsSecret('renewed', pair));
          await cluster.until('renewed.test', 'web', { ca: pair.certificate });
        }
        await cluster.apply('blue', tlsSecret('renewed', { ...first, privateKey: second.privateKey }));
        await cluster.untilEvent('blue', /"renewed" is not used: "tls.key" is not the key/);
        const { seen } = await cluster.send('renewed.test', {
          ca: second.certificate,
          headers: { 'x-real-ip': '192.0.2.1' },
        });
        assert.deepEqual(
          [seen.headers['x-forwarded-proto'], seen.headers['x-real-ip']],
          ['https', '127.0.0.1'],
        );
      });

      test('a wildcard certificate in an Opaque Secret works beside broken ones', async () => {
        const good = selfSigned('*.wild.test');
        const broken = {
          weak: selfSigned('weak.test', ['rsa:1024']),
          text: { certificate: 'x', privateKey: 'x' },
          cut: { ...good, privateKey: good.privateKey.slice(0, 90) },
        };
        for (const [name, pair] of Object.entries(broken)) {
          await cluster.apply('blue', tlsSecret(name, pair), site(name, tlsOf(name)));
          await Promise.all([
            cluster.untilEvent('blue', new RegExp(`"${name}" is not used`)),
            cluster.until(`${name}.test`, 'web'),
          ]);
        }
        await cluster.apply(
          'blue',
          tlsSecret('wild', good, 'Opaque'),
          ingress('wild', [['*.wild.test', '/', 'Prefix', 'web']], { tls: [{ secretName: 'wild' }] }),
        );
        await cluster.until('a.wild.test', 'web', { ca: good.certificate });
      });

      test('a missing Service affects only its own route, until it exists', async () => {
        await cluster.apply(
          'blue',
          ingress('half', [
            ['half.test', '/', 'Prefix', 'web'],
            ['half.test', '/late', 'Prefix', 'late'],
          ]),
        );
        await Promise.all([
          cluster.until('half.test/late', 503),
          cluster.until('half.test', 'web'),
          cluster.untilEvent('blue', /Service "late" does not exist/),
        ]);
        await cluster.apply('blue', ...mirror('late'));
        await cluster.until('half.test/late', 'late');
      });

      test('every character of a path is data', async () => {
        const characters = [
          ...Array.from({ length: 126 }, (_, code) => String.fromCodePoint(code + 1)),
          'é',
          '%[src]',
          '${HOME}',
          'x'.repeat(1_900),
        ].filter((one) => one !== '/');
        const rules = characters.map((one) => ['data.test', `/a${one}z`, 'ImplementationSpecific', 'web']);
        await cluster.apply(
          'blue',
          ingress('long', [['long.test', `/${'y'.repeat(60_000)}`, 'Prefix', 'web']]),
          ingress('data', rules),
        );
        for (const one of characters) await cluster.until(`data.test/a${encodeURIComponent(one)}z`, 'web');
        assert.equal(await cluster.outcome('data.test/abcz'), 404);
      });

      test('an Ingress that asks for authentication is not served, not even through a wider route', async () => {
        const admin = (more) => ingress('admin', [['auth.test', '/admin', 'Prefix', 'web']], more);
        await cluster.apply('blue', site('auth'), admin());
        await eventually(async () => assert.equal((await cluster.addressesOf('blue', 'admin')).length, 1));
        await cluster.apply('blue', admin(nginx({ 'auth-type': 'basic' })));
        await cluster.untilEvent('blue', /not served: .* annotation nginx.ingress.kubernetes.io\/auth-type/);
        await cluster.until('auth.test', 'web');
        await cluster.until('auth.test/admin', 404);
        assert.deepEqual(await cluster.addressesOf('blue', 'admin'), []);
      });

      test('source ranges hold however the path is written', async () => {
        const ranges = nginx({
          'whitelist-source-range': '127.0.5.0/24, ::1',
          'denylist-source-range': '127.0.5.9',
        });
        await cluster.apply(
          'blue',
          site('ranges'),
          ingress('office', [['ranges.test', '/office', 'Prefix', 'web']], ranges),
        );
        await cluster.until('ranges.test/office', 403);
        const from = (localAddress) => cluster.outcome('ranges.test/office', { localAddress });
        assert.deepEqual(
          [await from('127.0.5.1'), await from('127.0.5.9'), await cluster.outcome('ranges.test')],
          ['web', 403, 'web'],
        );
        for (const path of [
          '//office',
          '/%6Fffice',
          '/office%2Fx',
          '/x/../office',
          '/x/%2e%2E/office',
          '/./office',
          '/x/..;/office',
          '/x%00/../office',
          '/office/%zz',
        ])
          assert.ok(
            [400, 403].includes(
              await cluster.outcome(`ranges.test${path}`, { headers: { 'x-forwarded-for': '127.0.5.1' } }),
            ),
            path,
          );
      });

      test('HTTP is redirected only once the host has a certificate, and never for a challenge', async () => {
        const ofNginx = (name, more) => site(name, { ingressClassName: 'nginx', ...tlsOf(name), ...more });
        const forced = { ...nginx({ 'force-ssl-redirect': 'true' }), tls: [{ secretName: 'forced' }] };
        await cluster.apply(
          'blue',
          ingress('forced', [['*.forced.test', '/', 'Prefix', 'web']], forced),
          ofNginx('usual'),
          ofNginx('plain', nginx({ 'ssl-redirect': 'false' })),
        );
        const expect = async (outcomes) => {
          for (const [host, outcome] of Object.entries(outcomes)) {
            await cluster.until(host, outcome);
            assert.equal(await cluster.outcome(`${host}/.well-known/acme-challenge/a-Z_9`), 'web');
            assert.equal(await cluster.outcome(`${host}/.well-known/acme-challenge/a/b`), outcome);
          }
        };
        await expect({ 'a.forced.test': 403, 'usual.test': 'web', 'plain.test': 'web' });
        const wildcard = selfSigned('*.forced.test');
        await cluster.apply(
          'blue',
          tlsSecret('plain', selfSigned('plain.test')),
          tlsSecret('usual', selfSigned('usual.test')),
          tlsSecret('forced', wildcard),
        );
        await expect({ 'a.forced.test': 308, 'usual.test': 308, 'plain.test': 'web' });
        assert.equal(
          (await cluster.send('a.forced.test/a?b')).response.headers.location,
          'https://a.forced.test/a?b',
        );
        assert.equal(await cluster.outcome('a.forced.test', { ca: wildcard.certificate }), 'web');
      });

      test('no spelling of a forwarding header reaches a pod', async () => {
        const { seen } = await cluster.send('bystander.test', {
          headers: { ...forgedForwardingHeaders('forged'), x_own_header: 'kept' },
        });
        assert.doesNotMatch(JSON.stringify(seen.headers), /forged/);
        assert.deepEqual(
          ['x_own_header', 'x-forwarded-for', 'x-scheme'].map((name) => seen.headers[name]),
          ['kept', '127.0.0.1', 'http'],
        );
      });

      test('a rewrite gives the path that the regular expression would give', async () => {
        const forms = [
          ['/app(/|$)(.*)', '/$2'],
          ['/app(/|$)(.*)', '/v2/$2'],
          ['/app(/|$)(.*)', '/v2$1$2'],
          ['/app/v1\\.0(/|$)(.*)', '/$2'],
          ['/app(?:/|$)(.*)', '/$1'],
          ['/app/?(.*)', '/$1'],
          ['/app/(.*)$', '/a%20b,c/$1'],
          ['/app(/.*)', '/v2$1'],
          ['/(.*)', '/$1'],
          ['/?(.*)', '/v2/$1'],
          ['/()(.*)', '/$2'],
          ['/app', '/'],
          ['/app$', '/index.html'],
        ];
        const rests = ['', '/', '/new', '/a/b/', '/a%2Fb%20%25', '/app/app', '/a\\1'];
        const paths = ['/app', '/APP', '/app/v1.0', '/other'].flatMap((one) =>
          rests.map((rest) => one + rest),
        );
        await cluster.apply(
          'blue',
          ...forms.map(([path, target], at) =>
            ingress(
              `rewrite-${at}`,
              [[`rewrite-${at}.test`, path, 'ImplementationSpecific', 'web']],
              nginx({
                'rewrite-target': target,
                'use-regex': String(at % 2 === 0),
                'x-forwarded-prefix': '/app',
              }),
            ),
          ),
        );
        for (const [at, [pattern, target]] of forms.entries()) {
          const urlAt = async (path) => (await cluster.send(`rewrite-${at}.test${path}`)).seen?.url;
          // nginx replaces the whole path with the target.
          const expression = new RegExp(`^${pattern}.*`, 'i');
          const matching = paths.filter((one) => expression.test(one));
          await cluster.until(`rewrite-${at}.test${matching[0]}`, 'web');
          for (const path of matching)
            assert.equal(
              await urlAt(`${path}?a=/app`),
              `${path.replace(expression, target)}?a=/app`,
              `${pattern} ${path}`,
            );
          if (!expression.test('/other')) assert.equal(await urlAt('/other'), undefined);
        }
        for (const path of ['//app//x', '/%61pp/x', '/app%2Fx', `${'/'.repeat(30_000)}app/x`]) {
          const { seen } = await cluster.send(`rewrite-0.test${path}`);
          assert.deepEqual([seen.url, seen.headers['x-forwarded-prefix']], ['/x', '/app']);
        }
      });

      test('a wider rule does not get the longer names that a restricted expression matches', async () => {
        const regex = { 'use-regex': 'true' };
        const rewrite = { 'rewrite-target': '/$1' };
        const restricted = { 'allowlist-source-range': '192.0.2.0/24' };
        const cases = [
          ['/admin(.*)', { ...regex, ...restricted }, 403],
          ['/admin', { ...regex, ...restricted }, 403],
          ['/admin/?(.*)', { ...rewrite, ...restricted }, 404],
          ['/admin(.*)', { ...regex, 'auth-type': 'basic' }, 404],
          ['/admin(/|$)(.*)', { ...regex, ...restricted }, 'web'],
          ['/admin/(.*)', { ...rewrite, ...restricted }, 'web'],
        ] as const;
        await cluster.apply(
          'blue',
          ...cases.flatMap(([path, settings], at) => [
            ingress(
              `narrow-${at}`,
              [[`longer-${at}.test`, path, 'ImplementationSpecific', 'web']],
              nginx(settings),
            ),
            ingress(`wide-${at}`, [
              [`longer-${at}.test`, '/', 'Prefix', 'web'],
              [`longer-${at}.test`, '/admins', 'Prefix', 'web'],
            ]),
          ]),
        );
        for (const [at, [path, , outcome]] of cases.entries()) {
          await cluster.until(`longer-${at}.test/admins/a`, 'web');
          assert.equal(await cluster.outcome(`longer-${at}.test/admin.php`), outcome, path);
          assert.equal(await cluster.outcome(`longer-${at}.test/admi`), 'web', path);
        }
      });

      test('CORS', async (t) => {
        const large = createHttpServer((_request, response) => response.end('x'.repeat(500_000)));
        large.listen(8_081, '10.90.0.1');
        t.after(() => large.close());
        const many = Array.from({ length: 150 }, (_, at) => `X-Header-${at}`).join(', ');
        const listed = nginx({
          'enable-cors': 'true',
          'cors-allow-origin': 'https://site.test:4443, https://*.wild.test',
          'cors-allow-credentials': 'false',
          'cors-allow-headers': many,
          'cors-expose-headers': '*, X-Own',
          'cors-max-age': '600',
        });
        await cluster.apply(
          'blue',
          ...outsideService('large', 8_081),
          site('cors', nginx({ 'enable-cors': 'true', 'proxy-body-size': '1' })),
          site('listed', listed, 'large'),
        );
        await Promise.all([cluster.until('cors.test', 'web'), cluster.until('listed.test', 200)]);
        const ask = async (host, origin, options = {}) => {
          const { response } = await cluster.send(host, { headers: { origin }, ...options });
          const own = Object.entries(response.headers).filter(([name]) =>
            /^(access-control-|vary)/.test(name),
          );
          return {
            status: response.statusCode,
            ...Object.fromEntries(own.map(([name, value]) => [name.replace('access-control-', ''), value])),
          };
        };
        // The defaults in ingress-nginx's manual.
        const defaults = {
          'allow-origin': '*',
          'allow-credentials': 'true',
          'allow-methods': 'GET, PUT, POST, DELETE, PATCH, OPTIONS',
          'allow-headers':
            'DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,Cache-Control,Content-Type,Range,Authorization',
          'max-age': '1728000',
        };
        for (const [status, options] of [
          [200, {}],
          [204, { method: 'OPTIONS' }],
          [413, { method: 'POST', body: 'xx' }],
        ])
          assert.deepEqual(await ask('cors.test', 'https://any.test', options), { status, ...defaults });
        for (const origin of ['https://site.test:4443', 'https://A-1.wild.test']) {
          assert.deepEqual(await ask('listed.test', origin, { method: 'OPTIONS' }), {
            status: 204,
            vary: 'Origin',
            'allow-origin': origin,
            'allow-methods': defaults['allow-methods'],
            'allow-headers': many,
            'expose-headers': '*, X-Own',
            'max-age': '600',
          });
          const answer = await ask('listed.test', origin);
          assert.deepEqual([answer.status, answer['allow-origin']], [200, origin]);
        }
        for (const origin of 'https://site.test http://a.wild.test https://a.b.wild.test https://wild.test https://a.wild.test.evil.test https://a.wildxtest null'.split(
          ' ',
        ))
          assert.deepEqual(await ask('listed.test', origin, { method: 'OPTIONS' }), {
            status: 200,
            vary: 'Origin',
          });
      });

      test('a cookie keeps a client with its pod, for each path and over a reload, until the pod is gone', async () => {
        const rules = [
          ['sticky.test', '/', 'Prefix', 'sticky'],
          ['sticky.test', '/api', 'Prefix', 'sticky-api'],
        ];
        const settings = {
          affinity: 'cookie',
          'session-cookie-max-age': '600',
          'session-cookie-samesite': 'Lax',
        };
        const pair = selfSigned('sticky.test');
        await cluster.apply(
          'blue',
          ...mirror('sticky', 3),
          ...mirror('sticky-api', 2),
          ingress('sticky', rules, { ...nginx(settings), ...tlsOf('sticky') }),
        );
        const visit = async (path, cookie, options = {}) => {
          const { seen, response } = await cluster.send(`sticky.test${path}`, {
            headers: cookie && { cookie },
            ...options,
          });
          const [set] = response.headers['set-cookie'] ?? [];
          return { pod: seen?.address, set, cookie: set?.split(';')[0] };
        };
        for (const [path, count] of [
          ['/', 3],
          ['/api', 2],
        ])
          await eventually(async () => {
            const visits = await Promise.all(Array.from({ length: 6 }, () => visit(path)));
            assert.equal(new Set(visits.flatMap(({ pod }) => pod ?? [])).size, count);
          }, 60);
        const root = await visit('/');
        const api = await visit('/api/x');
        assert.match(api.set, /^INGRESSCOOKIE=[^;]+; Path=\/api; Max-Age=600; SameSite=Lax; HttpOnly$/);
        // The certificate makes HAProxy reload.
        await cluster.apply('blue', tlsSecret('sticky', pair));
        await cluster.until('sticky.test', 'sticky', { ca: pair.certificate });
        assert.match((await visit('/', undefined, { ca: pair.certificate })).set, /; Secure/);
        const unchanged = ({ pod }) => ({ pod, set: undefined, cookie: undefined });
        for (let round = 0; round < 5; round += 1) {
          assert.deepEqual(await visit('/', `a=b; ${root.cookie}; c=d`), unchanged(root));
          assert.deepEqual(await visit('/api', `${api.cookie}; ${root.cookie}`), unchanged(api));
        }
        assert.ok((await visit('/', `${root.cookie}x`)).cookie);
        const pods = await cluster.api.list({ apiVersion: 'v1', kind: 'Pod', namespace: 'blue' });
        const gone = pods.find(({ status }) => status.podIP === root.pod);
        await cluster.remove('blue', { ...gone, apiVersion: 'v1', kind: 'Pod' });
        await eventually(async () => {
          const moved = await visit('/', root.cookie);
          assert.ok(moved.cookie && moved.pod);
          assert.deepEqual(await visit('/', moved.cookie), unchanged(moved));
        }, 30);
      });

      test('the body size and the timeout', async () => {
        await cluster.apply(
          'blue',
          ...mirror('slow', 1, 'hanging'),
          site('small', nginx({ 'proxy-body-size': '1k' })),
          site('slow', nginx({ 'proxy-read-timeout': '1' }), 'slow'),
        );
        await cluster.until('small.test', 'web', { method: 'POST', body: 'x'.repeat(1_024) });
        await cluster.until('small.test', 413, { method: 'POST', body: 'x'.repeat(1_025) });
        await cluster.until('slow.test', 504);
      });

      test('gRPC reaches its pods over HTTP/2', async () => {
        await cluster.apply(
          'blue',
          ...mirror('grpc', 1, 'grpc'),
          site('grpc', nginx({ 'backend-protocol': 'GRPC' }), 'grpc'),
        );
        await eventually(async () => {
          const session = connect(`http://127.0.0.1:${cluster.zone.router.httpPort}`);
          const [headers] = await once(
            session.request({ ':authority': 'grpc.test', ':method': 'POST' }).end(),
            'response',
          );
          session.destroy();
          assert.equal(headers['content-type'], 'application/grpc');
        });
      });

      test('a Service without a selector, whose endpoint speaks TLS', async (t) => {
        const { certificate: cert, privateKey: key } = selfSigned('inside');
        const server = createServer({ cert, key }, (_request, response) =>
          response.writeHead(201).end(),
        ).listen(8_443, '10.90.0.1');
        t.after(() => server.close());
        await cluster.apply(
          'blue',
          ...outsideService('outside', 8_443),
          site('outside', nginx({ 'backend-protocol': 'HTTPS' }), 'outside'),
        );
        await cluster.until('outside.test', 201);
      });

      test('a host stays with its namespace, even against an older Ingress, until it is given up', async () => {
        await cluster.apply('red', site('older', {}, 'red'));
        await cluster.until('older.test', 'red');
        const owner = ingress('owned', [
          ['owned.test', '/', 'Prefix', 'web'],
          ['*.owned.test', '/', 'Prefix', 'web'],
        ]);
        await cluster.apply('blue', owner);
        await cluster.until('owned.test', 'web');
        await cluster.apply(
          'red',
          ingress(
            'older',
            ['older.test', 'owned.test', 'a.owned.test', 'fresh.test'].map((host) => [
              host,
              '/login',
              'Prefix',
              'red',
            ]),
          ),
        );
        await Promise.all([
          cluster.until('fresh.test/login', 'red'),
          cluster.untilEvent('red', /host owned.test is not served: it belongs to namespace "blue"/),
        ]);
        assert.deepEqual(
          [await cluster.outcome('owned.test/login'), await cluster.outcome('a.owned.test/login')],
          ['web', 'web'],
        );
        await cluster.remove('blue', owner);
        await cluster.until('owned.test/login', 'red');
      });

      test('the zone can share a host', async () => {
        await cluster.apply('blue', ingress('shared', [['shared.example.com', '/', 'Prefix', 'web']]));
        await cluster.apply('red', ingress('shared', [['shared.example.com', '/red', 'Prefix', 'red']]));
        await Promise.all([
          cluster.until('shared.example.com', 'web'),
          cluster.until('shared.example.com/red', 'red'),
        ]);
      });

      test('no Ingress takes a name of the zone or of a service', async () => {
        const definition = { scheme: 'http', port: 8080, publicNames: ['www.zone03.example.com'] };
        await withDiscoveryEtcd(cluster.zone.access.discovery, (client) =>
          client.put('/definitions/bank').value(JSON.stringify(definition)).exec(),
        );
        // The service has no instance, so its own answer is 503.
        const expected = {
          'bank.example.org': 503,
          'www.zone03.example.com': 503,
          'bank.zone03.example.com': 503,
          'border.zone03.example.com': 404,
          'x.zone.local': 404,
        };
        await cluster.apply(
          'red',
          ingress(
            'names',
            [...Object.keys(expected), '*.zone03.example.com'].map((host) => [host, '/', 'Prefix', 'red']),
          ),
        );
        await cluster.until('free.zone03.example.com', 'red');
        for (const [host, status] of Object.entries(expected)) await cluster.until(host, status);
      });
    });

    test("a rule without a host gets none of another namespace's requests", async () => {
      const rest = ingress('rest', [[undefined, '/', 'Prefix', 'red']]);
      await cluster.apply('red', rest);
      await cluster.until('unknown.test', 'red');
      assert.deepEqual(
        [await cluster.outcome('data.test/other'), await cluster.outcome('unknown.test/bank/')],
        [404, 503],
      );
      await cluster.remove('red', rest);
    });

    test('the bystander has lost no request', async () => {
      const { errors, sent } = await load.stop();
      assert.deepEqual([errors, sent > 30], [{}, true]);
    });

    test('another default class takes the Ingresses without a class', async () => {
      const metadata = {
        name: 'other',
        annotations: { 'ingressclass.kubernetes.io/is-default-class': 'true' },
      };
      await cluster.apply('blue', site('named', { ingressClassName: 'zonewright' }), {
        apiVersion: 'networking.k8s.io/v1',
        kind: 'IngressClass',
        metadata,
        spec: { controller: 'example.com/other' },
      });
      await Promise.all([cluster.until('bystander.test', 404), cluster.until('named.test', 'web')]);
    });
  },
);
