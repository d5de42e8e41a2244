import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

export const hostedZone = defineResourceKind({
  kind: 'hosted-zone',
  noun: 'hosted zone',
  plan: z.strictObject({
    domain: z.string(),
    /** Set for a public hosted zone. */
    delegationSetId: z.string().optional(),
    /** Set for a private hosted zone: the VPC to associate it with. */
    vpc: z.strictObject({ id: z.string(), region: z.string() }).optional(),
  }),
  ref: z.object({ id: z.string(), nameServers: z.array(z.string()) }),
  identity: 'name',
  actions: [
    'route53:ListHostedZones',
    'route53:ListHostedZonesByName',
    'route53:GetHostedZone',
    'route53:CreateHostedZone',
    'route53:DeleteHostedZone',
    'route53:ListResourceRecordSets',
    'route53:ChangeResourceRecordSets',
    'route53:ChangeTagsForResource',
    // For a private hosted zone, Route 53 describes the VPC with the caller's permissions.
    'ec2:DescribeVpcs',
  ],
});
