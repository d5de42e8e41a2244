/** Effects in a new account on a bad day, as `zonewright sandbox up --aws hostile` has it. */
import { RunInstancesCommand } from '@aws-sdk/client-ec2';
import { ListHostedZonesCommand } from '@aws-sdk/client-route-53';
import { GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { createAwsHandlers } from '../../activities/index.ts';
import type { ResourceHandler, HandlerInput } from '../../activities/runtime/handler-types.ts';
import type { Kind } from '../../domain/resources/index.ts';
import { speedUpProfile, PROFILES, type AwsProfile } from '../../sandbox/aws/proxy/profiles.ts';
import { clientSettings, refusal, until, instanceCredentials } from '../sandbox/aws-front.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { effectRunner, persist, someOwner, untilSettled, type Runner } from './run-effect.ts';

/** Everything lasts a thirtieth: what AWS takes, and what we wait. So a wait that is too short is too short here, too. */
const SPEED = 30;
const hostile = speedUpProfile(PROFILES.hostile, SPEED);
const settings = { consistencyWindowMs: hostile.windowMs, pollMs: 50 };
// Policies are looked at before they are seen and after.
const PROFILE: AwsProfile = { ...hostile, delays: { ...hostile.delays, policyMs: 5_000 } };

type AnyRunner = Runner & { readonly ready: (input: HandlerInput) => Promise<void> };

suite('effects in a hostile account', () => {
  let cloud: Cloud;
  let effects: Record<string, ResourceHandler<never, never>>;
  const made: (() => Promise<void>)[] = [];

  const runnerOf = (kind: Kind) =>
    effectRunner(kind, effects[kind] as never, settings) as unknown as AnyRunner;
  /** As an operation makes a step: created, waited for, undone in the end. */
  const make = async (kind: Kind, plan: object): Promise<{ readonly id: string }> => {
    const runner = runnerOf(kind);
    const input = { owner: someOwner(kind), plan } as HandlerInput;
    // By its id, once there is one: reads may not see it yet.
    const one: { known?: { readonly id: string } } = {};
    made.push(() => untilSettled(() => runner.delete({ ...input, ...one } as HandlerInput)));
    const known = (one.known = await persist(runner, input));
    await untilSettled(() => runner.ready({ ...input, known } as HandlerInput));
    return known;
  };

  before(async () => {
    cloud = await startCloud(PROFILE);
    effects = createAwsHandlers(cloud.clients, { bucket: await cloud.bucket('store') }) as never;
  });
  after(() => cloud.stop());

  test('a machine behind a NAT gateway, and its image, come to be once and are undone', async () => {
    const { id: vpcId } = await make('vpc', { cidr: '10.3.0.0/16' });
    const place = { vpcId, availabilityZone: cloud.zoneB };
    const { id: subnetId } = await make('subnet', { ...place, cidr: '10.3.0.0/24' });
    await make('internet-gateway', { vpcId });
    const gateway = make('elastic-ip', {}).then(({ id }) =>
      make('nat-gateway', { subnetId, allocationId: id }),
    );
    const group = await make('security-group', { vpcId, groupName: 'hostile', description: 'test' });
    await make('role', { roleName: 'hostile', statements: [] });
    await make('instance-profile', { profileName: 'hostile', roleName: 'hostile' });
    const { id: instanceId } = await make('instance', {
      imageId: cloud.front.sourceImageId,
      instanceType: 't3.small',
      subnetId,
      userData: '',
      securityGroupIds: [group.id],
      profileName: 'hostile',
      shutdownBehavior: 'stop',
    });
    const image = { instanceId, imageName: 'hostile', description: 'test', lineage: {} };
    const { id: imageId } = await make('image', image);
    await make('image-verification', { imageId, digest: 'abc', imdsV2Only: true });
    await gateway;
    for (const undo of made.splice(0).reverse()) await undo();
    const left = (await cloud.front.get('inventory')) as { readonly kind: string }[];
    assert.deepEqual(
      left.map(({ kind }) => kind).filter((kind) => kind !== 'bucket'),
      [],
    );
  });

  test('a quota that is used up is a question that says what to do, and a raised one its answer', async () => {
    const fits = Array.from({ length: PROFILE.quotas.vpcs }, (_, n) =>
      make('vpc', { cidr: `10.4.${n}.0/24` }),
    );
    await Promise.all(fits);
    const another = () => make('vpc', { cidr: '10.5.0.0/24' });
    await assert.rejects(another(), { type: 'CloudRefused', message: /Service Quotas.*then try again\.$/ });
    await cloud.front.raiseQuotas({ vpcs: 6 });
    await another();
    await Promise.all(made.splice(0).map((undo) => undo()));
  });

  test('a machine of a type that its availability zone does not have is a question, too', async () => {
    const { id: vpcId } = await make('vpc', { cidr: '10.3.0.0/16' });
    const place = { vpcId, cidr: '10.3.0.0/24' };
    await assert.rejects(make('subnet', { ...place, availabilityZone: cloud.zoneA }), {
      type: 'CloudRefused',
    });
    const { id: SubnetId } = await make('subnet', { ...place, availabilityZone: cloud.zoneB });
    const launch = (
      InstanceType: 'm6i.large' | 't4g.small' | 't3.2xlarge' | 't3.small',
      more: object = {},
    ) => {
      const one = { ImageId: cloud.front.sourceImageId, MinCount: 1, MaxCount: 1, SubnetId, ...more };
      return refusal(cloud.clients.ec2.send(new RunInstancesCommand({ InstanceType, ...one })));
    };
    assert.equal(await launch('m6i.large'), 'Unsupported');
    assert.equal(await launch('t4g.small'), 'InvalidParameterValue');
    assert.equal(await launch('t3.2xlarge'), 'VcpuLimitExceeded');
    const BlockDeviceMappings = [{ DeviceName: '/dev/sda1', Ebs: { Encrypted: true } }];
    assert.equal(await launch('t3.small', { BlockDeviceMappings }), 'MissingParameter');
    for (const undo of made.splice(0).reverse()) await undo();
  });

  test('what a role may do is seen later, by S3 too', async () => {
    const { s3 } = cloud.clients;
    const object = { Bucket: 'store', Key: 'note' };
    await s3.send(new PutObjectCommand({ ...object, Body: 'x' }));
    const statements = [{ Effect: 'Allow', Action: ['s3:GetObject'], Resource: ['arn:aws:s3:::store/*'] }];
    await make('role', { roleName: 'reader', statements });
    const credentials = instanceCredentials(cloud.front, 'reader');
    const reader = new S3Client({ ...clientSettings(cloud.front, credentials), forcePathStyle: true });
    const read = () => refusal(reader.send(new GetObjectCommand(object)));
    assert.equal(await read(), 'AccessDenied');
    await until(async () => (await read()) === 'no error');
    reader.destroy();
    for (const undo of made.splice(0)) await undo();
  });

  test('Route 53 takes five requests a second of an account', async () => {
    const ask = () => refusal(cloud.clients.route53.send(new ListHostedZonesCommand({})));
    const ends = await Promise.all(Array.from({ length: 300 }, ask));
    assert.ok(ends.includes('Throttling') && ends.includes('no error'));
  });
});
