/** Resource handlers in a new, slow account with low quotas: the profile of `zonewright sandbox up --aws hostile`. */
import { RunInstancesCommand } from '@aws-sdk/client-ec2';
import { ListHostedZonesCommand } from '@aws-sdk/client-route-53';
import { GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { createAwsHandlers } from '../../activities/index.ts';
import type { ResourceHandler, HandlerInput } from '../../activities/runtime/handler-types.ts';
import type { Kind } from '../../domain/resources/index.ts';
import { speedUpProfile, SIMULATED_AWS_PROFILES, type AwsProfile } from '../../sandbox/aws/proxy/profiles.ts';
import { clientSettings, errorCodeOf, instanceCredentials } from '../sandbox/aws-proxy-fixture.ts';
import { startCloud, type Cloud } from './emulator.ts';
import {
  handlerRunner,
  createWithRetries,
  uniqueOwner,
  retryActivity,
  type HandlerRunner,
} from './run-handler.ts';
import { untilValue } from '../waiting.ts';

/** Scales AWS's delays and our timeouts alike, so a timeout that is too short in production is too short here. */
const SPEED = 30;
const hostile = speedUpProfile(SIMULATED_AWS_PROFILES.hostile, SPEED);
const settings = { consistencyWindowMs: hostile.windowMs, pollMs: 50 };
// A long policy delay lets a test read both before and after the policy has propagated.
const PROFILE: AwsProfile = { ...hostile, delays: { ...hostile.delays, policyMs: 5_000 } };

type AnyRunner = HandlerRunner & { readonly ready: (input: HandlerInput) => Promise<void> };

suite('resource handlers in a hostile account', () => {
  let cloud: Cloud;
  let handlers: Record<string, ResourceHandler<never, never>>;
  const undos: (() => Promise<void>)[] = [];

  const runnerOf = (kind: Kind) =>
    handlerRunner(kind, handlers[kind] as never, settings) as unknown as AnyRunner;
  /** Runs a step as an operation does: registers its undo, creates the resource, and waits until it is ready. */
  const create = async (kind: Kind, plan: object): Promise<{ readonly id: string }> => {
    const runner = runnerOf(kind);
    const input = { owner: uniqueOwner(kind), plan } as HandlerInput;
    // The undo uses the id once it is known, because list calls may not return the resource yet.
    const one: { known?: { readonly id: string } } = {};
    undos.push(() => retryActivity(() => runner.delete({ ...input, ...one } as HandlerInput)));
    const known = (one.known = await createWithRetries(runner, input));
    await retryActivity(() => runner.ready({ ...input, known } as HandlerInput));
    return known;
  };

  before(async () => {
    cloud = await startCloud(PROFILE);
    handlers = createAwsHandlers(cloud.clients, { bucket: await cloud.bucket('store') }) as never;
  });
  after(() => cloud.stop());

  test('creates and deletes a NAT gateway, an instance and its image exactly once', async () => {
    const { id: vpcId } = await create('vpc', { cidr: '10.3.0.0/16' });
    const place = { vpcId, availabilityZone: cloud.zoneB };
    const { id: subnetId } = await create('subnet', { ...place, cidr: '10.3.0.0/24' });
    await create('internet-gateway', { vpcId });
    const gateway = create('elastic-ip', {}).then(({ id }) =>
      create('nat-gateway', { subnetId, allocationId: id }),
    );
    const group = await create('security-group', { vpcId, groupName: 'hostile', description: 'test' });
    await create('role', { roleName: 'hostile', statements: [] });
    await create('instance-profile', { profileName: 'hostile', roleName: 'hostile' });
    const { id: instanceId } = await create('instance', {
      imageId: cloud.front.sourceImageId,
      instanceType: 't3.small',
      subnetId,
      userData: '',
      securityGroupIds: [group.id],
      profileName: 'hostile',
      shutdownBehavior: 'stop',
    });
    const image = { instanceId, imageName: 'hostile', description: 'test', lineage: {} };
    const { id: imageId } = await create('image', image);
    await create('image-verification', { imageId, digest: 'abc', imdsV2Only: true });
    await gateway;
    for (const undo of undos.splice(0).reverse()) await undo();
    const left = (await cloud.front.get('inventory')) as { readonly kind: string }[];
    assert.deepEqual(
      left.map(({ kind }) => kind).filter((kind) => kind !== 'bucket'),
      [],
    );
  });

  test('reports an exhausted quota with a remedy, and succeeds once the quota is raised', async () => {
    const fits = Array.from({ length: PROFILE.quotas.vpcs }, (_, n) =>
      create('vpc', { cidr: `10.4.${n}.0/24` }),
    );
    await Promise.all(fits);
    const another = () => create('vpc', { cidr: '10.5.0.0/24' });
    await assert.rejects(another(), { type: 'CloudRefused', message: /Service Quotas.*then try again\.$/ });
    await cloud.front.raiseQuotas({ vpcs: 6 });
    await another();
    await Promise.all(undos.splice(0).map((undo) => undo()));
  });

  test('refuses availability zones and instance types that the account cannot use', async () => {
    const { id: vpcId } = await create('vpc', { cidr: '10.3.0.0/16' });
    const place = { vpcId, cidr: '10.3.0.0/24' };
    await assert.rejects(create('subnet', { ...place, availabilityZone: cloud.zoneA }), {
      type: 'CloudRefused',
    });
    const { id: SubnetId } = await create('subnet', { ...place, availabilityZone: cloud.zoneB });
    const launch = (
      InstanceType: 'm6i.large' | 't4g.small' | 't3.2xlarge' | 't3.small',
      more: object = {},
    ) => {
      const one = { ImageId: cloud.front.sourceImageId, MinCount: 1, MaxCount: 1, SubnetId, ...more };
      return errorCodeOf(cloud.clients.ec2.send(new RunInstancesCommand({ InstanceType, ...one })));
    };
    assert.equal(await launch('m6i.large'), 'Unsupported');
    assert.equal(await launch('t4g.small'), 'InvalidParameterValue');
    assert.equal(await launch('t3.2xlarge'), 'VcpuLimitExceeded');
    const BlockDeviceMappings = [{ DeviceName: '/dev/sda1', Ebs: { Encrypted: true } }];
    assert.equal(await launch('t3.small', { BlockDeviceMappings }), 'MissingParameter');
    for (const undo of undos.splice(0).reverse()) await undo();
  });

  test("applies a role's policy to S3 only after a delay", async () => {
    const { s3 } = cloud.clients;
    const object = { Bucket: 'store', Key: 'note' };
    await s3.send(new PutObjectCommand({ ...object, Body: 'x' }));
    const statements = [{ Effect: 'Allow', Action: ['s3:GetObject'], Resource: ['arn:aws:s3:::store/*'] }];
    await create('role', { roleName: 'reader', statements });
    const credentials = instanceCredentials(cloud.front, 'reader');
    const reader = new S3Client({ ...clientSettings(cloud.front, credentials), forcePathStyle: true });
    const read = () => errorCodeOf(reader.send(new GetObjectCommand(object)));
    assert.equal(await read(), 'AccessDenied');
    await untilValue(async () => (await read()) === 'no error');
    reader.destroy();
    for (const undo of undos.splice(0)) await undo();
  });

  test("throttles requests beyond Route 53's rate limit", async () => {
    const request = () => errorCodeOf(cloud.clients.route53.send(new ListHostedZonesCommand({})));
    const outcomes = await Promise.all(Array.from({ length: 300 }, request));
    assert.ok(outcomes.includes('Throttling') && outcomes.includes('no error'));
  });
});
