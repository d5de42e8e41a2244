/** Handlers for the connections of a zone's VPC to other networks. */
import {
  AcceptVpcPeeringConnectionCommand,
  CreateTransitGatewayVpcAttachmentCommand,
  CreateVpcPeeringConnectionCommand,
  DeleteRouteCommand,
  DeleteTransitGatewayVpcAttachmentCommand,
  DeleteVpcPeeringConnectionCommand,
  paginateDescribeRouteTables,
  paginateDescribeTransitGatewayVpcAttachments,
  paginateDescribeVpcPeeringConnections,
  type EC2Client,
  type Filter,
  type TransitGatewayVpcAttachment,
  type VpcPeeringConnection,
} from '@aws-sdk/client-ec2';
import { log } from '@temporalio/activity';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { collectPages } from '../../connections/pagination.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { cloudErrorCode, ignoreNotFound } from '../cloud/aws/errors.ts';
import { requireAwsResponseField, tagSpecificationsFor } from '../cloud/aws/tags.ts';
import { tagLookupMethods } from '../runtime/by-tags.ts';
import type { ResourceHandler } from '../runtime/handler-types.ts';

/** EC2 keeps listing connections in these states for hours, and refuses to delete them. */
const hasEnded = (state = ''): boolean => ['deleted', 'failed', 'rejected', 'expired'].includes(state);

const listAttachments = (
  client: EC2Client,
  Filters: Filter[],
  abortSignal: AbortSignal,
): Promise<TransitGatewayVpcAttachment[]> =>
  collectPages(
    paginateDescribeTransitGatewayVpcAttachments({ client }, { Filters }, { abortSignal }),
    (page) => page.TransitGatewayVpcAttachments,
  );

const attachmentState = async (
  ec2: EC2Client,
  id: string,
  signal: AbortSignal,
): Promise<string | undefined> =>
  (await listAttachments(ec2, [{ Name: 'transit-gateway-attachment-id', Values: [id] }], signal))[0]?.State;

const attachmentRef = (attachment?: TransitGatewayVpcAttachment): RefOf<'transit-attachment'> => ({
  id: requireAwsResponseField(attachment?.TransitGatewayAttachmentId, 'TransitGatewayAttachmentId'),
});

export const transitAttachmentHandler = ({
  ec2,
}: Pick<WorkerAwsClients, 'ec2'>): ResourceHandler<
  PlanOf<'transit-attachment'>,
  RefOf<'transit-attachment'>
> => ({
  ...tagLookupMethods({
    list: async (filters, signal) =>
      (await listAttachments(ec2, filters, signal)).filter(({ State }) => !hasEnded(State)),
    refOf: attachmentRef,
    compare: (found: TransitGatewayVpcAttachment, plan: PlanOf<'transit-attachment'>) => ({
      VPC: [found.VpcId, plan.vpcId],
      'transit gateway': [found.TransitGatewayId, plan.transitGatewayId],
    }),
    isLeaving: ({ State }: TransitGatewayVpcAttachment) => State === 'deleting',
  }),

  async create(plan, { tags, signal }) {
    const command = new CreateTransitGatewayVpcAttachmentCommand({
      TransitGatewayId: plan.transitGatewayId,
      VpcId: plan.vpcId,
      SubnetIds: plan.subnetIds,
      TagSpecifications: tagSpecificationsFor(tags, 'transit-gateway-attachment'),
    });
    return attachmentRef((await ec2.send(command, { abortSignal: signal })).TransitGatewayVpcAttachment);
  },

  async remove({ id }, _plan, { signal }) {
    const state = await attachmentState(ec2, id, signal);
    if (hasEnded(state) || state === 'deleting') return;
    const command = new DeleteTransitGatewayVpcAttachmentCommand({ TransitGatewayAttachmentId: id });
    await ignoreNotFound(ec2.send(command, { abortSignal: signal }));
  },

  async pending({ id }, { transitGatewayId }, { signal }) {
    const state = await attachmentState(ec2, id, signal);
    if (state === 'pendingAcceptance')
      return `the owner of ${transitGatewayId} has to accept attachment "${id}"`;
    return state === 'available' ? undefined : whyPending(`transit gateway attachment "${id}"`, state);
  },
});

/** @throws {ZonewrightError} `Broken` if the connection will never be usable */
function whyPending(what: string, state = 'not visible yet'): string {
  if (hasEnded(state)) throw new ZonewrightError('Broken', `Cannot use ${what}: its state is "${state}"`);
  return `${what} is ${state}`;
}

const listPeerings = (
  client: EC2Client,
  Filters: Filter[],
  abortSignal: AbortSignal,
): Promise<VpcPeeringConnection[]> =>
  collectPages(
    paginateDescribeVpcPeeringConnections({ client }, { Filters }, { abortSignal }),
    (page) => page.VpcPeeringConnections,
  );

const peeringState = async (ec2: EC2Client, id: string, signal: AbortSignal): Promise<string | undefined> =>
  (await listPeerings(ec2, [{ Name: 'vpc-peering-connection-id', Values: [id] }], signal))[0]?.Status?.Code;

const peeringRef = (peering?: VpcPeeringConnection): RefOf<'vpc-peering'> => ({
  id: requireAwsResponseField(peering?.VpcPeeringConnectionId, 'VpcPeeringConnectionId'),
});

export const vpcPeeringHandler = ({
  ec2,
}: Pick<WorkerAwsClients, 'ec2'>): ResourceHandler<PlanOf<'vpc-peering'>, RefOf<'vpc-peering'>> => ({
  ...tagLookupMethods({
    list: async (filters, signal) =>
      (await listPeerings(ec2, filters, signal)).filter(({ Status }) => !hasEnded(Status?.Code)),
    // Asked to peer two VPCs again, EC2 returns their existing connection, which may be another owner's.
    name: ({ vpcId, peerVpcId }) =>
      ['requester', 'accepter'].map((side) => ({
        Name: `${side}-vpc-info.vpc-id`,
        Values: [vpcId, peerVpcId],
      })),
    refOf: peeringRef,
    compare: (found: VpcPeeringConnection, plan: PlanOf<'vpc-peering'>) => ({
      VPC: [found.RequesterVpcInfo?.VpcId, plan.vpcId],
      'peer VPC': [found.AccepterVpcInfo?.VpcId, plan.peerVpcId],
    }),
    isLeaving: ({ Status }: VpcPeeringConnection) => Status?.Code === 'deleting',
  }),

  async create(plan, { tags, signal }) {
    const command = new CreateVpcPeeringConnectionCommand({
      VpcId: plan.vpcId,
      PeerVpcId: plan.peerVpcId,
      TagSpecifications: tagSpecificationsFor(tags, 'vpc-peering-connection'),
    });
    return peeringRef((await ec2.send(command, { abortSignal: signal })).VpcPeeringConnection);
  },

  async complete({ id }, _plan, { signal }) {
    const state = await peeringState(ec2, id, signal);
    if (state === 'active' || state === 'provisioning') return { id };
    if (state !== 'pending-acceptance')
      throw new NotYet(whyPending(`peering connection "${id}"`, state), 1_000);
    await ec2.send(new AcceptVpcPeeringConnectionCommand({ VpcPeeringConnectionId: id }), {
      abortSignal: signal,
    });
    return { id };
  },

  async remove({ id }, _plan, { signal }) {
    await deleteRoutesToPeering(ec2, id, signal);
    const state = await peeringState(ec2, id, signal);
    if (hasEnded(state) || state === 'deleting') return;
    const command = new DeleteVpcPeeringConnectionCommand({ VpcPeeringConnectionId: id });
    await ignoreNotFound(ec2.send(command, { abortSignal: signal }));
  },

  async pending({ id }, _plan, { signal }) {
    const state = await peeringState(ec2, id, signal);
    return state === 'active' ? undefined : whyPending(`peering connection "${id}"`, state);
  },
});

/** The peer's route tables outlive the zone, and a dead route there would block the next zone with the same range. */
async function deleteRoutesToPeering(client: EC2Client, id: string, abortSignal: AbortSignal): Promise<void> {
  const Filters = [{ Name: 'route.vpc-peering-connection-id', Values: [id] }];
  const pages = paginateDescribeRouteTables({ client }, { Filters }, { abortSignal });
  for (const { RouteTableId, Routes = [] } of await collectPages(pages, (page) => page.RouteTables))
    for (const { DestinationCidrBlock, VpcPeeringConnectionId } of Routes) {
      if (VpcPeeringConnectionId !== id || DestinationCidrBlock === undefined) continue;
      await ignoreNotFound(
        client.send(new DeleteRouteCommand({ RouteTableId, DestinationCidrBlock }), { abortSignal }),
      ).catch((error: unknown) => {
        // The peer's owner can add routes in tables that were never named to `aws setup`.
        if (cloudErrorCode(error) !== 'UnauthorizedOperation') throw error;
        log.warn('Not allowed to delete a route to the peering connection', { id, RouteTableId });
      });
    }
}
