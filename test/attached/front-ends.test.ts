/** An attached cluster in listings, monitoring, Slack and `doctor`, in a context that has only a bucket. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { buildProgram } from '../../clients/cli/program.ts';
import { createInProcessCliRunner } from '../../clients/cli/servers/dashboard.ts';
import { DashboardPages } from '../../clients/dashboard/pages.ts';
import { MetricsExporter } from '../../clients/metrics/exporter.ts';
import { Notifier } from '../../clients/notify/notifier.ts';
import { readNotificationReceivers } from '../../clients/notify/settings.ts';
import { writeAttachment } from '../../connections/attachments.ts';
import { loadContext } from '../../connections/contexts.ts';
import { attachedClusterKey } from '../../domain/attached-cluster.ts';
import { DAY, HOUR } from '../../domain/durations.ts';
import { backupFolder, backupKeys } from '../../domain/etcd/backup.ts';
import { zoneQueue } from '../../domain/queues.ts';
import { startCloud, type Cloud } from '../activities/emulator.ts';
import { startEtcd, type TestEtcd } from '../activities/etcd-fixture.ts';
import { runInProcess } from '../clients/cli/in-process.ts';
import { ToyOperations } from '../clients/cli/toy-operations.ts';
import { SECRET, WebhookReceiver } from '../clients/cli/webhook-receiver.ts';
import { backup, SNAPSHOT_CONTENT } from '../domain/backup-fixture.ts';
import { RealBot, sectionsText } from '../clients/slack/real-bot.ts';
import { Scrape } from '../workers/scrape.ts';
import { untilValue } from '../waiting.ts';

const BUCKET = 'attached-store';
const ATTACHED = new Date(Date.now() - DAY).toISOString();
const TAKEN = new Date(Date.now() - 3 * HOUR).toISOString();
const REFUSAL = /Cannot use "prod" as a zone: it is an attached cluster/;

let toys: ToyOperations;
let cloud: Cloud;
let etcd: TestEtcd;
const cli = (line: string) => runInProcess(...line.split(' '));
const session = () => ({ client: toys.client, context: loadContext() });
const put = (Key: string, content: unknown) =>
  cloud.clients.s3.send(new PutObjectCommand({ Bucket: BUCKET, Key, Body: JSON.stringify(content) }));

const putCluster = (name: string, state: string) =>
  put(attachedClusterKey(name), {
    format: 1,
    name,
    state,
    uid: name,
    environment: 'toy',
    attachedAt: ATTACHED,
    actor: 'alice',
    host: 'cp-1',
    etcd: { clusterId: '1', version: '3.5.21' },
    snapshotsEncrypted: false,
    secretsEncrypted: false,
  });

async function putProvenBackup(name: string) {
  const keys = backupKeys(backupFolder('prod', name));
  const { claim, snapshot } = backup(
    {},
    { zone: 'prod', backup: name, startedAt: TAKEN, zoneCreatedAt: ATTACHED },
  );
  const common = { backup: name, startedAt: TAKEN };
  const record = { ...snapshot, ...common, zone: 'prod', key: keys.snapshot('1-1'), versionId: 'null' };
  await put(record.key, SNAPSHOT_CONTENT);
  const { key, versionId, sha256, bytes } = record;
  await put(keys.claim, claim);
  await put(keys.record, record);
  await put(keys.proof('first'), {
    ...common,
    format: 1,
    operation: name,
    verdict: 'proven',
    checks: [],
    etcd: '3.7.3',
    object: { key, versionId, sha256, bytes },
    endedAt: TAKEN,
  });
}

before(async () => {
  [toys, cloud, etcd] = await Promise.all([ToyOperations.open(), startCloud(), startEtcd()]);
  await cloud.bucket(BUCKET);
  toys.writeContext(toys.address, 'toy', {
    aws: cloud.aws,
    store: { bucket: BUCKET },
    environment: { name: 'toy' },
  });
  Object.assign(process.env, toys.env);
  await Promise.all([
    putCluster('prod', 'attached'),
    putCluster('staging', 'attached'),
    putCluster('former', 'detached'),
    putProvenBackup('nightly'),
  ]);
});
after(() => Promise.all([toys.close(), cloud.stop(), etcd.stop()]));

test('zone list shows attached clusters apart from zones', async () => {
  const { zones, attached } = JSON.parse((await cli('zone list --json')).stdout);
  assert.deepEqual([zones, attached.map(({ name }) => name)], [[], ['prod', 'staging']]);
  assert.match((await cli('zone list')).stdout, /prod +cp-1 +not encrypted/);
});

test('op list filters by a cluster without a warning', async () => {
  await (await toys.start({ zone: 'prod' })).handle.result();
  await untilValue(
    () => cli('op list --all --zone prod'),
    ({ stdout }) => stdout.includes('prod'),
  );
  assert.doesNotMatch((await cli('op list --zone prod')).stderr, /no zone/);
});

for (const command of [
  'zone destroy prod --plan',
  'zone wipe prod --plan',
  'zone promote prod --plan',
  'zone show prod',
  'zone health prod',
  'zone watch prod',
  'node join prod --plan',
  'node remove prod worker-1 --plan',
  'service roll prod web --image example.com/web:2 --plan',
  'etcd restore prod latest --plan',
  'etcd drill prod --plan',
  'etcd restore zone03 latest --from-zone prod --namespace shop --plan',
  'migrate prod --plan',
])
  test(`"${command}" is refused`, async () => {
    const { code, stderr } = await cli(command);
    assert.match(stderr, REFUSAL);
    assert.equal(code, 3);
  });

test('a detached cluster, a misspelled one and a context without zones each have their own error', async () => {
  assert.match((await cli('zone wipe former --plan')).stderr, /it is a detached cluster/);
  assert.match((await cli('etcd backup prdo --plan')).stderr, /Cannot find cluster "prdo".*zone list/s);
  assert.match((await cli('image bake builtin:zone --plan')).stderr, /only backs up attached clusters/);
});

test('metrics have the age of the backup, or of the attachment if there is none', async () => {
  const scrape = new Scrape(await new MetricsExporter(session(), (line) => assert.fail(line)).metrics());
  assert.deepEqual(
    ['prod', 'staging', 'former'].map((zone) =>
      scrape.value('zonewright_backup_proven_timestamp_seconds', { zone }),
    ),
    [Date.parse(TAKEN) / 1_000, Date.parse(ATTACHED) / 1_000, undefined],
  );
  assert.equal(scrape.value('zonewright_task_queue_polled', { queue: zoneQueue('prod') }), 0);
});

test("a receiver learns that its cluster's Temporal worker is missing", async (t) => {
  const hook = await WebhookReceiver.open(t);
  const file = join(etcd.folder, 'notify.yaml');
  writeFileSync(
    file,
    JSON.stringify({ receivers: { pager: { webhook: hook.settings, clusters: ['prod', 'former'] } } }),
  );
  const receivers = await readNotificationReceivers(file, { HOOK_SECRET: SECRET });
  const notifier = new Notifier({ session: session(), aws: cloud.clients, receivers, log: () => undefined });
  for (const later of [0, 300_000]) await notifier.poll(Date.now() + later);
  assert.deepEqual(
    hook.received.map(({ body }) => [body.event, body.zone]),
    [['no-worker', 'prod']],
  );
});

test('the dashboard has a card and a page for a cluster', async () => {
  const pages = new DashboardPages(createInProcessCliRunner(buildProgram));
  const home = await untilValue(
    () => pages.render('/'),
    (html) => !html?.includes('checking…'),
  );
  assert.match(home ?? '', /attached on cp-1.*3 ?h[^<]* old.*prod has no backup schedule; run/s);
  assert.match((await pages.render('/zones/prod')) ?? '', /nightly +proven/);
});

test('doctor checks the bucket and the clusters, and nothing else of AWS', async () => {
  const { endpoints, caFile, certFile, keyFile } = etcd.access;
  writeAttachment('toy', 'prod', {
    format: 1,
    etcd: { endpoints: [...endpoints], caFile, certFile, keyFile },
    snapshotKeyFile: join(etcd.folder, 'lost.key'),
    scratchFolder: etcd.folder,
  });
  const { code, stdout, document } = await cli('doctor');
  assert.equal(code, 3);
  assert.ok(document?.format === 'diagnosis/1');
  assert.deepEqual(
    document.checks.map(({ check }) => check),
    [
      'store',
      'temporal namespace',
      'worker versions',
      'access to prod',
      'backups of prod',
      'access to staging',
      'backups of staging',
    ],
  );
  assert.match(stdout, /access to staging: its credentials are not here/);
  assert.match(stdout, /lost\.key.*worker --cluster prod" on cp-1.*prod has no backup schedule/s);
  assert.doesNotMatch(stdout, /expected an etcd/);
});

test('Slack starts a backup with its warning, and refuses other operations', async (t) => {
  const bot = await RealBot.open({ rules: [{ users: ['U0ALICE'], start: ['*'] }] }, toys.env);
  t.after(() => bot.close());
  assert.match(sectionsText(await bot.send('node join prod')), REFUSAL);
  const plan = await bot.send('etcd backup prod');
  assert.match(sectionsText(plan), /Secrets are stored readable/);
  assert.match(sectionsText(await bot.click(plan, 'Start')), /^Started `backup-prod/);
});
