import {
  AssociateRouteTableCommand,
  CreateNatGatewayCommand,
  CreateRouteCommand,
  CreateRouteTableCommand,
  DeleteNatGatewayCommand,
  DeleteRouteCommand,
  DeleteRouteTableCommand,
  DescribeRouteTablesCommand,
  DisassociateRouteTableCommand,
  paginateDescribeNatGateways,
  paginateDescribeRouteTables,
  type Filter,
  type NatGateway,
  type Route,
  type RouteTable,
} from '@aws-sdk/client-ec2';
import { ZonewrightError } from '../../domain/errors.ts';
import { collectPages } from '../../connections/pagination.ts';
import { sha256Hex } from '../../domain/hash.ts';
import { withRemedy } from '../../domain/failures/remedies.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { cloudErrorCode, undefinedIfNotFound, ignoreNotFound } from '../cloud/aws/errors.ts';
import {
  describeDifferences,
  missingComponentsField,
  requireAwsResponseField,
  tagSpecificationsFor,
} from '../cloud/aws/tags.ts';
import { tagLookupMethods } from '../runtime/by-tags.ts';
import { readWithDriftCheckCache } from '../runtime/handler-context.ts';
import type { HandlerContext, ResourceHandler } from '../runtime/handler-types.ts';

/** Handler for route tables. `complete` associates the subnets, with one call each. */
export function routeTableHandler({
  ec2,
}: Pick<WorkerAwsClients, 'ec2'>): ResourceHandler<PlanOf<'route-table'>, RefOf<'route-table'>> {
  const list = async (request: { Filters?: Filter[]; RouteTableIds?: string[] }, signal: AbortSignal) => {
    const pages = paginateDescribeRouteTables({ client: ec2 }, request, { abortSignal: signal });
    return (await undefinedIfNotFound(collectPages(pages, (page) => page.RouteTables))) ?? [];
  };
  return {
    ...tagLookupMethods({
      list: (Filters, signal) => list({ Filters }, signal),
      refOf: ({ RouteTableId }) => ({ id: requireAwsResponseField(RouteTableId, 'RouteTableId') }),
      compare: (table, plan: PlanOf<'route-table'>) => ({
        VPC: [table.VpcId, plan.vpcId],
        'unplanned subnets': [subnetsOf(table).filter((id) => !plan.subnetIds.includes(id)), []],
      }),
      lacks: (table, { subnetIds }) => subnetIds.filter((id) => !subnetsOf(table).includes(id)),
    }),

    create: (plan, context) => createRouteTable(ec2, plan.vpcId, context),

    async complete(ref, plan, { signal }) {
      const [table] = await list({ RouteTableIds: [ref.id] }, signal);
      const associated = table ? subnetsOf(table) : [];
      for (const SubnetId of plan.subnetIds.filter((subnet) => !associated.includes(subnet))) {
        const command = new AssociateRouteTableCommand({ RouteTableId: ref.id, SubnetId });
        await ec2.send(command, { abortSignal: signal });
      }
      return ref;
    },

    async remove(ref, _plan, { signal }) {
      const [table] = await list({ RouteTableIds: [ref.id] }, signal);
      for (const { RouteTableAssociationId: AssociationId, Main } of table?.Associations ?? []) {
        if (AssociationId === undefined || Main) continue;
        const command = new DisassociateRouteTableCommand({ AssociationId });
        await ignoreNotFound(ec2.send(command, { abortSignal: signal }));
      }
      const command = new DeleteRouteTableCommand({ RouteTableId: ref.id });
      await ignoreNotFound(ec2.send(command, { abortSignal: signal }));
    },
  };
}

/**
 * The control plane's step has one client token for life, and EC2 refuses the token of a deleted table. Every attempt
 * derives the same sequence of further tokens, so a retry still creates no second table.
 */
async function createRouteTable(
  ec2: WorkerAwsClients['ec2'],
  VpcId: string,
  context: HandlerContext,
  retries = 20,
): Promise<RefOf<'route-table'>> {
  const { tags, token, signal } = context;
  const TagSpecifications = tagSpecificationsFor(tags, 'route-table');
  try {
    const command = new CreateRouteTableCommand({ VpcId, ClientToken: token, TagSpecifications });
    const { RouteTable } = await ec2.send(command, { abortSignal: signal });
    return { id: requireAwsResponseField(RouteTable?.RouteTableId, 'RouteTableId') };
  } catch (error) {
    if (cloudErrorCode(error) !== 'IdempotentParameterMismatch' || retries === 0) throw error;
    return createRouteTable(ec2, VpcId, { ...context, token: sha256Hex(token) }, retries - 1);
  }
}

const subnetsOf = (table: RouteTable): string[] =>
  (table.Associations ?? []).flatMap(({ SubnetId }) => (SubnetId === undefined ? [] : [SubnetId]));

type Plan = PlanOf<'route'>;

/** Handler for routes. A route is identified by its table and destination. */
export const routeHandler = ({
  ec2,
}: Pick<WorkerAwsClients, 'ec2'>): ResourceHandler<Plan, RefOf<'route'>> => ({
  async describe(plan, context) {
    // A table can have a thousand routes, so filter to fetch it only if it contains this one.
    const only = { Filters: [{ Name: 'route.destination-cidr-block', Values: [plan.destination] }] };
    const command = new DescribeRouteTablesCommand({
      RouteTableIds: [plan.routeTableId],
      ...(context.survey ? {} : only),
    });
    const answer = await readWithDriftCheckCache(context, plan.routeTableId, () =>
      undefinedIfNotFound(ec2.send(command, { abortSignal: context.signal })),
    );
    const routes = answer?.RouteTables?.[0]?.Routes ?? [];
    const route = routes.find(({ DestinationCidrBlock }) => DestinationCidrBlock === plan.destination);
    if (!route) return [];
    const mismatch = describeDifferences({ target: [targetOf(route), Object.values(plan.target)[0]] });
    const lacks =
      route.State === 'blackhole' ? [`a target: "${targetOf(route)}" is deleted, detached or stopped`] : [];
    const owned = mismatch.length === 0;
    return [{ ref: refOf(plan), owned, attempt: 0, mismatch, ...missingComponentsField(lacks) }];
  },

  async create(plan, { signal }) {
    const { target } = plan;
    const command = new CreateRouteCommand({
      RouteTableId: plan.routeTableId,
      DestinationCidrBlock: plan.destination,
      ...('internetGatewayId' in target ? { GatewayId: target.internetGatewayId } : {}),
      ...('vpnGatewayId' in target ? { GatewayId: target.vpnGatewayId } : {}),
      ...('transitGatewayId' in target ? { TransitGatewayId: target.transitGatewayId } : {}),
      ...('peeringId' in target ? { VpcPeeringConnectionId: target.peeringId } : {}),
      ...('natGatewayId' in target ? { NatGatewayId: target.natGatewayId } : {}),
      ...('networkInterfaceId' in target ? { NetworkInterfaceId: target.networkInterfaceId } : {}),
    });
    await ec2.send(command, { abortSignal: signal });
    return refOf(plan);
  },

  async remove(ref, _plan, { signal }) {
    const [table, ...destination] = ref.id.split('/');
    const command = new DeleteRouteCommand({
      RouteTableId: table,
      DestinationCidrBlock: destination.join('/'),
    });
    await ignoreNotFound(ec2.send(command, { abortSignal: signal }));
  },

  leftovers: 'with its parent',
});

const refOf = (plan: Plan) => ({ id: `${plan.routeTableId}/${plan.destination}` });

/** Returns the id of a route's target. For a route to an instance, that is the id of its network interface. */
const targetOf = (route: Route): string | undefined =>
  route.NatGatewayId ??
  route.NetworkInterfaceId ??
  route.TransitGatewayId ??
  route.VpcPeeringConnectionId ??
  route.GatewayId;

/** Excludes deleted NAT gateways, which EC2 keeps listing for an hour. */
const NOT_DELETED: Filter = { Name: 'state', Values: ['pending', 'available', 'failed', 'deleting'] };

export function natGatewayHandler({
  ec2,
}: Pick<WorkerAwsClients, 'ec2'>): ResourceHandler<PlanOf<'nat-gateway'>, RefOf<'nat-gateway'>> {
  const list = async (request: { Filter?: Filter[]; NatGatewayIds?: string[] }, signal: AbortSignal) => {
    const pages = paginateDescribeNatGateways({ client: ec2 }, request, { abortSignal: signal });
    return (await undefinedIfNotFound(collectPages(pages, (page) => page.NatGateways))) ?? [];
  };
  return {
    ...tagLookupMethods({
      list: (filters, signal) => list({ Filter: [...filters, NOT_DELETED] }, signal),
      refOf: ({ NatGatewayId }) => ({ id: requireAwsResponseField(NatGatewayId, 'NatGatewayId') }),
      compare: (gateway, plan: PlanOf<'nat-gateway'>) => ({
        subnet: [gateway.SubnetId, plan.subnetId],
        'Elastic IP': [allocationOf(gateway) ?? plan.allocationId, plan.allocationId],
      }),
      isLeaving: ({ State }) => State === 'deleting',
    }),

    async create(plan, { tags, token, signal }) {
      const command = new CreateNatGatewayCommand({
        SubnetId: plan.subnetId,
        AllocationId: plan.allocationId,
        PrivateIpAddress: plan.privateIp,
        ClientToken: token,
        TagSpecifications: tagSpecificationsFor(tags, 'natgateway'),
      });
      const { NatGateway } = await ec2.send(command, { abortSignal: signal });
      return { id: requireAwsResponseField(NatGateway?.NatGatewayId, 'NatGatewayId') };
    },

    async remove(ref, _plan, { signal }) {
      const command = new DeleteNatGatewayCommand({ NatGatewayId: ref.id });
      await ignoreNotFound(ec2.send(command, { abortSignal: signal }));
    },

    async pending(ref, _plan, { signal }) {
      const [gateway] = await list({ NatGatewayIds: [ref.id] }, signal);
      if (gateway?.State === 'available') return undefined;
      if (gateway && gateway.State !== 'pending') {
        const { State, FailureCode: code = 'no code', FailureMessage: why = 'no reason given' } = gateway;
        const message = `Cannot use NAT gateway "${ref.id}": it is ${State}: ${code}: ${why}`;
        throw new ZonewrightError('Broken', withRemedy(message, code), { details: { id: ref.id, code } });
      }
      return `NAT gateway "${ref.id}" is ${gateway?.State ?? 'not visible yet'}`;
    },
  };
}

const allocationOf = (gateway: NatGateway): string | undefined =>
  gateway.NatGatewayAddresses?.[0]?.AllocationId;
