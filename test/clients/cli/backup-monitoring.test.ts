/** Backups that stop are noticed, also if the bucket is what has failed. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { S3Client } from '@aws-sdk/client-s3';
import { Notifier } from '../../../clients/notify/notifier.ts';
import { BackupMonitor } from '../../../clients/schedules/backup-monitor.ts';
import { checkHealth, createBackupsCheck } from '../../../clients/serve/health.ts';
import { HOUR, MINUTE } from '../../../domain/durations.ts';
import { backupFolder, backupKeys } from '../../../domain/etcd/backup.ts';
import { scheduleOf } from '../../../domain/scheduled-operation.ts';
import { backup } from '../../domain/backup-fixture.ts';
import { BUCKET, CREDENTIALS, openTestStore, REGION } from '../../machine/stand-ins.ts';
import { ToyOperations } from './toy-operations.ts';
import { SECRET, WebhookReceiver } from './webhook-receiver.ts';
import { BackupMetrics } from '../../../clients/metrics/backups.ts';
import { chooseBackupToRead } from '../../../planning/etcd/backups.ts';

const [store, toys] = await Promise.all([openTestStore(), ToyOperations.open()]);
after(() => Promise.all([store[Symbol.asyncDispose](), toys.close()]));
const aws = { region: REGION, endpoint: store.endpoint, credentials: CREDENTIALS };
const context = {
  name: 'backups',
  aws,
  store: { bucket: BUCKET },
  environment: { name: 'backups' },
  temporal: {},
};
const put = (key, document) => store.put(key, JSON.stringify(document));
const ago = (ms) => new Date(Date.now() - ms).toISOString();

const attachedAt = ago(24 * HOUR);
const schedule = scheduleOf('backup-prod', {
  type: 'EtcdBackupRestore',
  zone: 'prod',
  cadence: { everyMs: HOUR },
  input: {},
});
const facts = {
  etcd: { clusterId: '1', version: '3.5.21' },
  snapshotsEncrypted: false,
  secretsEncrypted: false,
};
await put('attached/prod.json', {
  name: 'prod',
  state: 'attached',
  environment: 'backups',
  attachedAt,
  actor: 'a',
  host: 'h',
  ...facts,
});

async function putBackup(name, ageMs, verdict = 'proven') {
  const keys = backupKeys(backupFolder('prod', name));
  const startedAt = ago(ageMs);
  const { claim, snapshot } = backup(
    {},
    { zone: 'prod', backup: name, startedAt, zoneCreatedAt: attachedAt },
  );
  const record = { ...snapshot, backup: name, startedAt, key: keys.snapshot('1'), versionId: 'null' };
  await store.put(record.key, 'x'.repeat(record.bytes));
  await put(keys.claim, claim);
  await put(keys.record, record);
  await put(keys.proof('1'), {
    backup: name,
    operation: name,
    verdict,
    checks: [],
    etcd: '3',
    object: record,
    startedAt,
    endedAt: startedAt,
  });
}

/** A client of the store, whose connections are refused while `isDown` is set. */
function flakyStore() {
  const state = { isDown: false, s3: new S3Client({ ...aws, forcePathStyle: true, maxAttempts: 1 }) };
  const refused = Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' });
  state.s3.middlewareStack.add((next) => (args) => (state.isDown ? Promise.reject(refused) : next(args)), {
    step: 'deserialize',
  });
  return state;
}

async function notifierOf(t, clients, filters = {}) {
  const { settings: webhook, received } = await WebhookReceiver.open(t);
  const receivers = [
    { name: 'hook', webhook, events: ['failed'], key: Buffer.from(SECRET.slice(6), 'base64'), ...filters },
  ];
  const notifier = new Notifier({
    session: { context, client: toys.client },
    aws: clients,
    receivers,
    log: () => {},
  });
  return { notifier, texts: () => received.map(({ body }) => body.text) };
}

test('a bucket that stays down is reported, once an hour, and a short outage is not', async (t) => {
  const bucket = flakyStore();
  const { notifier, texts } = await notifierOf(t, bucket);
  const now = Date.now();
  const poll = async (minutes, isDown) => {
    bucket.isDown = isDown;
    await notifier.pollOrReport(now + minutes * MINUTE);
    return texts().length;
  };
  assert.deepEqual(
    [await poll(0, true), await poll(0.5, true), await poll(0.9, false), await poll(2, true)],
    [0, 0, 0, 0],
  );
  assert.deepEqual([await poll(3, true), await poll(30, true), await poll(64, true)], [1, 1, 2]);
  assert.match(texts()[0], new RegExp(`^The bucket "${BUCKET}" cannot be used, so backups.*ECONNREFUSED`));
});

test('an overdue backup fails the health check, unless its schedule is paused or absent', async () => {
  const health = async () => checkHealth(toys.client, () => [], 'valid', await createBackupsCheck(context)());
  await putBackup('old', 3 * HOUR);
  await putBackup('partly', MINUTE, 'partly proven');
  assert.equal((await health()).healthy, true);
  await put('schedules/backup-prod.json', { ...schedule, paused: true });
  assert.equal((await health()).healthy, true);
  await put('schedules/backup-prod.json', schedule);
  const { healthy, overdueBackups } = await health();
  assert.equal(healthy, false);
  assert.match(overdueBackups[0].text, /the newest proven backup of prod is 3 h/);
});

test('an overdue backup and a loss of content are each notified once', async (t) => {
  const pin = {
    actor: 'the content check',
    reason: 'the number of objects fell from 900 to 200',
    at: attachedAt,
  };
  const findings = [{ kind: 'loss', backup: 'old', reason: pin.reason, at: ago(0), isOpen: true }];
  const tracking = {
    cluster: attachedAt,
    since: attachedAt,
    histories: [],
    current: 0,
    historyOf: {},
    acceptedKeyIds: [],
  };
  await put('zones/prod/backups/retention.json', {
    pins: { old: pin, partly: { ...pin, actor: 'alice' } },
    findings,
    tracking,
  });
  t.after(() => put('zones/prod/backups/retention.json', {}));
  const { notifier, texts } = await notifierOf(
    t,
    { s3: store.client },
    { clusters: ['prod'], types: ['EtcdBackupRestore'] },
  );
  for (const minutes of [0, 10, 20]) await notifier.poll(Date.now() + minutes * MINUTE);
  assert.deepEqual(
    texts()
      .map((text) => /is 3 h|fell from 900 to 200\. Backup old /.exec(text)?.[0] ?? '')
      .toSorted((a, b) => a.localeCompare(b)),
    ['fell from 900 to 200. Backup old ', 'is 3 h'],
  );
});

test('a backup becomes overdue while the bucket is down, also if it has been down from the start', async () => {
  await putBackup('fresh', MINUTE);
  const bucket = flakyStore();
  const monitor = new BackupMonitor(context);
  const blind = new BackupMonitor(context);
  await monitor.refresh(bucket);
  bucket.isDown = true;
  await Promise.all([monitor.refresh(bucket), blind.refresh(bucket)]);
  assert.deepEqual([monitor.overdue(), blind.overdue()], [[], []]);
  assert.deepEqual(
    monitor.overdue(Date.now() + 2 * HOUR).map(({ zone }) => zone),
    ['prod'],
  );
  assert.deepEqual(monitor.problems(), []);
  assert.match(monitor.problems(Date.now() + HOUR)[0].text, /cannot check the backups of prod.*ECONNREFUSED/);
  assert.match(blind.overdue(Date.now() + HOUR)[0].text, /cannot check the backups.*ECONNREFUSED/);
});

test('a snapshot that is damaged after its proof fails the health check, the metrics and the notifier, until the next backup', async (t) => {
  const check = createBackupsCheck(context, 0);
  const health = async () => checkHealth(toys.client, () => [], 'valid', await check());
  assert.equal((await health()).healthy, true);
  await putBackup('cut', 0);
  await store.put(backupKeys(backupFolder('prod', 'cut')).snapshot('1'), 'short');
  assert.partialDeepStrictEqual(await health(), {
    healthy: false,
    overdueBackups: [],
    backupProblems: [{ zone: 'prod', kind: 'not restorable', backup: 'cut' }],
  });
  const metrics = new BackupMetrics(context);
  await metrics.update();
  assert.match(await metrics.registry.metrics(), /^zonewright_backup_problems\{zone="prod"\} 1$/m);
  const { notifier, texts } = await notifierOf(t, { s3: store.client }, { types: ['EtcdBackupRestore'] });
  await notifier.poll();
  assert.match(texts().join(), /cut, cannot be restored: its snapshot has 5 bytes/);
  await putBackup('next', 0);
  assert.equal((await health()).healthy, true);
});

test('a mistyped key file does not turn latest into a backup from before the encryption', async () => {
  await putBackup('plain', 0);
  await putBackup('sealed', 0);
  const { record } = backupKeys(backupFolder('prod', 'sealed'));
  await put(record, {
    ...JSON.parse(await store.get(record)),
    encryption: { format: 'age', keyId: 'saved' },
  });
  const chosen = await chooseBackupToRead(context, 'prod', 'latest', { keyFile: 'no-such.key' });
  assert.equal(chosen.backup.backup, 'sealed');
});
