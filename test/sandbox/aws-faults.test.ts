import assert from 'node:assert/strict';
import { networkInterfaces } from 'node:os';
import { after, afterEach, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  CreateVpcCommand,
  DescribeSubnetsCommand,
  DescribeVpcsCommand,
  EC2Client,
} from '@aws-sdk/client-ec2';
import { CreateRoleCommand, GetRoleCommand } from '@aws-sdk/client-iam';
import {
  CreateKeyCommand,
  DecryptCommand,
  DescribeKeyCommand,
  GenerateDataKeyCommand,
  KMSClient,
} from '@aws-sdk/client-kms';
import { CreateHostedZoneCommand, GetHostedZoneCommand } from '@aws-sdk/client-route-53';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import type { LoggedCall } from '../../sandbox/aws/proxy/call-log.ts';
import type { InventoryItem } from '../../sandbox/aws/proxy/inventory.ts';
import { ADMIN, clientSettings, errorCodeOf, startAwsProxy, type TestAwsProxy } from './aws-proxy-fixture.ts';
import { untilValue } from '../waiting.ts';

const Bucket = 'zone-store';
let front: TestAwsProxy;
let block = 0;
before(async () => {
  front = await startAwsProxy();
  await front.s3.send(new CreateBucketCommand({ Bucket }));
});
afterEach(() => front.clearFaults());
after(() => front[Symbol.asyncDispose]());

const createVpc = (ec2: EC2Client = front.ec2): Promise<string> =>
  ec2.send(new CreateVpcCommand({ CidrBlock: `10.${block++}.0.0/16` })).then(({ Vpc }) => Vpc!.VpcId!);
const countVpcs = async (): Promise<number> =>
  (await front.ec2.send(new DescribeVpcsCommand({}))).Vpcs!.length;
const onVpc = { service: 'ec2', action: 'CreateVpc' };

test('an injected error occurs before or after the call takes effect, as many times as configured', async () => {
  const vpcs = await countVpcs();
  await front.fault({
    match: { ...onVpc, times: 1 },
    effect: { kind: 'error', code: 'InternalError', status: 500 },
  });
  assert.equal(await errorCodeOf(createVpc()), 'InternalError');
  assert.equal(await countVpcs(), vpcs);
  await createVpc();
  await front.fault({ match: onVpc, effect: { kind: 'error', code: 'VpcLimitExceeded', when: 'after' } });
  assert.equal(await errorCodeOf(createVpc()), 'VpcLimitExceeded');
  assert.equal(await countVpcs(), vpcs + 2);
});

test('a fault affects only the nth call with matching parameters', async () => {
  const match = { service: 'ec2', action: 'Create*', nth: 2, params: { CidrBlock: '10.*' } };
  await front.fault({ match, effect: { kind: 'error', code: 'Struck' } });
  await createVpc();
  await front.ec2.send(new CreateVpcCommand({ CidrBlock: '172.16.0.0/16' }));
  assert.equal(await errorCodeOf(createVpc()), 'Struck');
});

// https://docs.aws.amazon.com/ec2/latest/devguide/ec2-api-throttling.html
// https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html
test('each service throttles with its own error code', async () => {
  for (const [service, action] of [
    ['ec2', 'DescribeVpcs'],
    ['s3', 'GetObject'],
    ['iam', 'GetRole'],
  ] as const) {
    await front.fault({ match: { service, action }, effect: { kind: 'throttle' } });
  }
  assert.equal(await errorCodeOf(front.ec2.send(new DescribeVpcsCommand({}))), 'RequestLimitExceeded');
  assert.equal(await errorCodeOf(front.s3.send(new GetObjectCommand({ Bucket, Key: 'x' }))), 'SlowDown');
  assert.equal(await errorCodeOf(front.iam.send(new GetRoleCommand({ RoleName: 'x' }))), 'Throttling');
});

// https://docs.aws.amazon.com/ec2/latest/devguide/ec2-api-throttling.html
test('each API action has its own throttling budget', async () => {
  const budget = { capacity: 2, perSecond: 0.001 };
  await front.fault({
    match: { service: 'ec2', action: 'Describe*' },
    effect: { kind: 'throttle', budget },
  });
  const codes = [];
  for (let n = 0; n < 3; n++) codes.push(await errorCodeOf(front.ec2.send(new DescribeVpcsCommand({}))));
  assert.deepEqual(codes, ['no error', 'no error', 'RequestLimitExceeded']);
  await front.ec2.send(new DescribeSubnetsCommand({}));
});

test('a latency fault delays the response', async () => {
  await front.fault({
    match: { service: 'ec2', action: 'DescribeVpcs' },
    effect: { kind: 'latency', ms: 300 },
  });
  const start = performance.now();
  await countVpcs();
  assert.ok(performance.now() - start >= 290);
});

test('timeout-before drops the call, timeout-after applies it, and neither sends a response', async () => {
  const vpcs = await countVpcs();
  await front.fault({ match: { ...onVpc, times: 1 }, effect: { kind: 'timeout-before', holdMs: 100 } });
  assert.notEqual(await errorCodeOf(createVpc()), 'no error');
  assert.equal(await countVpcs(), vpcs);
  await front.fault({ match: onVpc, effect: { kind: 'timeout-after', holdMs: 100 } });
  assert.notEqual(await errorCodeOf(createVpc()), 'no error');
  assert.equal(await countVpcs(), vpcs + 1);
  // The proxy stops holding the request when the client times out.
  await front.clearFaults();
  await front.fault({ match: onVpc, effect: { kind: 'timeout-before' } });
  const impatientClient = new EC2Client({
    ...clientSettings(front, ADMIN),
    requestHandler: { requestTimeout: 200, throwOnRequestTimeout: true },
  });
  assert.notEqual(await errorCodeOf(createVpc(impatientClient)), 'no error');
  assert.equal(await countVpcs(), vpcs + 1);
  const calls = (await front.get('calls')) as LoggedCall[];
  assert.ok(
    calls.some(
      ({ action, status, fault }) => action === 'CreateVpc' && status === 0 && fault === 'timeout-after',
    ),
  );
});

test('a delayed call takes effect after the client has seen it fail, even if it has a body', async () => {
  const vpcs = await countVpcs();
  await front.fault({ match: onVpc, effect: { kind: 'delay-effect', ms: 400 } });
  await front.fault({
    match: { service: 's3', action: 'PutObject', params: { key: 'late' } },
    effect: { kind: 'delay-effect', ms: 400 },
  });
  const put = front.s3.send(new PutObjectCommand({ Bucket, Key: 'late', Body: 'late' }));
  const refusals = await Promise.all([errorCodeOf(createVpc()), errorCodeOf(put)]);
  assert.ok(refusals.every((code) => code !== 'no error'));
  assert.equal(await countVpcs(), vpcs);
  const get = () => front.s3.send(new GetObjectCommand({ Bucket, Key: 'late' }));
  assert.equal(await errorCodeOf(get()), 'NoSuchKey');
  await sleep(500);
  await untilValue(async () => (await countVpcs()) === vpcs + 1);
  const got = await untilValue(() => get().catch(() => undefined));
  assert.equal(await got.Body?.transformToString(), 'late');
});

// https://docs.aws.amazon.com/ec2/latest/devguide/eventual-consistency.html
test('with stale reads, a new resource is missing from lists and lookups for a while', async () => {
  const effect = { kind: 'stale-reads', seconds: 0.6 } as const;
  for (const [service, action] of [
    ['ec2', 'CreateVpc'],
    ['iam', 'CreateRole'],
    ['route53', 'CreateHostedZone'],
  ] as const) {
    await front.fault({ match: { service, action }, effect });
  }
  const vpcs = await countVpcs();
  const id = await createVpc();
  const get = () => front.ec2.send(new DescribeVpcsCommand({ VpcIds: [id] }));
  assert.equal(await countVpcs(), vpcs);
  assert.equal(await errorCodeOf(get()), 'InvalidVpcID.NotFound');
  await untilValue(async () => (await countVpcs()) === vpcs + 1);
  assert.equal((await get()).Vpcs?.length, 1);
  await front.iam.send(new CreateRoleCommand({ RoleName: 'stale', AssumeRolePolicyDocument: '{}' }));
  const role = () => front.iam.send(new GetRoleCommand({ RoleName: 'stale' }));
  assert.match(await errorCodeOf(role()), /NoSuchEntity/);
  const { HostedZone } = await front.route53.send(
    new CreateHostedZoneCommand({ Name: 'stale.test', CallerReference: 's' }),
  );
  const zone = () => front.route53.send(new GetHostedZoneCommand({ Id: HostedZone!.Id! }));
  assert.equal(await errorCodeOf(zone()), 'NoSuchHostedZone');
  await untilValue(
    async () => (await errorCodeOf(role())) === 'no error' && (await errorCodeOf(zone())) === 'no error',
  );
});

test('the inventory lists existing resources, and the control endpoint rejects an invalid fault', async () => {
  const id = await createVpc();
  const inventory = (await front.get('inventory')) as InventoryItem[];
  assert.ok(inventory.some((item) => item.kind === 'vpc' && item.id === id));
  assert.ok(inventory.some((item) => item.kind === 'bucket' && item.id === Bucket));
  assert.ok(
    inventory.some((item) => item.kind === 's3-prefix' && item.parent === Bucket && item.count === 1),
  );
  assert.ok(inventory.some((item) => item.kind === 'role' && item.id === 'stale'));
  const bad = await fetch(`${front.url}/_sandbox/faults`, {
    method: 'POST',
    body: '{"match":{"service":"ec2"}}',
  });
  assert.equal(bad.status, 400);
  assert.match(await bad.text(), /action/);
  const [first, ...others] = (await front.get('calls')) as LoggedCall[];
  const since = (await front.get(`calls?since=${first!.sequence}`)) as LoggedCall[];
  assert.equal(since[0]?.sequence, others[0]?.sequence);
});

test('the control endpoint accepts only loopback clients', async (t) => {
  const address = Object.values(networkInterfaces())
    .flat()
    .find((each) => each?.family === 'IPv4' && !each.internal)?.address;
  if (address === undefined) return t.skip('this host has only loopback addresses');
  const port = await front.front.listen(address, 0);
  assert.equal((await fetch(`http://${address}:${port}/_sandbox/calls`)).status, 403);
});

// https://docs.aws.amazon.com/kms/latest/APIReference/API_GenerateDataKey.html
test('services without proxy rules are passed through, including their errors', async () => {
  const kms = new KMSClient(clientSettings(front, ADMIN));
  const { KeyMetadata } = await kms.send(new CreateKeyCommand({}));
  const dataKey = await kms.send(
    new GenerateDataKeyCommand({ KeyId: KeyMetadata!.KeyId!, KeySpec: 'AES_256' }),
  );
  const opened = await kms.send(new DecryptCommand({ CiphertextBlob: dataKey.CiphertextBlob! }));
  assert.deepEqual(opened.Plaintext, dataKey.Plaintext);
  assert.equal(await errorCodeOf(kms.send(new DescribeKeyCommand({ KeyId: 'none' }))), 'NotFoundException');
});
