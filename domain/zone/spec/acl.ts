/** What a zone's file says of the network ACL of its public subnets, through which all traffic with the world passes. */
import { z } from 'zod';
import { anyRange, wholeNumber } from './fields.ts';

const PORTS = 'the first and the last port, e.g. [22, 22]';

const entry = z
  .strictObject({
    action: z.enum(['allow', 'deny'], { error: '"allow" or "deny"' }),
    cidr: anyRange,
    protocol: z.enum(['all', 'tcp', 'udp'], { error: '"all", "tcp" or "udp"' }).default('all'),
    ports: z
      .array(wholeNumber(0, 65_535), { error: PORTS })
      .refine(([first = 0, last = -1, ...more]) => first <= last && more.length === 0, { error: PORTS })
      .optional(),
  })
  .refine(({ protocol, ports }) => protocol !== 'all' || ports === undefined, {
    error: '"tcp" or "udp", which have ports',
    path: ['protocol'],
  });

/** An account may have 20 each way, and three are the zone's own. */
const entries = z.array(entry).max(17).default([]);

export const aclSchema = z.strictObject({ ingress: entries, egress: entries }).optional().meta({
  description:
    'Network ACL of the public subnets. The first entry that matches counts, for answers as well; the zone itself and what none matches may pass.',
});

/** @param own ranges of the zone, which no entry can cut off */
export function aclEntries(
  given: z.output<typeof entries>,
  own: readonly string[],
): z.output<typeof entries> {
  const allow = (cidr: string) => ({ action: 'allow', cidr, protocol: 'all' }) as const;
  return [...own.map(allow), ...given, allow('0.0.0.0/0')];
}
