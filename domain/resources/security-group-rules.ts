import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

const rule = z.strictObject({
  /** `-1` means all protocols, and takes no ports. */
  protocol: z.enum(['tcp', 'udp', 'icmp', '-1']),
  fromPort: z.number().int().min(0).max(65_535).optional(),
  toPort: z.number().int().min(0).max(65_535).optional(),
  peer: z.union([z.strictObject({ cidr: z.cidrv4() }), z.strictObject({ securityGroupId: z.string() })]),
  description: z.string().max(255),
});

/** The rules of one security group. They are a separate resource because groups refer to each other. */
export const securityGroupRules = defineResourceKind({
  kind: 'security-group-rules',
  noun: 'security group rules',
  plan: z.strictObject({ groupId: z.string(), ingress: z.array(rule), egress: z.array(rule) }),
  /** `id` is the id of the security group. */
  ref: z.object({ id: z.string() }),
  identity: 'name',
  actions: [
    'ec2:DescribeSecurityGroups',
    'ec2:AuthorizeSecurityGroupIngress',
    'ec2:AuthorizeSecurityGroupEgress',
    'ec2:RevokeSecurityGroupIngress',
    'ec2:RevokeSecurityGroupEgress',
  ],
});
