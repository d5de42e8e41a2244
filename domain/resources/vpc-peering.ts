import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

/** A peering connection with a VPC of the same account and region. The peer's routes to it are deleted with it. */
export const vpcPeering = defineResourceKind({
  kind: 'vpc-peering',
  noun: 'VPC peering connection',
  plan: z.strictObject({ vpcId: z.string(), peerVpcId: z.string() }),
  ref: z.object({ id: z.string() }),
  identity: 'tags',
  readySeconds: 1,
  actions: [
    'ec2:DescribeVpcPeeringConnections',
    'ec2:CreateVpcPeeringConnection',
    'ec2:AcceptVpcPeeringConnection',
    'ec2:DeleteVpcPeeringConnection',
    'ec2:DescribeRouteTables',
    'ec2:DeleteRoute',
    'ec2:CreateTags',
  ],
});
