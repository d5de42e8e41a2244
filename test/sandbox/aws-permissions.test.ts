/** Tests how the AWS API proxy enforces the Temporal workers' IAM policies, including dry runs and simulations. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import {
  CreateSubnetCommand,
  CreateVpcCommand,
  DeleteVpcCommand,
  DescribeVpcsCommand,
  EC2Client,
  RunInstancesCommand,
} from '@aws-sdk/client-ec2';
import {
  AddRoleToInstanceProfileCommand,
  CreateInstanceProfileCommand,
  CreatePolicyCommand,
  CreateRoleCommand,
  DeleteRoleCommand,
  GetRoleCommand,
  IAMClient,
  PutRolePolicyCommand,
  SimulatePrincipalPolicyCommand,
} from '@aws-sdk/client-iam';
import { AssumeRoleCommand } from '@aws-sdk/client-sts';
import { permissionsBoundaryArn } from '../../domain/aws/account-names.ts';
import { workerPolicy } from '../../domain/iam/worker-policies.ts';
import {
  ACCOUNT,
  clientSettings,
  QUICK,
  errorCodeOf,
  REGION,
  startAwsProxy,
  type TestAwsProxy,
  TRUSTS_ACCOUNT,
} from './aws-proxy-fixture.ts';

const place = { region: REGION, accountId: ACCOUNT, bucket: 'zone-store' };
const ROLE = `arn:aws:iam::${ACCOUNT}:role/worker-aws`;
const PermissionsBoundary = permissionsBoundaryArn(place);
const trust = { AssumeRolePolicyDocument: TRUSTS_ACCOUNT };
const Path = '/zonewright/';
const tags = (ResourceType: string, Key: string) => ({
  TagSpecifications: [
    { ResourceType, Tags: [...new Set([OURS, Key])].map((one) => ({ Key: one, Value: 'x' })) },
  ],
});
const vpc = { CidrBlock: '172.16.0.0/23' };
const OURS = 'zonewright:operation';

let front: TestAwsProxy;
let ec2: EC2Client;
let iam: IAMClient;

/** Assumes the role that the `aws` worker host runs under. */
before(async () => {
  front = await startAwsProxy({ ...QUICK, delays: { ...QUICK.delays, iamMs: 0 } });
  const document = (host: 'zone' | 'aws') => JSON.stringify(workerPolicy(host, place));
  await front.iam.send(
    new CreatePolicyCommand({ Path, PolicyName: 'zone', PolicyDocument: document('zone') }),
  );
  await front.iam.send(new CreateRoleCommand({ RoleName: 'worker-aws', ...trust }));
  const policy = { RoleName: 'worker-aws', PolicyName: 'own', PolicyDocument: document('aws') };
  await front.iam.send(new PutRolePolicyCommand(policy));
  // The workers' policy allows any tag on new resources. This account denies one.
  const Condition = { 'ForAnyValue:StringLike': { 'aws:TagKeys': ['team'] } };
  const Statement = [{ Effect: 'Deny', Action: ['ec2:CreateTags'], Resource: ['*'], Condition }];
  const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement });
  await front.iam.send(new PutRolePolicyCommand({ ...policy, PolicyName: 'no-team', PolicyDocument }));
  const session = new AssumeRoleCommand({ RoleArn: ROLE, RoleSessionName: 'test' });
  const { Credentials } = await front.sts.send(session);
  const { AccessKeyId = '', SecretAccessKey = '', SessionToken = '' } = Credentials ?? {};
  const credentials = {
    accessKeyId: AccessKeyId,
    secretAccessKey: SecretAccessKey,
    sessionToken: SessionToken,
  };
  ec2 = new EC2Client(clientSettings(front, credentials));
  iam = new IAMClient(clientSettings(front, credentials));
});
after(() => front[Symbol.asyncDispose]());

test('tagging at creation needs its own permission', async () => {
  assert.equal(
    await errorCodeOf(ec2.send(new CreateVpcCommand({ ...vpc, ...tags('vpc', 'team') }))),
    'UnauthorizedOperation',
  );
  const { Vpc } = await ec2.send(new CreateVpcCommand({ ...vpc, ...tags('vpc', OURS) }));
  await ec2.send(new DeleteVpcCommand({ VpcId: Vpc!.VpcId! }));
});

test('deleting is denied for resources without the operation tag, including nonexistent ones', async () => {
  const { Vpc } = await front.ec2.send(new CreateVpcCommand(vpc));
  const remove = (VpcId: string) => errorCodeOf(ec2.send(new DeleteVpcCommand({ VpcId })));
  assert.equal(await remove(Vpc!.VpcId!), 'UnauthorizedOperation');
  assert.equal(await remove('vpc-0123456789abcdef0'), 'UnauthorizedOperation');
});

test('roles can be created and passed to instances only under the path and with the permissions boundary', async () => {
  const create = (RoleName: string, more: object) =>
    errorCodeOf(iam.send(new CreateRoleCommand({ RoleName, ...trust, ...more })));
  assert.equal(await create('free', { Path }), 'AccessDenied');
  assert.equal(await create('free', { PermissionsBoundary }), 'AccessDenied');
  assert.equal(await create('bound', { Path, PermissionsBoundary }), 'no error');
  await front.iam.send(new CreateRoleCommand({ RoleName: 'admin', ...trust }));
  const { Vpc } = await front.ec2.send(new CreateVpcCommand(vpc));
  const subnet = new CreateSubnetCommand({
    VpcId: Vpc!.VpcId!,
    CidrBlock: '172.16.0.0/26',
    ...tags('subnet', OURS),
  });
  const { Subnet } = await front.ec2.send(subnet);
  const launch = async (RoleName: string): Promise<string> => {
    const names = { RoleName, InstanceProfileName: RoleName };
    await front.iam.send(new CreateInstanceProfileCommand({ ...names, Path }));
    await front.iam.send(new AddRoleToInstanceProfileCommand(names));
    const machine = { ImageId: front.sourceImageId, SubnetId: Subnet!.SubnetId!, MinCount: 1, MaxCount: 1 };
    const TagSpecifications = ['instance', 'volume'].flatMap((type) => tags(type, OURS).TagSpecifications);
    const profile = { IamInstanceProfile: { Name: RoleName }, TagSpecifications };
    return errorCodeOf(ec2.send(new RunInstancesCommand({ ...machine, ...profile })));
  };
  assert.equal(await launch('admin'), 'UnauthorizedOperation');
  assert.equal(await launch('bound'), 'no error');
});

test('a nonexistent role is NoSuchEntity on read, but AccessDenied on a delete that is limited to a path', async () => {
  const RoleName = 'nowhere';
  assert.match(await errorCodeOf(iam.send(new GetRoleCommand({ RoleName }))), /^NoSuchEntity/);
  assert.equal(await errorCodeOf(iam.send(new DeleteRoleCommand({ RoleName }))), 'AccessDenied');
});

suite('permission checks without side effects', () => {
  test('DryRun reports the decision and creates nothing', async () => {
    const count = async () => (await front.ec2.send(new DescribeVpcsCommand({}))).Vpcs?.length;
    const initialCount = await count();
    const dry = (key: string) =>
      errorCodeOf(ec2.send(new CreateVpcCommand({ ...vpc, ...tags('vpc', key), DryRun: true })));
    assert.equal(await dry('team'), 'UnauthorizedOperation');
    assert.equal(await dry(OURS), 'DryRunOperation');
    assert.equal(await count(), initialCount);
  });

  // https://docs.aws.amazon.com/IAM/latest/APIReference/API_SimulatePrincipalPolicy.html
  test('SimulatePrincipalPolicy evaluates the role’s policies', async () => {
    const decisions = async (ActionNames: string[], ResourceArns: string[], boundary?: string) => {
      const entry = { ContextKeyName: 'iam:PermissionsBoundary', ContextKeyType: 'string' as const };
      const ContextEntries = boundary === undefined ? [] : [{ ...entry, ContextKeyValues: [boundary] }];
      const input = { PolicySourceArn: ROLE, ActionNames, ResourceArns, ContextEntries };
      const { EvaluationResults = [] } = await front.iam.send(new SimulatePrincipalPolicyCommand(input));
      return EvaluationResults.map(({ EvalDecision }) => EvalDecision);
    };
    const own = `arn:aws:iam::${ACCOUNT}:role${Path}x`;
    assert.deepEqual(await decisions(['iam:DeleteRole', 'iam:CreateRole'], [own]), [
      'allowed',
      'implicitDeny',
    ]);
    assert.deepEqual(await decisions(['iam:CreateRole'], [own], PermissionsBoundary), ['allowed']);
    assert.deepEqual(await decisions(['kms:Decrypt'], ['*']), ['implicitDeny']);
  });
});
