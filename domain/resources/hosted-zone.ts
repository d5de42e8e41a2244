import { z } from 'zod';
import { resource } from './resource.ts';

export const hostedZone = resource({
  kind: 'hosted-zone',
  noun: 'hosted zone',
  plan: z.strictObject({
    domain: z.string(),
    /** Of a public one. */
    delegationSetId: z.string().optional(),
    /** Of a private one: whose resolver answers for it. */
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
    // Route 53 looks at the VPC of a private one in the caller's name.
    'ec2:DescribeVpcs',
  ],
});
