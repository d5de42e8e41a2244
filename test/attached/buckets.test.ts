/** Backups into a folder of a MinIO bucket that has a private CA, a region of its own and Object Lock. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { join } from 'node:path';
import { after, test } from 'node:test';
import {
  CopyObjectCommand,
  CreateBucketCommand,
  DeleteObjectCommand,
  ListObjectVersionsCommand,
  PutBucketLifecycleConfigurationCommand,
  PutBucketVersioningCommand,
  PutObjectCommand,
  PutObjectLockConfigurationCommand,
  PutObjectRetentionCommand,
  S3Client,
} from '@aws-sdk/client-s3';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { createLocalCa } from '../../sandbox/hollow-zone/local-servers.ts';
import { obtainAllTools } from '../../toolchain/index.ts';
import { startEtcd } from '../activities/etcd-fixture.ts';
import { BUCKET as Bucket, CREDENTIALS } from '../machine/stand-ins.ts';
import { until } from '../waiting.ts';
import { putNamespace } from './kubernetes-etcd.ts';
import { attachCommand, ClusterUser } from './user.ts';

const REGION = 'eu-west-7';
const tools = await obtainAllTools(['minio', 'temporal', 'etcd', 'etcdutl']);
const etcd = await startEtcd();
await putNamespace(etcd.client, 'kube-system');
const user = new ClusterUser();
const { good, refused, backups } = user;

const certificates = join(etcd.folder, 'minio-certificates');
mkdirSync(certificates);
const { caFile, certFile, keyFile } = (await createLocalCa(certificates))('store');
copyFileSync(certFile, join(certificates, 'public.crt'));
copyFileSync(keyFile, join(certificates, 'private.key'));
const address = `127.0.0.1:${await findFreeLocalPort()}`;
const minio = spawn(
  tools.minio,
  ['server', '--quiet', `--address=${address}`, `--certs-dir=${certificates}`, join(etcd.folder, 'minio')],
  {
    env: {
      HOME: etcd.folder,
      MINIO_ROOT_USER: CREDENTIALS.accessKeyId,
      MINIO_ROOT_PASSWORD: CREDENTIALS.secretAccessKey,
      MINIO_SITE_REGION: REGION,
      MINIO_BROWSER: 'off',
      MINIO_UPDATE: 'off',
    },
    stdio: 'ignore',
  },
);
const endpoint = `https://${address}`;
const requestHandler = { httpsAgent: new Agent({ ca: readFileSync(caFile) }) };
const s3 = new S3Client({
  region: REGION,
  endpoint,
  forcePathStyle: true,
  credentials: CREDENTIALS,
  requestHandler,
});

after(async () => {
  if (minio.kill('SIGKILL')) await once(minio, 'exit');
  await Promise.all([user.close(), etcd.stop()]);
});

await until('MinIO has the bucket', 60, () =>
  s3.send(new CreateBucketCommand({ Bucket, ObjectLockEnabledForBucket: true })),
);
const DefaultRetention = { Mode: 'GOVERNANCE', Days: 1 } as const;
await s3.send(
  new PutObjectLockConfigurationCommand({
    Bucket,
    ObjectLockConfiguration: { ObjectLockEnabled: 'Enabled', Rule: { DefaultRetention } },
  }),
);
await s3.send(
  new PutObjectCommand({ Bucket, Key: 'zones/prod/backups/of-another-team/backup.json', Body: 'not ours' }),
);

const STORE = `--store=s3://${Bucket}/teams/etcd/`;
const ATTACH = [...attachCommand({ etcd: etcd.access }, { endpoint }), STORE];
const versions = async (Prefix = '') =>
  (await s3.send(new ListObjectVersionsCommand({ Bucket, Prefix }))).Versions ?? [];
let firstProgress = '';
const states = async () => (await backups()).map(({ state }) => state);

test("an unknown CA is named as the store's, with the cure", async () => {
  await refused(new RegExp(`Cannot verify the certificate of "${endpoint}"[^]*--store-cacert`), ...ATTACH);
  await refused(/Cannot use the CA file ".*store\.key"/, ...ATTACH, `--store-cacert=${keyFile}`);
});

test("the context gets the CA and the region from the AWS CLI's configuration", async () => {
  user.env.AWS_CONFIG_FILE = join(user.folder, 'aws-config');
  writeFileSync(user.env.AWS_CONFIG_FILE, `[default]\nregion = ${REGION}\nca_bundle = ${caFile}\n`);
  await good(...ATTACH);
  await user.useFreePorts();
  delete user.env.AWS_CONFIG_FILE;
  const { code, stdout, stderr } = await user.run('etcd', 'backup', 'prod');
  assert.equal(code, 0, stderr);
  assert.match(stdout, /: proven/, stderr);
  firstProgress = stderr;
});

test('the progress of a backup speaks only of what an attached cluster without serve has', () => {
  assert.match(firstProgress, /^starting a temporary Temporal[^]*streaming etcd to the bucket/m);
  assert.doesNotMatch(firstProgress, /border|\bzone\b|asked|0\.0 MB/);
});

for (const versioning of ['Enabled', undefined] as const)
  test(`a copy of the bucket ${versioning ? 'with' : 'without'} versioning works like the original`, async (t) => {
    const copy = versioning ? 'versioned-copy' : 'plain-copy';
    const other = new ClusterUser();
    t.after(() => other.close());
    await s3.send(new CreateBucketCommand({ Bucket: copy }));
    if (versioning)
      await s3.send(
        new PutBucketVersioningCommand({ Bucket: copy, VersioningConfiguration: { Status: versioning } }),
      );
    const keys = (await versions('teams/etcd/')).filter(({ IsLatest }) => IsLatest).map(({ Key }) => Key);
    for (const Key of keys)
      await s3.send(new CopyObjectCommand({ Bucket: copy, Key, CopySource: `${Bucket}/${encodeURI(Key)}` }));
    const flags = [
      `--store=s3://${copy}/teams/etcd`,
      `--store-endpoint=${endpoint}`,
      `--store-cacert=${caFile}`,
    ];
    await good('etcd', 'download', 'prod', 'latest', `${copy}.db`);
    const assertDownloads = async (file: string) => {
      await other.good('etcd', 'download', 'prod', 'latest', file, ...flags);
      assert.ok(readFileSync(join(other.folder, file)).equals(readFileSync(join(user.folder, `${copy}.db`))));
    };
    await assertDownloads('copied.db');

    if (!versioning) {
      await other.good(...ATTACH, ...flags);
      await other.useFreePorts();
      await other.good('etcd', 'prove', 'prod', 'latest', '--yes');
      const [{ state, proofs }] = await other.backups();
      assert.deepEqual([state, proofs.length], ['proven', 2]);
    }
  });

test('without any configuration, the region comes from the bucket', async (t) => {
  const other = new ClusterUser();
  t.after(() => other.close());
  const listed = await other.backups(STORE, `--store-endpoint=${endpoint}`, `--store-cacert=${caFile}`);
  assert.deepEqual(
    listed.map(({ state }) => state),
    ['proven'],
  );
});

test('retention leaves a locked backup whole, and deletes it once the lock has ended', async () => {
  const [{ backup: first, snapshot }] = await backups();
  const Key = `teams/etcd/${snapshot.key}`;
  await assert.rejects(
    s3.send(new DeleteObjectCommand({ Bucket, Key, VersionId: snapshot.versionId })),
    /WORM/,
  );
  const onlyNewest = ['last', 'hourly', 'daily', 'weekly'].map((rule) => `--keep-${rule}=0`);
  assert.match(await good('etcd', 'backup', 'prod', ...onlyNewest), /Object Lock still protects 1 expired/);
  assert.deepEqual(await states(), ['proven', 'proven']);
  await good('etcd', 'pin', 'prod', first);
  await good('etcd', 'unpin', 'prod', first);

  const folder = `teams/etcd/zones/prod/backups/${first}/`;
  for (const { Key, VersionId } of await versions(folder)) {
    const Retention = { Mode: 'GOVERNANCE', RetainUntilDate: new Date(Date.now() + 2_000) } as const;
    await s3.send(
      new PutObjectRetentionCommand({ Bucket, Key, VersionId, Retention, BypassGovernanceRetention: true }),
    );
  }
  assert.match(await good('etcd', 'backup', 'prod'), new RegExp(`removed ${first}`));
  assert.deepEqual(await versions(folder), []);
});

test('delete markers hide neither a backup nor its pin', async () => {
  const [{ backup }] = await backups();
  await good('etcd', 'pin', 'prod', backup);
  for (const { Key } of await versions('teams/etcd/zones/prod/backups/'))
    await s3.send(new DeleteObjectCommand({ Bucket, Key }));
  assert.match(
    await good('etcd', 'backups', 'prod'),
    new RegExp(`${backup} +proven, hidden .*pinned by alice[^]*delete markers hide 2 backups`),
  );
  assert.match(await good('etcd', 'download', 'prod', 'latest', 'hidden.db'), new RegExp(backup));
  await good('etcd', 'unpin', 'prod', backup);
});

test('a rule that expires the backups is reported, and stops no backup', async (t) => {
  const Bucket = 'expiring';
  const other = new ClusterUser();
  t.after(() => other.close());
  await s3.send(new CreateBucketCommand({ Bucket }));
  await other.good(...ATTACH, `--store=s3://${Bucket}/teams/etcd`, `--store-cacert=${caFile}`);
  await other.useFreePorts();
  const setRules = (...Rules) =>
    s3.send(new PutBucketLifecycleConfigurationCommand({ Bucket, LifecycleConfiguration: { Rules } }));
  const rule = (ID: string, Filter: object) => ({ ID, Status: 'Enabled', Filter, Expiration: { Days: 30 } });
  const harmless = [
    rule('beside the folder', { Prefix: 'zones/' }),
    rule('another cluster', { Prefix: 'teams/etcd/zones/prod-2/' }),
    rule('tagged', { And: { Prefix: 'teams/', Tags: [{ Key: 'temporary', Value: 'yes' }] } }),
    { ...rule('disabled', { Prefix: '' }), Status: 'Disabled' },
    {
      ...rule('old versions', { Prefix: '' }),
      Expiration: { ExpiredObjectDeleteMarker: true },
      NoncurrentVersionExpiration: { NoncurrentDays: 30 },
    },
  ];
  await setRules(...harmless);
  assert.doesNotMatch(await other.good('etcd', 'backups', 'prod'), /rule that expires/);

  await setRules(...harmless, rule('tidy', { Prefix: 'teams/' }));
  for (const command of [['attach'], ['backups'], ['backup', '--strict']])
    assert.match(
      await other.good('etcd', ...command, 'prod'),
      /warning: .* rule that expires the backups of prod.*"tidy", after 30 days\. Exclude "teams\/etcd\/zones\/prod\/backups\/"/,
    );
});

test('a failed backup reports its own error, although its folder cannot be deleted', async () => {
  await etcd.client.delete().prefix('/registry/');
  await refused(/error: Cannot back up "prod": etcd has been emptied/, 'etcd', 'backup', 'prod');
  assert.deepEqual(await states(), ['abandoned', 'proven', 'proven']);
});

test('nothing outside the folder was read or written', async () => {
  const outside = (await versions()).filter(({ Key }) => !Key?.startsWith('teams/etcd/'));
  assert.deepEqual(
    outside.map(({ Key }) => Key),
    ['zones/prod/backups/of-another-team/backup.json'],
  );
});

test('a backup into a bucket that is down fails at once, and is notified', async () => {
  const notified = join(user.folder, 'notified');
  user.env.ZONEWRIGHT_NOTIFY = join(user.folder, 'receivers.yaml');
  writeFileSync(
    user.env.ZONEWRIGHT_NOTIFY,
    JSON.stringify({ receivers: { log: { command: ['tee', notified], clusters: ['prod'] } } }),
  );
  minio.kill('SIGKILL');
  await once(minio, 'exit');
  await refused(/Cannot reach "https:/, 'etcd', 'backup', 'prod');
  assert.match(
    JSON.parse(readFileSync(notified, 'utf8')).text,
    /The backup of prod has failed: Cannot reach/,
  );
});
