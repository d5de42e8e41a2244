/** Tests `zonewright metrics serve` with real operations, a real zone store and Prometheus. */
import { PutObjectCommand } from '@aws-sdk/client-s3';
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { after, before, suite, test, type TestContext } from 'node:test';
import { findFreeLocalPort } from '../../../connections/free-port.ts';
import { MetricsExporter } from '../../../clients/metrics/exporter.ts';
import { loadContext } from '../../../connections/contexts.ts';
import { backupFolder, backupKeys, type ProofRecord } from '../../../domain/etcd/backup.ts';
import { TASK_QUEUES, zoneQueue } from '../../../domain/queues.ts';
import { manifestKey } from '../../../domain/zone/state/zone-manifest.ts';
import { obtainToolByName } from '../../../toolchain/index.ts';
import { startCloud, type Cloud } from '../../activities/emulator.ts';
import { backup, CREATED, SNAPSHOT_CONTENT } from '../../domain/backup-fixture.ts';
import { activeZone } from '../../domain/zone-fixtures.ts';
import { waitForQuestion } from '../../workflows/toy-runtime.ts';
import { startPrometheus } from '../../workers/prometheus.ts';
import { Scrape } from '../../workers/scrape.ts';
import { skipWithout } from '../../optional-tools.ts';
import { zonewright } from './cli.ts';
import { ToyOperations } from './toy-operations.ts';
import { untilValue } from '../../waiting.ts';

const root = join(import.meta.dirname, '../../..');
const MAIN = join(root, 'clients/cli/main.ts');
const BUCKET = 'metrics-store';
interface Alert {
  readonly state: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
}

const seconds = (at: string): number => Date.parse(at) / 1_000;

suite('the metrics exporter', () => {
  let toys: ToyOperations;
  let cloud: Cloud;
  before(async () => {
    [toys, cloud] = await Promise.all([ToyOperations.open(), startCloud()]);
    await cloud.bucket(BUCKET);
    toys.writeContext(toys.address, 'toy', { aws: cloud.aws, store: { bucket: BUCKET } });
    await put(manifestKey('zone03'), activeZone({}, CREATED));
  });
  after(() => Promise.all([toys.close(), cloud.stop()]));

  const put = (Key: string, content: object) =>
    cloud.clients.s3.send(new PutObjectCommand({ Bucket: BUCKET, Key, Body: JSON.stringify(content) }));

  /** Stores a backup of zone03. With `proofSeconds`, also stores a proof that took that long. */
  async function putBackup(name: string, at: string, proofSeconds?: number, zoneCreatedAt = CREATED) {
    const keys = backupKeys(backupFolder('zone03', name));
    const { claim, snapshot } = backup({}, { backup: name, startedAt: at, zoneCreatedAt });
    assert.ok(claim && snapshot);
    const record = { ...snapshot, backup: name, key: keys.snapshot('1-1'), startedAt: at, versionId: 'null' };
    await put(record.key, SNAPSHOT_CONTENT);
    const { key, versionId, sha256, bytes } = record;
    await Promise.all([put(keys.claim, claim), put(keys.record, record)]);
    if (proofSeconds === undefined) return;
    const proof: ProofRecord = {
      format: 1,
      backup: name,
      operation: name,
      verdict: 'proven',
      checks: [],
      etcd: '3.7.3',
      object: { key, versionId, sha256, bytes },
      startedAt: at,
      endedAt: new Date(Date.parse(at) + proofSeconds * 1_000).toISOString(),
    };
    await put(keys.proof('first'), proof);
  }

  /** Starts the exporter through the CLI, and returns its address. */
  async function serve(t: TestContext): Promise<string> {
    const address = `127.0.0.1:${await findFreeLocalPort()}`;
    const exporter = spawn(process.execPath, [MAIN, 'metrics', 'serve', '--listen', address], {
      env: { ...process.env, ...toys.env },
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    t.after(async () => {
      const ended = once(exporter, 'exit');
      exporter.kill();
      assert.deepEqual(await ended, [0, null]);
    });
    const [output] = (await once(exporter.stderr, 'data')) as [Buffer];
    assert.equal(output.toString(), `metrics of "toy" at http://${address}/metrics\n`);
    return address;
  }

  test('reports open and finished operations, questions, task queues and backups', async (t) => {
    await putBackup('older', '2026-02-01T12:00:00.000Z', 7);
    await putBackup('newer', '2026-02-01T13:00:00.000Z');
    await putBackup('of-an-earlier-zone', '2026-02-01T14:00:00.000Z', 3, '2025-01-01T00:00:00.000Z');
    const before = await toys.start();
    await before.handle.result();
    const asking = await toys.start({ approval: true, zone: 'zone03' });
    const { askedAt } = await waitForQuestion(asking);
    const address = await serve(t);
    const done = await toys.start();
    await done.handle.result();

    const ended = { type: 'ToyZone', outcome: 'done' };
    const scraped = await untilValue(
      () => Scrape.of(address),
      (scrape) => scrape.value('zonewright_operations_ended_total', ended) !== undefined,
    );
    assert.equal(scraped.value('zonewright_operations_ended_total', ended), 1);
    const again = await Scrape.of(address);
    assert.equal(
      again.value('zonewright_operations_ended_total', ended),
      1,
      'each operation is counted once',
    );
    const none = { type: 'CreateZone', outcome: 'failed' };
    assert.equal(scraped.value('zonewright_operations_ended_total', none), 0);

    const open = { type: 'ToyZone', zone: 'zone03' };
    assert.equal(scraped.value('zonewright_operations', open), 1);
    assert.equal(scraped.value('zonewright_operations', { ...open, state: 'blocked' }), 1);
    assert.equal(scraped.value('zonewright_operation_question_timestamp_seconds', open), seconds(askedAt));

    const zone = { zone: 'zone03' };
    const newest = scraped.value('zonewright_backup_timestamp_seconds', zone);
    assert.equal(newest, seconds('2026-02-01T13:00:00.000Z'));
    const proven = scraped.value('zonewright_backup_proven_timestamp_seconds', zone);
    assert.equal(proven, seconds('2026-02-01T12:00:00.000Z'));
    assert.equal(scraped.value('zonewright_backup_restore_seconds', zone), 7);

    const polled = (queue: string) => scraped.value('zonewright_task_queue_polled', { queue });
    // The toy worker polls only the AWS task queue.
    assert.deepEqual([TASK_QUEUES.aws, TASK_QUEUES.pki, zoneQueue('zone03')].map(polled), [1, 0, 0]);
    for (const collector of ['operations', 'queues', 'backups'])
      assert.equal(scraped.value('zonewright_collector_success', { collector }), 1, collector);

    await asking.handle.terminate();
    const terminated = await untilValue(
      () => Scrape.of(address),
      (scrape) => scrape.value('zonewright_operations', open) === undefined,
    );
    assert.equal(terminated.value('zonewright_operation_question_timestamp_seconds', open), undefined);
  });

  test('triggers the example alerts for an old backup, and for a question until it closes', async (t) => {
    const ask = await startPrometheus(t, {
      exporter: await serve(t),
      // Lower the alert threshold from one hour to zero.
      alerts: (text) => text.replace(/(question\w+ >) 3600/, '$1 0'),
    });
    const summaryOf = async (name: string): Promise<string | undefined> => {
      const { data } = await ask<{ data: { alerts: Alert[] } }>('alerts');
      const fires = ({ state, labels }: Alert) => state === 'firing' && labels['alertname'] === name;
      return data.alerts.find(fires)?.annotations['summary'];
    };
    assert.match((await untilValue(() => summaryOf('ZoneBackupTooOld'), Boolean, 60)) ?? '', /zone03/);
    const asking = await toys.start({ approval: true, zone: 'zone03' });
    const summary = await untilValue(() => summaryOf('QuestionOpen'), Boolean, 60);
    assert.match(summary ?? '', /^ToyZone zone03 has been waiting for a decision for /);
    await asking.handle.terminate();
    await untilValue(
      () => summaryOf('QuestionOpen'),
      (found) => found === undefined,
      60,
    );
  });

  test("reports the zone's creation time if it has no backup", async () => {
    await put(manifestKey('zone04'), { ...activeZone({}, CREATED), zone: 'zone04' });
    await put(manifestKey('zone05'), { ...activeZone({}, CREATED), zone: 'zone05', state: 'destroyed' });
    Object.assign(process.env, toys.env);
    const exporter = new MetricsExporter({ client: toys.client, context: loadContext() }, assert.fail);
    const text = await exporter.metrics();
    const scraped = new Scrape(text);
    const proven = (zone: string) => scraped.value('zonewright_backup_proven_timestamp_seconds', { zone });
    assert.deepEqual(['zone04', 'zone05'].map(proven), [seconds(CREATED), undefined]);
  });

  test('prints metrics that promtool accepts', async (t) => {
    const skip = await skipWithout('promtool');
    if (skip) return t.skip(skip);
    Object.assign(process.env, toys.env);
    const text = await new MetricsExporter(
      { client: toys.client, context: loadContext() },
      assert.fail,
    ).metrics();
    assert.match(text, /zonewright_backup_proven_timestamp_seconds/);
    assert.equal(
      execFileSync(await obtainToolByName('promtool'), ['check', 'metrics'], { input: text }).length,
      0,
    );
  });

  test('logs a failed collector, omits its metrics and still serves the others', async () => {
    toys.writeContext(toys.address, 'away', { aws: { ...cloud.aws, endpoint: 'http://127.0.0.1:1' } });
    Object.assign(process.env, toys.env);
    const lines: string[] = [];
    const session = { client: toys.client, context: loadContext('away') };
    const scraped = new Scrape(await new MetricsExporter(session, (line) => lines.push(line)).metrics());
    const success = (collector: string) => scraped.value('zonewright_collector_success', { collector });
    assert.deepEqual(['backups', 'operations', 'queues'].map(success), [0, 1, 1]);
    assert.ok(!scraped.names.has('zonewright_backup_proven_timestamp_seconds'));
    assert.match(lines.join(), /^cannot read backups: Cannot reach "http:\/\/127\.0\.0\.1:1"/);
  });

  test('refuses an address that is invalid or in use', async () => {
    const { port } = new URL(cloud.front.url);
    for (const address of [`127.0.0.1:${port}`, 'nonsense']) {
      const { code, stderr } = await zonewright(['metrics', 'serve', '--listen', address], { env: toys.env });
      assert.equal(code, 2);
      assert.match(stderr, new RegExp(`^error: Cannot serve metrics at "${address}"`));
    }
  });
});
