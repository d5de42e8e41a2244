/** The expected answers were recorded on AWS by the project radkawar/stackd, in its folder `testdata/aws`. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, before, test } from 'node:test';
import { AutoScaling } from '@aws-sdk/client-auto-scaling';
import { EC2 } from '@aws-sdk/client-ec2';
import { ElasticLoadBalancingV2 } from '@aws-sdk/client-elastic-load-balancing-v2';
import { ADMIN, clientSettings, errorCodeOf, startAwsProxy } from './aws-proxy-fixture.ts';
import { createNetwork, createImage, launchInstance, stopInstance } from './ec2-fixture.ts';

let front, ec2, elb, scaling;
before(async () => {
  front = await startAwsProxy();
  await front.raiseQuotas({ vpcs: 100 });
  [ec2, elb, scaling] = [EC2, ElasticLoadBalancingV2, AutoScaling].map(
    (Client) => new Client(clientSettings(front, ADMIN)),
  );
});
after(() => front[Symbol.asyncDispose]());

const OK = 'no error';
const group = async (VpcId) =>
  (await ec2.createSecurityGroup({ VpcId, GroupName: 'a', Description: 'a' })).GroupId;
const rule = (GroupId, peer) => ({
  GroupId,
  IpPermissions: [{ IpProtocol: 'tcp', FromPort: 22, ToPort: 22, ...peer }],
});
const gateway = async () => (await ec2.createInternetGateway({})).InternetGateway.InternetGatewayId;
const targetGroup = async (VpcId, Port) =>
  (await elb.createTargetGroup({ Name: VpcId, VpcId, Port, Protocol: 'TCP', TargetType: 'ip' }))
    .TargetGroups[0].TargetGroupArn;

/** Runs the calls in order, and returns their error codes. */
async function codes(...calls) {
  const found = [];
  for (const call of calls) found.push(await errorCodeOf(call()));
  return found;
}

async function reuseToken(create, input, remove) {
  const request = { ...input, ClientToken: randomUUID() };
  const created = await ec2[create](request);
  return codes(
    () => ec2[create](request),
    () => remove(created),
    () => ec2[create](request),
  );
}
const SINGLE_USE = [OK, OK, 'IdempotentParameterMismatch'];

const CASES = [
  [
    'a subnet is a /28 at least',
    ['InvalidSubnet.Range', OK],
    ({ VpcId }) =>
      codes(
        ...['10.0.1.0/29', '10.0.1.0/28'].map((CidrBlock) => () => ec2.createSubnet({ VpcId, CidrBlock })),
      ),
  ],
  [
    'ids cannot be paged',
    ['InvalidParameterCombination', 'InvalidParameterCombination', OK],
    ({ SubnetId }) =>
      codes(
        () => ec2.describeSubnets({ SubnetIds: [SubnetId], MaxResults: 5 }),
        () => ec2.describeVolumes({ VolumeIds: ['vol-0123456789abcdef0'], MaxResults: 5 }),
        () => ec2.describeSubnets({ MaxResults: 5 }),
      ),
  ],
  [
    'a group id of zeros is malformed',
    ['InvalidGroupId.Malformed'],
    () => codes(() => ec2.describeSecurityGroups({ GroupIds: ['sg-00000000000000000'] })),
  ],
  [
    'a range loses its host bits',
    '10.0.0.0/24',
    async ({ VpcId }) => {
      const id = await group(VpcId);
      await ec2.authorizeSecurityGroupIngress(rule(id, { IpRanges: [{ CidrIp: '10.0.0.7/24' }] }));
      return (await ec2.describeSecurityGroups({ GroupIds: [id] })).SecurityGroups[0].IpPermissions[0]
        .IpRanges[0].CidrIp;
    },
  ],
  [
    "a rule cannot name another VPC's group",
    ['InvalidGroup.NotFound', OK],
    async ({ VpcId }) => {
      const own = await group(VpcId);
      const other = await group((await createNetwork(ec2)).VpcId);
      const allow = (GroupId) => () =>
        ec2.authorizeSecurityGroupIngress(rule(own, { UserIdGroupPairs: [{ GroupId }] }));
      return codes(allow(other), allow(own));
    },
  ],
  [
    'an ACL entry can be created twice, and deleted once',
    [OK, OK, 'NetworkAclEntryAlreadyExists', OK, 'InvalidNetworkAclEntry.NotFound'],
    async ({ VpcId }) => {
      const { NetworkAclId } = (await ec2.createNetworkAcl({ VpcId })).NetworkAcl;
      const key = { NetworkAclId, RuleNumber: 10, Egress: false };
      const entry = { ...key, Protocol: '6', RuleAction: 'allow', CidrBlock: '10.0.0.0/24' };
      const create = (To) => () => ec2.createNetworkAclEntry({ ...entry, PortRange: { From: 1, To } });
      const remove = () => ec2.deleteNetworkAclEntry(key);
      return codes(create(1), create(1), create(2), remove, remove);
    },
  ],
  [
    "a deleted route table's token is refused",
    SINGLE_USE,
    ({ VpcId }) =>
      reuseToken('createRouteTable', { VpcId }, ({ RouteTable }) => ec2.deleteRouteTable(RouteTable)),
  ],
  [
    "a deleted interface's token is refused",
    SINGLE_USE,
    ({ SubnetId }) =>
      reuseToken('createNetworkInterface', { SubnetId }, ({ NetworkInterface }) =>
        ec2.deleteNetworkInterface(NetworkInterface),
      ),
  ],
  [
    "a deleted volume's token is refused",
    SINGLE_USE,
    () =>
      reuseToken('createVolume', { AvailabilityZone: 'us-east-1a', Size: 1 }, (volume) =>
        ec2.deleteVolume(volume),
      ),
  ],
  [
    'a route needs its gateway attached, and a VPC takes one gateway',
    ['InvalidParameterValue', OK, OK, 'InvalidParameterValue'],
    async ({ VpcId }) => {
      const GatewayId = await gateway();
      const second = await gateway();
      const { RouteTableId } = (await ec2.createRouteTable({ VpcId })).RouteTable;
      const route = () => ec2.createRoute({ RouteTableId, GatewayId, DestinationCidrBlock: '0.0.0.0/0' });
      const attach = (InternetGatewayId) => () => ec2.attachInternetGateway({ VpcId, InternetGatewayId });
      return codes(route, attach(GatewayId), route, attach(second));
    },
  ],
  [
    'an Elastic IP needs a gateway, and is free once its interface is deleted',
    ['Gateway.NotAttached', OK, OK, OK, OK],
    async ({ VpcId, SubnetId }) => {
      const { NetworkInterfaceId } = (await ec2.createNetworkInterface({ SubnetId })).NetworkInterface;
      const { AllocationId } = await ec2.allocateAddress({});
      const associate = () => ec2.associateAddress({ AllocationId, NetworkInterfaceId });
      return codes(
        associate,
        async () => ec2.attachInternetGateway({ VpcId, InternetGatewayId: await gateway() }),
        associate,
        () => ec2.deleteNetworkInterface({ NetworkInterfaceId }),
        () => ec2.releaseAddress({ AllocationId }),
      );
    },
  ],
  [
    'a forced stop shuts down cleanly; a stopped instance cannot reboot, but a terminated one can',
    [true, 'IncorrectState', OK, OK],
    async ({ SubnetId }) => {
      const id = await launchInstance(front, ec2, SubnetId);
      await stopInstance(ec2, id, { Force: true });
      const reboot = () => ec2.rebootInstances({ InstanceIds: [id] });
      return [
        front.machines.halted.includes(id),
        ...(await codes(reboot, () => ec2.terminateInstances({ InstanceIds: [id] }), reboot)),
      ];
    },
  ],
  [
    'a deregistered image is unavailable, not unknown',
    [OK, OK, 'InvalidAMIID.Unavailable'],
    async ({ SubnetId }) => {
      const ImageId = await createImage(front, ec2, SubnetId);
      const remove = () => ec2.deregisterImage({ ImageId });
      return codes(remove, () => ec2.describeImages({ ImageIds: [ImageId] }), remove);
    },
  ],
  [
    'a target group can be created and deleted twice',
    [true, 'DuplicateTargetGroupName', OK, OK],
    async ({ VpcId }) => {
      const TargetGroupArn = await targetGroup(VpcId, 80);
      const remove = () => elb.deleteTargetGroup({ TargetGroupArn });
      return [
        (await targetGroup(VpcId, 80)) === TargetGroupArn,
        ...(await codes(() => targetGroup(VpcId, 81), remove, remove)),
      ];
    },
  ],
  [
    'a deleted Auto Scaling group stays listed',
    [['Delete in progress', 0]],
    async ({ SubnetId }) => {
      const LaunchTemplateName = 'template';
      const AutoScalingGroupName = 'group';
      await ec2.createLaunchTemplate({
        LaunchTemplateName,
        LaunchTemplateData: { ImageId: front.sourceImageId },
      });
      const size = { MinSize: 0, MaxSize: 1, VPCZoneIdentifier: SubnetId };
      await scaling.createAutoScalingGroup({
        AutoScalingGroupName,
        LaunchTemplate: { LaunchTemplateName },
        ...size,
      });
      await scaling.deleteAutoScalingGroup({ AutoScalingGroupName, ForceDelete: true });
      return (await scaling.describeAutoScalingGroups({})).AutoScalingGroups.map(({ Status, MaxSize }) => [
        Status,
        MaxSize,
      ]);
    },
  ],
];

for (const [title, recorded, run] of CASES)
  test(title, async () => assert.deepEqual(await run(await createNetwork(ec2)), recorded));
