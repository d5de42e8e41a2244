import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

const entry = z.strictObject({
  action: z.enum(['allow', 'deny']),
  cidr: z.cidrv4(),
  protocol: z.enum(['all', 'tcp', 'udp']),
  /** First and last destination port. Default: all ports. */
  ports: z.array(z.number().int()).length(2).optional(),
});

/** A network ACL and its subnets. Rules are stateless, and the first match applies. */
export const networkAcl = defineResourceKind({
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
