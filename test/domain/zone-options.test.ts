/** What a zone's file may ask for beside the usual, as plans have it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertNoCidrOverlap } from '../../clients/zones/placement.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { planUpgrade } from '../../domain/upgrade.ts';
import { workerPolicy } from '../../domain/iam/worker-policies.ts';
import { planJoin } from '../../domain/zone/operations/join.ts';
import { labelsText } from '../../domain/zone/operations/label.ts';
import { withEntry, withoutEntries, type ZoneManifest } from '../../domain/zone/state/manifest.ts';
import { planReplace } from '../../domain/zone/operations/replace.ts';
import type { ZoneSpecInput } from '../../domain/zone/spec/spec.ts';
import { labelLines, portLines } from '../../domain/zone/operations/print-plan.ts';
import { planUpdate } from '../../domain/zone/operations/update.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { evaluatePolicies, type PolicyDocument } from '../../sandbox/aws/iam/policy.ts';
import { activeZone } from '../decisions/zones.ts';
import { planOf, zoneFacts, zoneSpec } from './zone-fixtures.ts';

type Changes = Partial<ZoneSpecInput>;
const pool = { instanceType: 't3.medium', count: 1 };
const zone = (changes: Changes = {}) => activeZone(changes).manifest ?? assert.fail();
const update = (manifest: ZoneManifest, changes: Changes) =>
  planUpdate(manifest, { spec: zoneSpec(changes), imageId: manifest.imageId }, nodeUserData);
const partOf = ({ made }: ZoneManifest, wanted: string) =>
  made.find(({ step }) => step === wanted) ?? assert.fail(wanted);

/** Whether a machine may do it, by its role within the boundary of all. */
function may(manifest: ZoneManifest, role: string, action: string, resource: string, context = {}): boolean {
  const own = {
    Statement: (partOf(manifest, `access/role-${role}`).plan as PlanOf<'role'>).statements,
  } as PolicyDocument;
  const boundary = workerPolicy('zone', { ...zoneFacts(), region: manifest.region });
  return [own, boundary].every(
    (policy) => evaluatePolicies([policy], { action, resource, context }) === 'allowed',
  );
}

test('five directors are known to every machine, and no update changes how many slots there are', () => {
  const director = { ...pool, count: 5 };
  const manifest = zone({ director });
  const { userData } = partOf(manifest, 'machines/worker-0/instance').plan as { userData: string };
  assert.equal(userData.match(/:2379/g)?.length, 5);
  assert.throws(() => update(zone(), { director }), /expected 1 or 3, since/);
  assert.throws(() => planJoin(manifest, { role: 'director' }, nodeUserData), /its 5 slots are taken/);
});

test('a range of its own has room for 500 workers, and is no other zone’s', () => {
  const large = {
    workers: [{ ...pool, count: 500 }],
    kubernetes: { ...zoneSpec().kubernetes, podCidr: '10.64.0.0/15' },
  };
  assert.throws(() => zoneSpec(large), /at most 129 workers/);
  const { machines } = planOf({ ...large, network: { cidr: '10.20.0.0/21' } });
  assert.equal(new Set(machines.map(({ privateIp }) => privateIp)).size, 502);
  const spec = zoneSpec({ zone: 4, network: { cidr: '172.16.0.0/20' } });
  assert.throws(
    () => assertNoCidrOverlap('file', spec, [zone()]),
    /does not overlap 172.16.6.0\/23 of zone03/,
  );
  assertNoCidrOverlap('file', spec, [{ ...zone(), state: 'destroyed' }]);
});

test('hosts are in no VPC of another zone, but two zones may have theirs in one network', () => {
  const cidr = '192.168.0.0/20';
  const apart = (spec: object, other: object) =>
    assertNoCidrOverlap('file', zoneSpec({ zone: 4, ...spec }), [{ ...zone(), spec: zoneSpec(other) }]);
  assert.throws(() => apart({ hosts: { cidr } }, { network: { cidr } }), /hosts\.cidr.*of zone03/);
  assert.throws(
    () => apart({ network: { cidr } }, { hosts: { cidr } }),
    /network\.cidr.*of the hosts of zone03/,
  );
  apart({ hosts: { cidr } }, { hosts: { cidr } });
});

test('the API is open to its load balancer alone, or else to the ranges of the file', () => {
  const outside = (by: 'dns' | 'load-balancer') =>
    portLines(planOf({ api: { by, from: ['192.0.2.0/24'] } }))
      .filter((line) => /192.0.2|balancers/.test(line))
      .map((line) => line.split(' (')[0]);
  assert.deepEqual(outside('dns'), ['director: tcp 6443 from 192.0.2.0/24']);
  assert.deepEqual(outside('load-balancer'), [
    'director: tcp 6443 from director-balancers',
    'director-balancer: tcp 6443 from 192.0.2.0/24',
  ]);
  assert.throws(() => update(zone(), { border: { ...pool, loadBalancer: true } }), /border.loadBalancer/);
  assert.throws(() => update(zone(), { api: { by: 'dns', from: ['192.0.2.0/24'] } }), /api: /);
});

test('labels that the file changes are changed in place, also by an update that follows one ended half way', () => {
  const workers = (tier: string) => [{ ...pool, count: 2, labels: { tier } }, pool];
  const manifest = zone({ workers: workers('a'), labels: { old: 'yes' } });
  const said = (from: ZoneManifest, changes: Changes = { workers: workers('b') }) => {
    const { labels, moves } = update(from, changes);
    assert.deepEqual(moves, []);
    return labels.map((one) => `${one.machine} ${labelsText(one.labels)}`);
  };
  const all = ['worker-0 old- tier=b', 'worker-1 old- tier=b', 'worker-2 old-'];
  assert.deepEqual(said(manifest), all);
  const [first = assert.fail()] = update(manifest, { workers: workers('b') }).labels;
  assert.deepEqual(said(withEntry(manifest, first.admission, manifest.updatedAt)), all.slice(1));
  assert.deepEqual(said(manifest, { workers: workers('a').toReversed(), labels: { old: 'yes' } }), []);
});

test('tags are given at creation, also to who joins, and none of ours can be given', () => {
  const tags = { team: 'a', old: 'yes' };
  assert.deepEqual(labelLines(planOf({ tags })), ['in AWS: team=a old=yes']);
  assert.deepEqual(
    planJoin(zone({ tags }), { role: 'worker' }, nodeUserData)
      .steps.map((step) => step.tags)
      .filter(Boolean),
    [tags],
  );
  assert.deepEqual(update(zone({ tags }), { tags: { team: 'b' } }).tags, { team: 'b', old: null });
  for (const key of ['Name', 'zonewright:zone', 'AWS:x'])
    assert.throws(() => zoneSpec({ tags: { [key]: 'x' } }), /tags/);
});

test('the data of a worker goes by "node remove" and with its zone, and by nothing else', () => {
  const database = { ...pool, dataVolume: {} };
  const manifest = zone({ workers: [pool, database] });
  const { moves } = update(manifest, { workers: [pool, { ...database, tenancy: 'dedicated' }] });
  assert.deepEqual(
    moves.map(({ join, remove }) => [
      join?.machine.name,
      remove?.parts.some(({ kind }) => kind === 'data-volume'),
    ]),
    [['worker-1', false]],
  );
  assert.throws(() => update(manifest, { workers: [pool, pool] }), /no pool has room for worker-1/);
  const waiting = withoutEntries(manifest, ['machines/worker-1/instance'], manifest.updatedAt);
  const replace = (wish = {}) =>
    planReplace(waiting, { machine: 'worker-1', force: false, ...wish }, nodeUserData);
  assert.ok('machines/worker-1/data-volume' in replace().join.uses);
  for (const wish of [{ pool: 0 }, { joining: 'worker-2' }])
    assert.throws(() => replace(wish), /its data would be lost/);
  const next = { spec: zoneSpec({ zone: 4 }), facts: zoneFacts(), names: [], soakMs: 0 };
  assert.throws(
    () => planUpgrade({ manifest, ground: { recorded: {} }, sets: [] }, next, nodeUserData),
    /along: worker-1/,
  );
});

test('controllers delete what they have made, and neither take nor tag the volume of etcd', () => {
  const manifest = zone({ resources: [{ name: 'csi', chart: 'csi', role: 'ebs-csi' }] });
  const volume = 'arn:aws:ec2:us-east-1:123456789012:volume/vol-1';
  const tag = `Tag/kubernetes.io/cluster/${manifest.domain}`;
  const allowed = (context: object) =>
    ['CreateVolume', 'AttachVolume', 'DeleteVolume', 'CreateTags'].filter((action) =>
      may(manifest, 'worker', `ec2:${action}`, volume, context),
    );
  assert.deepEqual(allowed({ [`aws:Request${tag}`]: 'owned', 'ec2:CreateAction': 'CreateVolume' }), [
    'CreateVolume',
    'CreateTags',
  ]);
  assert.deepEqual(allowed({ [`aws:Resource${tag}`]: 'owned' }), ['AttachVolume', 'DeleteVolume']);
  assert.deepEqual(allowed({ 'aws:ResourceTag/zonewright:operation': 'creation' }), []);
  assert.equal(may(zone(), 'worker', 'ec2:DescribeVolumes', '*'), false);
});

test('a border reaches the prefixes of hosts and of no instance, and invites nobody', () => {
  const hosts = { cidr: '192.168.10.0/24' };
  const manifest = zone({ hosts });
  const [id, role] = ['i-ffff0123456789ab', partOf(manifest, 'access/role-worker').ref?.id];
  const keys = [
    `machines/${role}:${id}/log`,
    `machines/${role}:${id}c/log`,
    `zones/zone03/hosts/${id}/invitation`,
  ];
  assert.deepEqual(
    keys.map((key) => may(manifest, 'border', 's3:PutObject', `arn:aws:s3:::${zoneFacts().bucket}/${key}`)),
    [true, false, false],
  );
  const host = { id, address: '192.168.11.5', via: 'tgw-1', tokenSha256: '', expiresAt: '' };
  assert.throws(
    () => planJoin(manifest, { role: 'worker', host }, nodeUserData),
    /expected one of 192.168.10.0\/24/,
  );
  assert.throws(() => planJoin(zone(), { role: 'worker', host }, nodeUserData), /created with "hosts"/);
  assert.throws(() => zoneSpec({ hosts: { cidr: '10.64.1.0/24' } }), /does not overlap/);
  assert.throws(
    () => zoneSpec({ hosts: { ...hosts, proxy: { url: 'http://me:word@proxy' } } }),
    /without user and password/,
  );
});
