import { z } from 'zod';
import { resource } from './resource.ts';

const entry = z.strictObject({
  action: z.enum(['allow', 'deny']),
  cidr: z.cidrv4(),
  protocol: z.enum(['all', 'tcp', 'udp']),
  /** The first and the last that packets go to; all without it. */
  ports: z.array(z.number().int()).length(2).optional(),
});

/** What may enter and leave some subnets. The first entry that matches counts, and none remembers connections. */
export const networkAcl = resource({
  kind: 'network-acl',
  noun: 'network ACL',
  plan: z.strictObject({
    vpcId: z.string(),
    subnetIds: z.array(z.string()),
    ingress: z.array(entry),
    egress: z.array(entry),
  }),
  ref: z.object({ id: z.string() }),
  identity: 'tags',
  actions: [
    'ec2:DescribeNetworkAcls',
    'ec2:CreateNetworkAcl',
    'ec2:CreateNetworkAclEntry',
    'ec2:ReplaceNetworkAclAssociation',
    'ec2:DeleteNetworkAcl',
    'ec2:CreateTags',
  ],
});
