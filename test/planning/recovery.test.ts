/** Tests the plans that users approve for `zone create --from-backup` and `etcd drill`. */
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { MockActivityEnvironment } from '@temporalio/testing';
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { createPlannerDependencies } from '../../activities/operation/plan-mutations.ts';
import { recoveryKeyQueries } from '../../activities/pki/recovery-key-queries.ts';
import { recoveryMutations } from '../../activities/recovery/recovery-mutations.ts';
import { findZoneOfBackups, readZoneBackupRetention } from '../../planning/etcd/backups.ts';
import { drillLines, readLatestDrills } from '../../clients/etcd/drills.ts';
import { planOperation, planOperations } from '../../planning/plan-operation.ts';
import type { OperationRequest } from '../../planning/request.ts';
import type { RequestDependencies } from '../../planning/sources.ts';
import { DAY, HOUR } from '../../domain/durations.ts';
import { operations } from '../../domain/operations.ts';
import { planners } from '../../domain/plans/planners.ts';
import type { RecoveryReport } from '../../domain/recovery/report.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { startCloud, type Cloud } from '../activities/emulator.ts';
import { recordedService } from '../domain/recorded-service.ts';
import { BACKUP, backupDocuments, secretDocument, type Documents } from '../domain/recovery-fixture.ts';
import { activeZone, zoneFacts, zoneSpec } from '../domain/zone-fixtures.ts';
import { ADMIN, REGION } from '../sandbox/aws-proxy-fixture.ts';

const { bucket } = zoneFacts();
const folder = mkdtempSync(join(tmpdir(), 'zonewright-recovery-'));
const file = join(folder, 'zone.yaml');
let cloud: Cloud;
let sources: RequestDependencies;

async function put(documents: Documents): Promise<void> {
  for (const [Key, document] of Object.entries(documents))
    await cloud.clients.s3.send(
      new PutObjectCommand({ Bucket: bucket, Key, Body: JSON.stringify(document) }),
    );
}

const inActivity = <T>(body: () => Promise<T>): Promise<T> =>
  new MockActivityEnvironment().run(body) as Promise<T>;

/** The hash that the Temporal worker computes from the request's input. */
const workerHash = ({ type, input }: OperationRequest<'RecoverZone'> | OperationRequest<'RecoveryDrill'>) =>
  inActivity(async () => {
    const parsed = operations[type].input.parse({ ...input, actor: 'alice' });
    return (await planners[type](parsed as never, createPlannerDependencies(cloud.clients, bucket))).outline
      .hash;
  });

const manifest = () => ({
  ...activeZone({ resources: [{ name: 'policies', path: 'policies.yaml' }] }),
  imageId: cloud.front.sourceImageId,
});

before(async () => {
  cloud = await startCloud();
  await cloud.bucket(bucket);
  const context = {
    name: 'cloud',
    temporal: { address: '127.0.0.1:1', namespace: 'dev' },
    aws: { region: REGION, endpoint: cloud.front.url, credentials: ADMIN },
    store: { bucket },
    environment: { name: 'prod', domain: 'prod.example.com', zones: 'odd' },
    // No name server listens here.
    dns: { resolvers: ['127.0.0.1:1'] },
  };
  sources = { context } as RequestDependencies;
  writeFileSync(file, JSON.stringify(zoneSpec({ image: { id: cloud.front.sourceImageId } })));
  await put(backupDocuments(manifest(), { web: recordedService('web') }, 'null'));
});
after(async () => {
  await cloud.stop();
  rmSync(folder, { recursive: true });
});

test('plans a zone from a backup whose zone this bucket has never known, under the same name', async () => {
  const request = await planOperation(sources, 'RecoverZone', { file, fromBackup: 'zone03' });
  assert.deepEqual([request.id, request.input.backup], ['recover-zone03', BACKUP]);
  assert.equal(await workerHash(request), request.hash);
  for (const line of [
    /^ {2}services {2}web × 1$/m,
    /contents of volumes do not come back/,
    /service discovery/,
    /logs and metrics/,
    /CAs and keys/,
    /DNS records move only when you run "zonewright zone promote zone03"/,
    /"resources" of zone03 that this zone file lacks: policies/,
  ])
    assert.match(request.plan, line);
  assert.equal(
    (await planOperation(sources, 'RecoverZone', { file, fromBackup: 'zone03/1a2b' })).hash,
    request.hash,
  );
});

test('the approved plan covers the map of registries', async () => {
  const plan = (more) => planOperation(sources, 'RecoverZone', { file, fromBackup: 'zone03', ...more });
  const request = await plan({ mapRegistry: ['a.test=b.test'] });
  assert.match(request.plan, /a.test=b.test matches no image/);
  assert.equal(await workerHash(request), request.hash);
  assert.notEqual(request.hash, (await plan({})).hash);
});

test('finds a zone that has backups but no manifest', async () => {
  assert.equal(await findZoneOfBackups('zone03', sources.context), 'zone03');
  await assert.rejects(findZoneOfBackups('zone07', sources.context), /Cannot find zone "zone07"/);
});

test('refuses a backup that is misspelled or does not exist', async () => {
  const refused = (from: string, error: object) =>
    assert.rejects(planOperation(sources, 'RecoverZone', { file, fromBackup: from }), error);
  await refused('zone3', { expectation: /did you mean "zone03"/ });
  await refused('zone03/', { expectation: /"zone03\/<backup>"/ });
  await refused('zone03/nope', { message: /no backup has this name/ });
  await refused('zone07', { message: /Cannot find a proven backup of zone "zone07"/ });
});

test('plans a drill, and says what it costs and can reach', async () => {
  await put({ [manifestKey('zone03')]: manifest() });
  const request = await planOperation(sources, 'RecoveryDrill', { zone: 'zone03' });
  assert.deepEqual([request.id, request.input.backup, request.input.into], ['drill-zone03', BACKUP, [13]]);
  assert.equal(await workerHash(request), request.hash);
  assert.match(request.plan, /real Secrets and can reach the internet/);
  assert.match(request.plan, /costs while it exists: about \$0\.\d\d an hour/);
});

test("a scheduled drill chooses its backup and one of the account's numbers at each run", async () => {
  const [{ input, takesAway = '' }] = await planOperations(
    sources,
    'RecoveryDrill',
    { zone: 'zone03' },
    {
      cadence: { everyMs: DAY },
    },
  );
  assert.deepEqual([input.backup, input.into], [undefined, [1, 3, 5, 7, 9, 11, 13, 15]]);
  assert.match(takesAway, /can reach the internet/);
});

test('refuses bad options of a drill', async () => {
  const refused = ({ cadence, ...options }, error: object) =>
    assert.rejects(
      planOperations(sources, 'RecoveryDrill', { zone: 'zone03', ...options }, { cadence }),
      error,
    );
  await refused({ into: 'zone9' }, { expectation: /did you mean "zone09"/ });
  await refused({ into: 'zone04' }, { expectation: /assigns to this account/ });
  await refused({ into: 'zone03' }, { message: /zone03 is not free/ });
  await refused({ timeout: '1s' }, { expectation: /from 1m to 1d/ });
  await refused({ cadence: { everyMs: HOUR } }, { expectation: /at least 2 h/ });
  await refused({ cadence: { everyMs: DAY }, backup: BACKUP }, { expectation: /newest proven/ });
});

test("an operation's pin neither replaces nor removes another", async () => {
  const activities = recoveryMutations(cloud.clients);
  const pinnedAfter = async (name: 'recovery.pin' | 'recovery.unpin', operation: string) => {
    const at = new Date().toISOString();
    await inActivity(() => activities[name]({ bucket, zone: 'zone03', backup: BACKUP, operation, at }));
    return (await readZoneBackupRetention(sources.context, 'zone03')).pins[BACKUP]?.actor;
  };
  assert.equal(await pinnedAfter('recovery.pin', 'first'), 'first');
  assert.equal(await pinnedAfter('recovery.pin', 'second'), 'first');
  assert.equal(await pinnedAfter('recovery.unpin', 'second'), 'first');
  assert.equal(await pinnedAfter('recovery.unpin', 'first'), undefined);
});

test('a secret that KMS cannot decrypt is refused, and not retried', async () => {
  const version = 'a'.repeat(12);
  await put(secretDocument('db', version));
  const open = recoveryKeyQueries(cloud.clients, { bucket })['secrets.open'];
  await assert.rejects(
    inActivity(() => open({ secrets: [{ name: 'db', version }] })),
    { nonRetryable: true },
  );
});

test('shows the latest drill, and after a failed one the last recovery time', async () => {
  const lines = async () =>
    drillLines('zone03', await readLatestDrills(sources.context, 'zone03')).join('\n');
  const record = (workflowId: string, end: object): Documents => {
    const operation = `${workflowId}.0123abcd`;
    const content = {
      operation,
      workflowId,
      type: 'RecoveryDrill',
      input: {},
      startedAt: '2026-01-05T06:00:00.000Z',
      steps: [],
      ...end,
    };
    return { [`operations/${operation}/1.json`]: content };
  };
  assert.match(await lines(), /none yet/);
  const result: RecoveryReport = {
    zone: 'zone13',
    sourceZone: 'zone03',
    backup: BACKUP,
    backupStartedAt: '2026-01-05T05:00:00.000Z',
    objects: { restored: 3, refused: 0 },
    answered: ['web'],
    routed: [],
    recoveryMs: 600_000,
    phasesMs: { zone: 500_000, objects: 40_000, services: 60_000 },
  };
  await put(record('drill-zone03-2026-01-05T06:00:00Z', { outcome: 'done', result }));
  // S3 dates objects to the second.
  await sleep(1_100);
  await put(record('drill-zone03', { outcome: 'rolled back', error: 'web did not answer' }));
  assert.match(
    await lines(),
    /: failed: web did not answer\n.*: recovered in 10 min 0 s \(zone 8 min 20 s, /,
  );
});
