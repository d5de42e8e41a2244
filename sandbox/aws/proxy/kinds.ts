/** An EC2 resource type: its id prefix, the call and fields that list it, and its not-found error code. */
export interface Ec2ResourceKind {
  readonly prefix: string;
  /** The type's name in ARNs and tag specifications, such as `security-group`. */
  readonly resourceType: string;
  readonly describe: string;
  readonly set: string;
  readonly idField: string;
  readonly notFound: string;
  /** The field that holds the id of the parent resource. */
  readonly parentField?: string;
}

export const EC2_RESOURCE_KINDS: readonly Ec2ResourceKind[] = [
  kind(
    'i-',
    'instance',
    'DescribeInstances',
    'instancesSet',
    'instanceId',
    'InvalidInstanceID.NotFound',
    'subnetId',
  ),
  kind('vpc-', 'vpc', 'DescribeVpcs', 'vpcSet', 'vpcId', 'InvalidVpcID.NotFound'),
  kind('subnet-', 'subnet', 'DescribeSubnets', 'subnetSet', 'subnetId', 'InvalidSubnetID.NotFound', 'vpcId'),
  kind(
    'igw-',
    'internet-gateway',
    'DescribeInternetGateways',
    'internetGatewaySet',
    'internetGatewayId',
    'InvalidInternetGatewayID.NotFound',
  ),
  kind(
    'nat-',
    'natgateway',
    'DescribeNatGateways',
    'natGatewaySet',
    'natGatewayId',
    'NatGatewayNotFound',
    'subnetId',
  ),
  kind(
    'rtb-',
    'route-table',
    'DescribeRouteTables',
    'routeTableSet',
    'routeTableId',
    'InvalidRouteTableID.NotFound',
    'vpcId',
  ),
  kind(
    'vpce-',
    'vpc-endpoint',
    'DescribeVpcEndpoints',
    'vpcEndpointSet',
    'vpcEndpointId',
    'InvalidVpcEndpointId.NotFound',
    'vpcId',
  ),
  kind(
    'sg-',
    'security-group',
    'DescribeSecurityGroups',
    'securityGroupInfo',
    'groupId',
    'InvalidGroup.NotFound',
    'vpcId',
  ),
  kind(
    'eipalloc-',
    'elastic-ip',
    'DescribeAddresses',
    'addressesSet',
    'allocationId',
    'InvalidAllocationID.NotFound',
    'networkInterfaceId',
  ),
  kind(
    'eni-',
    'network-interface',
    'DescribeNetworkInterfaces',
    'networkInterfaceSet',
    'networkInterfaceId',
    'InvalidNetworkInterfaceID.NotFound',
    'subnetId',
  ),
  kind(
    'acl-',
    'network-acl',
    'DescribeNetworkAcls',
    'networkAclSet',
    'networkAclId',
    'InvalidNetworkAclID.NotFound',
    'vpcId',
  ),
  kind(
    'tgw-attach-',
    'transit-gateway-attachment',
    'DescribeTransitGatewayVpcAttachments',
    'transitGatewayVpcAttachments',
    'transitGatewayAttachmentId',
    'InvalidTransitGatewayAttachmentID.NotFound',
    'vpcId',
  ),
  kind(
    'pcx-',
    'vpc-peering-connection',
    'DescribeVpcPeeringConnections',
    'vpcPeeringConnectionSet',
    'vpcPeeringConnectionId',
    'InvalidVpcPeeringConnectionID.NotFound',
  ),
  kind('vol-', 'volume', 'DescribeVolumes', 'volumeSet', 'volumeId', 'InvalidVolume.NotFound'),
  kind('ami-', 'image', 'DescribeImages', 'imagesSet', 'imageId', 'InvalidAMIID.NotFound'),
  kind('snap-', 'snapshot', 'DescribeSnapshots', 'snapshotSet', 'snapshotId', 'InvalidSnapshot.NotFound'),
  kind(
    'lt-',
    'launch-template',
    'DescribeLaunchTemplates',
    'launchTemplates',
    'launchTemplateId',
    'InvalidLaunchTemplateId.NotFound',
  ),
];

/** The resource type of an id, or undefined if the text is not an EC2 id. */
export function ec2ResourceKindOfId(id: string): Ec2ResourceKind | undefined {
  return EC2_RESOURCE_KINDS.find(
    ({ prefix }) => id.startsWith(prefix) && /^[0-9a-f]{8,}$/.test(id.slice(prefix.length)),
  );
}

function kind(
  prefix: string,
  resourceType: string,
  describe: string,
  set: string,
  idField: string,
  notFound: string,
  parentField?: string,
): Ec2ResourceKind {
  const known = { prefix, resourceType, describe, set, idField, notFound };
  return parentField === undefined ? known : { ...known, parentField };
}
