import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import {
  CreateSubnetCommand,
  CreateVpcCommand,
  DeleteSubnetCommand,
  DeleteVpcCommand,
  DescribeVpcsCommand,
} from '@aws-sdk/client-ec2';
import {
  CreateRoleCommand,
  DeleteRoleCommand,
  DeleteRolePolicyCommand,
  GetRolePolicyCommand,
  PutRolePolicyCommand,
} from '@aws-sdk/client-iam';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { withRequestRecording } from '../../activities/cloud/aws/recording.ts';
import { ACCOUNT } from '../sandbox/aws-proxy-fixture.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { readCalls, replayCalls } from './replayed-calls.ts';

const folder = mkdtempSync(join(tmpdir(), 'zonewright-record-'));
const file = join(folder, 'calls.jsonl');
let cloud: Cloud;
before(async () => {
  cloud = await startCloud();
});
after(async () => {
  await cloud.stop();
  rmSync(folder, { recursive: true });
});

test('records AWS calls without secrets, and replays them with the same results', async () => {
  const { clients } = cloud;
  const Bucket = await cloud.bucket('recorded');
  const ec2 = withRequestRecording(clients.ec2, file);
  const s3 = withRequestRecording(clients.s3, file);
  await s3.send(new PutObjectCommand({ Bucket, Key: 'a/key', Body: 'a secret text' }));
  const { Vpc: { VpcId } = {} } = await ec2.send(new CreateVpcCommand({ CidrBlock: '10.9.0.0/16' }));
  const { Subnet: { SubnetId } = {} } = await ec2.send(
    new CreateSubnetCommand({ VpcId, CidrBlock: '10.9.1.0/24', AvailabilityZone: cloud.zoneA }),
  );
  await assert.rejects(ec2.send(new DeleteVpcCommand({ VpcId })), { name: 'DependencyViolation' });
  await ec2.send(new DeleteSubnetCommand({ SubnetId }));
  await ec2.send(new DescribeVpcsCommand({ VpcIds: [VpcId!] }));
  await ec2.send(new DeleteVpcCommand({ VpcId }));

  const iam = withRequestRecording(clients.iam, file);
  const RoleName = 'recorded';
  const named = { RoleName, PolicyName: 'own' };
  const policy = (statement: object) =>
    JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', ...statement }] });
  const trust = policy({ Action: 'sts:AssumeRole', Principal: { Service: 'ec2.amazonaws.com' } });
  await iam.send(new CreateRoleCommand({ RoleName, AssumeRolePolicyDocument: trust }));
  const key = `arn:aws:kms:us-east-1:${ACCOUNT}:key/one`;
  const PolicyDocument = policy({ Action: 'kms:Decrypt', Resource: key });
  await iam.send(new PutRolePolicyCommand({ ...named, PolicyDocument }));
  await iam.send(new GetRolePolicyCommand(named));
  await iam.send(new DeleteRolePolicyCommand(named));
  await iam.send(new DeleteRoleCommand({ RoleName }));

  const calls = readCalls(file);
  assert.deepEqual(
    calls.map(({ service, operation, refused }) => [service, operation, refused?.code].join(' ').trim()),
    [
      'S3 PutObject',
      'EC2 CreateVpc',
      'EC2 CreateSubnet',
      'EC2 DeleteVpc DependencyViolation',
      'EC2 DeleteSubnet',
      'EC2 DescribeVpcs',
      'EC2 DeleteVpc',
      'IAM CreateRole',
      'IAM PutRolePolicy',
      'IAM GetRolePolicy',
      'IAM DeleteRolePolicy',
      'IAM DeleteRole',
    ],
  );
  const text = readFileSync(file, 'utf8');
  assert.doesNotMatch(text, /a secret text|123456789012/);
  assert.equal(statSync(file).mode & 0o777, 0o600);

  assert.deepEqual(await replayCalls(calls, clients), []);
  const incomplete = calls.filter(({ operation }) => operation !== 'DeleteSubnet');
  assert.deepEqual(await replayCalls(incomplete, clients), [
    'DeleteVpc: DependencyViolation, recorded was done',
  ]);
});
