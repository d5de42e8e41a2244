/** Which addresses of the zone proxy a new zone may have. `test/system/proxy-probe.test.ts` covers public addresses. */
import assert from 'node:assert/strict';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { after, test } from 'node:test';
import dnsPacket from 'dns-packet';
import { withWarningsSentTo } from '../../connections/warnings.ts';
import { isPublicIpv4 } from '../../domain/network/proxy-reachability.ts';
import { checkProxyForNewZone } from '../../planning/account/proxy-reachability.ts';

const RESPONSES = {
  'missing.test': { flags: 3 },
  'refused.test': { flags: 5 },
  'local.test': { answers: [{ type: 'A', name: 'local.test', data: '127.0.0.1' }] },
};
const nameServer = createSocket('udp4').bind(0, '127.0.0.1');
nameServer.on('message', (bytes, { port, address }) => {
  const { id, questions } = dnsPacket.decode(bytes);
  const response = { type: 'response', id, questions, ...RESPONSES[questions[0].name] };
  nameServer.send(dnsPacket.encode(response), port, address);
});
await once(nameServer, 'listening');
after(() => nameServer.close());

async function check(address: string, { manifests = [], ...settings } = {}) {
  const context = {
    name: 'prod',
    temporal: { namespace: 'prod' },
    zoneProxy: { address, checkReachability: true, ...settings },
    dns: { resolvers: [`127.0.0.1:${nameServer.address().port}`] },
  };
  const warnings: string[] = [];
  const result = await withWarningsSentTo(
    (line) => warnings.push(line),
    () => checkProxyForNewZone(context, manifests),
  );
  return { ...result, warnings: warnings.length };
}

const zone = (state: string, temporal: object) => ({ zone: 'zone01', state, facts: { temporal } });

test('a name without a record, or without a public address, is refused', async () => {
  await assert.rejects(check('missing.test:7234'), /zoneProxy\.address.*"missing\.test" has no A record/s);
  await assert.rejects(check('local.test:7234'), /no route to 127\.0\.0\.1.*checkReachability: false/);
});

test('the private ranges end where RFC 1918 and RFC 6598 say', () => {
  const inside = ['10.255.255.255', '172.16.0.0', '172.31.255.255', '192.168.0.1', '100.127.255.255'];
  const outside = ['11.0.0.0', '172.15.255.255', '172.32.0.0', '192.169.0.0', '100.128.0.0'];
  assert.deepEqual([...inside, ...outside].filter(isPublicIpv4), outside);
});

test('if this computer cannot look the name up, the instance in AWS decides', async () => {
  assert.deepEqual(await check('refused.test:7234'), { isProxyUntried: true, warnings: 1 });
});

test('a context of 0.4.0 gets a warning for a private address, and no probe', async () => {
  const unset = { checkReachability: undefined };
  for (const address of ['local.test:7234', 'missing.test:7234'])
    assert.deepEqual(await check(address, unset), { isProxyUntried: false, warnings: 1 });
  assert.deepEqual(await check('refused.test:7234', unset), { isProxyUntried: true, warnings: 1 });
  await assert.rejects(check('local.test:7234', { ...unset, users: {} }), /no route/);
});

test('the context can turn the checks off', async () => {
  assert.deepEqual(await check('missing.test:7234', { checkReachability: false }), {
    isProxyUntried: false,
    warnings: 0,
  });
});

test('only an active zone with the same address and CA shows that an address works', async () => {
  const address = 'missing.test:7234';
  assert.deepEqual(await check(address, { manifests: [zone('active', { address })] }), {
    isProxyUntried: false,
    warnings: 1,
  });
  const manifests = [
    zone('destroyed', { address }),
    zone('active', { address: 'missing.test:443' }),
    zone('active', { address, authority: 'another CA' }),
  ];
  await assert.rejects(check(address, { manifests }), /has no A record/);
});
