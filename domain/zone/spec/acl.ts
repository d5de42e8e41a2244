/**
 * The `network.acl` section of the zone file: the network ACL of the public subnets, which all internet traffic
 * crosses.
 */
import { z } from 'zod';
import { cidrSchema, wholeNumber } from './fields.ts';
import { protocolSchema } from './outside-networks.ts';

const PORTS = 'the first and the last port, e.g. [22, 22]';

const entry = z
  .strictObject({
    action: z
      .enum(['allow', 'deny'], { error: '"allow" or "deny"' })
      .meta({ description: 'Whether to allow or deny matching traffic.' }),
    cidr: cidrSchema.meta({ description: 'Source CIDR block for ingress, destination for egress.' }),
    protocol: protocolSchema.default('all').meta({ description: 'Protocol to match. Default: "all".' }),
    ports: z
      .array(wholeNumber(0, 65_535), { error: PORTS })
      .refine(([first = 0, last = -1, ...more]) => first <= last && more.length === 0, { error: PORTS })
      .optional()
      .meta({
        description:
          'First and last destination port, e.g. [22, 22]. Requires "tcp" or "udp". Default: all ports.',
      }),
  })
  .refine(({ protocol, ports }) => protocol !== 'all' || ports === undefined, {
    error: '"tcp" or "udp" when "ports" is set',
    path: ['protocol'],
  });

/** The user's ACL rules for one direction. At most 17: AWS allows 20 by default, and zonewright adds three. */
const entries = z.array(entry).max(17).default([]);

export const aclSchema = z
  .strictObject({
    ingress: entries.meta({ description: 'Inbound rules, at most 17. Default: none.' }),
    egress: entries.meta({ description: 'Outbound rules, at most 17. Default: none.' }),
  })
  .optional()
  .meta({
    description:
      'Network ACL of the public subnets. The first matching rule applies, also to response traffic. Traffic within the zone and traffic that matches no rule is allowed. Default: no restrictions.',
  });

/**
 * Returns the complete ACL for one direction: allow the zone's `own` CIDR blocks, then the user's rules, then allow
 * all.
 */
export function aclEntries(
  given: z.output<typeof entries>,
  own: readonly string[],
): z.output<typeof entries> {
  const allow = (cidr: string) => ({ action: 'allow', cidr, protocol: 'all' }) as const;
  return [...own.map(allow), ...given, allow('0.0.0.0/0')];
}
