import {
  AttachInternetGatewayCommand,
  CreateInternetGatewayCommand,
  DeleteInternetGatewayCommand,
  paginateDescribeInternetGateways,
  DetachInternetGatewayCommand,
  type Filter,
  type InternetGateway,
} from '@aws-sdk/client-ec2';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { everything } from '../../domain/pages.ts';
import { orAbsent, unlessGone } from '../cloud/cloud-errors.ts';
import type { Clients } from '../cloud/clients.ts';
import { given, tagAtCreation } from '../cloud/tags.ts';
import { byTags } from '../frame/by-tags.ts';
import type { Effect } from '../frame/effect-types.ts';

/** Attached to its VPC by `complete`, since EC2 creates it loose. */
export function internetGatewayEffect({
  ec2,
}: Pick<Clients, 'ec2'>): Effect<PlanOf<'internet-gateway'>, RefOf<'internet-gateway'>> {
  const list = async (
    request: { Filters?: Filter[]; InternetGatewayIds?: string[] },
    signal: AbortSignal,
  ) => {
    const pages = paginateDescribeInternetGateways({ client: ec2 }, request, { abortSignal: signal });
    return (await orAbsent(everything(pages, (page) => page.InternetGateways))) ?? [];
  };
  return {
    ...byTags({
      list: (Filters, signal) => list({ Filters }, signal),
      refOf: ({ InternetGatewayId }) => ({ id: given(InternetGatewayId, 'InternetGatewayId') }),
      compare: (gateway, plan: PlanOf<'internet-gateway'>) => ({
        VPC: [vpcOf(gateway) ?? plan.vpcId, plan.vpcId],
      }),
      lacks: (gateway) => (vpcOf(gateway) === undefined ? ['its attachment to the VPC'] : []),
    }),

    async create(_plan, { tags, signal }) {
      const command = new CreateInternetGatewayCommand({
        TagSpecifications: tagAtCreation(tags, 'internet-gateway'),
      });
      const { InternetGateway } = await ec2.send(command, { abortSignal: signal });
      return { id: given(InternetGateway?.InternetGatewayId, 'InternetGatewayId') };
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
        await unlessGone(ec2.send(detach, { abortSignal: signal }));
      }
      const command = new DeleteInternetGatewayCommand({ InternetGatewayId: ref.id });
      await unlessGone(ec2.send(command, { abortSignal: signal }));
    },
  };
}

const vpcOf = (gateway: InternetGateway): string | undefined => gateway.Attachments?.[0]?.VpcId;
