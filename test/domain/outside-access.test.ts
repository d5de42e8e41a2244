import assert from 'node:assert/strict';
import { test } from 'node:test';
import { takesTokenIssuer } from '../../domain/machines/aws-roles.ts';
import { ruleDiffLines } from '../../domain/zone/state/amend.ts';
import { planMigration } from '../../domain/plans/zone/migrate.ts';
import { inheritOutsideAccess, outsideAccessLines } from '../../domain/plans/zone/outside-access.ts';
import { planUpdate } from '../../domain/plans/zone/update.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { unitText } from '../agents/unit-files.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { zoneFacts, zoneSpec } from './zone-fixtures.ts';

const cidr = '10.30.0.0/16';
const route = { cidr, transitGateway: 'tgw-11111111' };
const all = { network: { egress: [{ cidr, port: 5432 }], routes: [route] }, awsRoles: true };
const plain = activeZone().manifest!;
const connected = activeZone(all).manifest!;
const { bucket, imageId, temporal } = zoneFacts();
const update = (manifest, changes) =>
  planUpdate(manifest, { spec: zoneSpec(changes), imageId }, nodeUserData);

test('a zone file is refused for a rule or a route that cannot work', () => {
  for (const [network, problem] of [
    ...[0, 1.5, 65_536, '90-80', 'ssh', [1, 2]].map(
      (port) => [{ egress: [{ cidr, port }] }, /a port from 1/] as const,
    ),
    [{ egress: [{ cidr, protocol: 'all', port: 1 }] }, /when .{1,2}port.{1,2} is set/],
    [{ routes: [{ cidr }] }, /exactly one of/],
    [{ routes: [{ cidr, peerVpc: 'vpc-11111111' }] }, /a route back/],
    [{ routes: [route, route] }, /no other route has/],
    [{ routes: [{ ...route, cidr: 'database' }] }, /an IPv4 range/],
    [{ routes: [{ ...route, cidr: '0.0.0.0/0' }] }, /NAT gateway/],
    [{ routes: [{ ...route, cidr: plain.spec.kubernetes.podCidr }] }, /outside the zone's own/],
  ] as const)
    assert.throws(() => zoneSpec({ network } as never), problem);
});

test('egress rules change only the security group of worker nodes, without duplicates', () => {
  const egress = [
    { cidr, port: 5432 },
    { cidr, port: '5432' },
    { cidr: '0.0.0.0/0', port: 443 },
    { cidr, protocol: 'udp', port: '10-20' },
    { cidr },
  ];
  const { rules, moves } = update(plain, { network: { egress } });
  assert.deepEqual([moves, rules.map(({ step }) => step)], [[], ['network/security-group-rules-worker']]);
  assert.deepEqual(
    ruleDiffLines(rules[0]),
    ['tcp 5432', 'udp 10-20', 'everything'].map((what) => `+ out ${what} to ${cidr} (network.egress)`),
  );
});

test('awsRoles publishes or removes the key, and replaces only directors', () => {
  const on = update(plain, { awsRoles: true });
  const off = update(connected, { network: all.network });
  assert.deepEqual(
    [...on.outside!.create, ...off.outside!.remove].map(({ kind }) => kind),
    ['issuer-keys', 'issuer-keys'],
  );
  for (const { moves } of [on, off])
    assert.deepEqual(
      [...new Set(moves.map(({ join, remove }) => remove?.role ?? join?.machine.role))],
      ['director'],
    );
});

test('what an interrupted update left unfinished is deleted and created again', () => {
  const made = connected.made.map((one) =>
    one.step.includes('-route-a-10-30') ? { ...one, ref: undefined } : one,
  );
  const { unfinished, create, remove } = update({ ...connected, made }, all).outside!;
  assert.deepEqual(
    [unfinished.length, create.map(({ step }) => step), remove],
    [1, [unfinished[0].step], []],
  );
});

test('an update and a migration open the way to webhooks on the host network', () => {
  const zone = activeZone().manifest!;
  const withoutWebhooks = ({ egress, ...plan }) => ({
    ...plan,
    egress: egress.filter(({ description }) => description !== 'webhooks on the host network'),
  });
  const made = zone.made.map((one) =>
    one.kind === 'security-group-rules' ? { ...one, plan: withoutWebhooks(one.plan) } : one,
  );
  const old = { ...zone, made };
  const migration = planMigration(
    old,
    { imageId, temporal, schedules: [], directorsDown: false },
    nodeUserData,
  );
  for (const { rules } of [update(old, {}), migration])
    assert.match(
      rules.flatMap(ruleDiffLines).join(),
      /^\+ out tcp 1024-65535 to \S+ \(webhooks on the host network\)$/,
    );
});

test('a successor inherits what its file leaves out', () => {
  const { spec, notes } = inheritOutsideAccess(plain.spec, connected, bucket);
  assert.deepEqual(spec, connected.spec);
  assert.match(notes.join(), /"network.egress" is inherited from zone03.*need no change/);
  const closed = zoneSpec({ network: { egress: [], routes: [] }, awsRoles: false });
  assert.deepEqual(inheritOutsideAccess(closed, connected, bucket), {
    spec: closed,
    notes: [],
    inherited: [],
  });
});

test('a recovery in another region gets no routes, and is told about trust policies', () => {
  const far = zoneSpec({
    region: 'eu-north-1',
    availabilityZones: ['eu-north-1a', 'eu-north-1b', 'eu-north-1c'],
  });
  const { spec, notes } = inheritOutsideAccess(far, connected, 'other-store');
  assert.deepEqual([spec.network.egress, spec.network.routes], [all.network.egress, undefined]);
  assert.match(notes.join(), /is not inherited.*first add the statement/);
});

test('the plan says what pods can reach', () => {
  assert.match(outsideAccessLines(plain.spec, bucket).join(), /^egress: only tcp 80, tcp 443 and udp 123/);
  assert.match(
    outsideAccessLines(connected.spec, bucket).join(),
    /tcp 5432 to 10.30.*through tgw-1.*https:\/\/zonewright-issuer-/,
  );
});

test('a unit supports awsRoles only if the variable is its first issuer', () => {
  const unit = unitText('kube-apiserver.service');
  assert.deepEqual([unit, `--service-account-issuer=https://own ${unit}`].map(takesTokenIssuer), [
    true,
    false,
  ]);
});
