import {
  AttachInternetGatewayCommand,
  CreateInternetGatewayCommand,
  CreateSubnetCidrReservationCommand,
  CreateSubnetCommand,
  CreateVpcCommand,
  CreateVpcEndpointCommand,
  DeleteInternetGatewayCommand,
  DeleteSubnetCommand,
  DeleteVpcCommand,
  DeleteVpcEndpointsCommand,
  DetachInternetGatewayCommand,
  GetSubnetCidrReservationsCommand,
  ModifyVpcAttributeCommand,
  paginateDescribeInternetGateways,
  paginateDescribeSubnets,
  paginateDescribeVpcEndpoints,
  paginateDescribeVpcs,
  type Filter,
  type InternetGateway,
} from '@aws-sdk/client-ec2';
import { ZonewrightError } from '../../domain/errors.ts';
import { collectPages } from '../../connections/pagination.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { deleteOrReportBlockers } from '../cloud/aws/dependency-violations.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { undefinedIfNotFound, ignoreNotFound } from '../cloud/aws/errors.ts';
import { requireAwsResponseField, tagSpecificationsFor } from '../cloud/aws/tags.ts';
import { tagLookupMethods } from '../runtime/by-tags.ts';
import type { ResourceHandler } from '../runtime/handler-types.ts';
import { reservedMachineCidrs } from '../../domain/zone/layout/addresses.ts';
import { subnetStep } from '../../domain/zone/steps/network-steps.ts';

export const vpcHandler = ({
  ec2,
}: Pick<WorkerAwsClients, 'ec2'>): ResourceHandler<PlanOf<'vpc'>, RefOf<'vpc'>> => ({
  ...tagLookupMethods({
    list: (Filters, abortSignal) =>
      collectPages(paginateDescribeVpcs({ client: ec2 }, { Filters }, { abortSignal }), (page) => page.Vpcs),
    refOf: ({ VpcId }) => ({ id: requireAwsResponseField(VpcId, 'VpcId') }),
    compare: ({ CidrBlock }, plan: PlanOf<'vpc'>) => ({ cidr: [CidrBlock, plan.cidr] }),
  }),

  async create(plan, { tags, signal }) {
    const command = new CreateVpcCommand({
      CidrBlock: plan.cidr,
      TagSpecifications: tagSpecificationsFor(tags, 'vpc'),
    });
    const { Vpc } = await ec2.send(command, { abortSignal: signal });
    return { id: requireAwsResponseField(Vpc?.VpcId, 'VpcId') };
  },

  /** Enables DNS hostnames, which takes a separate call. DNS resolution is enabled by default. */
  async complete(ref, _plan, { signal }) {
    const command = new ModifyVpcAttributeCommand({ VpcId: ref.id, EnableDnsHostnames: { Value: true } });
    await ec2.send(command, { abortSignal: signal });
    return ref;
  },

  async remove(ref, _plan, { signal }) {
    await deleteOrReportBlockers(ec2, { name: 'vpc-id', id: ref.id }, signal, () =>
      ignoreNotFound(ec2.send(new DeleteVpcCommand({ VpcId: ref.id }), { abortSignal: signal })),
    );
  },
});

export const subnetHandler = ({
  ec2,
}: Pick<WorkerAwsClients, 'ec2'>): ResourceHandler<PlanOf<'subnet'>, RefOf<'subnet'>> => ({
  ...tagLookupMethods({
    list: (Filters, abortSignal) =>
      collectPages(
        paginateDescribeSubnets({ client: ec2 }, { Filters }, { abortSignal }),
        (page) => page.Subnets,
      ),
    refOf: ({ SubnetId }) => ({ id: requireAwsResponseField(SubnetId, 'SubnetId') }),
    compare: (subnet, plan: PlanOf<'subnet'>) => ({
      VPC: [subnet.VpcId, plan.vpcId],
      cidr: [subnet.CidrBlock, plan.cidr],
      'availability zone': [subnet.AvailabilityZone, plan.availabilityZone],
    }),
  }),

  async create(plan, { tags, signal }) {
    const command = new CreateSubnetCommand({
      VpcId: plan.vpcId,
      CidrBlock: plan.cidr,
      AvailabilityZone: plan.availabilityZone,
      TagSpecifications: tagSpecificationsFor(tags, 'subnet'),
    });
    const { Subnet } = await ec2.send(command, { abortSignal: signal });
    return { id: requireAwsResponseField(Subnet?.SubnetId, 'SubnetId') };
  },

  async complete(ref, plan, { owner, signal: abortSignal }) {
    // The ranges of a private subnet follow from its CIDR block, so neither a plan nor a zone manifest lists them.
    const reserved = owner.step.startsWith(subnetStep('private'))
      ? reservedMachineCidrs(plan.cidr)
      : plan.reserved;
    if (reserved === undefined) return ref;
    const SubnetId = ref.id;
    const { SubnetIpv4CidrReservations: existing = [] } = await ec2.send(
      new GetSubnetCidrReservationsCommand({ SubnetId }),
      { abortSignal },
    );
    for (const Cidr of reserved.filter((one) => !existing.some((each) => each.Cidr === one)))
      await ec2.send(
        new CreateSubnetCidrReservationCommand({ SubnetId, Cidr, ReservationType: 'explicit' }),
        { abortSignal },
      );
    return ref;
  },

  async remove(ref, _plan, { signal }) {
    await deleteOrReportBlockers(ec2, { name: 'subnet-id', id: ref.id }, signal, () =>
      ignoreNotFound(ec2.send(new DeleteSubnetCommand({ SubnetId: ref.id }), { abortSignal: signal })),
    );
  },
});

/** Handler for internet gateways. EC2 creates them detached; `complete` attaches the gateway to its VPC. */
export function internetGatewayHandler({
  ec2,
}: Pick<WorkerAwsClients, 'ec2'>): ResourceHandler<PlanOf<'internet-gateway'>, RefOf<'internet-gateway'>> {
  const list = async (
    request: { Filters?: Filter[]; InternetGatewayIds?: string[] },
    signal: AbortSignal,
  ) => {
    const pages = paginateDescribeInternetGateways({ client: ec2 }, request, { abortSignal: signal });
    return (await undefinedIfNotFound(collectPages(pages, (page) => page.InternetGateways))) ?? [];
  };
  return {
    ...tagLookupMethods({
      list: (Filters, signal) => list({ Filters }, signal),
      refOf: ({ InternetGatewayId }) => ({
        id: requireAwsResponseField(InternetGatewayId, 'InternetGatewayId'),
      }),
      compare: (gateway, plan: PlanOf<'internet-gateway'>) => ({
        VPC: [vpcOf(gateway) ?? plan.vpcId, plan.vpcId],
      }),
      lacks: (gateway) => (vpcOf(gateway) === undefined ? ['its attachment to the VPC'] : []),
    }),

    async create(_plan, { tags, signal }) {
      const command = new CreateInternetGatewayCommand({
        TagSpecifications: tagSpecificationsFor(tags, 'internet-gateway'),
      });
      const { InternetGateway } = await ec2.send(command, { abortSignal: signal });
      return { id: requireAwsResponseField(InternetGateway?.InternetGatewayId, 'InternetGatewayId') };
    },

    async complete(ref, plan, { signal }) {
      const [gateway] = await list({ InternetGatewayIds: [ref.id] }, signal);
      if (gateway && vpcOf(gateway) === plan.vpcId) return ref;
      const command = new AttachInternetGatewayCommand({ InternetGatewayId: ref.id, VpcId: plan.vpcId });
      await ec2.send(command, { abortSignal: signal });
      return ref;
    },

    async remove(ref, _plan, { signal }) {
      const [gateway] = await list({ InternetGatewayIds: [ref.id] }, signal);
      const VpcId = gateway && vpcOf(gateway);
      if (VpcId !== undefined) {
        const detach = new DetachInternetGatewayCommand({ InternetGatewayId: ref.id, VpcId });
        await ignoreNotFound(ec2.send(detach, { abortSignal: signal }));
      }
      const command = new DeleteInternetGatewayCommand({ InternetGatewayId: ref.id });
      await ignoreNotFound(ec2.send(command, { abortSignal: signal }));
    },
  };
}

const vpcOf = (gateway: InternetGateway): string | undefined => gateway.Attachments?.[0]?.VpcId;

/** The service name of the S3 gateway endpoint. Unlike for interface endpoints, it is the same in all partitions. */
const serviceOf = ({ region }: PlanOf<'s3-endpoint'>): string => `com.amazonaws.${region}.s3`;

export const s3EndpointHandler = ({
  ec2,
}: Pick<WorkerAwsClients, 'ec2'>): ResourceHandler<PlanOf<'s3-endpoint'>, RefOf<'s3-endpoint'>> => ({
  ...tagLookupMethods({
    list: async (Filters, abortSignal) => {
      const pages = paginateDescribeVpcEndpoints({ client: ec2 }, { Filters }, { abortSignal });
      const endpoints = await collectPages(pages, ({ VpcEndpoints }) => VpcEndpoints);
      return endpoints.filter(({ State = '' }) => State.toLowerCase() !== 'deleted');
    },
    refOf: ({ VpcEndpointId }) => ({ id: requireAwsResponseField(VpcEndpointId, 'VpcEndpointId') }),
    compare: ({ VpcId, ServiceName, RouteTableIds = [] }, plan: PlanOf<'s3-endpoint'>) => ({
      VPC: [VpcId, plan.vpcId],
      service: [ServiceName, serviceOf(plan)],
      'route tables': [RouteTableIds.toSorted(), plan.routeTableIds.toSorted()],
    }),
    isLeaving: ({ State = '' }) => State.toLowerCase() === 'deleting',
  }),

  async create(plan, { tags, token, signal }) {
    const command = new CreateVpcEndpointCommand({
      VpcEndpointType: 'Gateway',
      VpcId: plan.vpcId,
      ServiceName: serviceOf(plan),
      RouteTableIds: plan.routeTableIds,
      ClientToken: token,
      TagSpecifications: tagSpecificationsFor(tags, 'vpc-endpoint'),
    });
    const { VpcEndpoint } = await ec2.send(command, { abortSignal: signal });
    return { id: requireAwsResponseField(VpcEndpoint?.VpcEndpointId, 'VpcEndpointId') };
  },

  /** Deletes the VPC endpoint. EC2 reports a failure in the response's `Unsuccessful` list, not as an error. */
  async remove(ref, _plan, { signal }) {
    const command = new DeleteVpcEndpointsCommand({ VpcEndpointIds: [ref.id] });
    const { Unsuccessful = [] } =
      (await undefinedIfNotFound(ec2.send(command, { abortSignal: signal }))) ?? {};
    const refused = Unsuccessful.find(({ Error: why }) => !why?.Code?.endsWith('NotFound'))?.Error;
    if (refused !== undefined)
      throw new ZonewrightError(
        'CloudRefused',
        `Cannot delete "${ref.id}": ${refused.Code}: ${refused.Message}`,
      );
  },
});
