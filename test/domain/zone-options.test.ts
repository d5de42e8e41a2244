/** How the optional settings of a zone file affect plans. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertNoCidrOverlap } from '../../planning/zones/placement.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { planUpgrade } from '../../domain/plans/zone/upgrade.ts';
import { workerPolicy } from '../../domain/iam/worker-policies.ts';
import { planJoin } from '../../domain/plans/node/join.ts';
import { labelsText } from '../../domain/plans/node/label.ts';
import {
  withManifestEntry,
  withoutManifestEntries,
  type ZoneManifest,
} from '../../domain/zone/state/zone-manifest.ts';
import { planMachineReplacement } from '../../domain/plans/node/replace.ts';
import type { ZoneSpecInput } from '../../domain/zone/spec/spec.ts';
import { labelAndTagLines, ingressRuleLines } from '../../domain/plans/zone/print-plan.ts';
import { planUpdate } from '../../domain/plans/zone/update.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { evaluatePolicies, type PolicyDocument } from '../../sandbox/aws/iam/policy.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { planOf, zoneFacts, zoneSpec } from './zone-fixtures.ts';

type Changes = Partial<ZoneSpecInput>;
const pool = { instanceType: 't3.medium', count: 1 };
const zone = (changes: Changes = {}) => activeZone(changes).manifest ?? assert.fail();
const update = (manifest: ZoneManifest, changes: Changes) =>
  planUpdate(manifest, { spec: zoneSpec(changes), imageId: manifest.imageId }, nodeUserData);
const entryOf = ({ made }: ZoneManifest, wanted: string) =>
  made.find(({ step }) => step === wanted) ?? assert.fail(wanted);

/** True if both the machine's IAM role and the permissions boundary allow the action. */
function isAllowed(
  manifest: ZoneManifest,
  role: string,
  action: string,
  resource: string,
  context = {},
): boolean {
  const own = {
    Statement: (entryOf(manifest, `access/role-${role}`).plan as PlanOf<'role'>).statements,
  } as PolicyDocument;
  const boundary = workerPolicy('zone', { ...zoneFacts(), region: manifest.region });
  return [own, boundary].every(
    (policy) => evaluatePolicies([policy], { action, resource, context }) === 'allowed',
  );
}

test('every machine is configured with five directors, and an update cannot change the number of slots', () => {
  const director = { ...pool, count: 5 };
  const manifest = zone({ director });
  const { userData } = entryOf(manifest, 'machines/worker-0/instance').plan as { userData: string };
  assert.equal(userData.match(/:2379/g)?.length, 5);
  assert.throws(() => update(zone(), { director }), /expected 1 or 3, because/);
  assert.throws(
    () => planJoin(manifest, { role: 'director' }, nodeUserData),
    /all 5 of its director slots are in use/,
  );
});

test("a custom network.cidr fits 500 workers, and must not overlap another zone's", () => {
  const large = {
    workers: [{ ...pool, count: 500 }],
    kubernetes: { ...zoneSpec().kubernetes, podCidr: '10.64.0.0/15' },
  };
  assert.throws(() => zoneSpec(large), /at most 129 worker nodes/);
  const { machines } = planOf({ ...large, network: { cidr: '10.20.0.0/21' } });
  assert.equal(new Set(machines.map(({ privateIp }) => privateIp)).size, 502);
  const spec = zoneSpec({ zone: 4, network: { cidr: '172.16.0.0/20' } });
  assert.throws(
    () => assertNoCidrOverlap('file', spec, [zone()]),
    /does not overlap 172.16.6.0\/23 of zone03/,
  );
  assertNoCidrOverlap('file', spec, [{ ...zone(), state: 'destroyed' }]);
});

test("hosts.cidr must not overlap another zone's VPC, but two zones can share a hosts range", () => {
  const cidr = '192.168.0.0/20';
  const checkOverlap = (spec: object, other: object) =>
    assertNoCidrOverlap('file', zoneSpec({ zone: 4, ...spec }), [{ ...zone(), spec: zoneSpec(other) }]);
  assert.throws(() => checkOverlap({ hosts: { cidr } }, { network: { cidr } }), /hosts\.cidr.*of zone03/);
  assert.throws(
    () => checkOverlap({ network: { cidr } }, { hosts: { cidr } }),
    /network\.cidr.*of the hosts of zone03/,
  );
  checkOverlap({ hosts: { cidr } }, { hosts: { cidr } });
});

test('the API is open only to its load balancer if it has one, and otherwise to the ranges in api.from', () => {
  const outside = (by: 'dns' | 'load-balancer') =>
    ingressRuleLines(planOf({ api: { by, from: ['192.0.2.0/24'] } }))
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

test('changed labels are updated in place, including after an interrupted update', () => {
  const workers = (tier: string) => [{ ...pool, count: 2, labels: { tier } }, pool];
  const manifest = zone({ workers: workers('a'), labels: { old: 'yes' } });
  const labelChanges = (from: ZoneManifest, changes: Changes = { workers: workers('b') }) => {
    const { labels, moves } = update(from, changes);
    assert.deepEqual(moves, []);
    return labels.map((one) => `${one.machine} ${labelsText(one.labels)}`);
  };
  const all = ['worker-0 old- tier=b', 'worker-1 old- tier=b', 'worker-2 old-'];
  assert.deepEqual(labelChanges(manifest), all);
  const [first = assert.fail()] = update(manifest, { workers: workers('b') }).labels;
  assert.deepEqual(
    labelChanges(withManifestEntry(manifest, first.admission, manifest.updatedAt)),
    all.slice(1),
  );
  assert.deepEqual(
    labelChanges(manifest, { workers: workers('a').toReversed(), labels: { old: 'yes' } }),
    [],
  );
});

test('tags apply at creation and to joining machines, and reserved tags are refused', () => {
  const tags = { team: 'a', old: 'yes' };
  assert.deepEqual(labelAndTagLines(planOf({ tags })), ['AWS tags: team=a old=yes']);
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

test("an update, a replacement or an upgrade never discards a worker's data volume", () => {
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
  assert.throws(() => update(manifest, { workers: [pool, pool] }), /no node pool has room for worker-1/);
  const waiting = withoutManifestEntries(manifest, ['machines/worker-1/instance'], manifest.updatedAt);
  const replace = (options = {}) =>
    planMachineReplacement(waiting, { machine: 'worker-1', force: false, ...options }, nodeUserData);
  assert.ok('machines/worker-1/data-volume' in replace().join.uses);
  for (const options of [{ pool: 0 }, { joining: 'worker-2' }])
    assert.throws(() => replace(options), /its data would be lost/);
  const next = { spec: zoneSpec({ zone: 4 }), facts: zoneFacts(), names: [], soakMs: 0 };
  assert.throws(
    () => planUpgrade({ manifest, ground: { recorded: {} }, sets: [] }, next, nodeUserData),
    /does not move data volumes or non-EC2 hosts: worker-1/,
  );
});

test('in-cluster controllers can delete their own volumes, but cannot attach or tag the etcd volume', () => {
  const manifest = zone({ resources: [{ name: 'csi', chart: 'csi', role: 'ebs-csi' }] });
  const volume = 'arn:aws:ec2:us-east-1:123456789012:volume/vol-1';
  const tag = `Tag/kubernetes.io/cluster/${manifest.domain}`;
  const allowed = (context: object) =>
    ['CreateVolume', 'AttachVolume', 'DeleteVolume', 'CreateTags'].filter((action) =>
      isAllowed(manifest, 'worker', `ec2:${action}`, volume, context),
    );
  assert.deepEqual(allowed({ [`aws:Request${tag}`]: 'owned', 'ec2:CreateAction': 'CreateVolume' }), [
    'CreateVolume',
    'CreateTags',
  ]);
  assert.deepEqual(allowed({ [`aws:Resource${tag}`]: 'owned' }), ['AttachVolume', 'DeleteVolume']);
  assert.deepEqual(allowed({ 'aws:ResourceTag/zonewright:operation': 'creation' }), []);
  assert.equal(isAllowed(zone(), 'worker', 'ec2:DescribeVolumes', '*'), false);
});

test('a border can write to the store prefixes of hosts, but not to those of instances or to invitations', () => {
  const hosts = { cidr: '192.168.10.0/24' };
  const manifest = zone({ hosts });
  const id = 'i-ffff0123456789ab';
  const role = entryOf(manifest, 'access/role-worker').ref?.id;
  const keys = [
    `machines/${role}:${id}/log`,
    `machines/${role}:${id}c/log`,
    `zones/zone03/hosts/${id}/invitation`,
  ];
  assert.deepEqual(
    keys.map((key) =>
      isAllowed(manifest, 'border', 's3:PutObject', `arn:aws:s3:::${zoneFacts().bucket}/${key}`),
    ),
    [true, false, false],
  );
  const host = { id, address: '192.168.11.5', via: 'tgw-1', tokenSha256: '', expiresAt: '' };
  assert.throws(
    () => planJoin(manifest, { role: 'worker', host }, nodeUserData),
    /expected an address in 192.168.10.0\/24/,
  );
  assert.throws(() => planJoin(zone(), { role: 'worker', host }, nodeUserData), /created with "hosts"/);
  assert.throws(() => zoneSpec({ hosts: { cidr: '10.64.1.0/24' } }), /does not overlap/);
  assert.throws(
    () => zoneSpec({ hosts: { ...hosts, proxy: { url: 'http://me:word@proxy' } } }),
    /without user and password/,
  );
});
