import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

export const natGateway = defineResourceKind({
  kind: 'nat-gateway',
  noun: 'NAT gateway',
  plan: z.strictObject({
    subnetId: z.string(),
    allocationId: z.string(),
    /** The NAT gateway's private IP address. If omitted, AWS picks one, possibly one that a later machine needs. */
    privateIp: z.ipv4().optional(),
  }),
  ref: z.object({ id: z.string() }),
  identity: 'token',
  actions: ['ec2:DescribeNatGateways', 'ec2:CreateNatGateway', 'ec2:DeleteNatGateway', 'ec2:CreateTags'],
  readySeconds: 2,
});
