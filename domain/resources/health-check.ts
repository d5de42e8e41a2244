import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

/** A Route 53 health check that connects to a domain on a TCP port. */
export const healthCheck = defineResourceKind({
  kind: 'health-check',
  noun: 'health check',
  plan: z.strictObject({ domain: z.string(), port: z.number().int().min(1).max(65_535) }),
  ref: z.object({ id: z.string() }),
  identity: 'token',
  actions: [
    'route53:ListHealthChecks',
    'route53:CreateHealthCheck',
    'route53:DeleteHealthCheck',
    'route53:ListTagsForResource',
    'route53:ChangeTagsForResource',
  ],
});
