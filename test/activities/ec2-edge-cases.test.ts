/** What the product does about EC2's rarer answers. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { AutoScaling } from '@aws-sdk/client-auto-scaling';
import { EC2 } from '@aws-sdk/client-ec2';
import { IAM } from '@aws-sdk/client-iam';
import { KMS } from '@aws-sdk/client-kms';
import { blockDeviceMappingsForLaunch } from '../../activities/cloud/aws/volumes.ts';
import { instanceMutations } from '../../activities/machine/instance-mutations.ts';
import { networkInterfaceHandler } from '../../activities/network/address-handlers.ts';
import { routeTableHandler } from '../../activities/network/routing-handlers.ts';
import { createGroup } from '../../clients/control-plane/replacement-group.ts';
import { controlPlanePolicy } from '../../domain/iam/control-plane-policy.ts';
import { findImage, listImages, listOrphanedSnapshots, removeImage } from '../../planning/images/catalog.ts';
import {
  ACCOUNT,
  ADMIN,
  clientSettings,
  errorCodeOf,
  instanceCredentials,
  REGION,
  TRUSTS_ACCOUNT,
} from '../sandbox/aws-proxy-fixture.ts';
import { createImage, createNetwork, launchInstance, waitForState } from '../sandbox/ec2-fixture.ts';
import { untilValue } from '../waiting.ts';
import { startCloud } from './emulator.ts';
import { createWithRetries, handlerRunner, inActivity, uniqueOwner } from './run-handler.ts';

let cloud, front, ec2, VpcId, SubnetId;
const client = (Client, credentials = ADMIN) => new Client(clientSettings(front, credentials));
before(async () => {
  cloud = await startCloud();
  front = cloud.front;
  ec2 = client(EC2);
  ({ VpcId, SubnetId } = await createNetwork(ec2));
});
after(() => cloud.stop());

async function ec2As(RoleName, policy) {
  const iam = client(IAM);
  await iam.createRole({ RoleName, AssumeRolePolicyDocument: TRUSTS_ACCOUNT });
  await iam.putRolePolicy({ RoleName, PolicyName: 'all', PolicyDocument: JSON.stringify(policy) });
  return client(EC2, instanceCredentials(front, RoleName));
}

test("a replacement control plane attaches a volume that has the account's own default key", async () => {
  const place = { region: REGION, accountId: ACCOUNT, bucket: 'store', domain: 'example.com' };
  const machine = await ec2As('machine', controlPlanePolicy(place));
  const Statement = [{ Effect: 'Allow', Action: 'ec2:*', Resource: '*' }];
  const withoutKms = await ec2As('without-kms', { Version: '2012-10-17', Statement });
  const InstanceId = await launchInstance(front, ec2, SubnetId);
  async function volume(Device) {
    const { VolumeId } = await ec2.createVolume({ AvailabilityZone: cloud.zoneA, Size: 1, Encrypted: true });
    await ec2.createTags({
      Resources: [VolumeId, InstanceId],
      Tags: [{ Key: 'zonewright:control-plane', Value: 'test' }],
    });
    await untilValue(
      async () => (await ec2.describeVolumes({ VolumeIds: [VolumeId] })).Volumes[0].State === 'available',
    );
    return { VolumeId, InstanceId, Device };
  }
  await withoutKms.attachVolume(await volume('/dev/sdf'));
  await ec2.modifyEbsDefaultKmsKeyId({ KmsKeyId: (await client(KMS).createKey({})).KeyMetadata.Arn });
  const own = await volume('/dev/sdg');
  await ec2.resetEbsDefaultKmsKeyId({});
  assert.equal(await errorCodeOf(withoutKms.attachVolume(own)), 'UnauthorizedOperation');
  assert.equal((await machine.attachVolume(own)).State, 'attaching');
});

test("the control plane's group terminates an instance whose disk has stalled", async () => {
  const scaling = client(AutoScaling);
  const name = 'zonewright-test.1';
  const LaunchTemplateData = { ImageId: front.sourceImageId, InstanceType: 't3.micro' };
  await ec2.createLaunchTemplate({ LaunchTemplateName: name, LaunchTemplateData });
  await createGroup(scaling, { id: 'test', machineNumber: 1 }, { SubnetId });
  const id = await launchInstance(front, ec2, SubnetId);
  await scaling.attachInstances({ AutoScalingGroupName: name, InstanceIds: [id] });
  front.front.world.instances.get(id).isDiskStalled = true;
  const [status] = (await ec2.describeInstanceStatus({ InstanceIds: [id] })).InstanceStatuses;
  assert.deepEqual([status.InstanceStatus.Status, status.AttachedEbsStatus.Status], ['ok', 'impaired']);
  await waitForState(ec2, id, 'terminated', 60);
  await scaling.deleteAutoScalingGroup({ AutoScalingGroupName: name, ForceDelete: true });
});

const bakedImage = async () => findImage({ ec2 }, await createImage(front, ec2, SubnetId));
const snapshotError = ({ snapshots }) => errorCodeOf(ec2.describeSnapshots({ SnapshotIds: snapshots }));

test('removing an image deletes its snapshot, unless another image uses it', async () => {
  const image = await bakedImage();
  const shared = await bakedImage();
  const BlockDeviceMappings = [{ DeviceName: '/dev/xvda', Ebs: { SnapshotId: shared.snapshots[0] } }];
  const { ImageId } = await ec2.registerImage({ Name: 'another', BlockDeviceMappings });
  for (const one of [image, shared]) await removeImage({ ec2 }, one);
  assert.deepEqual(
    [await snapshotError(image), await snapshotError(shared)],
    ['InvalidSnapshot.NotFound', 'no error'],
  );
  await ec2.deregisterImage({ ImageId, DeleteAssociatedSnapshots: true });
});

test('the snapshot of a deregistered image is listed, and is deleted although EC2 reports it in use at first', async () => {
  const [image] = [await bakedImage(), await bakedImage()];
  await ec2.deregisterImage({ ImageId: image.id });
  assert.deepEqual(await listOrphanedSnapshots({ ec2 }, await listImages({ ec2 })), image.snapshots);
  await front.fault({
    match: { service: 'ec2', action: 'DeleteSnapshot', times: 1 },
    effect: { kind: 'error', code: 'InvalidSnapshot.InUse', status: 400, when: 'before' },
  });
  await removeImage({ ec2 }, image);
  assert.equal(await snapshotError(image), 'InvalidSnapshot.NotFound');
});

test('a launch reports a deregistered image as missing', async () => {
  const imageId = await createImage(front, ec2, SubnetId);
  await ec2.deregisterImage({ ImageId: imageId, DeleteAssociatedSnapshots: true });
  const mappings = blockDeviceMappingsForLaunch(ec2, { imageId, root: { encrypted: true } });
  await assert.rejects(mappings, { name: 'InvalidAMIID.NotFound' });
});

test('only a graceful stop waits for the operating system', async () => {
  for (const isGraceful of [false, true]) {
    const instanceId = await launchInstance(front, ec2, SubnetId);
    await inActivity(() =>
      instanceMutations(cloud.clients)['instance.switch-off']({ instanceId, isGraceful }),
    );
    await waitForState(ec2, instanceId, 'stopped');
    assert.equal(front.machines.cut.includes(instanceId), !isGraceful);
  }
});

test('a step creates its route table again each time that a user has deleted it', async () => {
  const tables = handlerRunner('route-table', routeTableHandler(cloud.clients));
  const input = { owner: uniqueOwner('table'), plan: { vpcId: VpcId, subnetIds: [] } };
  const ids = new Set();
  for (let round = 0; round < 3; round++) {
    const { id } = await tables.create(input);
    await ec2.deleteRouteTable({ RouteTableId: id });
    ids.add(id);
  }
  assert.equal(ids.size, 3);
});

test("a step adopts its interface if EC2 answers the SDK's retry with an address in use", async () => {
  const { GroupId } = await ec2.createSecurityGroup({ VpcId, GroupName: 'a', Description: 'a' });
  await front.fault({
    match: { service: 'ec2', action: 'CreateNetworkInterface', times: 1 },
    effect: { kind: 'error', code: 'InvalidIPAddress.InUse', status: 400, when: 'after' },
  });
  const plan = { subnetId: SubnetId, securityGroupIds: [GroupId], privateIp: '10.0.0.200' };
  const interfaces = handlerRunner('network-interface', networkInterfaceHandler(cloud.clients));
  const { id } = await createWithRetries(interfaces, { owner: uniqueOwner('interface'), plan });
  const { NetworkInterfaces } = await ec2.describeNetworkInterfaces({ NetworkInterfaceIds: [id] });
  assert.equal(NetworkInterfaces[0].PrivateIpAddress, plan.privateIp);
});
