import {
  AssociateRouteTableCommand,
  CreateRouteTableCommand,
  DeleteRouteTableCommand,
  paginateDescribeRouteTables,
  DisassociateRouteTableCommand,
  type Filter,
  type RouteTable,
} from '@aws-sdk/client-ec2';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { everything } from '../../domain/pages.ts';
import { orAbsent, unlessGone } from '../cloud/cloud-errors.ts';
import type { Clients } from '../cloud/clients.ts';
import { given, tagAtCreation } from '../cloud/tags.ts';
import { byTags } from '../frame/by-tags.ts';
import type { Effect } from '../frame/effect-types.ts';

/** Associated with its subnets by `complete`, one call each. */
export function routeTableEffect({
  ec2,
}: Pick<Clients, 'ec2'>): Effect<PlanOf<'route-table'>, RefOf<'route-table'>> {
  const list = async (request: { Filters?: Filter[]; RouteTableIds?: string[] }, signal: AbortSignal) => {
    const pages = paginateDescribeRouteTables({ client: ec2 }, request, { abortSignal: signal });
    return (await orAbsent(everything(pages, (page) => page.RouteTables))) ?? [];
  };
  return {
    ...byTags({
      list: (Filters, signal) => list({ Filters }, signal),
      refOf: ({ RouteTableId }) => ({ id: given(RouteTableId, 'RouteTableId') }),
      compare: (table, plan: PlanOf<'route-table'>) => ({
        VPC: [table.VpcId, plan.vpcId],
        'subnets beyond the plan': [subnetsOf(table).filter((id) => !plan.subnetIds.includes(id)), []],
      }),
      lacks: (table, { subnetIds }) => subnetIds.filter((id) => !subnetsOf(table).includes(id)),
    }),

    async create(plan, { tags, token, signal }) {
      const command = new CreateRouteTableCommand({
        VpcId: plan.vpcId,
        ClientToken: token,
        TagSpecifications: tagAtCreation(tags, 'route-table'),
      });
      const { RouteTable } = await ec2.send(command, { abortSignal: signal });
      return { id: given(RouteTable?.RouteTableId, 'RouteTableId') };
    },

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
        await unlessGone(ec2.send(command, { abortSignal: signal }));
      }
      const command = new DeleteRouteTableCommand({ RouteTableId: ref.id });
      await unlessGone(ec2.send(command, { abortSignal: signal }));
    },
  };
}

const subnetsOf = (table: RouteTable): string[] =>
  (table.Associations ?? []).flatMap(({ SubnetId }) => (SubnetId === undefined ? [] : [SubnetId]));
