/** Tests the commands and activities that manage a zone's schedules, with a real Temporal server and emulated AWS. */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test, type TestContext } from 'node:test';
import { DeleteObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { Worker } from '@temporalio/worker';
import { stringify } from 'yaml';
import { createActivities, createTemporalActivities } from '../../../activities/index.ts';
import { Notifier } from '../../../clients/notify/notifier.ts';
import { readNotificationReceivers } from '../../../clients/notify/settings.ts';
import { planOperation } from '../../../planning/plan-operation.ts';
import type { RequestDependencies } from '../../../planning/sources.ts';
import type { Documents } from '../../../clients/terminal/documents.ts';
import { loadContext } from '../../../connections/contexts.ts';
import { readObjectText } from '../../../connections/zone-store.ts';
import { HOUR } from '../../../domain/durations.ts';
import { TASK_QUEUES, zoneQueue } from '../../../domain/queues.ts';
import { findSchedule, findZoneSchedules } from '../../../connections/state/schedules.ts';
import { cronCadence, scheduleKey, type Cadence } from '../../../domain/schedules.ts';
import { manifestKey } from '../../../domain/zone/state/zone-manifest.ts';
import { workflowBundle } from '../../../workers/bundle.ts';
import { workflowWorkerActivities } from '../../../workers/workflow-activities.ts';
import { startCloud, type Cloud } from '../../activities/emulator.ts';
import { inActivity, SETTINGS } from '../../activities/run-handler.ts';
import { activeZone } from '../../workflows/decisions/zones.ts';
import { zoneFacts } from '../../domain/zone-fixtures.ts';
import { startRefusingResolver, startResettingServer } from '../../planning/refusing-servers.ts';
import { realServer } from '../../workflows/toy-runtime.ts';
import { createTestUser } from './cli.ts';
import { runWithEnv } from './in-process.ts';
import { SECRET, WebhookReceiver } from './webhook-receiver.ts';
import { untilValue } from '../../waiting.ts';

const { bucket } = zoneFacts();
const environment = 'prod.example.com';
const lease = { none: 'a-test' };
const NIGHTLY = ['--cron', '30 2 * * mon-fri', '--time-zone', 'Asia/Kolkata'];

let cloud: Cloud;
let temporal: Awaited<ReturnType<typeof realServer>>;
let activities: ReturnType<typeof createTemporalActivities>;
let workers: Worker[];
let running: Promise<unknown>;

before(async () => {
  [cloud, temporal] = await Promise.all([startCloud(), realServer()]);
  await cloud.bucket(bucket);
  const settings = { ...SETTINGS, bucket };
  activities = createTemporalActivities(cloud.clients, temporal.client, settings);
  const connection = temporal.nativeConnection;
  const border = {
    'cluster.watch': async () => ({ layers: [{ layer: 'etcd', state: 'healthy', problems: [] }] }),
    'cluster.made': async () => ({ volumes: 0, loadBalancers: 0 }),
  };
  const bundle = await workflowBundle();
  workers = await Promise.all([
    Worker.create({
      connection,
      taskQueue: TASK_QUEUES.workflows,
      workflowBundle: bundle,
      ...workflowWorkerActivities(),
    }),
    Worker.create({
      connection,
      taskQueue: TASK_QUEUES.aws,
      activities: createActivities(cloud.clients, settings),
    }),
    Worker.create({ connection, taskQueue: zoneQueue('zone03'), activities: border }),
  ]);
  running = Promise.all(workers.map((worker) => worker.run()));
});
after(async () => {
  for (const worker of workers) worker.shutdown();
  await running;
  await Promise.all([temporal.teardown(), cloud.stop()]);
});

/** Stores the manifest of an active zone, and returns a function that runs the CLI. */
async function zoneAndCli(t: TestContext, number: number, createdAt = new Date().toISOString()) {
  const { manifest: made = assert.fail() } = activeZone({ zone: number });
  const manifest = { ...made, createdAt, facts: { ...zoneFacts(), environmentHostedZoneId: undefined } };
  await cloud.clients.s3.send(
    new PutObjectCommand({ Bucket: bucket, Key: manifestKey(manifest.zone), Body: JSON.stringify(manifest) }),
  );
  const { env } = createTestUser(t);
  const contexts = join(env['ZONEWRIGHT_HOME'] ?? '', 'contexts');
  mkdirSync(contexts, { recursive: true });
  const context = {
    temporal: { address: temporal.address, namespace: 'default' },
    aws: cloud.aws,
    store: { bucket },
    environment: { name: 'prod', domain: environment },
  };
  writeFileSync(join(contexts, 'cloud.yaml'), stringify(context));
  const run = (...args: string[]) => runWithEnv({ ...env, ZONEWRIGHT_CONTEXT: 'cloud' }, ...args);
  const good = async (...args: string[]) => {
    const result = await run(...args);
    assert.equal(result.code, 0, result.stderr);
    return result;
  };
  return { run, good };
}

const live = (id: string) => findSchedule(temporal.client.schedule, id);
const storedText = (key: string) => readObjectText(cloud.clients, bucket, key);
const stored = async (key: string) => JSON.parse((await storedText(key)) ?? '{}') as Record<string, unknown>;
const setBackups = (zone: string, cadence?: Cadence) =>
  inActivity(() =>
    activities['schedule.set']({
      lease,
      id: `backup-${zone}`,
      ...(cadence && {
        schedule: { type: 'EtcdBackupRestore', zone, cadence, input: { environment, bucket, zone } },
      }),
    }),
  );

test('a bad cron expression or time zone is refused before the retention rules or a schedule are written', async (t) => {
  const { run } = await zoneAndCli(t, 1);
  for (const [message, ...options] of [
    [/--cron "61 \* \* \* \*"[^]*minute .* 0-59/, '--cron', '61 * * * *'],
    [/at least 10 minutes apart, not 5/, '--cron', '*/5 * * * *'],
    [/--time-zone "Berlin"[^]*IANA/, '--cron', '0 * * * *', '--time-zone', 'Berlin'],
    [/--cron to be given too/, '--time-zone', 'UTC'],
    [/both --every and --cron/, '--every', '1h', '--cron', '0 * * * *'],
  ] as const) {
    const { code, stderr } = await run('etcd', 'backup', 'zone01', '--keep-last', '1', ...options);
    assert.match(stderr, message);
    assert.equal(code, 2);
  }
  assert.equal(await live('backup-zone01'), undefined);
  assert.equal(await storedText('zones/zone01/backups/retention.json'), undefined);
});

test('a cron schedule runs in its time zone, and comes back paused after Temporal has lost it', async (t) => {
  const { good } = await zoneAndCli(t, 2);
  await good('etcd', 'backup', 'zone02', '--every', '1h');
  await good('etcd', 'backup', 'zone02', ...NIGHTLY);
  const assertNightly = async () => {
    const { info } = await temporal.client.schedule.getHandle('backup-zone02').describe();
    // 02:30 in Kolkata is 21:00 UTC on the day before.
    const times = new Set(
      info.nextActionTimes.map((at) => at.toUTCString().replace(/,.* (\d\d:\d\d).*/, ' $1')),
    );
    assert.deepEqual(times, new Set(['Sun', 'Mon', 'Tue', 'Wed', 'Thu'].map((day) => `${day} 21:00`)));
  };
  await assertNightly();
  await good('schedule', 'pause', 'backup-zone02');
  await temporal.client.schedule.getHandle('backup-zone02').delete();
  assert.match(
    (await good('zone', 'adopt', 'zone02', '--plan')).stdout,
    /^schedule to restore: backup-zone02 \(EtcdBackupRestore at "30 2 \* \* mon-fri" Asia\/Kolkata, paused\)$/m,
  );
  await inActivity(() => activities['zone.revive']({ lease, zone: 'zone02', environment }));
  assert.match(
    (await good('schedule', 'show', 'backup-zone02')).stdout,
    /"30 2 \* \* mon-fri" Asia\/Kolkata\npaused/,
  );
  await good('schedule', 'resume', 'backup-zone02');
  await assertNightly();
});

test('setting and deleting a schedule can be repeated, and a change leaves it paused', async () => {
  const id = 'backup-zone09';
  await setBackups('zone09', cronCadence('0 3 * * *', 'Europe/Berlin'));
  await temporal.client.schedule.getHandle(id).pause('maintenance');
  for (const _ of [1, 2]) await setBackups('zone09', { everyMs: HOUR });
  const { everyMs, cron, paused, note } = (await live(id)) ?? assert.fail();
  assert.deepEqual([everyMs, cron, paused, note], [HOUR, undefined, true, 'maintenance']);
  assert.deepEqual(await stored(scheduleKey(id)), await live(id));
  for (const _ of [1, 2]) await setBackups('zone09');
  assert.deepEqual([await live(id), await storedText(scheduleKey(id))], [undefined, undefined]);
});

test('zone health warns about missing, paused and overdue backups, and still succeeds', async (t) => {
  const { good } = await zoneAndCli(t, 3, new Date(Date.now() - 3 * HOUR).toISOString());
  const health = async () => (await good('zone', 'health', 'zone03')).stdout;
  assert.match(await health(), /^warning: zone03 has no backup schedule/m);
  await good('etcd', 'backup', 'zone03', '--every', '30d');
  assert.doesNotMatch(await health(), /warning/);
  await good('schedule', 'pause', 'backup-zone03');
  await good('etcd', 'backup', 'zone03', '--every', '1h');
  const { healthy, warnings } = (await good('zone', 'health', 'zone03')).document as Documents['health/1'];
  assert.match(
    warnings.join('\n'),
    /backup-zone03 is paused.*\nzone03 was created 3 h 0 min ago and has no proven/,
  );
  assert.equal(healthy, true);
  await good('schedule', 'rm', 'backup-zone03', '--yes');
});

test('what commands set up is carried over to the new zone and deleted with the old one, as the plans say', async (t) => {
  const { good } = await zoneAndCli(t, 3, '2026-01-01T00:00:00.000Z');
  await good('etcd', 'backup', 'zone03', ...NIGHTLY, '--keep-monthly', '12');
  await good('zone', 'drift', 'zone03', '--every', '30d');
  await good('zone', 'watch', 'zone03', '--after', '7h', '--most', '2');
  await temporal.client.workflow.getHandle('watch-zone03').terminate('the zone has no machines to watch');
  // These plans probe DNS and Temporal's TLS. A context file cannot name the port of the test's resolver.
  const context = {
    ...loadContext(),
    dns: await startRefusingResolver(),
    temporal: { address: await startResettingServer(), namespace: 'default' },
  };
  const sources = { context, temporal: async () => temporal.client } as RequestDependencies;
  const { plan } = await planOperation(sources, 'UpgradeZone', {
    zone: 'zone03',
    image: cloud.front.sourceImageId,
  });
  assert.match(plan, /^Kubernetes objects left behind: all that users created .* did not respond/m);
  assert.match(plan, /^Schedules: carried over from zone03: backup-zone\d\d \(.*Kolkata\), drift-zone\d\d /m);
  assert.match(plan, /^Retention: .*monthly 12;/m);
  assert.match(plan, /^Watch: carried over from zone03: .* 7 h 0 min .* at most 2 a day/m);
  const deletes = /^deletes schedules: backup-zone03, drift-zone03; its backups are kept$/m;
  assert.match(plan, deletes);
  assert.match((await planOperation(sources, 'DestroyZone', { zone: 'zone03' })).plan, deletes);

  const createdAt = '2026-02-01T00:00:00.000Z';
  await zoneAndCli(t, 4, createdAt);
  for (const _ of [1, 2])
    await inActivity(() => activities['zone.carryOver']({ lease, from: 'zone03', to: 'zone04' }));
  await temporal.client.workflow.getHandle('watch-zone04').terminate('the zone has no machines to watch');
  const watch = await stored('watches/zone04.json');
  assert.deepEqual(watch, { ...(await stored('watches/zone03.json')), zone: 'zone04', createdAt });
  assert.match((await good('etcd', 'backups', 'zone04')).stdout, /^Retention: .*monthly 12,/m);
  const expected = JSON.stringify(await findZoneSchedules(temporal.client.schedule, 'zone03'));

  // One schedule is now only in Temporal, like those of 0.1.0, and the other only in the zone store.
  await cloud.clients.s3.send(new DeleteObjectCommand({ Bucket: bucket, Key: scheduleKey('backup-zone03') }));
  await temporal.client.schedule.getHandle('drift-zone03').delete();
  for (const _ of [1, 2]) await inActivity(() => activities['schedules.remove']({ lease, zone: 'zone03' }));
  assert.deepEqual(await findZoneSchedules(temporal.client.schedule, 'zone03'), []);
  assert.equal(await storedText(scheduleKey('drift-zone03')), undefined);
  const carried = await findZoneSchedules(temporal.client.schedule, 'zone04');
  assert.deepEqual(carried, JSON.parse(expected.replaceAll('zone03', 'zone04')));
  assert.deepEqual(await stored(scheduleKey('backup-zone04')), carried[0]);
});

test('a wipe has work to do if only a schedule is left', async (t) => {
  const { good } = await zoneAndCli(t, 1);
  await setBackups('zone10', cronCadence('0 0 29 2 *'));
  assert.match(
    (await good('zone', 'wipe', 'zone10', '--plan')).stdout,
    /^deletes schedules: backup-zone10;/m,
  );
});

test('a failed scheduled run shows in "schedule list" and is notified', async (t) => {
  const { run, good } = await zoneAndCli(t, 5);
  await good('etcd', 'backup', 'zone05', '--cron', '0 0 29 2 *');
  await cloud.clients.s3.send(new DeleteObjectCommand({ Bucket: bucket, Key: manifestKey('zone05') }));
  const hook = await WebhookReceiver.open(t);
  const file = join(process.env['ZONEWRIGHT_HOME'] ?? '', 'notify.yaml');
  writeFileSync(
    file,
    stringify({ receivers: { pager: { webhook: hook.settings, zones: ['zone05'], events: ['failed'] } } }),
  );
  const notifier = new Notifier({
    session: { client: temporal.client, context: loadContext() },
    aws: cloud.clients,
    receivers: await readNotificationReceivers(file, { HOOK_SECRET: SECRET }),
    log: () => undefined,
  });
  await notifier.poll();
  assert.equal((await run('schedule', 'trigger', 'backup-zone05')).code, 2);
  const { stdout } = await untilValue(
    () => good('schedule', 'list'),
    (listed) => listed.stdout.includes('backup-zone05'),
  );
  assert.match(stdout, /^backup-zone05 .* failed$/m);
  assert.match(stdout, /^backup-zone05: 1 of the last 1 runs failed; at \S+ UTC: .*zone05/m);
  await untilValue(
    () => notifier.poll(),
    () => hook.received.length > 0,
  );
  assert.match(hook.received[0]?.body.text ?? '', /^EtcdBackupRestore of zone05 has ended: failed: .*zone05/);
});
