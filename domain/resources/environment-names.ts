import { z } from 'zod';
import { dnsRecord } from './dns-records.ts';
import { defineResourceKind } from './resource.ts';

/** A DNS record that can be weighted, to receive a share of the traffic for its name. */
const trafficRecordSchema = dnsRecord.extend({
  weighted: z
    .strictObject({
      /** The zone that the record points at. */
      identifier: z.string(),
      /** Percentage of the DNS name's traffic that this record receives. */
      weight: z.number().int().min(0).max(100),
      /** Route 53 does not return the record while this health check fails. */
      healthCheckId: z.string().optional(),
    })
    .optional(),
});

/**
 * The DNS records that point an environment's wildcard and other names at the promoted zone. They change in one batch.
 */
export const environmentDnsRecords = defineResourceKind({
  kind: 'environment-names',
  noun: 'DNS records of the environment',
  plan: z.strictObject({
    hostedZoneId: z.string(),
    /** The desired records. */
    records: z.array(trafficRecordSchema),
    /**
     * The expected current DNS records. If Route 53 has different ones, they are not overwritten. Undo restores these.
     */
    before: z.array(trafficRecordSchema),
  }),
  /** `id` is the id of the hosted zone. `changeId` is the Route 53 change to wait for. */
  ref: z.object({ id: z.string(), changeId: z.string().optional() }),
  identity: 'name',
  actions: ['route53:ListResourceRecordSets', 'route53:ChangeResourceRecordSets', 'route53:GetChange'],
  readySeconds: 1,
});
