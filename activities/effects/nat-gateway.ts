import {
  CreateNatGatewayCommand,
  DeleteNatGatewayCommand,
  paginateDescribeNatGateways,
  type Filter,
  type NatGateway,
} from '@aws-sdk/client-ec2';
import { ZonewrightError } from '../../domain/errors.ts';
import { withRemedy } from '../../domain/reasons/remedies.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { everything } from '../../domain/pages.ts';
import { orAbsent, unlessGone } from '../cloud/cloud-errors.ts';
import type { Clients } from '../cloud/clients.ts';
import { given, tagAtCreation } from '../cloud/tags.ts';
import { byTags } from '../frame/by-tags.ts';
import type { Effect } from '../frame/effect-types.ts';

/** Deleted ones are listed for an hour more. */
const THERE: Filter = { Name: 'state', Values: ['pending', 'available', 'failed', 'deleting'] };

export function natGatewayEffect({
  ec2,
}: Pick<Clients, 'ec2'>): Effect<PlanOf<'nat-gateway'>, RefOf<'nat-gateway'>> {
  const list = async (request: { Filter?: Filter[]; NatGatewayIds?: string[] }, signal: AbortSignal) => {
    const pages = paginateDescribeNatGateways({ client: ec2 }, request, { abortSignal: signal });
    return (await orAbsent(everything(pages, (page) => page.NatGateways))) ?? [];
  };
  return {
    ...byTags({
      list: (filters, signal) => list({ Filter: [...filters, THERE] }, signal),
      refOf: ({ NatGatewayId }) => ({ id: given(NatGatewayId, 'NatGatewayId') }),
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
        TagSpecifications: tagAtCreation(tags, 'natgateway'),
      });
      const { NatGateway } = await ec2.send(command, { abortSignal: signal });
      return { id: given(NatGateway?.NatGatewayId, 'NatGatewayId') };
    },

    async remove(ref, _plan, { signal }) {
      const command = new DeleteNatGatewayCommand({ NatGatewayId: ref.id });
      await unlessGone(ec2.send(command, { abortSignal: signal }));
    },

    async pending(ref, _plan, { signal }) {
      const [gateway] = await list({ NatGatewayIds: [ref.id] }, signal);
      if (gateway?.State === 'available') return undefined;
      if (gateway && gateway.State !== 'pending') {
        const { State, FailureCode: code = 'no code', FailureMessage: why = 'no reason given' } = gateway;
        const said = `Cannot use NAT gateway "${ref.id}": it is ${State}: ${code}: ${why}`;
        throw new ZonewrightError('Broken', withRemedy(said, code), { details: { id: ref.id, code } });
      }
      return `NAT gateway "${ref.id}" is ${gateway?.State ?? 'not seen yet'}`;
    },
  };
}

const allocationOf = (gateway: NatGateway): string | undefined =>
  gateway.NatGatewayAddresses?.[0]?.AllocationId;
