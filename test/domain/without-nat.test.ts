/** Zones with `network.nat: none`. `test/zone/small-zone.test.ts` runs one on machines. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { output } from '../../domain/plan.ts';
import { planOf, zoneSpec } from './zone-fixtures.ts';

const plansOf = (nat: string, kind: string) =>
  planOf({ network: { nat } })
    .steps.filter((step) => step.kind === kind)
    .map(({ role, plan }) => ({ role, ...plan }));

test('every default route leads to the internet gateway, and only the border has an Elastic IP', () => {
  const routes = plansOf('none', 'route').filter(({ destination }) => destination === '0.0.0.0/0');
  assert.equal(routes.length, 4);
  for (const { target } of routes)
    assert.deepEqual(target, { internetGatewayId: output('network/internet-gateway') });
  assert.deepEqual(plansOf('none', 'nat-gateway'), []);
  assert.deepEqual(plansOf('none', 'elastic-ip'), [{ role: 'border' }]);
});

for (const [nat, expected] of [
  ['none', ['director', 'worker']],
  ['single', []],
]) {
  test(`with "nat: ${nat}", these roles get a public address at launch: ${expected.join(', ') || 'none'}`, () => {
    const roles = plansOf(nat, 'instance').flatMap(({ role, publicIp }) => (publicIp ? role : []));
    assert.deepEqual(roles, expected);
  });
}

test('directors and worker nodes admit no address range except that of the pods', () => {
  const ranges = plansOf('none', 'security-group-rules')
    .filter(({ role }) => role !== 'border')
    .flatMap(({ ingress }) => ingress.flatMap(({ peer }) => peer.cidr ?? []));
  assert.deepEqual(new Set(ranges), new Set(['10.64.0.0/16']));
});

test('a director with an etcd volume launches with a new interface, so that it gets a public address', () => {
  const { steps } = planOf({
    network: { nat: 'none' },
    director: { instanceType: 't3.small', etcdVolume: {} },
  });
  const { plan } = steps.find(({ step }) => step === 'machines/director-0/instance');
  assert.deepEqual(
    [plan.publicIp, plan.networkInterfaceId, plan.volumeId],
    [true, undefined, output('machines/director-0/etcd-volume')],
  );
  assert.ok(steps.every(({ kind }) => kind !== 'network-interface'));
});

const groupFor = (cidr: string) => ({ securityGroups: { db: { ingress: [{ cidr, port: 5432 }] } } });

for (const [what, changes, message] of [
  [
    'a public range for the directors',
    { api: { by: 'dns', from: ['10.0.0.0/8', '0.0.0.0/0'] } },
    /api\.from\[1\]: "0\.0\.0\.0\/0" — expected a private range/,
  ],
  [
    'a public range for a pool',
    { network: groupFor('192.0.2.0/24') },
    /securityGroups\.db\.ingress\[0\]\.cidr: .* — expected a private range/,
  ],
] as const) {
  test(`${what} is refused only without a NAT gateway`, () => {
    zoneSpec(changes);
    assert.throws(() => zoneSpec({ ...changes, network: { ...changes.network, nat: 'none' } }), message);
  });
}

test('private ranges and a load balancer are accepted, and a malformed range gets its usual error', () => {
  const api = { by: 'load-balancer', from: ['0.0.0.0/0'] };
  zoneSpec({ api, network: { nat: 'none', ...groupFor('10.20.0.0/16') } });
  assert.throws(
    () => zoneSpec({ network: { nat: 'none', ...groupFor('office') } }),
    /expected an IPv4 range/,
  );
});
