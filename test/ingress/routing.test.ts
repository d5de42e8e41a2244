/** Certificates, annotations and the ownership of hosts. A bystander's requests must succeed throughout. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:http2';
import { createServer } from 'node:https';
import { after, before, suite, test } from 'node:test';
import { startHttpLoadGenerator } from '../../sandbox/load/load.ts';
import { eventually } from '../waiting.ts';
import { withDiscoveryEtcd } from '../../activities/cloud/etcd/discovery.ts';
import { Cluster, ingress, makeZone, outsideService } from './fixture.ts';
import { inOwnNetwork } from './own-network.ts';
import { mirror, nginx, selfSigned, tlsSecret } from './objects.ts';

/** An Ingress for all paths of `<name>.test`. */
const site = (name, more, service = 'web') => ingress(name, [[`${name}.test`, '/', 'Prefix', service]], more);
const tlsOf = (name) => ({ tls: [{ hosts: [`${name}.test`], secretName: name }] });

inOwnNetwork(
  'the router serves Ingresses, and one harms no other',
  { file: import.meta.filename, count: 16 },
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
        const [first, second] = [selfSigned('renewed.test'), selfSigned('renewed.test')];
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

      test('redirects to HTTPS', async () => {
        const ofNginx = (name, more) => site(name, { ingressClassName: 'nginx', ...tlsOf(name), ...more });
        await cluster.apply(
          'blue',
          site('forced', nginx({ 'force-ssl-redirect': 'true' })),
          ofNginx('usual'),
          ofNginx('plain', nginx({ 'ssl-redirect': 'false' })),
        );
        await Promise.all([
          cluster.until('forced.test', 308),
          cluster.until('usual.test', 308),
          cluster.until('plain.test', 'web'),
        ]);
        assert.equal(
          (await cluster.send('forced.test/a?b')).response.headers.location,
          'https://forced.test/a?b',
        );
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
