import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

export const route = defineResourceKind({
  kind: 'route',
  noun: 'route',
  plan: z.strictObject({
    routeTableId: z.string(),
    destination: z.cidrv4(),
    target: z.union([
      z.strictObject({ internetGatewayId: z.string() }),
      z.strictObject({ natGatewayId: z.string() }),
      z.strictObject({ networkInterfaceId: z.string() }),
      z.strictObject({ transitGatewayId: z.string() }),
      z.strictObject({ peeringId: z.string() }),
      z.strictObject({ vpnGatewayId: z.string() }),
    ]),
  }),
  /** `id` is `<route table id>/<destination>`. */
  ref: z.object({ id: z.string() }),
  identity: 'name',
  actions: ['ec2:DescribeRouteTables', 'ec2:CreateRoute', 'ec2:DeleteRoute'],
});

/** The route target for the id of a gateway or network interface. */
export function routeTargetOf(id: string): z.output<typeof route.plan>['target'] {
  if (id.startsWith('igw-')) return { internetGatewayId: id };
  if (id.startsWith('nat-')) return { natGatewayId: id };
  if (id.startsWith('tgw-')) return { transitGatewayId: id };
  return id.startsWith('vgw-') ? { vpnGatewayId: id } : { networkInterfaceId: id };
}
