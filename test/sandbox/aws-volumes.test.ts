import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import {
  AttachVolumeCommand,
  CreateSubnetCommand,
  CreateVolumeCommand,
  CreateVpcCommand,
  DeleteVolumeCommand,
  DescribeInstancesCommand,
  DescribeVolumesCommand,
  DetachVolumeCommand,
  RunInstancesCommand,
  TerminateInstancesCommand,
} from '@aws-sdk/client-ec2';
import { errorCodeOf, QUICK, startAwsProxy, type TestAwsProxy } from './aws-proxy-fixture.ts';
import { untilValue } from '../waiting.ts';

/** Long enough to observe intermediate states on a busy host. */
const SLOW_MS = 5_000;

let front: TestAwsProxy;
let SubnetId: string;
before(async () => {
  front = await startAwsProxy({ ...QUICK, delays: { ...QUICK.delays, volumeMs: SLOW_MS } });
  const { Vpc } = await front.ec2.send(new CreateVpcCommand({ CidrBlock: '172.16.0.0/23' }));
  const place = { VpcId: Vpc!.VpcId!, CidrBlock: '172.16.0.0/26', AvailabilityZone: 'us-east-1a' };
  SubnetId = (await front.ec2.send(new CreateSubnetCommand(place))).Subnet!.SubnetId!;
});
after(() => front[Symbol.asyncDispose]());

const create = async (AvailabilityZone: string): Promise<string> =>
  (await front.ec2.send(new CreateVolumeCommand({ AvailabilityZone, Size: 8 }))).VolumeId!;
const describeVolume = async (id: string) =>
  (await front.ec2.send(new DescribeVolumesCommand({ VolumeIds: [id] }))).Volumes![0]!;
const waitForState = (id: string, state: string) =>
  untilValue(async () => (await describeVolume(id)).State === state, undefined, (4 * SLOW_MS) / 1_000);

// https://docs.aws.amazon.com/ebs/latest/userguide/ebs-volume-lifecycle.html
test('a volume attaches after a delay to a running instance in its availability zone, and outlives the instance', async () => {
  const { ec2, machines, sourceImageId: ImageId } = front;
  machines.bootMs = SLOW_MS;
  const id = await create('us-east-1a');
  const elsewhere = await create('us-east-1b');
  assert.equal((await describeVolume(id)).State, 'creating');
  assert.equal(await errorCodeOf(create('us-east-1x')), 'InvalidZone.NotFound');
  const withoutDisks = { ImageId, InstanceType: 't3.micro' } as const;
  const launch = new RunInstancesCommand({ ...withoutDisks, SubnetId, MinCount: 1, MaxCount: 1 });
  const InstanceId = (await ec2.send(launch)).Instances![0]!.InstanceId!;
  const attach = (VolumeId: string) =>
    ec2.send(new AttachVolumeCommand({ VolumeId, InstanceId, Device: '/dev/sdf' }));
  assert.equal(await errorCodeOf(attach(id)), 'IncorrectState');
  await Promise.all([waitForState(id, 'available'), waitForState(elsewhere, 'available')]);
  const isIn = (state: string) => async () => {
    const { Reservations } = await ec2.send(new DescribeInstancesCommand({ InstanceIds: [InstanceId] }));
    return Reservations![0]!.Instances![0]!.State!.Name === state;
  };
  await untilValue(isIn('running'), undefined, (4 * SLOW_MS) / 1_000);
  machines.bootMs = 50;
  assert.equal(await errorCodeOf(attach(elsewhere)), 'InvalidVolume.ZoneMismatch');
  assert.equal((await attach(id)).State, 'attaching');
  assert.deepEqual([(await describeVolume(id)).State, machines.attached], ['in-use', []]);
  assert.equal(await errorCodeOf(attach(id)), 'VolumeInUse');
  await untilValue(async () => machines.attached.length > 0, undefined, (4 * SLOW_MS) / 1_000);
  const [attachment] = (await describeVolume(id)).Attachments!;
  assert.deepEqual([attachment?.State, attachment?.DeleteOnTermination], ['attached', false]);
  assert.equal(await errorCodeOf(ec2.send(new DeleteVolumeCommand({ VolumeId: id }))), 'VolumeInUse');
  await ec2.send(new DetachVolumeCommand({ VolumeId: id, InstanceId }));
  assert.equal((await attach(id)).State, 'attaching');
  await ec2.send(new TerminateInstancesCommand({ InstanceIds: [InstanceId] }));
  await untilValue(isIn('terminated'));
  await waitForState(id, 'available');
  assert.ok(!machines.removed.includes(id));
  await ec2.send(new DeleteVolumeCommand({ VolumeId: id }));
  assert.ok(machines.removed.includes(id));
});
