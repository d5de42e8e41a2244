/** The plans of a zone whose first director is a host outside EC2. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { MachineConfigInput } from '../../domain/machine-config.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { planUpgrade } from '../../domain/plans/zone/upgrade.ts';
import { planZone } from '../../domain/plans/zone/create.ts';
import { planJoin } from '../../domain/plans/node/join.ts';
import { ingressRuleLines } from '../../domain/plans/zone/print-plan.ts';
import { planMachineReplacement } from '../../domain/plans/node/replace.ts';
import { planUpdate } from '../../domain/plans/zone/update.ts';
import type { ZoneSpecInput } from '../../domain/zone/spec/spec.ts';
import { observeControlPlane } from '../../connections/ec2-readers.ts';
import { lostOnlyDirector } from '../../domain/zone/state/control-plane.ts';
import { withManifestEntry } from '../../domain/zone/state/zone-manifest.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { evaluatePolicies, type PolicyDocument } from '../../sandbox/aws/iam/policy.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { GENESIS as genesis, HOSTS as hosts } from './genesis-fixtures.ts';
import { planOf, zoneFacts, zoneSpec } from './zone-fixtures.ts';

const { manifest = assert.fail() } = activeZone({ hosts }, { genesis });
const director = { instanceType: 't3.medium' };
const entryOf = (wanted: string) => manifest.made.find(({ step }) => step === wanted) ?? assert.fail(wanted);
const update = (changes: Partial<ZoneSpecInput>, imageId = manifest.imageId) =>
  planUpdate(manifest, { spec: zoneSpec({ hosts, ...changes }), imageId }, nodeUserData);

test('every machine knows the genesis host, which is the only member of both etcd clusters', () => {
  const configs: MachineConfigInput[] = [];
  planZone(zoneSpec({ hosts }), zoneFacts({ genesis }), (config) => String(configs.push(config)));
  assert.equal(configs.length, 3);
  for (const { cluster } of configs) {
    assert.deepEqual(cluster.directors, ['172.16.6.202', '172.16.7.10', '172.16.7.74', genesis.address]);
    assert.equal(cluster.etcd.initialCluster, 'director-3=https://192.168.10.5:2380');
    assert.equal(cluster.discovery.initialCluster, 'director-3=https://192.168.10.5:2390');
  }
});

test("etcd's peer port is open to the genesis host, but not to other hosts", () => {
  assert.deepEqual(
    ingressRuleLines(planOf({ hosts }, { genesis })).filter((line) => line.includes('tcp 2380 from 192')),
    ['director: tcp 2380 from 192.168.10.5/32 (etcd peers)'],
  );
});

test("a border can write to the genesis host's store prefix, and to that of no other director", () => {
  const policy = {
    Statement: (entryOf('access/role-border').plan as PlanOf<'role'>).statements,
  } as PolicyDocument;
  const mayWrite = (id: string) => {
    const resource = `arn:aws:s3:::${zoneFacts().bucket}/machines/${entryOf('access/role-director').ref?.id}:${id}/log`;
    return evaluatePolicies([policy], { action: 's3:PutObject', resource, context: {} }) === 'allowed';
  };
  assert.deepEqual([genesis.id, 'i-ffff000000000000'].map(mayWrite), [true, false]);
});

test('a zone file that does not fit a genesis host is refused', () => {
  const cases: [Partial<ZoneSpecInput>, RegExp][] = [
    [{}, /hosts\.cidr.*a range that contains 192\.168\.10\.5/],
    [{ hosts: { cidr: '192.168.11.0/24' } }, /hosts\.cidr.*a range that contains 192\.168\.10\.5/],
    [{ hosts, director: { ...director, count: 3 } }, /director\.count.*add EC2 directors afterwards/],
    [{ hosts, api: { by: 'load-balancer', from: ['192.0.2.0/24'] } }, /api\.by.*"dns"/],
  ];
  for (const [spec, message] of cases) assert.throws(() => planOf(spec, { genesis }), message);
});

test('an update keeps the genesis host, and can add EC2 directors to it', () => {
  for (const changes of [{}, { director: { instanceType: 't3.large' } }]) {
    const { moves, rules } = update(changes);
    assert.deepEqual([moves, rules], [[], []]);
  }
  const { moves } = update({ director: { ...director, count: 3 } });
  assert.deepEqual(
    moves.map(({ join, remove }) => [join?.machine.name, remove]),
    [
      ['director-0', undefined],
      ['director-1', undefined],
    ],
  );
  const member = moves[0]?.join?.steps.find(({ kind }) => kind === 'etcd-member')
    ?.plan as PlanOf<'etcd-member'>;
  assert.deepEqual(member.others, { 'director-3': 'https://192.168.10.5:2380' });
});

test('operations that would reinstall the genesis host are refused, and say how to replace it', () => {
  const wayForward = /"zonewright node replace zone03 director-3"/;
  assert.throws(() => update({}, 'ami-0fedcba9876543210'), wayForward);
  assert.throws(() => update({ director: { ...director, etcdQuotaGib: 3 } }), wayForward);
  const next = { spec: zoneSpec({ zone: 4 }), facts: zoneFacts(), names: [], soakMs: 0 };
  assert.throws(
    () => planUpgrade({ manifest, ground: { recorded: {} }, sets: [] }, next, nodeUserData),
    wayForward,
  );
});

test("a replacement removes the etcd members at the host's own address", () => {
  const request = { machine: 'director-3', instanceId: genesis.id, force: false };
  const { remove } = planMachineReplacement(manifest, request, nodeUserData);
  assert.deepEqual(
    remove.members?.map(({ peerUrl }) => peerUrl),
    ['https://192.168.10.5:2380', 'https://192.168.10.5:2390'],
  );
});

test('the zone watch does not take the genesis host, which EC2 does not know, for a lost director', async () => {
  const nothing = async () => new Map<string, string>();
  const state = await observeControlPlane(manifest, { instances: nothing, volumes: nothing });
  assert.equal(lostOnlyDirector(state), undefined);
});

test("a worker host cannot take the genesis host's address", () => {
  const entry = {
    ...entryOf('machines/director-3/instance'),
    ref: { id: genesis.id, privateIp: genesis.address },
  };
  const host = { ...genesis, id: 'i-ffff000000000000', via: 'tgw-1' };
  assert.throws(
    () =>
      planJoin(
        withManifestEntry(manifest, entry, manifest.updatedAt),
        { role: 'worker', host },
        nodeUserData,
      ),
    /this address belongs to director-3/,
  );
});
