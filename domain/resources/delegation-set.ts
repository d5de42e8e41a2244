import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

/** The account's reusable delegation set. It is created on first use, shared by all zones, and never deleted. */
export const delegationSet = defineResourceKind({
  kind: 'delegation-set',
  noun: 'reusable delegation set',
  plan: z.strictObject({ callerReference: z.string().min(1).max(128) }),
  ref: z.object({ id: z.string(), nameServers: z.array(z.string()) }),
  identity: 'name',
  actions: [
    'route53:ListReusableDelegationSets',
    'route53:CreateReusableDelegationSet',
    'route53:ListHostedZonesByName',
    'route53:GetHostedZone',
  ],
});
