/** Tests `aws setup` and the quota check in a new or shared AWS account. */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test, type TestContext } from 'node:test';
import { CloudFormationClient } from '@aws-sdk/client-cloudformation';
import {
  AllocateAddressCommand,
  AttachInternetGatewayCommand,
  CreateInternetGatewayCommand,
  CreateSubnetCommand,
  CreateVpcCommand,
  DescribeAddressesCommand,
} from '@aws-sdk/client-ec2';
import {
  CreateLoadBalancerCommand,
  ElasticLoadBalancingV2Client,
} from '@aws-sdk/client-elastic-load-balancing-v2';
import { ListOpenIDConnectProvidersCommand } from '@aws-sdk/client-iam';
import {
  CreateBucketCommand,
  PutBucketVersioningCommand,
  GetBucketLifecycleConfigurationCommand,
} from '@aws-sdk/client-s3';
import { stringify } from 'yaml';
import { quotaIssues } from '../../../planning/account/quotas.ts';
import { executeChangeSet, createChangeSet, waitForStableStack } from '../../../clients/setup/change-set.ts';
import { withAws } from '../../../connections/aws.ts';
import type { ZonewrightContext } from '../../../connections/contexts.ts';
import { STACK_NAME } from '../../../domain/iam/account-stack.ts';
import { FOREIGN_BUCKETS } from '../../../sandbox/aws/s3/proxy.ts';
import { ADMIN, REGION, startAwsProxy, type TestAwsProxy } from '../../sandbox/aws-proxy-fixture.ts';
import { createTestUser } from './cli.ts';
import { runWithEnv } from './in-process.ts';

let front: TestAwsProxy;
let cloudFormation: CloudFormationClient;
const { accessKeyId, secretAccessKey } = ADMIN;
const connection = () => ({
  region: REGION,
  endpoint: front.url,
  credentials: { accessKeyId, secretAccessKey },
});
before(async () => {
  front = await startAwsProxy();
  cloudFormation = new CloudFormationClient(connection());
});
after(async () => {
  cloudFormation.destroy();
  await front[Symbol.asyncDispose]();
});

const contextOf = (bucket: string) => ({
  aws: connection(),
  temporal: { address: '127.0.0.1:1', namespace: 'dev' },
  store: { bucket },
  environment: { name: 'prod', domain: 'prod.example.com' },
});

const setUp = (t: TestContext, bucket: string, ...flags: string[]) =>
  setUpWith(t, contextOf(bucket), ...flags);

const setUpWith = (t: TestContext, context: object, ...flags: string[]) =>
  runAws(t, context, 'setup', ...flags);

function runAws(t: TestContext, context: object, ...args: string[]) {
  const { env } = createTestUser(t);
  const folder = join(env['ZONEWRIGHT_HOME'] ?? assert.fail(), 'contexts');
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'prod.yaml'), stringify(context));
  return runWithEnv({ ...env, ZONEWRIGHT_CONTEXT: 'prod' }, 'aws', ...args);
}

for (const [bucket, expected] of [
  [FOREIGN_BUCKETS.private, /another account owns it/],
  [FOREIGN_BUCKETS.public, /another account owns it/],
  [FOREIGN_BUCKETS.otherRegion, /a bucket in "us-east-1"/],
] as const)
  test(`setup refuses the bucket "${bucket}" before it creates a stack`, async (t) => {
    const { code, stderr } = await setUp(t, bucket, '--yes');
    assert.equal(code, 2, stderr);
    assert.match(stderr, new RegExp(`store\\.bucket: "${bucket}"`));
    assert.match(stderr, expected);
    assert.equal(await waitForStableStack(cloudFormation, STACK_NAME), undefined);
  });

test("a stack that an earlier release set up with another account's bucket can switch to a new bucket", async (t) => {
  const template = { Resources: {}, Outputs: { Bucket: { Value: FOREIGN_BUCKETS.private } } };
  const Resources = { Key: { Type: 'AWS::KMS::Key', Properties: { Description: 'any' } } };
  const proposed = await createChangeSet(cloudFormation, STACK_NAME, {
    template: { ...template, Resources },
    parameters: {},
  });
  await executeChangeSet(cloudFormation, proposed, () => undefined);
  const { code, stdout, stderr } = await setUp(t, 'our-own-store', '--template');
  assert.equal(code, 0, stderr);
  assert.match(stdout, /"BucketName": "our-own-store"/);
});

test("setup gives the bucket lifecycle rules, with the context's limit for old versions", async (t) => {
  await using account = await startAwsProxy();
  const context = {
    ...contextOf('any'),
    aws: { ...connection(), endpoint: account.url },
    store: { bucket: 'with-rules', keepOldVersionsDays: 45 },
  };
  const { code, stderr } = await setUpWith(t, context, '--yes');
  assert.equal(code, 0, stderr);
  const { Rules = [] } = await withAws({ name: 'prod', ...context }, ({ s3 }) =>
    s3.send(new GetBucketLifecycleConfigurationCommand({ Bucket: 'with-rules' })),
  );
  assert.partialDeepStrictEqual(Rules, [
    { AbortIncompleteMultipartUpload: { DaysAfterInitiation: 7 } },
    { Filter: { Prefix: 'operations/.by-end/' }, Expiration: { Days: 30 } },
    { Filter: { Prefix: 'recipes/' }, Transitions: [{ StorageClass: 'INTELLIGENT_TIERING' }] },
    { Filter: { Prefix: 'notifications/' }, NoncurrentVersionExpiration: { NoncurrentDays: 45 } },
  ]);
});

test('setup creates a hosted zone only for a public domain', async (t) => {
  const context = contextOf('our-own-store');
  for (const publicDomain of [true, false]) {
    const environment = { ...context.environment, publicDomain };
    const { code, stdout, stderr } = await setUpWith(t, { ...context, environment }, '--template');
    assert.equal(code, 0, stderr);
    assert.equal(/AWS::Route53::HostedZone|NameServers/.test(stdout), publicDomain);
  }
});

test('addresses of load balancers do not count against the Elastic IP quota', async () => {
  const { ec2 } = front;
  const VpcId = (await ec2.send(new CreateVpcCommand({ CidrBlock: '10.0.0.0/16' }))).Vpc?.VpcId;
  const { Subnet } = await ec2.send(new CreateSubnetCommand({ VpcId, CidrBlock: '10.0.0.0/24' }));
  const { InternetGateway } = await ec2.send(new CreateInternetGatewayCommand({}));
  await ec2.send(
    new AttachInternetGatewayCommand({ VpcId, InternetGatewayId: InternetGateway?.InternetGatewayId }),
  );
  const elb = new ElasticLoadBalancingV2Client(connection());
  await elb.send(
    new CreateLoadBalancerCommand({ Name: 'theirs', Type: 'network', Subnets: [Subnet?.SubnetId ?? ''] }),
  );
  elb.destroy();
  await ec2.send(new AllocateAddressCommand({}));
  const { Addresses = [] } = await ec2.send(new DescribeAddressesCommand({}));
  assert.deepEqual(
    Addresses.map(({ ServiceManaged }) => ServiceManaged),
    [undefined, 'nlb'],
  );
  await front.raiseQuotas({ addresses: 3 });
  const context = { name: 'prod', ...contextOf('any') } as ZonewrightContext;
  const lacking = async (addresses: number) =>
    (await withAws(context, (aws) => quotaIssues(aws, context, { vpcs: 0, addresses, instanceTypes: [] })))
      .length;
  assert.deepEqual([await lacking(2), await lacking(3)], [0, 1]);
});

test('"aws issuer" creates the identity provider once, and nothing with --plan', async (t) => {
  const context = contextOf('store-with-issuer');
  const Bucket = context.store.bucket;
  await withAws({ name: 'prod', ...contextOf(Bucket) }, async ({ iam, s3 }) => {
    await s3.send(new CreateBucketCommand({ Bucket }));
    await s3.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }));
    for (const flag of ['--plan', '--yes', '--yes']) {
      const { code, stdout, stderr } = await runAws(t, context, 'issuer', flag);
      assert.equal(code, 0, stderr);
      const Arn = JSON.parse(stdout).Statement[0].Principal.Federated;
      const { OpenIDConnectProviderList } = await iam.send(new ListOpenIDConnectProvidersCommand({}));
      assert.deepEqual(OpenIDConnectProviderList, flag === '--plan' ? [] : [{ Arn }]);
    }
  });
});
