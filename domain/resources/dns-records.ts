import { z } from 'zod';
import { resource } from './resource.ts';

export const dnsRecord = z.strictObject({
  /** Fully qualified, without the last dot. */
  name: z.string(),
  type: z.enum(['A', 'AAAA', 'CNAME', 'NS', 'TXT', 'SRV', 'CAA']),
  ttlSeconds: z.number().int().min(0),
  values: z.array(z.string()).min(1),
});
export type DnsRecord = z.output<typeof dnsRecord>;

/** Types whose values are names, which a zone file ends with a dot. */
const NAMING: readonly DnsRecord['type'][] = ['NS', 'CNAME', 'SRV'];

/** As the file of a DNS zone has it, a line for each value. */
export const zoneFileLines = ({ name, type, ttlSeconds, values }: DnsRecord): string[] =>
  values.map((value) => `${name}. ${ttlSeconds} IN ${type} ${value}${NAMING.includes(type) ? '.' : ''}`);

/** Of a name that several have, each by a set of its own: they are answered in turns. */
const weighted = z.strictObject({ identifier: z.string(), weight: z.number().int().min(0) }).optional();

/** Hosted zone of a load balancer whose name is the only value: the record has the addresses of that, and its TTL. */
const aliasIn = z.string().optional();

/** Record sets of one hosted zone, changed as one batch. */
export const dnsRecords = resource({
  kind: 'dns-records',
  noun: 'DNS records',
  plan: z.strictObject({
    hostedZoneId: z.string(),
    records: z.array(dnsRecord.extend({ weighted, aliasIn })).min(1),
  }),
  /** `id` is `<hosted zone id>/<names and types>`; `changeId` is what has to reach all name servers. */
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
