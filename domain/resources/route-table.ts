import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

/** A route table and its subnet associations. Its routes are separate resources. */
export const routeTable = defineResourceKind({
  kind: 'route-table',
  noun: 'route table',
  plan: z.strictObject({ vpcId: z.string(), subnetIds: z.array(z.string()) }),
  ref: z.object({ id: z.string() }),
  identity: 'token',
  actions: [
    'ec2:DescribeRouteTables',
    'ec2:CreateRouteTable',
    'ec2:AssociateRouteTable',
    'ec2:DisassociateRouteTable',
    'ec2:DeleteRouteTable',
    'ec2:CreateTags',
  ],
});
