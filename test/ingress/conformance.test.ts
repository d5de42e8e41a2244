/** The 25 scenarios of kubernetes-sigs/ingress-controller-conformance, restated for a real API server and HAProxy. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { eventually } from '../waiting.ts';
import { backend, Cluster, ingress, makeZone } from './fixture.ts';
import { inOwnNetwork } from './own-network.ts';
import { mirror, selfSigned, tlsSecret } from './objects.ts';

const PATH_RULES = [
  ['exact', '/foo', 'Exact', 'exact'],
  ['prefix', '/foo', 'Prefix', 'prefix'],
  ['prefix', '/aaa/bbb', 'Prefix', 'long'],
  ['prefix', '/aaa', 'Prefix', 'short'],
  ['mixed', '/foo', 'Prefix', 'prefix'],
  ['mixed', '/foo', 'Exact', 'exact'],
  ['slash', '/aaa/bbb/', 'Prefix', 'long'],
  ['slash', '/foo/', 'Exact', 'exact'],
];

/** The original has the request for `prefix/foo/` twice. */
const PATH_CASES = [
  ['exact/foo', 'exact'],
  ['exact/foo/', 404],
  ['exact/FOO', 404],
  ['exact/bar', 404],
  ['prefix/foo', 'prefix'],
  ['prefix/foo/', 'prefix'],
  ['prefix/FOO', 404],
  ['prefix/aaa/bbb', 'long'],
  ['prefix/aaa/bbb/ccc', 'long'],
  ['prefix/aaa/ccc', 'short'],
  ['prefix/aaaccc', 404],
  ['prefix/foo/?again', 'prefix'],
  ['mixed/foo', 'exact'],
  ['slash/aaa/bbb', 'long'],
  ['slash/aaa/bbb/', 'long'],
  ['slash/foo', 404],
] as const;

const HOST_CASES = [
  ['foo.bar.com', 'named'],
  ['subdomain.bar.com', 404],
  ['bar.foo.com', 'wildcard'],
  ['baz.bar.foo.com', 404],
  ['foo.com', 404],
] as const;

inOwnNetwork(
  'the routers pass the conformance scenarios for Ingresses',
  { file: import.meta.filename, count: 25 },
  () => {
    let cluster;
    before(async () => {
      cluster = new Cluster(await makeZone());
      await cluster.zone.start();
    });
    after(() => cluster.zone.stop());

    const untilExposed = (name) =>
      eventually(async () => assert.deepEqual(await cluster.addressesOf(name, name), [{ ip: '127.0.0.1' }]));

    suite('paths', () => {
      before(async () => {
        await cluster.apply(
          'paths',
          ...['exact', 'prefix', 'long', 'short'].flatMap((name) => mirror(name)),
          ingress('paths', PATH_RULES),
        );
        await untilExposed('paths');
        for (const [host, path, , service] of PATH_RULES.slice(0, 4))
          await cluster.until(host + path, service);
      });
      for (const [target, expected] of PATH_CASES)
        test(`${target} gets ${expected}`, async () => assert.equal(await cluster.outcome(target), expected));
    });

    suite('hosts', () => {
      const pair = selfSigned('foo.bar.com');
      before(async () => {
        const rules = [
          ['*.foo.com', '/', 'Prefix', 'wildcard'],
          ['foo.bar.com', '/', 'Prefix', 'named', 'http'],
        ];
        const tls = [{ hosts: ['foo.bar.com'], secretName: 'tls' }];
        await cluster.apply(
          'hosts',
          ...mirror('wildcard'),
          ...mirror('named'),
          tlsSecret('tls', pair),
          ingress('hosts', rules, { tls }),
        );
        await untilExposed('hosts');
        await Promise.all([cluster.until('a.foo.com', 'wildcard'), cluster.until('foo.bar.com', 'named')]);
      });
      test('HTTPS has the certificate of the Secret', async () => {
        const { outcome, seen } = await cluster.send('foo.bar.com', { ca: pair.certificate });
        assert.deepEqual([outcome, seen.headers.host], ['named', 'foo.bar.com']);
      });
      for (const [host, expected] of HOST_CASES)
        test(`${host} gets ${expected}`, async () => {
          const { outcome, seen } = await cluster.send(host);
          assert.deepEqual([outcome, seen?.headers.host], [expected, expected === 404 ? undefined : host]);
        });
    });

    test('an Ingress of another class gets no address', async () => {
      const other = ingress('other', [['other-class', '/', 'Prefix', 'web']], {
        ingressClassName: 'unknown',
      });
      await cluster.apply(
        'class',
        ...mirror('web'),
        other,
        ingress('class', [['own-class', '/', 'Prefix', 'web']]),
      );
      await Promise.all([untilExposed('class'), cluster.until('own-class', 'web')]);
      assert.deepEqual(
        [await cluster.addressesOf('class', 'other'), await cluster.outcome('other-class')],
        [[], 404],
      );
    });

    test('a default backend gets every request, unchanged', async () => {
      await cluster.apply('any', ...mirror('any'), ingress('any', [], { defaultBackend: backend('any') }));
      await Promise.all([untilExposed('any'), cluster.until('one', 'any')]);
      for (const line of [
        'GET one /',
        'GET one /below',
        'POST two /',
        'PUT  /item',
        'DELETE two /item',
        'PATCH one /item',
      ]) {
        const [method, host, path] = line.split(' ');
        const { response, seen, outcome } = await cluster.send(host + path, {
          method,
          headers: { 'user-agent': 'test/1' },
        });
        assert.deepEqual([outcome, response.statusCode, response.httpVersion], ['any', 200, '1.1']);
        for (const name of ['content-length', 'content-type', 'date', 'server'])
          assert.ok(response.headers[name], name);
        assert.deepEqual(
          [seen.method, seen.url, seen.httpVersion, seen.headers['user-agent']],
          [method, path, '1.1', 'test/1'],
        );
      }
    });

    test('100 requests reach all of ten pods', async () => {
      await cluster.apply('any', ...mirror('any', 10));
      await eventually(async () => {
        const answers = await Promise.all(Array.from({ length: 100 }, () => cluster.send('balanced')));
        assert.equal(new Set(answers.map(({ seen }) => seen.address)).size, 10);
      });
    });
  },
);
