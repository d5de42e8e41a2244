/**
 * A zone of 0.2.0 or later with an open roll, a backup schedule and a watch, whose control plane is upgraded as docs/control-plane/upgrading.md
 * says. Its border is never replaced, and every machine boots the old image. Each test builds on those before it.
 */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { readZoneWatchStatus } from '../../planning/zones/watch.ts';
import { loadContext } from '../../connections/contexts.ts';
import type { WorkerVersion } from '../../connections/deployments.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import type { Backup } from '../../domain/etcd/catalogue.ts';
import type { ZoneWatchStatus } from '../../domain/zone/automation/watch.ts';
import { eventually } from '../waiting.ts';
import { kubectl, type Machine, machinesOf, powerCut } from './machines.ts';
import type { OldRelease } from './old-release.ts';
import { type Operation, until } from './cli.ts';
import {
  assertWorkers,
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

const withCanary = (text: string): string => `${text}  strategy: { canary: { instances: 1 } }\n`;

export function testUpgradeInPlace(release: OldRelease): void {
  const { oldCli, newCli } = release;
  const {
    hasManifests,
    writeShop,
    servicesFile,
    withoutLoss,
    createZone,
    testRoll,
    testJoinAndRemoval,
    destroyZone,
  } = upgradeScenario(release);

  const versions = async (): Promise<WorkerVersion[]> =>
    (await newCli.json<{ versions: WorkerVersion[] }>('workers', 'versions')).versions;

  const watched = async (): Promise<ZoneWatchStatus | null> =>
    (await newCli.json<{ watched: ZoneWatchStatus | null }>('zone', 'show', ZONE)).watched;

  const shopPage = async (): Promise<string> =>
    (await fetch(`http://${border.publicIp}/shop/`, { headers: { connection: 'close' } })).text();

  let border: Machine;
  let oldVersion: string | undefined;
  let backup: string;

  before(async () => {
    await createZone();
    border = await machine('border-0');
    await oldCli.good('etcd', 'backup', ZONE, '--every', '1d');
    await oldCli.good('zone', 'watch', ZONE, '--after', '1m');
    await oldCli.good(...roll(servicesFile('v2', withCanary)), '--detach');
    assert.match(await until('the roll to ask', 180, () => questionOf(oldCli, ROLL), 2_000), /^canary-/);
    oldVersion = (await oldCli.json<{ versions: WorkerVersion[] }>('workers', 'versions')).versions[0]
      ?.version;
  });
  after(() => release.down());

  test('the workers are switched while the roll waits, and the new CLI lets it finish', async (t) => {
    const report = await withoutLoss(t, async () => {
      await release.switchWorkers();
      const states = (await versions()).map(({ version, state }) => [version === oldVersion, state]);
      assert.deepEqual(states, [
        [false, 'current'],
        [true, 'draining'],
      ]);
      const { operations } = await newCli.json<{ operations: Operation[] }>('op', 'list');
      assert.deepEqual(
        operations.map(({ id }) => id),
        [ROLL],
      );
      await newCli.good('op', 'decide', ROLL, 'continue');
      await newCli.good('op', 'show', ROLL, '--follow', '--wait', '5m');
    });
    assert.deepEqual(versionsServed(report), ['v1', 'v2']);
    const { operation } = await newCli.json<{ operation: Operation }>('op', 'show', ROLL);
    assert.equal(operation.state, 'done');
  });

  test('the zone is healthy, and its unchanged services plan no change', async () => {
    await newCli.good('zone', 'health', ZONE);
    type Planned = { plan: { unchanged: string[] } };
    const { plan } = await newCli.json<Planned>(
      'service',
      'plan',
      servicesFile('v2', withCanary),
      '--zone',
      ZONE,
    );
    assert.deepEqual(plan.unchanged, hasManifests ? ['shop', 'web'] : ['web']);
  });

  test('the new workers accept a plan that the old CLI approved, with the default soak time spelled out', async (t) => {
    const report = await withoutLoss(t, () => oldCli.good(...roll(servicesFile('v3'), '10s')));
    assert.deepEqual(versionsServed(report), ['v2', 'v3']);
  });

  testRoll('v3', 'v4');

  if (hasManifests)
    test("a changed ConfigMap rolls the old release's service from manifests, and it rolls back", async (t) => {
      writeShop('v2');
      const apply = () =>
        newCli.good('service', 'apply', servicesFile('v4'), '--zone', ZONE, '--soak', '1s', '--yes');
      assert.deepEqual(versionsServed(await withoutLoss(t, apply, 'shop')), ['v1', 'v2']);
      assert.equal(await shopPage(), 'shop v2 correct-horse\n');
      await withoutLoss(
        t,
        () => newCli.good('service', 'rollback', ZONE, 'shop', '--soak', '1s', '--yes'),
        'shop',
      );
      assert.equal(await shopPage(), 'shop v1 correct-horse\n');
    });

  test('the old schedule produces a proven backup', async () => {
    const { result } = await newCli.json<BackupDone>('schedule', 'trigger', SCHEDULE);
    const { backups } = await newCli.json<{ backups: Backup[] }>('etcd', 'backups', ZONE);
    const listed = backups.find((one) => one.backup === result.backup);
    assert.deepEqual([listed?.state, listed?.claim?.actor], ['proven', `schedule:${SCHEDULE}`]);
  });

  test('a backup is proven', async () => {
    await kubectl(border, 'create', 'configmap', 'before-backup');
    const { result } = await newCli.json<BackupDone>('etcd', 'backup', ZONE);
    assert.equal(result.verdict, 'proven');
    backup = result.backup;
  });

  test('the new workers run the plans that the old CLI has approved', async () => {
    await oldCli.good('node', 'join', ZONE, '--yes');
    await oldCli.good('node', 'replace', ZONE, 'worker-2', '--yes');
    await oldCli.good('node', 'remove', ZONE, 'worker-3', '--yes');
    await assertWorkers('worker-0', 'worker-1');
    const [old, current] = await Promise.all(
      [oldCli, newCli].map((cli) => cli.json<{ hash: string }>('zone', 'destroy', ZONE, '--plan')),
    );
    assert.match(old.hash, /^[\da-f]{64}$/);
    assert.equal(current.hash, old.hash);
  });

  test('a restore brings back the state of that backup on a new director', async (t) => {
    await kubectl(border, 'create', 'configmap', 'after-backup');
    await withoutLoss(t, () => oldCli.good('etcd', 'restore', ZONE, backup, '--yes'));
    assert.match(await configMaps(), /before-backup/);
    assert.doesNotMatch(await configMaps(), /after-backup/);
    const directors = [...(await machinesOf(ZONE)).keys()].filter((name) => name.startsWith('director'));
    assert.deepEqual(directors, ['director-1']);
  });

  testJoinAndRemoval();

  test('the old version drains, and without its workers the old watch replaces a machine', async () => {
    const isDrained = async (): Promise<boolean> =>
      (await versions()).some(({ version, state }) => version === oldVersion && state === 'drained');
    // Temporal looks for open workflows of a version every three minutes.
    await until('the old version to drain', 420, isDrained, 5_000);
    await release.stopOldWorkflows();
    assert.deepEqual((await watched())?.done, []);
    await powerCut(await machine('worker-1'));
    await until(
      'the watch to replace worker-1',
      420,
      async () => (await watched())?.done.length === 1,
      5_000,
    );
    assert.deepEqual((await watched())?.failed, {});
    await assertWorkers('worker-0', 'worker-2');
  });

  if (hasManifests)
    test('the service from manifests answers after the restore, with both of its first nodes gone', () =>
      eventually(async () => assert.equal(await shopPage(), 'shop v1 correct-horse\n'), 120));

  test('the zone still has its first border, and is destroyed', async (t) => {
    assert.equal((await machine('border-0')).id, border.id);
    await destroyZone();
    const client = await connectTemporal(loadContext('sandbox'));
    t.after(() => client.connection.close());
    await until('the watch to end', 60, async () => (await readZoneWatchStatus(client, ZONE)) === null);
  });
}
