/**
 * Follows backups to the replica and back. "aws setup" creates the buckets, keys and roles, the workers run with their
 * real IAM policies, and the commands are the real ones. The snapshot is random bytes, because no step here opens it.
 */
import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { after, before, beforeEach, suite, test } from 'node:test';
import { PutRolePolicyCommand } from '@aws-sdk/client-iam';
import * as KMS from '@aws-sdk/client-kms';
import * as S3 from '@aws-sdk/client-s3';
import { createAwsClients, type WorkerAwsClients } from '../../activities/cloud/aws/clients.ts';
import { describeBackup } from '../../activities/cloud/store/backups.ts';
import { listObjectVersions, putObject, readObject } from '../../activities/cloud/store/objects.ts';
import { readRecoverySet } from '../../activities/cloud/store/recovery-sets.ts';
import { decryptWithKmsDataKey } from '../../activities/cloud/store/sealing.ts';
import { uploadStream } from '../../activities/cloud/store/upload.ts';
import { recoverySetMutations } from '../../activities/etcd/recovery-set-mutations.ts';
import { downloadSnapshot } from '../../activities/etcd/stored-snapshot.ts';
import { createPkiActivities } from '../../activities/index.ts';
import { authorityHandler } from '../../activities/pki/authority-handler.ts';
import { loadCaKeyPair, sealedKeySchema } from '../../activities/pki/authority-store.ts';
import { readStoredSecret } from '../../activities/pki/stored-secrets.ts';
import { encryptWithKms } from '../../planning/secrets/store.ts';
import { awsConnectionOf, replicaConnectionOf, type Connection } from '../../connections/roles.ts';
import { workerRoleName } from '../../domain/aws/account-names.ts';
import { WORKER_ROLES, type WorkerRole } from '../../domain/aws/worker-roles.ts';
import type { ReplicaSettings } from '../../domain/context.ts';
import { backupFolder, backupKeys } from '../../domain/etcd/backup.ts';
import { findRecoveryDocument } from '../../domain/backups/recovery-set.ts';
import { replicaKeys, type CopyRecord } from '../../domain/backups/replica.ts';
import { replicaWorkerStatements } from '../../domain/iam/replica-policies.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { workerRoleArns } from '../../sandbox/worker-roles.ts';
import { runWithEnv, type InProcessResult } from '../clients/cli/in-process.ts';
import { backupResponses } from '../workflows/decisions/backup-responses.ts';
import type { World } from '../workflows/decisions/world.ts';
import { activeZone, zoneFacts } from '../domain/zone-fixtures.ts';
import { ACCOUNT, ADMIN, errorCodeOf, REGION } from '../sandbox/aws-proxy-fixture.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { recordServices } from './known-machine.ts';
import { createSealingKey, loseSealingKey, replaceBucket, replaceSealingKey } from './lost-store.ts';
import { handlerRunner, inActivity, SETTINGS, uniqueOwner } from './run-handler.ts';
import { uploadSealed } from '../../planning/secrets/resource-secrets.ts';
import { openBundle } from '../../activities/cloud/store/bundles.ts';
import { recoveryKeyQueries } from '../../activities/pki/recovery-key-queries.ts';
import { bundleKey } from '../../domain/services/spec/deployment.ts';
import { application, read as readManifests } from '../services/manifest-fixtures.ts';

const { bucket } = zoneFacts();
const manifest = { ...activeZone({}, '2026-01-01T00:00:00.000Z'), region: REGION };
const { zone, domain, environment, createdAt: zoneCreatedAt } = manifest;
const REPLICA: ReplicaSettings = {
  bucket: 'copies',
  region: 'eu-west-1',
  kmsKey: 'alias/zonewright-replica',
  objectLock: { mode: 'governance', days: 7 },
};
const UNLOCKED: ReplicaSettings = { bucket: 'unlocked', region: 'eu-west-1', kmsKey: 'alias/unlocked' };
const ADMIN_ARN = `arn:aws:iam::${ACCOUNT}:user/sandbox-admin`;
const PASSWORD = 'correct-horse-battery';
const CA = { bucket, prefix: `zones/${zone}/pki`, zone: domain, profile: 'etcd' };
const CA_KEY = `${CA.prefix}/etcd/key.sealed`;
const RESOURCES = '{"objects":[]}';
const RESOURCES_KEY = `resources/${hash('sha256', RESOURCES)}.json`;
const bundles = new Map();
const { from } = (await readManifests(application('web'), { texts: bundles })).web;
const BUNDLE_KEY = bundleKey(from.bundle);
const caInput = { owner: uniqueOwner('pki/etcd'), plan: CA };
const { signal } = new AbortController();
const home = mkdtempSync(join(tmpdir(), 'zonewright-replica-'));

let cloud: Cloud;
let pki: WorkerAwsClients;
/** The administrator's clients for the replica's region. */
let abroad: WorkerAwsClients;
let caKeyPem: string;

const opened: WorkerAwsClients[] = [];
function connect(connection: Connection): WorkerAwsClients {
  const clients = createAwsClients({ ...connection, requestTimeoutMs: 60_000 });
  opened.push(clients);
  return clients;
}
const awsOf = (region = REGION) => ({
  aws: {
    region,
    endpoint: cloud.front.url,
    credentials: { accessKeyId: ADMIN.accessKeyId, secretAccessKey: ADMIN.secretAccessKey },
    roles: workerRoleArns({ region, accountId: ACCOUNT, bucket }),
  },
});

interface ContextChanges {
  readonly bucket?: string;
  readonly region?: string;
  readonly domain?: string;
  readonly replica?: ReplicaSettings | undefined;
}

function zonewrightWith(changes: ContextChanges, ...args: string[]): Promise<InProcessResult> {
  const settings = { bucket, region: REGION, domain: environment, replica: REPLICA, ...changes };
  const context = {
    ...awsOf(settings.region),
    temporal: { address: '127.0.0.1:1', namespace: 'dev' },
    store: { bucket: settings.bucket, replica: settings.replica },
    environment: { name: 'prod', domain: settings.domain },
  };
  writeFileSync(join(home, 'contexts/prod.yaml'), JSON.stringify(context));
  return runWithEnv(
    { ZONEWRIGHT_HOME: home, ZONEWRIGHT_CONTEXT: 'prod', ZONEWRIGHT_ACTOR: 'alice' },
    ...args,
  );
}

async function succeeds(changes: ContextChanges, ...args: string[]): Promise<InProcessResult> {
  const result = await zonewrightWith(changes, ...args);
  assert.equal(result.code, 0, result.stdout + result.stderr);
  return result;
}

/** Expects a refusal that leaves the zone store as it was. */
async function refuses(message: RegExp, changes: ContextChanges, ...args: string[]): Promise<void> {
  const stored = () => listObjectVersions(cloud.clients.s3, changes.bucket ?? bucket, '', signal);
  const earlier = await stored();
  const { code, stdout, stderr } = await zonewrightWith(changes, ...args);
  assert.match(stdout + stderr, message);
  assert.ok(code === 2 || code === 3, `exit code ${code}`);
  assert.deepEqual(await stored(), earlier);
}

const put = (key: string, document: unknown) =>
  putObject(
    cloud.clients.s3,
    { bucket, key },
    typeof document === 'string' ? document : JSON.stringify(document),
    undefined,
    { signal },
  );
const read = async (key: string) => (await readObject(cloud.clients.s3, { bucket, key }, signal))?.text;
const authorities = () => handlerRunner('authority', authorityHandler(pki, { bucket }));

async function secretValue(version: string, value: string) {
  const sealed = await encryptWithKms(cloud.clients, Buffer.from(value), `${bucket}/secrets/token.json`);
  return { version, setAt: zoneCreatedAt, setBy: 'alice', sealed };
}

/** Fills an empty zone store with a zone that has a CA, a service with a secret, and initial resources. */
async function storeZone(): Promise<void> {
  const ref = await authorities().create(caInput);
  caKeyPem = (await loadCaKeyPair(pki, CA, signal)).keyPem;
  const resources = [{ name: 'app', digest: hash('sha256', RESOURCES), kinds: {} }];
  const made = [{ step: 'pki/etcd', kind: 'authority', ...caInput, ref }];
  await put(manifestKey(zone), { ...manifest, made, facts: { ...manifest.facts, resources } });
  await put(RESOURCES_KEY, RESOURCES);
  await put('secrets/token.json', { format: 1, values: [await secretValue('a1b2c3d4e5f6', PASSWORD)] });
  await uploadSealed(cloud.clients, bucket, BUNDLE_KEY, bundles.get(from.bundle));
  await recordServices(
    cloud,
    bucket,
    zone,
    { web: 'i-9' },
    { secrets: [{ name: 'token', version: 'a1b2c3d4e5f6' }], from },
    {},
  );
}

let backups = 0;

/** Stores a backup as the backup workflow does, and returns its name. */
async function backUp({ bytes = 4_096, verdict = 'proven' } = {}): Promise<string> {
  const backup = `backup-${zone}.${String(++backups).padStart(8, '0')}`;
  const folder = backupFolder(zone, backup);
  const keys = backupKeys(folder);
  const startedAt = new Date().toISOString();
  await put(keys.claim, { format: 1, zone, domain, zoneCreatedAt, backup, actor: 'alice', startedAt });
  const key = keys.snapshot('1-1');
  const object = await uploadStream(cloud.clients.s3, { bucket, key }, Readable.from([randomBytes(bytes)]), {
    signal,
  });
  const input = { bucket, zone, folder, backup, operation: backup };
  await put(keys.record, {
    ...(await backupResponses['etcd.snapshot'](input, {} as World)),
    ...object,
    startedAt,
  });
  await inActivity(() => recoverySetMutations(cloud.clients)['backup.collect'](input));
  const proof = await backupResponses['etcd.prove'](input, {} as World);
  await put(keys.proof(backup), { ...proof, verdict, object: { key, ...object } });
  return backup;
}

/** Runs the copy as the pki worker does. */
function replicate(backup: string, settings = REPLICA): Promise<void> {
  const replica = { ...settings, ...connect(replicaConnectionOf(awsOf(), settings, 'pki')) };
  const activities = createPkiActivities(pki, { ...SETTINGS, bucket, replica });
  return inActivity(() => activities['backup.replicate']({ zone, backup, lease: { none: backup } }));
}

async function copiedBackup(settings = REPLICA, bytes = 4_096): Promise<string> {
  const backup = await backUp({ bytes });
  await replicate(backup, settings);
  return backup;
}

const versionsOf = (backup: string, replica = REPLICA) =>
  listObjectVersions(abroad.s3, replica.bucket, backupFolder(zone, backup), signal);

async function stateOfCopy(backup: string, changes: ContextChanges = {}): Promise<string | undefined> {
  const { document } = await succeeds(changes, 'etcd', 'backups', zone, '--replica');
  assert.equal(document?.format, 'replica-backups/1');
  return document.copies.find((copy) => copy.backup === backup)?.state;
}

/** Checks that a zone store has the backup as a restore needs it, and that the CA key in its recovery set opens. */
async function assertRestorable(clients: WorkerAwsClients, store: string, backup: string): Promise<void> {
  const {
    state,
    snapshot: record = assert.fail(),
    folder,
  } = await describeBackup(clients.s3, { bucket: store, zone, backup }, signal);
  assert.equal(state, 'proven');
  const file = join(home, 'snapshot.db');
  assert.deepEqual(
    await inActivity(() => downloadSnapshot(clients.s3, { bucket: store, record, file }, signal)),
    {
      sha256: record.sha256,
      bytes: record.bytes,
    },
  );
  const set = (await readRecoverySet(clients.s3, { bucket: store, folder }, signal)) ?? assert.fail();
  const { text, sealed } = findRecoveryDocument(set, CA_KEY) ?? assert.fail();
  const { key } = sealedKeySchema.parse(JSON.parse(text));
  assert.equal(await decryptWithKmsDataKey(clients.kms, key, sealed?.place ?? '', signal), caKeyPem);
}

const token = async (clients = pki, store = bucket) =>
  (await readStoredSecret(clients, store, { name: 'token', version: 'a1b2c3d4e5f6' }, signal))?.value;

/** The check with which a recovery and a drill begin. */
const checkKeys = (backup, clients = pki, store = bucket) =>
  inActivity(() => recoveryKeyQueries(clients, { bucket: store })['recovery.keyOpens']({ zone, backup }));

/** Lets the pki worker write to another replica, as "aws setup" would with that replica in the context. */
async function allowWorker(replica: ReplicaSettings): Promise<void> {
  const PolicyDocument = JSON.stringify({
    Version: '2012-10-17',
    Statement: replicaWorkerStatements(replica, { region: REGION, accountId: ACCOUNT, bucket }),
  });
  await cloud.clients.iam.send(
    new PutRolePolicyCommand({ RoleName: workerRoleName('pki'), PolicyName: replica.bucket, PolicyDocument }),
  );
}

before(async () => {
  cloud = await startCloud();
  mkdirSync(join(home, 'contexts'));
  await succeeds({}, 'aws', 'setup', '--yes', '--trust', ADMIN_ARN);
  for (const replica of [REPLICA, UNLOCKED])
    await succeeds({ replica }, 'aws', 'setup', '--replica', '--yes');
  await allowWorker(UNLOCKED);
  pki = connect(awsConnectionOf(awsOf(), 'pki'));
  abroad = connect(awsConnectionOf(awsOf(REPLICA.region)));
});
beforeEach(async () => {
  await replaceBucket(cloud.clients, bucket);
  await storeZone();
});
after(async () => {
  for (const clients of opened) for (const client of Object.values(clients)) client.destroy();
  await cloud.stop();
  rmSync(home, { recursive: true });
});

suite('importing', () => {
  test('a running zone gets its backup, documents and keys back after losing its bucket and key', async () => {
    await copiedBackup();
    // This snapshot has three parts.
    const backup = await copiedBackup(REPLICA, 11 * 2 ** 20);
    const services = await read(`zones/${zone}/services.json`);
    await replaceBucket(cloud.clients, bucket);
    await replaceSealingKey(cloud.clients);
    assert.equal(await stateOfCopy(backup), 'proven');

    await succeeds({}, 'etcd', 'import', zone, 'latest');
    await assertRestorable(pki, bucket, backup);
    assert.equal(await token(), PASSWORD);
    assert.equal(await read(RESOURCES_KEY), RESOURCES);
    assert.equal(await read(manifestKey(zone)), undefined);

    const { stdout } = await succeeds({}, 'etcd', 'import', domain, backup, '--zone-state');
    assert.match(stdout, /zonewright zone adopt/);
    assert.equal((await loadCaKeyPair(pki, CA, signal)).keyPem, caKeyPem);
    assert.partialDeepStrictEqual(await authorities().describe(caInput), [{ owned: true, mismatch: [] }]);
    assert.equal(await read(`zones/${zone}/services.json`), services);
    const snapshots = await listObjectVersions(
      cloud.clients.s3,
      bucket,
      backupKeys(backupFolder(zone, backup)).snapshot('1-1'),
      signal,
    );
    assert.equal(snapshots.length, 1);
    assert.match((await succeeds({}, 'etcd', 'backups', zone)).stdout, /proven .*pinned/);
  });

  test('a new bucket with another name, region and key gets a usable backup and secrets', async () => {
    const backup = await copiedBackup();
    const elsewhere = { bucket: 'new-store', region: 'ap-south-1' };
    const clients = connect(awsConnectionOf(awsOf(elsewhere.region)));
    await clients.s3.send(new S3.CreateBucketCommand({ Bucket: elsewhere.bucket }));
    const VersioningConfiguration = { Status: 'Enabled' } as const;
    await clients.s3.send(
      new S3.PutBucketVersioningCommand({ Bucket: elsewhere.bucket, VersioningConfiguration }),
    );
    const keyless = await zonewrightWith(elsewhere, 'etcd', 'import', zone, backup);
    assert.match(keyless.stdout + keyless.stderr, /"alias\/zonewright" of context "prod" is missing/);
    await createSealingKey(clients);
    await replaceSealingKey(cloud.clients);

    const moved = await zonewrightWith(elsewhere, 'etcd', 'import', zone, backup, '--zone-state');
    assert.match(moved.stdout + moved.stderr, new RegExp(`machines of ${zone} use bucket "${bucket}"`));
    assert.deepEqual(await listObjectVersions(clients.s3, elsewhere.bucket, '', signal), []);
    await succeeds(elsewhere, 'etcd', 'import', zone, backup);
    await assertRestorable(clients, elsewhere.bucket, backup);
    assert.equal(await token(clients, elsewhere.bucket), PASSWORD);
    assert.equal(await openBundle(clients, elsewhere.bucket, from.bundle, signal), bundles.get(from.bundle));
    await checkKeys(backup, clients, elsewhere.bucket);
    const { document } = await succeeds(elsewhere, 'etcd', 'import', zone, backup);
    assert.deepEqual([document.restored, document.resealed, document.warnings], [[], [], []]);
  });

  test('manifests that do not open stop a recovery before it starts, and an import repairs them', async () => {
    const backup = await copiedBackup();
    // An import of 0.4.0 left this: a data key for this bucket, and a cipher that names another.
    const sealed = JSON.parse(await read(BUNDLE_KEY));
    await put(BUNDLE_KEY, { ...sealed, authTag: randomBytes(16).toString('base64') });
    const refusal = { nonRetryable: true, message: /manifests of "web": .*another bucket.*etcd import/ };
    await assert.rejects(checkKeys(backup), refusal);
    assert.deepEqual((await succeeds({}, 'etcd', 'import', zone, backup)).document.resealed, [BUNDLE_KEY]);
    await checkKeys(backup);

    await cloud.clients.s3.send(new S3.DeleteObjectCommand({ Bucket: bucket, Key: BUNDLE_KEY }));
    await assert.rejects(checkKeys(backup), /the zone store has no "secrets\/manifests/);
  });

  test('after the loss of only the key, --zone-state reseals documents and keeps their content', async () => {
    const backup = await copiedBackup();
    const { values } = JSON.parse((await read('secrets/token.json')) ?? '') as { values: object[] };
    const later = await secretValue('bbbbbbbbbbbb', 'set after the backup');
    await replaceSealingKey(cloud.clients);
    const newest = await secretValue('cccccccccccc', 'set with the new key');
    const stored = JSON.stringify({ format: 1, values: [...values, later, newest] });
    await put('secrets/token.json', stored);

    assert.match(
      (await succeeds({}, 'etcd', 'import', zone, backup)).stdout,
      /token.json.*--zone-state repairs/,
    );
    assert.equal(await read('secrets/token.json'), stored);

    const { document, stdout } = await succeeds({}, 'etcd', 'import', zone, backup, '--zone-state');
    assert.partialDeepStrictEqual(document, { resealed: ['secrets/token.json', CA_KEY] });
    assert.match(stdout, /token.json.*the backup does not hold them/);
    assert.equal((await loadCaKeyPair(pki, CA, signal)).keyPem, caKeyPem);
    assert.equal(await token(), PASSWORD);
    assert.equal(
      (await readStoredSecret(pki, bucket, { name: 'token' }, signal))?.value,
      'set with the new key',
    );
    await assertRestorable(pki, bucket, backup);
  });

  test('a backup whose snapshot is gone from the zone store is repaired', async () => {
    const backup = await copiedBackup();
    const { snapshot } = await describeBackup(pki.s3, { bucket, zone, backup }, signal);
    await cloud.clients.s3.send(
      new S3.DeleteObjectCommand({ Bucket: bucket, Key: snapshot?.key, VersionId: snapshot?.versionId }),
    );
    await succeeds({}, 'etcd', 'import', zone, backup);
    await assertRestorable(pki, bucket, backup);
  });

  test('refuses a copy of another environment, another zone of the same name, and bad arguments', async () => {
    const backup = await copiedBackup();
    await refuses(
      /is a backup of "zone\d+.prod.example.com", not of/,
      { domain: 'test.example.com' },
      'etcd',
      'import',
      zone,
      backup,
    );
    await put(manifestKey(zone), { ...manifest, createdAt: '2026-06-01T00:00:00.000Z' });
    await refuses(/another zone named/, {}, 'etcd', 'import', zone, backup, '--zone-state');
    await put(manifestKey(zone), { ...manifest, state: 'destroyed' });
    await refuses(/is destroyed/, {}, 'etcd', 'import', zone, backup, '--zone-state');
    await refuses(/no backup has this name[^]*--replica/, {}, 'etcd', 'import', zone, 'yesterday');
    await refuses(/Cannot find a proven copy/, {}, 'etcd', 'import', 'zone09', 'latest');
    await refuses(/context "prod" has none/, { replica: undefined }, 'etcd', 'import', zone, 'latest');
    await refuses(
      /replica bucket "copies" in "eu-west-2"/,
      { replica: { ...REPLICA, region: 'eu-west-2' } },
      'etcd',
      'import',
      zone,
      'latest',
    );
  });

  for (const [object, message] of [
    ['snapshot', /its snapshot has SHA-256/],
    ['recoverySet', /its recovery set has SHA-256/],
  ] as const)
    test(`refuses a copy with a damaged ${object}`, async () => {
      const backup = await copiedBackup(UNLOCKED);
      const keys = replicaKeys(backupFolder(zone, backup));
      const location = { bucket: UNLOCKED.bucket, key: keys.record };
      const { text, versionId: VersionId } = (await readObject(abroad.s3, location, signal)) ?? assert.fail();
      const record = JSON.parse(text) as CopyRecord;
      // S3 cannot change a version's bytes, so point the record at a version with other bytes.
      const { versionId } = await putObject(abroad.s3, { ...location, key: keys[object] }, '{}', undefined, {
        signal,
      });
      const change =
        object === 'snapshot'
          ? { snapshotVersionId: versionId }
          : { recoverySet: { ...record.recoverySet, versionId } };
      await abroad.s3.send(
        new S3.DeleteObjectCommand({ Bucket: location.bucket, Key: keys.record, VersionId }),
      );
      await putObject(abroad.s3, location, JSON.stringify({ ...record, ...change }), undefined, { signal });
      await replaceBucket(cloud.clients, bucket);
      await refuses(message, { replica: UNLOCKED }, 'etcd', 'import', zone, backup);
    });
});

suite('copying', () => {
  test('a repeated copy adds nothing, and "etcd backups" names the backups that have none', async () => {
    const copied = await copiedBackup();
    const skipped = await backUp();
    await replicate(copied);
    assert.equal((await versionsOf(copied)).length, 3);
    const { stdout } = await succeeds({}, 'etcd', 'backups', zone);
    assert.ok(stdout.includes(`Replica "copies" has no copy of ${skipped}\n`), stdout);
    const unreachable = await succeeds({ replica: { ...REPLICA, bucket: 'gone' } }, 'etcd', 'backups', zone);
    assert.match(unreachable.stdout, /Cannot find the replica bucket "gone"/);
  });

  test('an interrupted copy does not count, and the next attempt finishes it with the same snapshot', async () => {
    const backup = await backUp();
    const key = replicaKeys(backupFolder(zone, backup)).record;
    await cloud.front.fault({
      match: { service: 's3', action: 'PutObject', params: { key } },
      effect: { kind: 'error', code: 'InternalError', status: 500 },
    });
    await assert.rejects(replicate(backup), { type: 'CloudUnavailable' });
    await cloud.front.clearFaults();
    assert.equal(await stateOfCopy(backup), 'incomplete');
    await refuses(/copying has not finished/, {}, 'etcd', 'import', zone, backup);
    await replicate(backup);
    assert.equal(await stateOfCopy(backup), 'proven');
    assert.equal((await versionsOf(backup)).filter((one) => one.key.endsWith('.db')).length, 1);
  });

  test('copies neither an unproven backup nor a snapshot that differs from its proof', async () => {
    await assert.rejects(
      replicate(await backUp({ verdict: 'not proven' })),
      /it is damaged, expected proven/,
    );
    const backup = await backUp();
    const {
      snapshot = assert.fail(),
      proofs: [proof],
      folder,
    } = await describeBackup(pki.s3, { bucket, zone, backup }, signal);
    const { versionId } = await putObject(
      cloud.clients.s3,
      { bucket, key: snapshot.key },
      'x'.repeat(snapshot.bytes),
      undefined,
      { signal },
    );
    await put(backupKeys(folder).record, { ...snapshot, versionId });
    await put(backupKeys(folder).proof(backup), { ...proof, object: { ...proof?.object, versionId } });
    await assert.rejects(replicate(backup), /snapshot.db" has SHA-256/);
    assert.deepEqual(
      (await versionsOf(backup)).map(({ key }) => key),
      [replicaKeys(folder).recoverySet],
    );
  });

  test('refuses a bucket that locks less than the context asks for', async () => {
    const backup = await backUp();
    await assert.rejects(
      replicate(backup, { ...UNLOCKED, objectLock: { mode: 'governance', days: 7 } }),
      /no default retention/,
    );
    await assert.rejects(
      replicate(backup, { ...REPLICA, objectLock: { mode: 'governance', days: 8 } }),
      /for 7 days/,
    );
    await assert.rejects(
      replicate(backup, { ...REPLICA, objectLock: { mode: 'compliance', days: 7 } }),
      /compliance mode/,
    );
    assert.deepEqual(await versionsOf(backup), []);
  });

  test('a disabled replica key stops copies and imports, and doctor reports it', async (t) => {
    const backup = await copiedBackup();
    const { KeyMetadata } = await abroad.kms.send(new KMS.DescribeKeyCommand({ KeyId: REPLICA.kmsKey }));
    const key = { KeyId: KeyMetadata?.KeyId };
    await abroad.kms.send(new KMS.DisableKeyCommand(key));
    t.after(() => abroad.kms.send(new KMS.EnableKeyCommand(key)));
    await assert.rejects(replicate(await backUp()), /"alias\/zonewright-replica" is missing, disabled/);
    await refuses(/replica's KMS key .* is disabled/, {}, 'etcd', 'import', zone, backup);
    assert.deepEqual(await doctorFinds('replica'), ['store.replica.kmsKey']);
  });

  test("works through the replica's own role, which cannot delete either", async () => {
    const role = `arn:aws:iam::${ACCOUNT}:role/backups/replica`;
    const replica = { ...REPLICA, bucket: 'by-role', kmsKey: 'alias/by-role', role };
    await refuses(/no principal may assume it/, { replica }, 'aws', 'setup', '--replica', '--yes');
    await succeeds(
      { replica },
      'aws',
      'setup',
      '--replica',
      '--yes',
      '--trust',
      awsOf().aws.roles.pki,
      ADMIN_ARN,
    );
    await allowWorker(replica);
    const backup = await copiedBackup(replica);
    assert.deepEqual(await doctorFinds('replica', { replica }), []);
    await assertCannotRemove(connect(replicaConnectionOf(awsOf(), replica, 'pki')), replica, backup);
    await replaceBucket(cloud.clients, bucket);
    await succeeds({ replica }, 'etcd', 'import', zone, 'latest');
    await assertRestorable(pki, bucket, backup);
  });
});

async function assertCannotRemove(
  { s3 }: WorkerAwsClients,
  replica: ReplicaSettings,
  backup: string,
): Promise<void> {
  const Bucket = replica.bucket;
  const [{ key: Key, versionId: VersionId } = assert.fail()] = await versionsOf(backup, replica);
  const version = { Bucket, Key, VersionId, BypassGovernanceRetention: true };
  const Retention = { Mode: 'GOVERNANCE', RetainUntilDate: new Date(Date.now() + 60_000) } as const;
  const attempts = [
    s3.send(new S3.DeleteObjectCommand(version)),
    s3.send(new S3.DeleteObjectCommand({ Bucket, Key })),
    s3.send(new S3.PutObjectRetentionCommand({ ...version, Retention })),
    s3.send(
      new S3.PutObjectCommand({
        Bucket,
        Key,
        Body: 'other',
        ObjectLockMode: 'GOVERNANCE',
        ObjectLockRetainUntilDate: Retention.RetainUntilDate,
      }),
    ),
    s3.send(
      new S3.PutObjectLockConfigurationCommand({
        Bucket,
        ObjectLockConfiguration: { ObjectLockEnabled: 'Enabled' },
      }),
    ),
    s3.send(new S3.DeleteBucketLifecycleCommand({ Bucket })),
    s3.send(new S3.DeleteBucketPolicyCommand({ Bucket })),
  ];
  assert.deepEqual(
    await Promise.all(attempts.map(errorCodeOf)),
    attempts.map(() => 'AccessDenied'),
  );
}

suite('a locked copy', () => {
  const worker = (role: WorkerRole) => connect(replicaConnectionOf(awsOf(), REPLICA, role));

  test('cannot be deleted or unlocked by any worker role, or deleted by the administrator without a bypass', async () => {
    const backup = await copiedBackup();
    for (const role of WORKER_ROLES) await assertCannotRemove(worker(role), REPLICA, backup);
    for (const { key: Key, versionId: VersionId } of await versionsOf(backup)) {
      const deleting = abroad.s3.send(new S3.DeleteObjectCommand({ Bucket: REPLICA.bucket, Key, VersionId }));
      await assert.rejects(deleting, /protected by object lock/);
    }
  });

  test('is still imported after its objects were overwritten and got delete markers', async () => {
    const backup = await copiedBackup();
    for (const Key of Object.values(replicaKeys(backupFolder(zone, backup)))) {
      await worker('pki').s3.send(
        new S3.PutObjectCommand({ Bucket: REPLICA.bucket, Key, Body: 'overwritten' }),
      );
      await abroad.s3.send(new S3.DeleteObjectCommand({ Bucket: REPLICA.bucket, Key }));
    }
    await replaceBucket(cloud.clients, bucket);
    await succeeds({}, 'etcd', 'import', zone, 'latest');
    await assertRestorable(pki, bucket, backup);
  });

  test("expires by the bucket's lifecycle rule", async () => {
    const { Rules } = await abroad.s3.send(
      new S3.GetBucketLifecycleConfigurationCommand({ Bucket: REPLICA.bucket }),
    );
    assert.partialDeepStrictEqual(Rules, [
      { Expiration: { Days: 14 }, NoncurrentVersionExpiration: { NoncurrentDays: 1 } },
    ]);
  });
});

/** Runs `doctor`, and returns the paths of the issues that one of its checks found. */
async function doctorFinds(name: string, changes: ContextChanges = {}): Promise<string[]> {
  // With --host, doctor runs as that worker, and skips what the worker may not read.
  const host = changes.replica === undefined || name !== 'replica' ? ['--host', 'pki'] : [];
  const { document } = await zonewrightWith(changes, 'doctor', ...host, '--json');
  assert.equal(document?.format, 'diagnosis/1');
  assert.ok(
    document.checks.some(({ check }) => check === name),
    JSON.stringify(document),
  );
  return document.shortfalls.filter(({ check }) => check === name).map(({ path }) => path);
}

test('doctor accepts what "aws setup" created, and names what another replica lacks', async () => {
  assert.deepEqual(await doctorFinds('replica'), []);
  assert.deepEqual(await doctorFinds('permissions of pki'), []);
  await abroad.s3.send(new S3.CreateBucketCommand({ Bucket: 'plain' }));
  const plain = { replica: { ...REPLICA, bucket: 'plain', kmsKey: 'alias/none' } };
  assert.deepEqual(await doctorFinds('replica', plain), [
    'versioning of the replica bucket',
    'Object Lock of the replica bucket',
    'lifecycle of the replica bucket',
    'store.replica.kmsKey',
  ]);
  assert.equal((await doctorFinds('permissions of pki', plain)).length, 1);
  assert.deepEqual(await doctorFinds('replica', { replica: { ...REPLICA, bucket: 'gone' } }), [
    'store.replica.bucket',
  ]);
});

suite('a missing sealing key', () => {
  const another = { owner: uniqueOwner('pki/kubernetes'), plan: { ...CA, profile: 'kubernetes' } };
  const hasKey = async () =>
    (await cloud.clients.kms.send(new KMS.ListAliasesCommand({}))).Aliases?.some(
      ({ AliasName }) => AliasName === 'alias/zonewright',
    );

  test('is an error that says what to do, and is not replaced', async (t) => {
    await loseSealingKey(cloud.clients);
    t.after(() => createSealingKey(cloud.clients));
    await assert.rejects(authorities().create(another), {
      type: 'CloudRefused',
      message: /is missing.*etcd import/,
    });
    await assert.rejects(loadCaKeyPair(pki, CA, signal), /is no longer "alias\/zonewright".*etcd import/);
    assert.equal(await hasKey(), false);
    assert.deepEqual(await doctorFinds('store'), ['KMS key alias/zonewright']);
    const { stderr, document } = await succeeds({}, 'aws', 'setup', '--template');
    assert.match(stderr, /no longer exists[^]*a new key cannot open them/);
    assert.doesNotMatch(JSON.stringify(document), /AWS::KMS::Key/);
  });

  test('is created by the first zone if nothing was ever sealed', async () => {
    await replaceBucket(cloud.clients, bucket);
    await loseSealingKey(cloud.clients);
    await authorities().create(another);
    assert.equal(await hasKey(), true);
  });
});
