import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

export const dnsRecord = z.strictObject({
  /** The fully qualified DNS name, without the trailing dot. */
  name: z.string(),
  type: z.enum(['A', 'AAAA', 'CNAME', 'NS', 'TXT', 'SRV', 'CAA']),
  ttlSeconds: z.number().int().min(0),
  values: z.array(z.string()).min(1),
});
export type DnsRecord = z.output<typeof dnsRecord>;

/** Record types whose values are domain names, which get a trailing dot in BIND format. */
const NAME_VALUED_TYPES: readonly DnsRecord['type'][] = ['NS', 'CNAME', 'SRV'];

/** Formats a record in BIND zone file format, one line per value. */
export const zoneFileLines = ({ name, type, ttlSeconds, values }: DnsRecord): string[] =>
  values.map(
    (value) => `${name}. ${ttlSeconds} IN ${type} ${value}${NAME_VALUED_TYPES.includes(type) ? '.' : ''}`,
  );

/** Weighted routing, for a name that several machines share with one record set each. */
const weighted = z.strictObject({ identifier: z.string(), weight: z.number().int().min(0) }).optional();

/** For an alias record: the hosted zone of the load balancer whose DNS name is the record's only value. */
const aliasIn = z.string().optional();

/** Record sets of one hosted zone, changed as one batch. */
export const dnsRecords = defineResourceKind({
  kind: 'dns-records',
  noun: 'DNS records',
  plan: z.strictObject({
    hostedZoneId: z.string(),
    records: z.array(dnsRecord.extend({ weighted, aliasIn })).min(1),
  }),
  /** `id` is `<hosted zone id>/<names and types>`. `changeId` is the Route 53 change to wait for. */
  ref: z.object({ id: z.string(), changeId: z.string().optional() }),
  identity: 'name',
  actions: [
    'route53:ListHostedZones',
    'route53:ListResourceRecordSets',
    'route53:ChangeResourceRecordSets',
    'route53:GetChange',
  ],
  readySeconds: 1,
});
