/**
 * A zone of 0.2.0 with an open roll, a backup schedule and a watch, whose control plane is upgraded as docs/upgrading.md
 * says. Its border is never replaced, and every machine boots the image of 0.2.0. Each test builds on those before it.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, suite, test, type TestContext } from 'node:test';
import { readZoneWatchStatus } from '../../clients/zones/watch.ts';
import { loadContext } from '../../connections/contexts.ts';
import type { WorkerVersion } from '../../connections/deployments.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import type { Backup } from '../../domain/etcd/catalogue.ts';
import type { ZoneWatchStatus } from '../../domain/zone/operations/watch.ts';
import { type LoadTestReport, startHttpLoadGenerator } from '../../sandbox/load/load.ts';
import { assertRequests } from '../request-loss.ts';
import { isReady, kubectl, type Machine, machinesOf, nodes, powerCut } from './machines.ts';
import { openRelease } from './old-release.ts';
import { inventory, type Operation, until } from './cli.ts';

const ZONE = 'zone03';
const ROLL = `roll-${ZONE}-web`;
const SCHEDULE = `backup-${ZONE}`;
const CANARY = '  strategy: { canary: { instances: 1 } }\n';
const REQUESTS_PER_SECOND = 50;
const OUTLIVES_ZONE = /^(delegation-set|image|kms-key|s3-prefix|snapshot) /;

interface BackupDone {
  readonly result: { readonly backup: string; readonly verdict: string };
}

const release = await openRelease('0.2.0');
const { oldCli, newCli } = release;
// The helpers that enter machines find the sandbox by this variable.
process.env['ZONEWRIGHT_SANDBOX_HOME'] = release.home;

/** The example services of 0.2.0, answering with another version. @param extra further lines of `web` */
function servicesFile(version: string, extra = ''): string {
  const path = join(release.home, `services-${version}.yml`);
  const example = readFileSync(release.example('services.yml'), 'utf8');
  writeFileSync(path, example.replace('web v1', `web ${version}`) + extra);
  return path;
}

const roll = (file: string): string[] => ['service', 'roll', ZONE, 'web', '--file', file, '--yes'];

async function machine(name: string): Promise<Machine> {
  const found = (await machinesOf(ZONE)).get(name);
  assert.ok(found, `${name} is not running`);
  return found;
}

async function question(): Promise<string | undefined> {
  type Explained = { explanation: { question?: { id: string } } };
  return (await oldCli.json<Explained>('op', 'explain', ROLL)).explanation.question?.id;
}

const versions = async (): Promise<WorkerVersion[]> =>
  (await newCli.json<{ versions: WorkerVersion[] }>('workers', 'versions')).versions;

const watched = async (): Promise<ZoneWatchStatus | null> =>
  (await newCli.json<{ watched: ZoneWatchStatus | null }>('zone', 'show', ZONE)).watched;

const versionsServed = ({ answers }: LoadTestReport): string[] =>
  [...new Set(Object.keys(answers).map((answer) => answer.split(' ')[1] ?? ''))].toSorted();

suite('a zone of 0.2.0 under the current control plane', () => {
  let atStart: string[];
  let border: Machine;
  let oldVersion: string | undefined;
  let backup: string;

  /** Runs `body` while the service is under load, and fails if a request does. */
  async function withoutLoss(t: TestContext, body: () => Promise<unknown>): Promise<LoadTestReport> {
    const load = startHttpLoadGenerator({
      url: `http://${border.publicIp}/`,
      host: `web.${ZONE}.${release.state.environmentDomain}`,
      rate: REQUESTS_PER_SECOND,
      keepAlive: true,
    });
    t.after(() => load.stop());
    await body();
    const report = await load.stop();
    t.diagnostic(`${report.sent} requests, ${report.failed} failed`);
    assertRequests(report, { minSent: 2 * REQUESTS_PER_SECOND });
    return report;
  }

  const configMaps = (): Promise<string> => kubectl(border, 'get', 'configmap', '-o', 'name');

  async function assertWorkers(...names: string[]): Promise<void> {
    const machines = await machinesOf(ZONE);
    const expected = names.map((name) => `${machines.get(name)?.id}.worker.zone.local`);
    const ready = (await nodes(border)).filter(isReady).map(({ metadata }) => metadata.name);
    assert.deepEqual(ready.toSorted(), expected.toSorted());
  }

  before(async () => {
    await release.up();
    atStart = await inventory();
    await oldCli.good('zone', 'create', release.example('zone.yaml'), '--yes');
    border = await machine('border-0');
    await oldCli.good('service', 'apply', servicesFile('v1'), '--zone', ZONE, '--soak', '1s', '--yes');
    await oldCli.good('etcd', 'backup', ZONE, '--every', '1d');
    await oldCli.good('zone', 'watch', ZONE, '--after', '1m');
    await oldCli.good(...roll(servicesFile('v2', CANARY)), '--soak', '1s', '--detach');
    assert.match(await until('the roll to ask', 180, question, 2_000), /^canary-/);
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
      servicesFile('v2', CANARY),
      '--zone',
      ZONE,
    );
    assert.deepEqual(plan.unchanged, ['web']);
  });

  test('the new workers accept a plan that the old CLI approved, with the default soak time spelled out', async (t) => {
    const report = await withoutLoss(t, () => oldCli.good(...roll(servicesFile('v3')), '--soak', '10s'));
    assert.deepEqual(versionsServed(report), ['v2', 'v3']);
  });

  test('a roll loses no request', async (t) => {
    const report = await withoutLoss(t, () => newCli.good(...roll(servicesFile('v4')), '--soak', '1s'));
    assert.deepEqual(versionsServed(report), ['v3', 'v4']);
  });

  test('the schedule of 0.2.0 produces a proven backup', async () => {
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

  test('both CLIs compute the same plans, so the old CLI keeps working', async () => {
    for (const command of [
      ['node', 'join', ZONE],
      ['node', 'remove', ZONE, 'worker-0'],
      ['node', 'replace', ZONE, 'worker-0'],
      ['etcd', 'restore', ZONE, backup],
      ['zone', 'destroy', ZONE],
    ]) {
      const [old, current] = await Promise.all(
        [oldCli, newCli].map((cli) => cli.json<{ hash: string }>(...command, '--plan')),
      );
      assert.match(old?.hash ?? '', /^[\da-f]{64}$/, command.join(' '));
      assert.equal(current?.hash, old?.hash, command.join(' '));
    }
  });

  test('a restore brings back the state of that backup on a new director', async (t) => {
    await kubectl(border, 'create', 'configmap', 'after-backup');
    await withoutLoss(t, () => newCli.good('etcd', 'restore', ZONE, backup, '--yes'));
    assert.match(await configMaps(), /before-backup/);
    assert.doesNotMatch(await configMaps(), /after-backup/);
    const directors = [...(await machinesOf(ZONE)).keys()].filter((name) => name.startsWith('director'));
    assert.deepEqual(directors, ['director-1']);
  });

  test('a worker joins', async () => {
    await newCli.good('node', 'join', ZONE, '--yes');
    await assertWorkers('worker-0', 'worker-1', 'worker-2');
  });

  test('a worker is removed without a lost request', async (t) => {
    await withoutLoss(t, () => newCli.good('node', 'remove', ZONE, 'worker-0', '--yes'));
    await assertWorkers('worker-1', 'worker-2');
  });

  test('the old version drains, and without its workers the watch of 0.2.0 replaces a machine', async () => {
    const isDrained = async (): Promise<boolean> =>
      (await versions()).some(({ version, state }) => version === oldVersion && state === 'drained');
    // Temporal looks for open workflows of a version every three minutes.
    await until('the version of 0.2.0 to drain', 420, isDrained, 5_000);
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

  test('the zone still has its first border, and is destroyed', async (t) => {
    assert.equal((await machine('border-0')).id, border.id);
    await newCli.good('zone', 'destroy', ZONE, '--yes');
    const left = (await inventory()).filter((item) => !atStart.includes(item) && !OUTLIVES_ZONE.test(item));
    assert.deepEqual(left, []);
    const client = await connectTemporal(loadContext('sandbox'));
    t.after(() => client.connection.close());
    await until('the watch to end', 60, async () => (await readZoneWatchStatus(client, ZONE)) === null);
  });
});
