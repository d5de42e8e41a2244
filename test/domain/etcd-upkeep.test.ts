/** etcd's quota from the zone file to the director, and the rules for defragmenting and warning. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { etcdQuotaVariables } from '../../agents/configs/etcd-quota.ts';
import { previewEtcdMaintenance } from '../../planning/requests/maintain-etcd.ts';
import {
  etcdWarnings,
  GIBIBYTE,
  isDueForDefragmentation,
  membersToDefragment,
  whyQuotaIsTooSmall,
  type EtcdUsage,
} from '../../domain/etcd/upkeep.ts';
import { machineConfigSchema } from '../../domain/machine-config.ts';
import type { MachineRole } from '../../domain/pki/facts.ts';
import { initialZoneLayout, planMachineInSlot } from '../../domain/zone/layout/layout.ts';
import { machineConfig } from '../../domain/zone/layout/machine-config.ts';
import { planUpdate, summarizeUpdatePlan } from '../../domain/plans/zone/update.ts';
import type { ZoneSpecInput } from '../../domain/zone/spec/spec.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { unitText } from '../agents/unit-files.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { etcdUsage, threeMembers, withAlarm, withMemberDown } from './etcd-usage-fixture.ts';
import { zoneFacts, zoneSpec } from './zone-fixtures.ts';

const withQuota = (etcdQuotaGib?: number, director = {}, borderGib?: number): Partial<ZoneSpecInput> => ({
  director: { instanceType: 't3.medium', ...director, ...(etcdQuotaGib !== undefined && { etcdQuotaGib }) },
  border: { instanceType: 't3.small', ...(borderGib && { rootVolume: { sizeGib: borderGib } }) },
});

test('a quota is refused if a disk cannot hold it, or if etcd advises against it', () => {
  for (const fits of [withQuota(4), withQuota(8, {}, 23), withQuota(6, { etcdVolume: {} }, 19)])
    zoneSpec(fits);
  assert.throws(
    () => zoneSpec(withQuota(5)),
    /etcdQuotaGib.*"border.rootVolume.sizeGib" of at least 17 instead of 16/s,
  );
  assert.throws(
    () => zoneSpec(withQuota(7, { etcdVolume: {} }, 30)),
    /"director.etcdVolume.sizeGib" of at least 22/,
  );
  assert.throws(
    () => zoneSpec(withQuota(4, { rootVolume: { sizeGib: 18 } })),
    /"director.rootVolume.sizeGib" of at least 19/,
  );
  for (const quota of [0, 1.5, 9])
    assert.throws(() => zoneSpec(withQuota(quota, {}, 100)), /etcdQuotaGib.*1 to 8/s);
});

test('small disks stay valid in a zone file without a quota', () => {
  assert.equal(
    zoneSpec(withQuota(undefined, { rootVolume: { sizeGib: 8 } }, 8)).director.etcdQuotaGib,
    undefined,
  );
});

test('an update replaces the directors, and only them, if the quota changes', () => {
  const moves = (from: number | undefined, to: number | undefined) => {
    const manifest = activeZone(withQuota(from)).manifest ?? assert.fail();
    const plan = planUpdate(
      manifest,
      { spec: zoneSpec(withQuota(to)), imageId: manifest.imageId },
      nodeUserData,
    );
    return summarizeUpdatePlan(plan).moves;
  };
  const replaced = [{ join: 'director-1' }, { remove: 'director-0' }];
  assert.deepEqual(moves(undefined, 4), replaced);
  assert.deepEqual(moves(4, undefined), replaced);
  assert.deepEqual(moves(4, 4), []);
  assert.deepEqual(moves(undefined, 2), []);
});

function configOf(role: MachineRole, quota?: number) {
  const spec = zoneSpec(withQuota(quota));
  return machineConfigSchema.parse(
    machineConfig(initialZoneLayout(spec, zoneFacts()), planMachineInSlot(spec, role, 0)),
  );
}

test('machine.json has the quota only on a director of a zone that sets it', () => {
  assert.equal(configOf('director', 4).cluster.etcd.quotaGib, 4);
  for (const config of [configOf('director'), configOf('worker', 4), configOf('border', 4)])
    assert.doesNotMatch(nodeUserData(config), /quota/i);
});

const SYSTEMD = '/etc/systemd/system';
function variables(role: MachineRole, quota?: number, dropIn?: string) {
  const files: Record<string, string | undefined> = {
    [`${SYSTEMD}/etcd.service`]: unitText('etcd.service'),
    [`${SYSTEMD}/etcd-discovery.service`]: unitText('etcd-discovery.service'),
    [`${SYSTEMD}/etcd.service.d/own.conf`]: dropIn,
  };
  return etcdQuotaVariables(configOf(role, quota), { read: (path) => files[path], list: () => ['own.conf'] });
}

test('both etcd units get the quota through their environment', () => {
  assert.deepEqual(variables('director'), { ETCD_QUOTA_BACKEND_BYTES: '2147483648' });
  assert.deepEqual(variables('director', 4, '# --quota-backend-bytes=1'), {
    ETCD_QUOTA_BACKEND_BYTES: '4294967296',
  });
  assert.deepEqual(variables('worker', 4), {});
  for (const unit of ['etcd.service', 'etcd-discovery.service'])
    assert.match(unitText(unit), /^EnvironmentFile=\/etc\/zonewright\/cluster.env$/m);
});

test('an image that sets its own quota keeps it, and conflicts with one in the zone file', () => {
  for (const own of [
    'ExecStart=etcd \\\n  --quota-backend-bytes=5',
    'Environment=ETCD_QUOTA_BACKEND_BYTES=5',
  ]) {
    assert.deepEqual(variables('director', undefined, `[Service]\n${own}`), {});
    assert.throws(() => variables('director', 4, own), /sets its own quota in ".*own.conf"/);
  }
});

test('a quota cannot be lowered to about the size of the database file', () => {
  assert.equal(whyQuotaIsTooSmall(threeMembers(800, 700), GIBIBYTE), undefined);
  assert.equal(
    whyQuotaIsTooSmall(threeMembers(900, 100), GIBIBYTE),
    'the kubernetes etcd already takes 900 MiB',
  );
});

test('defragmenting needs both a share and an amount of free space, and the leader is last', () => {
  const usage = etcdUsage([
    [500, 100],
    [90, 1],
    [1000, 700],
    [300, 150],
  ]);
  const names = (force: boolean) =>
    membersToDefragment(usage, force)
      .map(({ name }) => name.at(-1))
      .join('');
  assert.equal(names(false), '30');
  assert.equal(names(true), '1230');
});

test('automatic defragmentation needs a healthy cluster, and spares an only member until it nears its quota', () => {
  const fragmented = threeMembers(500, 100);
  assert.equal(isDueForDefragmentation(fragmented), true);
  assert.equal(isDueForDefragmentation(threeMembers(500, 400)), false);
  assert.equal(isDueForDefragmentation(withMemberDown(fragmented, 'director-2')), false);
  assert.equal(isDueForDefragmentation(withAlarm(fragmented, 'CORRUPT')), false);
  assert.equal(isDueForDefragmentation(etcdUsage([[500, 100]])), false);
  assert.equal(isDueForDefragmentation(etcdUsage([[1700, 100]])), true);
});

test('each warning names the remedy that fits', () => {
  const warning = (usage: EtcdUsage) => etcdWarnings('zone03', usage).join();
  assert.equal(warning(threeMembers(1600, 1600)), '');
  assert.match(
    warning(threeMembers(1700, 100)),
    /1.7 GiB of its quota of 2.0 GiB on director-0: run "zonewright etcd defrag zone03"$/,
  );
  assert.match(warning(threeMembers(1700, 1300)), /defrag zone03 --force"$/);
  assert.match(warning(threeMembers(1700, 1690)), /raise "director.etcdQuotaGib"$/);
  assert.match(warning(withAlarm(threeMembers(2048, 9), 'NOSPACE')), /"zonewright etcd disarm zone03"$/);
  assert.match(warning(withAlarm(threeMembers(9, 9), 'CORRUPT')), /stop the instance of director-1/);
  assert.match(warning(withAlarm(etcdUsage([[9, 9]]), 'CORRUPT', 'director-0')), /restore a backup/);
});

test('the plan lists the members in order, names the pause, and refuses what the operation would refuse', () => {
  const preview = (task: 'defrag' | 'disarm', usage: EtcdUsage, options = {}) =>
    previewEtcdMaintenance('zone03', { task, force: false, corrupt: false, ...options }, [usage]);
  const fragmented = threeMembers(500, 100);
  assert.match(
    preview('defrag', fragmented).text,
    /director-1 +500 MiB +100 MiB +2.0 GiB +defragment\n.*director-2.*\n.*director-0 \(leader\)/,
  );
  assert.match(preview('defrag', etcdUsage([[500, 100]])).text, /one member, so it serves no requests/);
  assert.equal(preview('defrag', threeMembers(9, 9)).hasWork, false);
  assert.equal(preview('disarm', fragmented).hasWork, false);
  const degraded = withAlarm(withMemberDown(fragmented, 'director-2'), 'NOSPACE');
  assert.throws(() => preview('defrag', degraded, { force: true }), /director-2 is not responding/);
  assert.throws(() => preview('disarm', degraded), /director-2 is not responding/);
  assert.match(preview('disarm', degraded, { force: true }).text, /director-2 +skip/);
  assert.throws(() => preview('disarm', withAlarm(fragmented, 'CORRUPT')), /--corrupt/);
  assert.equal(preview('disarm', withAlarm(fragmented, 'CORRUPT'), { corrupt: true }).hasWork, true);
});
