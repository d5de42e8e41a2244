/**
 * Checks the emulator's S3, CloudFormation, Route 53 and STS against answers that the LocalStack and stackd projects
 * recorded on AWS. Cases marked "documented" follow AWS's documentation, which the recording contradicts.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, test } from 'node:test';
import { CloudFormation } from '@aws-sdk/client-cloudformation';
import { EC2 } from '@aws-sdk/client-ec2';
import { IAM } from '@aws-sdk/client-iam';
import { KMS } from '@aws-sdk/client-kms';
import { Route53 } from '@aws-sdk/client-route-53';
import { S3 } from '@aws-sdk/client-s3';
import { STS } from '@aws-sdk/client-sts';
import {
  ADMIN,
  clientSettings,
  errorCodeOf,
  REGION,
  startAwsProxy,
  TRUSTS_ACCOUNT,
} from './aws-proxy-fixture.ts';

const front = await startAwsProxy();
after(() => front[Symbol.asyncDispose]());
const settings = clientSettings(front, { ...ADMIN });
const s3 = new S3({ ...settings, forcePathStyle: true });
const kms = new KMS(settings);
const stacks = new CloudFormation(settings);
const Bucket = 'recorded';
await s3.createBucket({ Bucket });
await s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } });

const OK = 'no error';
const UNKNOWN_VERSION = 'YUNwZ3FjZW5vU3VjaFZlcnNpb24';

const put = (Key: string, more = {}) => s3.putObject({ Bucket, Key, Body: 'x', ...more });
const get = async (Key: string) => (await s3.getObject({ Bucket, Key })).Body?.transformToString();

/** Writes an object and hides it below a delete marker. Returns its ETag. */
async function hide(Key: string, inBatch = false) {
  const { ETag } = await put(Key);
  await (inBatch
    ? s3.deleteObjects({ Bucket, Delete: { Objects: [{ Key }] } })
    : s3.deleteObject({ Bucket, Key }));
  return ETag;
}

async function upload(Key: string) {
  const { UploadId } = await s3.createMultipartUpload({ Bucket, Key });
  const { ETag } = await s3.uploadPart({ Bucket, Key, UploadId, PartNumber: 1, Body: 'part' });
  const MultipartUpload = { Parts: [{ PartNumber: 1, ETag }] };
  return {
    complete: (more = {}) => s3.completeMultipartUpload({ Bucket, Key, UploadId, MultipartUpload, ...more }),
    abort: () => s3.abortMultipartUpload({ Bucket, Key, UploadId }),
  };
}

const withKey = (SSEKMSKeyId: string | undefined) =>
  ({ ServerSideEncryption: 'aws:kms', SSEKMSKeyId }) as const;

/** Writes an object with a new KMS key, and returns that key. */
async function seal(Key: string) {
  const KeyId = (await kms.createKey({})).KeyMetadata?.KeyId;
  await put(Key, withKey(KeyId));
  return { KeyId };
}

async function propose(
  StackName: string,
  ChangeSetType: 'CREATE' | 'UPDATE' = 'CREATE',
  BucketName = randomUUID() as string,
) {
  const TemplateBody = JSON.stringify({
    Resources: {
      Store: {
        Type: 'AWS::S3::Bucket',
        Properties: {
          BucketName,
          VersioningConfiguration: { Status: 'Enabled' },
          PublicAccessBlockConfiguration: {},
        },
      },
    },
  });
  const name = `change-${randomUUID()}`;
  const onFailure = ChangeSetType === 'CREATE' ? ({ OnStackFailure: 'DELETE' } as const) : {};
  const { Id, StackId = '' } = await stacks.createChangeSet({
    StackName,
    ChangeSetName: name,
    ChangeSetType,
    TemplateBody,
    ...onFailure,
  });
  return { set: { ChangeSetName: Id }, name, StackId, BucketName };
}

async function deploy(StackName: string, bucket?: string) {
  const proposed = await propose(StackName, 'CREATE', bucket);
  await stacks.executeChangeSet(proposed.set);
  return proposed;
}

const unchanged = async (stack: string) => propose(stack, 'UPDATE', (await deploy(stack)).BucketName);

async function deleted(StackName: string) {
  const { StackId } = await deploy(StackName);
  await stacks.deleteStack({ StackName });
  return StackId;
}

async function statesOf({ set }: Awaited<ReturnType<typeof propose>>) {
  const { Status, ExecutionStatus } = await stacks.describeChangeSet(set);
  return `${Status} ${ExecutionStatus}`;
}

const statusOf = async (StackName: string) =>
  (await stacks.describeStacks({ StackName })).Stacks?.[0]?.StackStatus;

const privateZone = (CallerReference: string, VPCId: string | undefined) =>
  new Route53(settings).createHostedZone({
    Name: 'a.test',
    CallerReference,
    VPC: { VPCId, VPCRegion: REGION },
  });

async function assume(RoleName: string, RoleSessionName: string) {
  const { Role } = await new IAM(settings).createRole({ RoleName, AssumeRolePolicyDocument: TRUSTS_ACCOUNT });
  return new STS(settings).assumeRole({ RoleArn: Role?.Arn, RoleSessionName });
}

/** Each case gets an unused name. It prepares its state, and returns what AWS answers to its last call. */
const CASES: readonly (readonly [title: string, answer: unknown, run: (name: string) => Promise<unknown>])[] =
  [
    [
      'If-Match below a delete marker',
      'NoSuchKey',
      async (key) => errorCodeOf(put(key, { IfMatch: await hide(key) })),
    ],
    [
      'If-Match below the marker of a batch',
      'NoSuchKey',
      async (key) => errorCodeOf(put(key, { IfMatch: await hide(key, true) })),
    ],
    [
      'racing If-None-Match writes below a delete marker',
      ['PreconditionFailed', 'PreconditionFailed', OK],
      async (key) => {
        await hide(key);
        return (
          await Promise.all([1, 2, 3].map(() => errorCodeOf(put(key, { IfNoneMatch: '*' }))))
        ).toSorted();
      },
    ],
    [
      'If-Match above a delete marker',
      [OK, 'PreconditionFailed'],
      async (key) => {
        await hide(key);
        const { ETag: IfMatch } = await put(key);
        return [
          await errorCodeOf(put(key, { IfMatch, Body: 'y' })),
          await errorCodeOf(put(key, { IfMatch })),
        ];
      },
    ],
    [
      'a conditional copy below a delete marker',
      OK,
      async (Key) => {
        await Promise.all([hide(Key), put('source')]);
        return errorCodeOf(s3.copyObject({ Bucket, Key, CopySource: `${Bucket}/source`, IfNoneMatch: '*' }));
      },
    ],
    [
      'a conditional upload below a delete marker',
      'part',
      async (key) => {
        await hide(key);
        await (await upload(key)).complete({ IfNoneMatch: '*' });
        return get(key);
      },
    ],
    [
      'a delete during a conditional upload',
      'ConditionalRequestConflict',
      async (key) => {
        const { complete } = await upload(key);
        await hide(key);
        return errorCodeOf(complete({ IfNoneMatch: '*' }));
      },
    ],
    [
      'completing and aborting a completed upload (documented)',
      ['NoSuchUpload', 'NoSuchUpload'],
      async (key) => {
        const { complete, abort } = await upload(key);
        await complete();
        return [await errorCodeOf(complete()), await errorCodeOf(abort())];
      },
    ],
    [
      'deleting an unknown version, alone and in a batch',
      ['InvalidArgument', 'NoSuchVersion'],
      async (Key) => {
        await put(Key);
        const version = { Key, VersionId: UNKNOWN_VERSION };
        const { Errors } = await s3.deleteObjects({ Bucket, Delete: { Objects: [version] } });
        return [await errorCodeOf(s3.deleteObject({ Bucket, ...version })), Errors?.[0]?.Code];
      },
    ],
    ['creating a bucket again in us-east-1', OK, () => errorCodeOf(s3.createBucket({ Bucket }))],
    [
      'writing with a missing KMS key',
      ['KMS.NotFoundException', 'KMS.NotFoundException'],
      async (Key) => [
        await errorCodeOf(put(Key, withKey(randomUUID()))),
        await errorCodeOf(s3.createMultipartUpload({ Bucket, Key, ...withKey(randomUUID()) })),
      ],
    ],
    [
      'using a disabled KMS key',
      ['KMS.DisabledException', 'KMS.DisabledException'],
      async (key) => {
        const { KeyId } = await seal(key);
        await kms.disableKey({ KeyId });
        return [await errorCodeOf(get(key)), await errorCodeOf(put(key, withKey(KeyId)))];
      },
    ],
    [
      'reading with a KMS key that is pending deletion',
      'KMS.KMSInvalidStateException',
      async (key) => {
        await kms.scheduleKeyDeletion(await seal(key));
        return errorCodeOf(get(key));
      },
    ],

    ['a new change set', 'CREATE_COMPLETE AVAILABLE', async (stack) => statesOf(await propose(stack))],
    [
      'an executed change set',
      'CREATE_COMPLETE EXECUTE_COMPLETE',
      async (stack) => statesOf(await deploy(stack)),
    ],
    ['a change set without changes', 'FAILED UNAVAILABLE', async (stack) => statesOf(await unchanged(stack))],
    [
      'a change set whose stack was created meanwhile',
      ['CREATE_COMPLETE OBSOLETE', true],
      async (stack) => {
        const first = await propose(stack);
        const second = await deploy(stack);
        return [await statesOf(first), first.StackId === second.StackId];
      },
    ],
    [
      'executing a change set without changes',
      'InvalidChangeSetStatus',
      async (stack) => errorCodeOf(stacks.executeChangeSet((await unchanged(stack)).set)),
    ],
    [
      'deleting an executed change set',
      'InvalidChangeSetStatus',
      async (stack) => errorCodeOf(stacks.deleteChangeSet((await deploy(stack)).set)),
    ],
    [
      'a change set by name, before and after its execution',
      [OK, 'ChangeSetNotFound'],
      async (StackName) => {
        const { set, name } = await propose(StackName);
        const describe = () => errorCodeOf(stacks.describeChangeSet({ StackName, ChangeSetName: name }));
        return [await describe(), await stacks.executeChangeSet(set).then(describe)];
      },
    ],
    [
      'creating a stack again',
      'ValidationError',
      (stack) => deploy(stack).then(() => errorCodeOf(propose(stack))),
    ],
    [
      'updating a deleted stack',
      'ValidationError',
      async (stack) => errorCodeOf(propose(await deleted(stack), 'UPDATE')),
    ],
    [
      'a deleted stack by id and by name, and its successor',
      ['DELETE_COMPLETE', 'ValidationError', false],
      async (stack) => {
        const id = await deleted(stack);
        return [
          await statusOf(id),
          await errorCodeOf(statusOf(stack)),
          id === (await propose(stack)).StackId,
        ];
      },
    ],
    [
      'a stack whose bucket already exists',
      'DELETE_COMPLETE',
      async (stack) => statusOf((await deploy(stack, Bucket)).StackId),
    ],

    [
      'a private hosted zone for a missing and an existing VPC',
      ['InvalidVPCId', OK],
      async (name) => {
        const { Vpc } = await new EC2(settings).createVpc({ CidrBlock: '10.0.0.0/16' });
        return [
          await errorCodeOf(privateZone(name, 'vpc-0123456789abcdef0')),
          await errorCodeOf(privateZone(name, Vpc?.VpcId)),
        ];
      },
    ],
    ['a colon in a session name', 'ValidationError', (role) => errorCodeOf(assume(role, 'one:two'))],
  ];

for (const [index, [title, answer, run]] of CASES.entries())
  test(`answers as AWS does: ${title}`, async () => assert.deepEqual(await run(`case-${index}`), answer));
