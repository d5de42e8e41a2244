/**
 * A zone of 0.1.0 with an open roll and a backup schedule, whose control plane is upgraded as docs/control-plane/upgrading.md says and which
 * is then migrated. 0.1.0 had no watches. Each test builds on those before it.
 */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import type { UnversionedOperation } from '../../planning/compat/unversioned-workflows.ts';
import { loadContext } from '../../connections/contexts.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import type { MigrateZoneResult } from '../../domain/operations/zone.ts';
import { kubectl, machinesOf, powerCut } from './machines.ts';
import { openRelease } from './old-release.ts';
import { until } from './cli.ts';
import {
  type BackupDone,
  configMaps,
  machine,
  questionOf,
  roll,
  ROLL,
  SCHEDULE,
  upgradeScenario,
  versionsServed,
  ZONE,
} from './upgrade-scenario.ts';

const release = await openRelease('0.1.0');
const { oldCli, newCli } = release;
const { servicesFile, withoutLoss, createZone, testRoll, testJoinAndRemoval, destroyZone } =
  upgradeScenario(release);

/** The built-in recipe, with the marker of a machine without internet access, which the source image of 0.1.0's sandbox lacks. */
function recipe(name: string): string {
  const folder = join(release.home, `recipe-${name}`);
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'marker'), 'debian\n');
  const files = [{ to: '/etc/zonewright/profile.d/container-runtime', path: 'marker' }];
  writeFileSync(join(folder, 'recipe.yaml'), JSON.stringify({ name, extends: 'builtin:zone', files }));
  return folder;
}

const migrate = async (...flags: string[]): Promise<MigrateZoneResult> =>
  (await newCli.json<{ result: MigrateZoneResult }>('migrate', ZONE, '--yes', '--wait', '8m', ...flags))
    .result;

suite('a zone of 0.1.0 under the current control plane', () => {
  let oldBackup: string;
  let backup: string;

  before(async () => {
    await createZone();
    await kubectl(await machine('border-0'), 'create', 'configmap', 'from-old-release');
    oldBackup = (await oldCli.json<BackupDone>('etcd', 'backup', ZONE)).result.backup;
    await oldCli.good('etcd', 'backup', ZONE, '--every', '1d', '--keep-weekly', '52');
    const broken = servicesFile('v2', (text) => text.replace('/busybox:1', '/missing:1'));
    await oldCli.good(...roll(broken), '--give-up', '10s', '--on-failure', 'ask', '--detach');
    await until('the roll to ask', 180, () => questionOf(oldCli, ROLL), 2_000);
    await release.addZoneProxy();
    await release.switchWorkers();
  });
  after(() => release.down());

  test('before the migration, a restore is refused with the command that fixes it', async () => {
    const { code, stderr } = await newCli.run('etcd', 'restore', ZONE, oldBackup, '--yes');
    assert.equal(code, 3);
    assert.match(stderr, /zonewright migrate zone03/);
    await machine('director-0');
  });

  test('the plan names the old lock manager, the missing CAs, the schedule, the border and the open roll', async () => {
    const { stdout } = await newCli.good('migrate', ZONE, '--image', recipe('first'), '--plan');
    for (const line of [/ZoneKeeper/, /pki\/ssh-hosts, pki\/ssh-people, pki\/services/, /replace border-0/])
      assert.match(stdout, line);
    type Planned = { schedules: string[]; oldOperations: UnversionedOperation[] };
    const plan = await newCli.json<Planned>('migrate', ZONE, '--image', recipe('first'), '--plan');
    assert.deepEqual([plan.schedules, plan.oldOperations.map(({ id }) => id)], [[SCHEDULE], [ROLL]]);
    const client = await connectTemporal(loadContext('sandbox'));
    await client.workflow.getHandle(ROLL).terminate();
    await client.connection.close();
  });

  test('the schedule backs up through the old border, also before the migration', async () => {
    const { result } = await newCli.json<BackupDone>('schedule', 'trigger', SCHEDULE);
    assert.match(result.verdict, /proven$/);
  });

  test('the migration replaces only the border, and leaves nothing for a second one', async (t) => {
    const ids = async () => [...(await machinesOf(ZONE))].map(([name, { id }]) => `${name} ${id}`);
    const former = await ids();
    assert.deepEqual(await migrate('--image', recipe('first')), {
      zone: ZONE,
      authorities: ['pki/ssh-hosts', 'pki/ssh-people', 'pki/services'],
      schedules: [SCHEDULE],
      borders: ['border-0'],
    });
    const replaced = (await ids()).filter((one) => !former.includes(one));
    assert.deepEqual(replaced, [`border-0 ${(await machine('border-0')).id}`]);
    assert.match((await newCli.good('migrate', ZONE)).stdout, /needs no migration/);
    const report = await withoutLoss(t, () => newCli.good('etcd', 'backup', ZONE));
    assert.deepEqual(versionsServed(report), ['v1']);
  });

  test("the schedule's retention has become the zone's", async () => {
    type Listed = { retention: { rules: { weekly: number } } };
    assert.equal((await newCli.json<Listed>('etcd', 'backups', ZONE)).retention.rules.weekly, 52);
    const { input } = await newCli.json<{ input: object }>('schedule', 'show', SCHEDULE);
    assert.ok(!('retention' in input));
  });

  testRoll('v1', 'v3');

  test('a backup of 0.1.0 is still proven', async () => {
    const { result } = await newCli.json<BackupDone>('etcd', 'prove', ZONE, oldBackup);
    assert.match(result.verdict, /proven$/);
  });

  testJoinAndRemoval();

  test('the schedule produces a proven backup', async () => {
    const { result } = await newCli.json<BackupDone>('schedule', 'trigger', SCHEDULE);
    assert.equal(result.verdict, 'proven');
    backup = result.backup;
    await kubectl(await machine('border-0'), 'create', 'configmap', 'after-backup');
  });

  test('the border gets another image while the director is dead', async () => {
    const { id } = await machine('border-0');
    await powerCut(await machine('director-0'));
    assert.deepEqual((await migrate('--image', recipe('second'))).borders, ['border-0']);
    assert.notEqual((await machine('border-0')).id, id);
  });

  test('a restore through that border brings the zone back', async (t) => {
    const { operation } = await newCli.json<{ operation: string }>(
      'etcd',
      'restore',
      ZONE,
      backup,
      '--yes',
      '--detach',
    );
    assert.equal(
      await until('the restore to ask', 300, () => questionOf(newCli, operation), 5_000),
      'no-safety-backup',
    );
    await newCli.good('op', 'decide', operation, 'restore');
    await newCli.good('op', 'show', operation, '--follow', '--wait', '10m');
    assert.match(await configMaps(), /from-old-release/);
    assert.doesNotMatch(await configMaps(), /after-backup/);
    const report = await withoutLoss(t, async () => {
      assert.deepEqual((await migrate()).borders, []);
      assert.match((await newCli.good('migrate', ZONE)).stdout, /needs no migration/);
    });
    assert.deepEqual(versionsServed(report), ['v3']);
  });

  test('the zone is destroyed', destroyZone);
});
