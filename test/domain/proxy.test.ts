/** The rules for proxy variables. Nothing here opens a connection. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { proxyFor } from '../../domain/network/proxy.ts';

const PROXY = 'http://proxy.test:3128/';
const BOTH = { https_proxy: PROXY, http_proxy: PROXY };

test('the scheme chooses the variable, lower case wins, and an empty variable is unset', () => {
  assert.equal(proxyFor('https://a.test', { HTTPS_PROXY: PROXY, https_proxy: '' }), PROXY);
  assert.equal(proxyFor('wss://a.test', { HTTPS_PROXY: 'http://other.test', https_proxy: PROXY }), PROXY);
  assert.equal(proxyFor('http://a.test', { HTTP_PROXY: 'proxy.test:3128' }), PROXY);
  assert.equal(proxyFor('http://a.test', { https_proxy: PROXY }), undefined);
  assert.equal(proxyFor('https://a.test', { http_proxy: PROXY }), undefined);
});

test('no_proxy accepts domains, addresses, CIDR blocks, ports and "*"', () => {
  const rows: readonly (readonly [list: string, direct: string, proxied?: string])[] = [
    ['*', 'a.test'],
    ['a.test', 'A.test.', 'aa.test'],
    ['x.test, A.TEST', 'b.a.test', 'test'],
    ['.a.test', 'a.test', 'a.test.b'],
    ['x.test *.a.test,', 'b.a.test', 'b.test'],
    ['a.test:443', 'a.test', 'a.test:8443'],
    ['192.0.2.1', '192.0.2.1', '192.0.2.11'],
    ['192.0.2.0/25', '192.0.2.100', '192.0.2.200'],
    ['2001:db8::/32', '[2001:db8::1]', '192.0.2.1'],
    ['2001:DB8:0::1', '[2001:db8::1]', '[2001:db8::2]'],
    ['[2001:db8::1]:8443', '[2001:db8::1]:8443', '[2001:db8::1]'],
  ];
  for (const name of ['no_proxy', 'NO_PROXY'])
    for (const [list, direct, proxied] of rows) {
      assert.equal(proxyFor(`https://${direct}`, { ...BOTH, [name]: list }), undefined, list);
      if (proxied) assert.equal(proxyFor(`https://${proxied}`, { ...BOTH, [name]: list }), PROXY, list);
    }
});

test("loopback, link-local addresses and a zone's internal names never use the proxy", () => {
  const loopback = ['localhost', 'a.localhost', '127.0.0.2', '[::1]', '[::ffff:127.0.0.1]', '0.0.0.0'];
  const others = ['169.254.1.1', '[fd00:ec2::1]', 'node.zone.local', 'web.default.svc.cluster.local'];
  for (const host of [...loopback, ...others])
    assert.equal(proxyFor(`http://${host}`, BOTH), undefined, host);
});

test("an invalid proxy URL is refused with the variable's name and without its password", () => {
  for (const value of ['socks5://user:hunter2@proxy.test', 'user:hunter2@proxy.test:port'])
    assert.throws(
      () => proxyFor('https://a.test', { HTTPS_PROXY: value }),
      ({ message }: Error) =>
        /HTTPS_PROXY.*proxy\.test.*HTTP proxy/s.test(message) && !message.includes('hunter2'),
    );
});
