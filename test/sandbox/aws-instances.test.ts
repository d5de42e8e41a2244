import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import {
  AllocateAddressCommand,
  AssociateAddressCommand,
  AttachInternetGatewayCommand,
  CreateInternetGatewayCommand,
  CreateImageCommand,
  CreateNetworkInterfaceCommand,
  CreateSecurityGroupCommand,
  CreateSubnetCommand,
  CreateTagsCommand,
  CreateVpcCommand,
  DeleteSnapshotCommand,
  DeregisterImageCommand,
  DescribeAddressesCommand,
  DescribeImagesCommand,
  DescribeInstancesCommand,
  DescribeNetworkInterfacesCommand,
  DescribeSnapshotsCommand,
  GetConsoleOutputCommand,
  ModifyInstanceAttributeCommand,
  RegisterImageCommand,
  RunInstancesCommand,
  StartInstancesCommand,
  StopInstancesCommand,
  TerminateInstancesCommand,
  type Instance,
  type RunInstancesCommandInput,
  type TagSpecification,
} from '@aws-sdk/client-ec2';
import type { LoggedCall } from '../../sandbox/aws/proxy/call-log.ts';
import { errorCodeOf, startAwsProxy, type TestAwsProxy } from './aws-proxy-fixture.ts';
import { untilValue } from '../waiting.ts';

let front: TestAwsProxy;
let SubnetId: string;
let groupId: string;
before(async () => {
  front = await startAwsProxy();
  const { Vpc } = await front.ec2.send(new CreateVpcCommand({ CidrBlock: '172.16.0.0/23' }));
  const { VpcId } = Vpc!;
  const { InternetGatewayId } = (await front.ec2.send(new CreateInternetGatewayCommand({}))).InternetGateway!;
  await front.ec2.send(new AttachInternetGatewayCommand({ VpcId, InternetGatewayId }));
  const { Subnet } = await front.ec2.send(
    new CreateSubnetCommand({ VpcId, CidrBlock: '172.16.0.0/26', AvailabilityZone: 'us-east-1a' }),
  );
  SubnetId = Subnet!.SubnetId!;
  const group = await front.ec2.send(
    new CreateSecurityGroupCommand({ VpcId, GroupName: 'border', Description: 'border' }),
  );
  groupId = group.GroupId!;
});
after(() => front[Symbol.asyncDispose]());

const launch = async (input: Partial<RunInstancesCommandInput> = {}): Promise<Instance> => {
  const ImageId = front.sourceImageId;
  const common = { ImageId, SubnetId, MinCount: 1, MaxCount: 1, InstanceType: 't3.small' } as const;
  const { Instances } = await front.ec2.send(new RunInstancesCommand({ ...common, ...input }));
  return Instances![0]!;
};
const describeInstance = async (id: string): Promise<Instance> => {
  const found = await front.ec2.send(new DescribeInstancesCommand({ InstanceIds: [id] }));
  return found.Reservations![0]!.Instances![0]!;
};
const waitForState = (id: string, state: string): Promise<Instance> =>
  untilValue(async () => {
    const instance = await describeInstance(id);
    return instance.State?.Name === state && instance;
  });

// https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/ec2-instance-lifecycle.html
test('an instance is pending until its machine runs, then stopping, stopped, shutting down and terminated', async () => {
  front.machines.bootMs = 300;
  const tags: TagSpecification = { ResourceType: 'instance', Tags: [{ Key: 'Name', Value: 'a' }] };
  const { InstanceId: id = '', ...started } = await launch({
    PrivateIpAddress: '172.16.0.10',
    SecurityGroupIds: [groupId],
    TagSpecifications: [tags],
  });
  assert.equal(started.State?.Name, 'pending');
  assert.equal(started.ImageId, front.sourceImageId);
  assert.equal((await describeInstance(id)).State?.Name, 'pending');
  const running = await waitForState(id, 'running');
  front.machines.bootMs = 50;
  assert.deepEqual(
    [running.PrivateIpAddress, running.Tags, running.SecurityGroups?.[0]?.GroupId],
    ['172.16.0.10', [{ Key: 'Name', Value: 'a' }], groupId],
  );
  const spec = front.machines.booted.find(({ instanceId }) => instanceId === id);
  assert.equal(spec?.hostname, 'ip-172-16-0-10');
  assert.deepEqual(spec?.layers, [join(front.home, 'source')]);
  assert.equal(
    front.network.model?.interfaces.find(({ id: each }) => each === spec?.interfaceId)?.privateIp,
    '172.16.0.10',
  );
  const stop = await front.ec2.send(new StopInstancesCommand({ InstanceIds: [id] }));
  assert.equal(stop.StoppingInstances?.[0]?.CurrentState?.Name, 'stopping');
  const stopped = await waitForState(id, 'stopped');
  assert.equal(stopped.StateReason?.Code, 'Client.UserInitiatedShutdown');
  await front.ec2.send(new StartInstancesCommand({ InstanceIds: [id] }));
  await waitForState(id, 'running');
  const end = await front.ec2.send(new TerminateInstancesCommand({ InstanceIds: [id] }));
  assert.equal(end.TerminatingInstances?.[0]?.CurrentState?.Name, 'shutting-down');
  const gone = await waitForState(id, 'terminated');
  assert.equal(gone.PrivateIpAddress, undefined);
  assert.ok(front.machines.removed.includes(id));
  assert.deepEqual(front.network.model?.interfaces, []);
  // The interface is deleted, so its address can be reused.
  assert.equal((await launch({ PrivateIpAddress: '172.16.0.10' })).PrivateIpAddress, '172.16.0.10');
});

// https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_DescribeInstances.html: filters
test('state and image filters use the proxy’s view of an instance', async () => {
  const { InstanceId: id = '' } = await launch();
  await waitForState(id, 'running');
  const list = async (Name: string, value: string): Promise<string[]> => {
    const found = await front.ec2.send(
      new DescribeInstancesCommand({ Filters: [{ Name, Values: [value] }] }),
    );
    return found.Reservations!.flatMap((each) => each.Instances!.map(({ InstanceId }) => InstanceId!));
  };
  assert.ok((await list('instance-state-name', 'running')).includes(id));
  assert.ok(!(await list('instance-state-name', 'stopped')).includes(id));
  assert.ok((await list('image-id', front.sourceImageId)).includes(id));
});

// https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/Using_ChangingInstanceInitiatedShutdownBehavior.html
test('a machine that powers itself off is stopped or terminated according to its shutdown behavior', async () => {
  const { InstanceId: kept = '' } = await launch({ InstanceInitiatedShutdownBehavior: 'stop' });
  const { InstanceId: ended = '' } = await launch({ InstanceInitiatedShutdownBehavior: 'terminate' });
  await Promise.all([waitForState(kept, 'running'), waitForState(ended, 'running')]);
  front.machines.exit(kept, 'poweroff');
  front.machines.exit(ended, 'poweroff');
  const stopped = await waitForState(kept, 'stopped');
  assert.equal(stopped.StateReason?.Code, 'Client.InstanceInitiatedShutdown');
  await waitForState(ended, 'terminated');
});

// https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/user-data.html and API_RunInstances.html
test('invalid launches fail with AWS’s error codes', async () => {
  const long = Buffer.alloc(16 * 1024 + 1, 'x').toString('base64');
  assert.equal(await errorCodeOf(launch({ UserData: long })), 'InvalidParameterValue');
  assert.equal(await errorCodeOf(launch({ ImageId: 'ami-0123456789abcdef0' })), 'InvalidAMIID.NotFound');
  await launch({ PrivateIpAddress: '172.16.0.20' });
  assert.equal(await errorCodeOf(launch({ PrivateIpAddress: '172.16.0.20' })), 'InvalidIPAddress.InUse');
  assert.equal(await errorCodeOf(launch({ PrivateIpAddress: '172.16.0.3' })), 'InvalidParameterValue');
  assert.equal(await errorCodeOf(launch({ PrivateIpAddress: '172.16.9.9' })), 'InvalidParameterValue');
  assert.equal(await errorCodeOf(describeInstance('i-0123456789abcdef0')), 'InvalidInstanceID.NotFound');
});

// https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/instance-console.html
test('GetConsoleOutput returns the machine’s console', async () => {
  const { InstanceId } = await launch();
  const { Output } = await front.ec2.send(new GetConsoleOutputCommand({ InstanceId }));
  assert.equal(Buffer.from(Output!, 'base64').toString(), `console of ${InstanceId}\n`);
});

// https://docs.aws.amazon.com/vpc/latest/userguide/WorkWithEIPs.html
test('an Elastic IP comes from the sandbox’s range, is routed, and is disassociated when its instance terminates', async () => {
  const { InstanceId: id = '' } = await launch();
  await waitForState(id, 'running');
  assert.equal((await describeInstance(id)).PublicIpAddress, undefined);
  const { AllocationId, PublicIp } = await front.ec2.send(new AllocateAddressCommand({ Domain: 'vpc' }));
  assert.match(PublicIp!, /^198\.18\.1\./);
  await front.ec2.send(new AssociateAddressCommand({ AllocationId, InstanceId: id }));
  assert.equal(front.network.model?.interfaces.find((each) => each.instanceId === id)?.publicIp, PublicIp);
  assert.equal((await describeInstance(id)).PublicIpAddress, PublicIp);
  await front.ec2.send(new TerminateInstancesCommand({ InstanceIds: [id] }));
  await waitForState(id, 'terminated');
  const { Addresses } = await front.ec2.send(
    new DescribeAddressesCommand({ AllocationIds: [AllocationId!] }),
  );
  assert.equal(Addresses?.[0]?.AssociationId, undefined);
});

// https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_AssociateAddress.html
test('an Elastic IP moves to another instance unless AllowReassociation is false', async () => {
  const { InstanceId: one = '' } = await launch();
  const { InstanceId: two = '' } = await launch();
  await Promise.all([waitForState(one, 'running'), waitForState(two, 'running')]);
  const { AllocationId, PublicIp } = await front.ec2.send(new AllocateAddressCommand({ Domain: 'vpc' }));
  const associate = (InstanceId: string, more: object = {}) =>
    front.ec2.send(new AssociateAddressCommand({ AllocationId, InstanceId, ...more }));
  const first = await associate(one);
  assert.equal((await associate(one)).AssociationId, first.AssociationId);
  assert.equal(
    await errorCodeOf(associate(two, { AllowReassociation: false })),
    'Resource.AlreadyAssociated',
  );
  await associate(two);
  assert.deepEqual(
    [(await describeInstance(one)).PublicIpAddress, (await describeInstance(two)).PublicIpAddress],
    [undefined, PublicIp],
  );
  const holders = front.network.model?.interfaces.filter(({ publicIp }) => publicIp === PublicIp);
  assert.deepEqual(
    holders?.map(({ instanceId }) => instanceId),
    [two],
  );
});

test('a pending instance cannot get an Elastic IP, and the call log shows parameters but hides user data', async () => {
  front.machines.bootMs = 300;
  const { InstanceId = '' } = await launch({ UserData: Buffer.from('a secret').toString('base64') });
  const { AllocationId } = await front.ec2.send(new AllocateAddressCommand({ Domain: 'vpc' }));
  const associate = () =>
    errorCodeOf(front.ec2.send(new AssociateAddressCommand({ AllocationId, InstanceId })));
  assert.equal(await associate(), 'InvalidInstanceID');
  front.machines.bootMs = 50;
  await waitForState(InstanceId, 'running');
  assert.equal(await associate(), 'no error');
  const calls = (await front.get('calls')) as readonly LoggedCall[];
  const last = (action: string) => calls.findLast((call) => call.action === action)?.parameters ?? {};
  assert.deepEqual(last('AssociateAddress')['InstanceId'], InstanceId);
  assert.deepEqual([last('RunInstances')['UserData'], last('RunInstances')['MinCount']], ['hidden', '1']);
  await front.ec2.send(new TerminateInstancesCommand({ InstanceIds: [InstanceId] }));
});

// https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/using-eni.html
test('an existing interface outlives its instance, and the source/destination check is applied to the network', async () => {
  const created = await front.ec2.send(
    new CreateNetworkInterfaceCommand({ SubnetId, PrivateIpAddress: '172.16.0.30' }),
  );
  const NetworkInterfaceId = created.NetworkInterface!.NetworkInterfaceId!;
  const { Instances } = await front.ec2.send(
    new RunInstancesCommand({
      ImageId: front.sourceImageId,
      MinCount: 1,
      MaxCount: 1,
      NetworkInterfaces: [{ DeviceIndex: 0, NetworkInterfaceId }],
    }),
  );
  const { InstanceId: id = '' } = Instances![0]!;
  assert.equal((await waitForState(id, 'running')).PrivateIpAddress, '172.16.0.30');
  await front.ec2.send(
    new ModifyInstanceAttributeCommand({ InstanceId: id, SourceDestCheck: { Value: false } }),
  );
  assert.equal(
    front.network.model?.interfaces.find((each) => each.instanceId === id)?.sourceDestCheck,
    false,
  );
  await front.ec2.send(new TerminateInstancesCommand({ InstanceIds: [id] }));
  await waitForState(id, 'terminated');
  const { NetworkInterfaces } = await front.ec2.send(
    new DescribeNetworkInterfacesCommand({ NetworkInterfaceIds: [NetworkInterfaceId] }),
  );
  assert.deepEqual(
    [NetworkInterfaces?.[0]?.Status, NetworkInterfaces?.[0]?.Attachment],
    ['available', undefined],
  );
});

// https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_CreateImage.html
// https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_DeleteSnapshot.html
test('an image adds a stopped instance’s disk as a layer, which is kept while anything uses it', async () => {
  const { InstanceId: id = '' } = await launch();
  await waitForState(id, 'running');
  await front.ec2.send(new StopInstancesCommand({ InstanceIds: [id] }));
  await waitForState(id, 'stopped');
  const tags = [{ Key: 'recipe', Value: 'zone' }];
  const TagSpecifications = [
    { ResourceType: 'image', Tags: tags },
    { ResourceType: 'snapshot', Tags: tags },
  ] as const;
  const create = new CreateImageCommand({
    InstanceId: id,
    Name: 'zone-1',
    TagSpecifications: [...TagSpecifications],
  });
  const { ImageId = '' } = await front.ec2.send(create);
  // Image names are unique, even for an identical request.
  assert.equal(await errorCodeOf(front.ec2.send(create)), 'InvalidAMIName.Duplicate');
  const describe = async () =>
    (await front.ec2.send(new DescribeImagesCommand({ ImageIds: [ImageId] }))).Images![0]!;
  assert.equal((await describe()).State, 'pending');
  assert.equal(await errorCodeOf(launch({ ImageId })), 'InvalidAMIID.Unavailable');
  await untilValue(async () => (await describe()).State === 'available');
  const byTag = await front.ec2.send(
    new DescribeImagesCommand({ Owners: ['self'], Filters: [{ Name: 'tag:recipe', Values: ['zone'] }] }),
  );
  assert.deepEqual(
    byTag.Images?.map((image) => image.ImageId),
    [ImageId],
  );
  const snapshotId = (await describe()).BlockDeviceMappings![0]!.Ebs!.SnapshotId!;
  const { Snapshots } = await front.ec2.send(new DescribeSnapshotsCommand({ SnapshotIds: [snapshotId] }));
  assert.deepEqual([Snapshots?.[0]?.State, Snapshots?.[0]?.Tags], ['completed', tags]);
  await front.ec2.send(
    new CreateTagsCommand({ Resources: [ImageId, snapshotId], Tags: [{ Key: 'verified', Value: 'yes' }] }),
  );
  assert.ok((await describe()).Tags?.some(({ Key }) => Key === 'verified'));
  const { InstanceId: second = '' } = await launch({ ImageId });
  await waitForState(second, 'running');
  const [own, below] = front.machines.booted.find((spec) => spec.instanceId === second)!.layers;
  assert.ok(existsSync(join(own!, 'written-by')));
  assert.equal(below, join(front.home, 'source'));
  const remove = new DeleteSnapshotCommand({ SnapshotId: snapshotId });
  assert.equal(await errorCodeOf(front.ec2.send(remove)), 'InvalidSnapshot.InUse');
  await front.ec2.send(new DeregisterImageCommand({ ImageId }));
  await front.ec2.send(remove);
  assert.ok(existsSync(own!), 'a running instance still uses the layer');
  await front.ec2.send(new TerminateInstancesCommand({ InstanceIds: [id, second] }));
  await Promise.all([waitForState(id, 'terminated'), waitForState(second, 'terminated')]);
  assert.equal(existsSync(own!), false);
});

// https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_RegisterImage.html
test('an image registered from a snapshot keeps the snapshot’s id and requires IMDSv2', async () => {
  const { InstanceId: id = '' } = await launch();
  await waitForState(id, 'running');
  await front.ec2.send(new StopInstancesCommand({ InstanceIds: [id] }));
  await waitForState(id, 'stopped');
  const { ImageId: first = '' } = await front.ec2.send(
    new CreateImageCommand({ InstanceId: id, Name: 'zone-2' }),
  );
  const images = await front.ec2.send(new DescribeImagesCommand({ ImageIds: [first] }));
  const SnapshotId = images.Images![0]!.BlockDeviceMappings![0]!.Ebs!.SnapshotId!;
  const { ImageId = '' } = await front.ec2.send(
    new RegisterImageCommand({
      Name: 'zone-3',
      RootDeviceName: '/dev/xvda',
      ImdsSupport: 'v2.0',
      BlockDeviceMappings: [{ DeviceName: '/dev/xvda', Ebs: { SnapshotId } }],
    }),
  );
  const described = await front.ec2.send(new DescribeImagesCommand({ ImageIds: [ImageId] }));
  assert.equal(described.Images?.[0]?.BlockDeviceMappings?.[0]?.Ebs?.SnapshotId, SnapshotId);
  assert.equal(described.Images?.[0]?.ImdsSupport, 'v2.0');
  await untilValue(async () => {
    const { Images } = await front.ec2.send(new DescribeImagesCommand({ ImageIds: [ImageId] }));
    return Images?.[0]?.State === 'available';
  });
  assert.equal((await launch({ ImageId })).MetadataOptions?.HttpTokens, 'required');
});
