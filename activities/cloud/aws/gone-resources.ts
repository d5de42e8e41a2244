/**
 * Turns EC2's `UnauthorizedOperation` back into `….NotFound` for resources that no longer exist. zonewright's IAM
 * policy allows changing and using only resources that have its tags. A deleted resource has no tags, so
 * EC2 denies the request where an administrator would get "not found".
 */
import {
  DescribeAddressesCommand,
  DescribeImagesCommand,
  DescribeInstancesCommand,
  DescribeInternetGatewaysCommand,
  DescribeNatGatewaysCommand,
  DescribeNetworkAclsCommand,
  DescribeTransitGatewayVpcAttachmentsCommand,
  DescribeVpcPeeringConnectionsCommand,
  DescribeNetworkInterfacesCommand,
  DescribeRouteTablesCommand,
  DescribeSecurityGroupsCommand,
  DescribeSnapshotsCommand,
  DescribeSubnetsCommand,
  DescribeVolumesCommand,
  DescribeVpcEndpointsCommand,
  DescribeVpcsCommand,
  type EC2Client,
} from '@aws-sdk/client-ec2';
import { TAG_RESTRICTED_ACTIONS } from '../../../domain/aws/worker-roles.ts';

/** Describes resources by id. Returns one entry per resource: its state, for types that EC2 lists after deletion. */
type Describe = (ec2: EC2Client, ids: string[]) => Promise<readonly unknown[] | undefined>;

/** For each EC2 id prefix: the error code for a missing resource of that type, and a function that describes it. */
const TYPES: Readonly<Record<string, readonly [notFound: string, describe: Describe]>> = {
  i: [
    'InvalidInstanceID.NotFound',
    async (ec2, InstanceIds) =>
      (await ec2.send(new DescribeInstancesCommand({ InstanceIds }))).Reservations?.flatMap(
        ({ Instances = [] }) => Instances.map(({ State }) => State?.Name),
      ),
  ],
  nat: [
    'NatGatewayNotFound',
    async (ec2, NatGatewayIds) =>
      (await ec2.send(new DescribeNatGatewaysCommand({ NatGatewayIds }))).NatGateways?.map(stateOf),
  ],
  vol: [
    'InvalidVolume.NotFound',
    async (ec2, VolumeIds) =>
      (await ec2.send(new DescribeVolumesCommand({ VolumeIds }))).Volumes?.map(stateOf),
  ],
  ami: [
    'InvalidAMIID.NotFound',
    async (ec2, ImageIds) =>
      (await ec2.send(new DescribeImagesCommand({ ImageIds, IncludeDisabled: true }))).Images?.map(stateOf),
  ],
  vpce: [
    'InvalidVpcEndpointId.NotFound',
    async (ec2, VpcEndpointIds) =>
      (await ec2.send(new DescribeVpcEndpointsCommand({ VpcEndpointIds }))).VpcEndpoints?.map(stateOf),
  ],
  'tgw-attach': [
    'InvalidTransitGatewayAttachmentID.NotFound',
    async (ec2, TransitGatewayAttachmentIds) =>
      (
        await ec2.send(new DescribeTransitGatewayVpcAttachmentsCommand({ TransitGatewayAttachmentIds }))
      ).TransitGatewayVpcAttachments?.map(stateOf),
  ],
  pcx: [
    'InvalidVpcPeeringConnectionID.NotFound',
    async (ec2, VpcPeeringConnectionIds) =>
      (
        await ec2.send(new DescribeVpcPeeringConnectionsCommand({ VpcPeeringConnectionIds }))
      ).VpcPeeringConnections?.map(({ Status }) => Status?.Code),
  ],
  snap: [
    'InvalidSnapshot.NotFound',
    async (ec2, SnapshotIds) => (await ec2.send(new DescribeSnapshotsCommand({ SnapshotIds }))).Snapshots,
  ],
  vpc: [
    'InvalidVpcID.NotFound',
    async (ec2, VpcIds) => (await ec2.send(new DescribeVpcsCommand({ VpcIds }))).Vpcs,
  ],
  subnet: [
    'InvalidSubnetID.NotFound',
    async (ec2, SubnetIds) => (await ec2.send(new DescribeSubnetsCommand({ SubnetIds }))).Subnets,
  ],
  igw: [
    'InvalidInternetGatewayID.NotFound',
    async (ec2, InternetGatewayIds) =>
      (await ec2.send(new DescribeInternetGatewaysCommand({ InternetGatewayIds }))).InternetGateways,
  ],
  rtb: [
    'InvalidRouteTableID.NotFound',
    async (ec2, RouteTableIds) =>
      (await ec2.send(new DescribeRouteTablesCommand({ RouteTableIds }))).RouteTables,
  ],
  acl: [
    'InvalidNetworkAclID.NotFound',
    async (ec2, NetworkAclIds) =>
      (await ec2.send(new DescribeNetworkAclsCommand({ NetworkAclIds }))).NetworkAcls,
  ],
  sg: [
    'InvalidGroup.NotFound',
    async (ec2, GroupIds) => (await ec2.send(new DescribeSecurityGroupsCommand({ GroupIds }))).SecurityGroups,
  ],
  eni: [
    'InvalidNetworkInterfaceID.NotFound',
    async (ec2, NetworkInterfaceIds) =>
      (await ec2.send(new DescribeNetworkInterfacesCommand({ NetworkInterfaceIds }))).NetworkInterfaces,
  ],
  eipassoc: [
    'InvalidAssociationID.NotFound',
    async (ec2, Values) =>
      (await ec2.send(new DescribeAddressesCommand({ Filters: [{ Name: 'association-id', Values }] })))
        .Addresses,
  ],
  rtbassoc: [
    'InvalidAssociationID.NotFound',
    async (ec2, Values) => {
      const Filters = [{ Name: 'association.route-table-association-id', Values }];
      return (await ec2.send(new DescribeRouteTablesCommand({ Filters }))).RouteTables;
    },
  ],
  aclassoc: [
    'InvalidAssociationID.NotFound',
    async (ec2, ids) =>
      (await ec2.send(new DescribeNetworkAclsCommand({}))).NetworkAcls?.flatMap(({ Associations = [] }) =>
        Associations.filter(({ NetworkAclAssociationId = '' }) => ids.includes(NetworkAclAssociationId)),
      ),
  ],
  eipalloc: [
    'InvalidAllocationID.NotFound',
    async (ec2, AllocationIds) => (await ec2.send(new DescribeAddressesCommand({ AllocationIds }))).Addresses,
  ],
};

const stateOf = ({ State }: { readonly State?: string | undefined }): string | undefined => State;

/** True for the state of a deleted resource. EC2 lists some for a while after deletion, possibly without tags. */
const isEnded = (state: unknown): boolean =>
  typeof state === 'string' && /^(terminated|deleted|deregistered)$/i.test(state);

/** Makes the client throw `….NotFound` when EC2 refuses a tag-conditioned action on a resource that is gone. */
export function withEc2NotFoundTranslation(ec2: EC2Client): EC2Client {
  ec2.middlewareStack.add(
    (next, { commandName = '' }) =>
      async (args) => {
        try {
          return await next(args);
        } catch (error) {
          const action = `ec2:${commandName.replace(/Command$/, '')}`;
          if (!isUnauthorized(error) || !TAG_RESTRICTED_ACTIONS.test(action)) throw error;
          const ids = resourceIdsIn(args.input);
          await mustExist(ec2, ids, error);
          if (!ids.some((id) => error.message.includes(id))) throw error;
          // A new resource may have become visible only after the denial. A denied request had no effect.
          return next(args);
        }
      },
    { name: 'reportGone', step: 'initialize' },
  );
  return ec2;
}

function resourceIdsIn(value: unknown): string[] {
  if (typeof value === 'string') return /^[a-z-]+-[0-9a-f]{8,}$/.test(value) ? [value] : [];
  return Object.entries(value ?? {}).flatMap(([key, inner]) =>
    key.startsWith('Tag') ? [] : resourceIdsIn(inner),
  );
}

const isUnauthorized = (error: unknown): error is Error =>
  error instanceof Error && error.name === 'UnauthorizedOperation';

/**
 * Throws EC2's `….NotFound` error if a resource that the request names no longer exists. Returns normally if all of
 * them exist, or if the caller has no permission to describe them.
 */
async function mustExist(ec2: EC2Client, named: readonly string[], refusal: Error): Promise<void> {
  for (const [prefix, [name, describe]] of Object.entries(TYPES)) {
    const ids = [...new Set(named.filter((id) => id.startsWith(`${prefix}-`)))];
    if (ids.length === 0) continue;
    try {
      const states = (await describe(ec2, ids)) ?? [];
      if (states.filter((state) => !isEnded(state)).length >= ids.length) continue;
    } catch (error) {
      if (isUnauthorized(error)) return;
      // Either EC2's own NotFound, or a failure such as throttling, after which the caller tries again.
      throw error;
    }
    const message = `${ids.length > 1 ? 'One of ' : ''}"${ids.join('", "')}" no longer exists`;
    throw Object.assign(new Error(message, { cause: refusal }), { name, $metadata: { httpStatusCode: 400 } });
  }
}
