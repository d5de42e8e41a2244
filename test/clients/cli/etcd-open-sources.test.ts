/** `etcd open` on older etcd versions, unusual clusters, S3 objects and backups. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { CreateBucketCommand } from '@aws-sdk/client-s3';
import { createAwsClients } from '../../../activities/cloud/aws/clients.ts';
import { backupMutations } from '../../../activities/etcd/backup-mutations.ts';
import { retentionMutations } from '../../../activities/etcd/retention-mutations.ts';
import { backupFolder } from '../../../domain/etcd/backup.ts';
import { renderEncryptionConfiguration } from '../../../domain/pki/secrets-encryption.ts';
import { startApiServer } from '../../activities/api-server-fixture.ts';
import { startEtcdRelease } from '../../activities/etcd-fixture.ts';
import { inActivity } from '../../activities/run-handler.ts';
import { saveSnapshot, useStore } from '../../activities/snapshot-fixture.ts';
import { REGION, startS3 } from '../../sandbox/aws-proxy-fixture.ts';
import { createTestUser, zonewright } from './cli.ts';
import { skipWithout } from '../../optional-tools.ts';

const ALL_READABLE = /^(\d\d+) of \1 objects are readable$/m;
const newKey = () => randomBytes(32).toString('base64');

/** Returns an etcd that an API server has filled. */
async function cluster(
  t,
  { tool = 'etcd', encryption = renderEncryptionConfiguration([], 'plain'), flags = [] } = {},
) {
  const etcd = await startEtcdRelease(tool);
  t.after(() => etcd.stop());
  await (await startApiServer(etcd, encryption, { flags })).stop();
  return etcd;
}

async function expectOpen(args, exitCode, expected, env = {}) {
  const { code, stdout, stderr } = await zonewright(['etcd', 'open', ...args], { env });
  assert.match(stdout + stderr, expected);
  assert.equal(code, exitCode, stderr);
}

for (const tool of ['etcd-3.4', 'etcd-3.5', 'etcd-3.6'])
  test(`a snapshot and a db file of ${tool} are readable`, async (t) => {
    const missing = await skipWithout(tool);
    if (missing) return t.skip(missing);
    const etcd = await cluster(t, { tool });
    await expectOpen([await saveSnapshot(etcd, 'old.db')], 0, ALL_READABLE);
    await expectOpen([join(etcd.folder, 'data/member/snap/db')], 0, ALL_READABLE);
  });

test("keys outside the API server's prefix are counted, and those of an exported namespace are named", async (t) => {
  const etcd = await cluster(t, { flags: ['--etcd-prefix=/kubernetes.io'] });
  for (const key of ['routes/default/web', 'routes/other/web'])
    await etcd.client.put(`/openshift.io/${key}`).value('{}');
  const snapshot = await saveSnapshot(etcd, 'openshift.db');
  await expectOpen([snapshot], 0, /^Kubernetes: .*\nLeft out: +2 keys below \/openshift\.io\/, .*\n\n/m);
  await expectOpen(
    [snapshot, '--export=default'],
    0,
    /not below \/kubernetes\.io\/: \/openshift\.io\/routes\/default\/web$/m,
  );
});

test('a cluster with its own prefix that encrypts everything needs the right key', async (t) => {
  const everything = () =>
    renderEncryptionConfiguration([{ name: 'one', secret: newKey() }], 'encrypted').replace(
      '"secrets"',
      '"*.*"',
    );
  const etcd = await cluster(t, { encryption: everything(), flags: ['--etcd-prefix=/kubernetes.io'] });
  const snapshot = await saveSnapshot(etcd, 'all.db');
  const configuration = join(etcd.folder, 'encryption.json');
  await expectOpen([snapshot], 2, /cannot start without.*specify --encryption-config/);
  await expectOpen([snapshot, '--encryption-config', configuration], 0, ALL_READABLE);
  writeFileSync(configuration, everything());
  await expectOpen(
    [snapshot, '--encryption-config', configuration],
    2,
    /key "one", which is wrong or missing/,
  );
});

test("a snapshot with etcd's user authentication is refused", async (t) => {
  const etcd = await startEtcdRelease('etcd', '--backend-batch-limit=1');
  t.after(() => etcd.stop());
  await etcd.client.role('root').create();
  await (await etcd.client.user('root').create('password')).addRole('root');
  await etcd.client.auth.authEnable();
  await expectOpen([join(etcd.folder, 'data/member/snap/db')], 3, /etcdctl auth enable/);
});

test('an encrypted backup opens by its URL without a context, and by its name with one', async (t) => {
  const etcd = await cluster(t);
  const { folder, env } = createTestUser(t);
  const server = await startS3(folder, true);
  t.after(() => server.stop());
  const { s3 } = createAwsClients({ region: REGION, endpoint: server.url, credentials: server.root });
  const right = join(folder, 'right.key');
  const wrong = join(folder, 'wrong.key');
  for (const file of [right, wrong]) writeFileSync(file, newKey());
  const input = { bucket: 'none', zone: 'zone03', backup: 'first', folder: backupFolder('zone03', 'first') };
  await s3.send(new CreateBucketCommand({ Bucket: input.bucket }));
  const mutations = backupMutations(etcd.access, { s3, scratch: etcd.scratch, snapshotKeyFile: right });
  const record = await inActivity(() => mutations['etcd.snapshot'](input));
  await inActivity(() => retentionMutations({ s3 })['backup.settle']({ ...input, record }));
  Object.assign(env, {
    AWS_REGION: REGION,
    AWS_ACCESS_KEY_ID: server.root.accessKeyId,
    AWS_SECRET_ACCESS_KEY: server.root.secretAccessKey,
  });

  const at = (key) => [`s3://none/${key}`, '--store-endpoint', server.url];
  await expectOpen([...at(record.key), '--key-file', right], 0, ALL_READABLE, env);
  await expectOpen(at(record.key), 2, /specify --key-file/, env);
  await expectOpen([...at(record.key), '--key-file', wrong], 2, /not in the key file/, env);
  await expectOpen(at('missing'), 2, /Cannot download "s3:\/\/none\/missing"/, env);
  await expectOpen(at(''), 2, /expected s3:\/\/BUCKET\/KEY/, env);

  useStore(env, { region: REGION, endpoint: server.url }, input.bucket);
  await expectOpen(['first', '--zone', 'zone03', '--key-file', right], 0, ALL_READABLE, env);
  await expectOpen(['first', '--zone', 'zone03', '--key-file', wrong], 2, /does not have that key/, env);
});
