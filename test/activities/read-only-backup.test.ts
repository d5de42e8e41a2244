/** Backups of an attached cluster, with real etcd releases and a real S3 server without versioning. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes, randomUUID } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { after, before, test } from 'node:test';
import {
  CreateBucketCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  ListObjectVersionsCommand,
  PutBucketVersioningCommand,
} from '@aws-sdk/client-s3';
import { createAwsClients } from '../../activities/cloud/aws/clients.ts';
import { removeBackup } from '../../activities/etcd/backup-handlers.ts';
import { backupMutations } from '../../activities/etcd/backup-mutations.ts';
import { retentionMutations } from '../../activities/etcd/retention-mutations.ts';
import { downloadBackup } from '../../connections/backups/download.ts';
import { assertEtcdUsable } from '../../connections/backups/etcd-check.ts';
import { assertStoreUsable } from '../../connections/backups/store-check.ts';
import { backupFolder, backupKeys } from '../../domain/etcd/backup.ts';
import { failedChecksText } from '../../domain/etcd/proof.ts';
import { createLocalCa } from '../../sandbox/hollow-zone/local-servers.ts';
import { createTestUser, zonewright } from '../clients/cli/cli.ts';
import { REGION, startS3 } from '../sandbox/aws-proxy-fixture.ts';
import { startEtcd, startEtcdRelease } from './etcd-fixture.ts';
import { limitedStore } from './limited-store.ts';
import { inActivity } from './run-handler.ts';
import { startKubeadmCluster } from '../attached/kubeadm.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { withBackupApiServer } from '../../activities/etcd/backup-api-server.ts';
import { sendApiServerGetRequest } from '../../activities/cloud/kubernetes/client.ts';

const bucket = 'attached';
let etcd, server, connection, s3, keyFile;
before(async () => {
  etcd = await startEtcd();
  server = await startS3(etcd.folder);
  connection = { region: REGION, endpoint: server.url, credentials: server.root, requestTimeoutMs: 30_000 };
  ({ s3 } = createAwsClients(connection));
  await s3.send(new CreateBucketCommand({ Bucket: bucket }));
  keyFile = newKeyFile();
  for (let n = 0; n < 7; n++) await etcd.client.put(`key-${n}`).value('top secret'.repeat(100_000));
});
after(async () => {
  await server?.stop();
  await etcd?.stop();
});

function newKeyFile(older = '') {
  const file = join(etcd.folder, randomUUID());
  writeFileSync(file, `${randomBytes(32).toString('base64')}\n${older}`);
  return file;
}
const put = (Key, Body) => s3.send(new PutObjectCommand({ Bucket: bucket, Key, Body }));
const read = async (Key) => buffer((await s3.send(new GetObjectCommand({ Bucket: bucket, Key }))).Body);
const listed = async (Prefix) =>
  (await s3.send(new ListObjectsV2Command({ Bucket: bucket, Prefix }))).Contents ?? [];
const inputOf = (backup) => ({ bucket, backup, folder: backupFolder('prod', backup), operation: backup });
function run(name, input, { source = etcd.access, ...changes } = {}) {
  const access = { s3, scratch: etcd.scratch, readOnly: true, snapshotKeyFile: keyFile, ...changes };
  return inActivity(() =>
    ({ ...backupMutations(source, access), ...retentionMutations(access) })[name](input),
  );
}
async function take(changes) {
  const input = inputOf(randomUUID());
  const record = await run('etcd.snapshot', input, changes);
  await run('backup.settle', { ...input, record }, changes);
  return record;
}
const prove = ({ backup }, changes) => run('etcd.prove', inputOf(backup), changes);
async function assertProven(record, changes) {
  const { verdict, checks } = await prove(record, changes);
  assert.equal(verdict, 'proven', JSON.stringify(checks));
}

for (const tool of ['etcd-3.4', 'etcd-3.5', 'etcd-3.6', 'etcd'])
  test(`proves backups of ${tool} without writing to it, before and after compactions`, async (t) => {
    const old = await startEtcdRelease(tool);
    t.after(() => old.stop());
    const { client, access: source } = old;
    const current = async () => (await client.get('/').exec()).header.revision;
    const compact = (revision) => client.kv.compact({ revision, physical: true });
    const churn = async () => {
      for (let n = 0; n < 30; n++) await client.put(`key-${n % 7}`).value(randomUUID());
      return (await client.delete().key('key-3')).header.revision;
    };
    const check = async () => {
      const revision = await current();
      await assertProven(await take({ source }));
      assert.equal(await current(), revision);
    };
    await assertEtcdUsable(source);
    const deletion = await churn();
    await churn();
    await check();
    // Releases differ in whether they keep a tombstone at the compaction revision.
    await compact(deletion);
    await check();
    await compact(await churn());
    await check();
    const writes = (async () => {
      for (let n = 0; n < 10; n++) await churn();
    })();
    await assertProven(await take({ source }));
    await writes;
  });

test('a wrong, missing or unreadable key is an error and no verdict; an old key still decrypts', async () => {
  const record = await take();
  assert.ok(!(await read(record.key)).includes('top secret'));
  for (const [snapshotKeyFile, message] of [
    [newKeyFile(), /encrypted with key \w{16}; the key file .* does not have that key/],
    [undefined, /specify its file with --key-file/],
    [join(etcd.folder, 'missing'), /Cannot use the key file/],
  ])
    await assert.rejects(prove(record, { snapshotKeyFile }), { type: 'InvalidInput', message });
  const download = { bucket, record: { ...record, encryption: undefined }, file: join(etcd.folder, 'out') };
  await assert.rejects(downloadBackup(s3, { ...download, keyFile: newKeyFile() }), { type: 'InvalidInput' });
  await assertProven(record, { snapshotKeyFile: newKeyFile(readFileSync(keyFile, 'utf8')) });
});

test('damage to an encrypted snapshot is a verdict, also in its header', async () => {
  const record = await take();
  const body = await read(record.key);
  const file = join(etcd.folder, 'damaged');
  for (const damaged of [
    body.subarray(0, -100),
    ...[0, 40, 200_000].map((at) => body.with(at, body[at] ^ 1)),
  ]) {
    await put(record.key, damaged);
    const { checks, object } = await prove(record);
    assert.match(failedChecksText(checks), /SHA-256: it is.*restore: /);
    assert.equal(object.bytes, damaged.length);
    await assert.rejects(downloadBackup(s3, { bucket, record, file, keyFile }), /it is damaged/);
    assert.ok(!existsSync(file));
  }
});

test('an earlier snapshot does not pass as a later one', async () => {
  const { key, bytes, sha256 } = await take();
  await etcd.client.put('later').value('1');
  const later = await take();
  await put(
    backupKeys(inputOf(later.backup).folder).record,
    JSON.stringify({ ...later, key, bytes, sha256 }),
  );
  assert.match(failedChecksText((await prove(later)).checks), /^revision: it is/);
});

test('a full disk is an error and no verdict', async () => {
  const record = await take();
  const file = join(etcd.folder, 'full');
  symlinkSync('/dev/full', file);
  await assert.rejects(downloadBackup(s3, { bucket, record, file, keyFile }), /the disk of ".*" is full/);
  await put(backupKeys(inputOf(record.backup).folder).record, JSON.stringify({ ...record, bytes: 2 ** 50 }));
  await assert.rejects(prove(record), /bytes of disk space are needed/);
});

for (const [what, limits] of Object.entries({
  'rejects checksums, versions and tags': { rejects: /checksum|^version|tagging/i },
  'reports version ids, but rejects them': { rejects: /^version/, inventsVersions: true },
  'ignores checksums': { ignores: /checksum/i },
}))
  test(`takes, proves and deletes a backup in a store that ${what}`, async () => {
    await assertStoreUsable(limitedStore(connection, limits), bucket);
    const changes = { s3: limitedStore(connection, limits) };
    const record = await take(changes);
    await assertProven(record, changes);
    const { folder } = inputOf(record.backup);
    await removeBackup(changes.s3, bucket, folder, new AbortController().signal);
    assert.deepEqual(await listed(folder), []);
  });

test('keeps a snapshot whose version id the store does not list', async () => {
  const input = inputOf('unlisted');
  const record = { ...(await run('etcd.snapshot', input)), versionId: 'only-in-the-upload' };
  assert.equal((await run('backup.settle', { ...input, record })).deleted, 0);
});

test('accepts a store with versioning, and leaves no version in it', async () => {
  const Bucket = 'versioned';
  await s3.send(new CreateBucketCommand({ Bucket }));
  await s3.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }));
  await assertStoreUsable(s3, Bucket);
  const { Versions = [], DeleteMarkers = [] } = await s3.send(new ListObjectVersionsCommand({ Bucket }));
  assert.deepEqual([...Versions, ...DeleteMarkers], []);
});

test('refuses a store that rejects or ignores a condition, and leaves nothing in it', async () => {
  for (const how of ['rejects', 'ignores'])
    for (const header of [/^if-match/i, /^if-none-match/i])
      await assert.rejects(
        assertStoreUsable(limitedStore(connection, { [how]: header }), bucket),
        new RegExp(`it ${how} conditional writes`),
      );
  await assert.rejects(assertStoreUsable(s3, 'missing'), /bucket "missing": NoSuchBucket/);
  assert.deepEqual(await listed('zones/.'), []);
});

test('names the certificate or endpoint that is wrong', async (t) => {
  const folder = join(etcd.folder, 'other');
  mkdirSync(folder);
  const issue = await createLocalCa(folder);
  const other = issue('client');
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() - 400 * 86_400_000 });
  const expired = issue('expired');
  t.mock.timers.reset();
  for (const [changes, message] of [
    [expired, /client certificate ".*expired.crt": it expired at/],
    [{ caFile: other.caFile }, /its certificate cannot be verified with the CA/],
    [{ ...other, caFile: etcd.access.caFile }, /(rejects|accepts) the client certificate/],
    [{ keyFile: other.keyFile }, /does not belong to the certificate/],
    [{ certFile: keyFile }, /in PEM format/],
    [{ certFile: join(folder, 'missing') }, /client certificate .*ENOENT/],
  ] as const)
    await assert.rejects(take({ source: { ...etcd.access, ...changes } }), { message });
  await assert.rejects(assertEtcdUsable({ ...etcd.access, endpoints: [server.url] }), /expected https:/);
  const endpoints = [server.url.replace('http', 'https'), ...etcd.access.endpoints];
  assert.equal((await assertEtcdUsable({ ...etcd.access, endpoints })).unreachable.length, 1);
});

test("accepts a member's certificate for its address alone, but not for another address", async (t) => {
  const member = await startEtcd();
  t.after(() => member.stop());
  const caFile = join(member.folder, 'server.crt');
  const key = join(member.folder, 'server.key');
  const source = { ...member.access, caFile };
  // etcd reads its certificate again for each connection.
  const certify = (address) =>
    execFileSync('openssl', [
      ...`req -x509 -subj /CN=member -addext subjectAltName=IP:${address}`.split(' '),
      '-key',
      key,
      '-out',
      caFile,
    ]);
  certify('127.0.0.1');
  await assertProven(await take({ source }));
  certify('192.0.2.1');
  await assert.rejects(take({ source }), /cannot be verified.*does not match/);
});

test("backs up kubeadm's control plane, and reads a namespace from the encrypted backup", async (t) => {
  const cluster = await startKubeadmCluster();
  t.after(cluster.stop);
  await cluster.kubectl('create', 'namespace', 'shop');
  await assertEtcdUsable(cluster.etcd);
  const snapshot = await take({ source: cluster.etcd });
  await assertProven(snapshot);
  const apiServer = { path: await obtainToolByName('kube-apiserver') };
  const access = { s3, scratch: etcd.scratch, snapshotKeyFile: keyFile, apiServer };
  const { status } = await inActivity(() =>
    withBackupApiServer(access, { bucket, snapshot, settings: {} }, t.signal, (api) =>
      sendApiServerGetRequest(api, '/api/v1/namespaces/shop', t.signal),
    ),
  );
  assert.equal(status, 200);
});

test('etcd download needs only the bucket and the key, and etcdutl restores its file', async (t) => {
  const record = await take();
  const { backup, startedAt } = record;
  const claim = {
    format: 1,
    zone: 'prod',
    domain: 'prod',
    zoneCreatedAt: startedAt,
    backup,
    actor: 'a',
    startedAt,
  };
  await put(backupKeys(inputOf(backup).folder).claim, JSON.stringify(claim));
  await run('backup.proven', { ...inputOf(backup), proof: await prove(record) });
  const { folder, env } = createTestUser(t);
  Object.assign(env, {
    AWS_ACCESS_KEY_ID: server.root.accessKeyId,
    AWS_SECRET_ACCESS_KEY: server.root.secretAccessKey,
    AWS_REGION: REGION,
  });
  const file = join(folder, 'snapshot.db');
  const store = ['--store', `s3://${bucket}`, '--store-endpoint', server.url];
  const download = (...flags) =>
    zonewright(['etcd', 'download', 'prod', 'latest', file, ...store, ...flags], { env });
  assert.match((await download()).stderr, /specify its file with --key-file/);
  assert.deepEqual(readdirSync(folder), []);
  const { code, stdout, stderr } = await download('--key-file', keyFile, '--json');
  assert.equal(code, 0, stderr);
  assert.equal(JSON.parse(stdout).backup, backup);
  assert.equal(statSync(file).mode & 0o777, 0o600);
  assert.match((await download('--key-file', keyFile)).stderr, /already exists/);
  execFileSync(etcd.scratch.etcdutl, ['snapshot', 'restore', file, `--data-dir=${folder}/data`], {
    stdio: 'ignore',
  });
});
