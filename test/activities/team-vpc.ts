/** A VPC that a team had before zonewright: 10.20.0.0/16, with a NAT gateway and a private subnet for a database. */
import * as EC2 from '@aws-sdk/client-ec2';
import { until } from '../waiting.ts';

export type TeamVpc = Awaited<ReturnType<typeof createTeamVpc>>;

export async function createTeamVpc(ec2: EC2.EC2Client) {
  const { VpcId } = (await ec2.send(new EC2.CreateVpcCommand({ CidrBlock: '10.20.0.0/16' }))).Vpc;
  const { InternetGatewayId } = (await ec2.send(new EC2.CreateInternetGatewayCommand({}))).InternetGateway;
  await ec2.send(new EC2.AttachInternetGatewayCommand({ VpcId, InternetGatewayId }));
  const subnet = async (CidrBlock: string, AvailabilityZone: string): Promise<string> =>
    (await ec2.send(new EC2.CreateSubnetCommand({ VpcId, CidrBlock, AvailabilityZone }))).Subnet.SubnetId;
  const SubnetId = await subnet('10.20.0.0/24', 'us-east-1a');
  const privateSubnet = await subnet('10.20.1.0/24', 'us-east-1b');
  const { RouteTableId } = (await ec2.send(new EC2.CreateRouteTableCommand({ VpcId }))).RouteTable;
  const { AssociationId } = await ec2.send(new EC2.AssociateRouteTableCommand({ RouteTableId, SubnetId }));
  await ec2.send(
    new EC2.CreateRouteCommand({
      RouteTableId,
      DestinationCidrBlock: '0.0.0.0/0',
      GatewayId: InternetGatewayId,
    }),
  );
  const { AllocationId } = await ec2.send(new EC2.AllocateAddressCommand({ Domain: 'vpc' }));
  const { NatGatewayId } = (await ec2.send(new EC2.CreateNatGatewayCommand({ SubnetId, AllocationId })))
    .NatGateway;
  const waitForNat = (state: string) =>
    until(`the NAT gateway to be ${state}`, 120, async () => {
      const { NatGateways } = await ec2.send(
        new EC2.DescribeNatGatewaysCommand({ NatGatewayIds: [NatGatewayId] }),
      );
      return NatGateways[0].State === state;
    });
  await waitForNat('available');
  return {
    /** The value of `network.vpc`. */
    vpc: { id: VpcId, internetGateway: InternetGatewayId, outbound: NatGatewayId },
    publicSubnet: SubnetId,
    privateSubnet,
    async remove(): Promise<void> {
      await ec2.send(new EC2.DeleteNatGatewayCommand({ NatGatewayId }));
      await waitForNat('deleted');
      await ec2.send(new EC2.ReleaseAddressCommand({ AllocationId }));
      await ec2.send(new EC2.DisassociateRouteTableCommand({ AssociationId }));
      await ec2.send(new EC2.DeleteRouteTableCommand({ RouteTableId }));
      for (const id of [SubnetId, privateSubnet])
        await ec2.send(new EC2.DeleteSubnetCommand({ SubnetId: id }));
      await ec2.send(new EC2.DetachInternetGatewayCommand({ VpcId, InternetGatewayId }));
      await ec2.send(new EC2.DeleteInternetGatewayCommand({ InternetGatewayId }));
      await ec2.send(new EC2.DeleteVpcCommand({ VpcId }));
    },
  };
}

/** Everything that EC2 says about a VPC and its contents. */
export async function describeVpc(ec2: EC2.EC2Client, VpcId: string): Promise<object[]> {
  const Filters = [{ Name: 'vpc-id', Values: [VpcId] }];
  const commands = [
    new EC2.DescribeVpcsCommand({ Filters }),
    new EC2.DescribeVpcAttributeCommand({ VpcId, Attribute: 'enableDnsSupport' }),
    new EC2.DescribeVpcAttributeCommand({ VpcId, Attribute: 'enableDnsHostnames' }),
    new EC2.DescribeInternetGatewaysCommand({ Filters: [{ Name: 'attachment.vpc-id', Values: [VpcId] }] }),
    new EC2.DescribeNatGatewaysCommand({ Filter: [...Filters, { Name: 'state', Values: ['available'] }] }),
    new EC2.DescribeSubnetsCommand({ Filters }),
    new EC2.DescribeRouteTablesCommand({ Filters }),
    new EC2.DescribeSecurityGroupsCommand({ Filters }),
    new EC2.DescribeNetworkAclsCommand({ Filters }),
    new EC2.DescribeNetworkInterfacesCommand({ Filters }),
    new EC2.DescribeVpcEndpointsCommand({ Filters }),
    new EC2.DescribeTransitGatewayVpcAttachmentsCommand({ Filters }),
  ];
  return Promise.all(
    commands.map(async (command) => ({ ...(await ec2.send(command)), $metadata: undefined })),
  );
}
