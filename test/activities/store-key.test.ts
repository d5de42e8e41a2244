/** A zone store encrypted with a customer managed KMS key, which machines and workers may use only through S3. */
import { CreateRoleCommand, PutRolePolicyCommand } from '@aws-sdk/client-iam';
import { CreateKeyCommand, DecryptCommand, GenerateDataKeyCommand, KMSClient } from '@aws-sdk/client-kms';
import { GetObjectCommand, PutBucketEncryptionCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { AssumeRoleCommand } from '@aws-sdk/client-sts';
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { uploadStream } from '../../activities/cloud/store/upload.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { workerPolicy } from '../../domain/iam/worker-policies.ts';
import { planOf } from '../domain/zone-fixtures.ts';
import {
  ACCOUNT,
  clientSettings,
  REGION,
  errorCodeOf,
  TRUSTS_ACCOUNT,
} from '../sandbox/aws-proxy-fixture.ts';
import { startCloud, type Cloud } from './emulator.ts';

const BUCKET = 'sealed';
let cloud: Cloud;
let keyArn = '';
before(async () => {
  cloud = await startCloud();
  await cloud.bucket(BUCKET);
  const { KeyMetadata } = await cloud.clients.kms.send(new CreateKeyCommand({}));
  keyArn = KeyMetadata?.Arn ?? '';
  const ApplyServerSideEncryptionByDefault = { SSEAlgorithm: 'aws:kms', KMSMasterKeyID: keyArn } as const;
  const ServerSideEncryptionConfiguration = { Rules: [{ ApplyServerSideEncryptionByDefault }] };
  const encrypted = { Bucket: BUCKET, ServerSideEncryptionConfiguration };
  await cloud.clients.s3.send(new PutBucketEncryptionCommand(encrypted));
});
after(() => cloud.stop());

/** Creates a role with these statements and returns clients for its session, as instance `i-1`. */
async function assumeRole(RoleName: string, Statement: readonly object[]) {
  const { iam, sts } = cloud.clients;
  const { Role } = await iam.send(
    new CreateRoleCommand({ RoleName, AssumeRolePolicyDocument: TRUSTS_ACCOUNT }),
  );
  const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement });
  await iam.send(new PutRolePolicyCommand({ RoleName, PolicyName: 'own', PolicyDocument }));
  const assume = new AssumeRoleCommand({ RoleArn: Role?.Arn, RoleSessionName: 'i-1' });
  const { Credentials: given } = await sts.send(assume);
  const settings = clientSettings(cloud.front, {
    accessKeyId: given?.AccessKeyId ?? '',
    secretAccessKey: given?.SecretAccessKey ?? '',
    sessionToken: given?.SessionToken ?? '',
  });
  const s3 = new S3Client({ ...settings, forcePathStyle: true });
  const put = (Key: string) => errorCodeOf(s3.send(new PutObjectCommand({ Bucket: BUCKET, Key, Body: 'x' })));
  const read = async (input: { Key: string; VersionId?: string }): Promise<void> => {
    const { Body } = await s3.send(new GetObjectCommand({ Bucket: BUCKET, ...input }));
    await Body?.transformToByteArray();
  };
  const get = (Key: string, VersionId?: string) =>
    errorCodeOf(read({ Key, ...(VersionId === undefined ? {} : { VersionId }) }));
  return { s3, put, get, kms: new KMSClient(settings), own: `machines/${Role?.RoleId}:i-1/a` };
}

test('machines read and write their own objects, but cannot use the KMS key directly', async () => {
  const roles = planOf({}, { bucket: BUCKET }).steps.filter(({ kind }) => kind === 'role');
  for (const { name, plan } of roles) {
    const { statements } = plan as PlanOf<'role'>;
    const machine = await assumeRole(String(name).split('.').join('-'), statements);
    assert.deepEqual(
      [await machine.put(machine.own), await machine.get(machine.own)],
      ['no error', 'no error'],
    );
    const bare = await assumeRole(
      `${String(name).split('.').join('-')}-bare`,
      statements.filter(({ Action }) => !Action.includes('kms:Decrypt')),
    );
    assert.equal(await bare.put(bare.own), 'AccessDenied');
    const use = new GenerateDataKeyCommand({ KeyId: keyArn, KeySpec: 'AES_256' });
    assert.equal(await errorCodeOf(machine.kms.send(use)), 'AccessDeniedException');
  }
});

test("a border uploads a backup in parts, and the workers' policies give them access to the store", async () => {
  const border = planOf({}, { bucket: BUCKET }).steps.find(({ step }) => step === 'access/role-border');
  assert.ok(border);
  const { s3, get, put } = await assumeRole('border-of-backups', (border.plan as PlanOf<'role'>).statements);
  const key = 'zones/zone03/backups/one/1-1/snapshot.db';
  const { signal } = new AbortController();
  const source = (async function* () {
    yield Buffer.alloc(6 * 1024 ** 2, 'x');
  })();
  const { versionId } = await uploadStream(s3, { bucket: BUCKET, key }, source, { signal });
  assert.equal(await get(key, versionId), 'no error');
  // A compromised border must not be able to forge a backup's records or mark it as damaged.
  for (const name of ['backup.json', 'snapshot.json', 'proofs/one.json'])
    assert.equal(await put(`zones/zone03/backups/one/${name}`), 'AccessDenied', name);

  const place = { region: REGION, accountId: ACCOUNT, bucket: BUCKET };
  const keeper = await assumeRole('keeper', workerPolicy('keeper', place).Statement);
  assert.equal(await keeper.put('zones/zone03/fence.json'), 'no error');
  assert.equal(await keeper.put('operations/.temporal/marker-1.json'), 'no error');
  const aws = await assumeRole('aws', workerPolicy('aws', place).Statement);
  assert.deepEqual(
    [await aws.put('zones/zone03/manifest.json'), await aws.get(key)],
    ['no error', 'no error'],
  );
  const opened = new DecryptCommand({ KeyId: keyArn, CiphertextBlob: Buffer.from('x') });
  assert.equal(await errorCodeOf(aws.kms.send(opened)), 'AccessDeniedException');
});
