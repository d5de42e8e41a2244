import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

/** A network interface that outlives its instance, so a replacement keeps the address and security groups. */
export const networkInterface = defineResourceKind({
  kind: 'network-interface',
  noun: 'network interface',
  plan: z.strictObject({
    subnetId: z.string(),
    privateIp: z.ipv4(),
    securityGroupIds: z.array(z.string()).min(1),
  }),
  ref: z.object({ id: z.string() }),
  identity: 'token',
  actions: [
    'ec2:DescribeNetworkInterfaces',
    'ec2:CreateNetworkInterface',
    'ec2:DeleteNetworkInterface',
    'ec2:CreateTags',
  ],
});
