/** `network.egress` and `network.routes` of the zone file: what pods can reach outside the zone. */
import { z } from 'zod';
import { cidrContains, cidrsOverlap, parseCidr } from '../../network/cidr.ts';
import { cidrSchema, patternSchema } from './fields.ts';
import { alsoWrittenAs } from '../../input/written-forms.ts';

const PORT = 'a port from 1 to 65535, or a range such as "9092-9094"';

/** The first and the last port of a rule's `port`. */
export function portRangeOf(port: number | string = '1-65535'): readonly [first: number, last: number] {
  const [first = 0, last = first] = String(port).split('-').map(Number);
  return [first, last];
}

export function isPortRange(port: number | string): boolean {
  const [first, last] = portRangeOf(port);
  return /^\d+(-\d+)?$/.test(String(port)) && first >= 1 && first <= last && last <= 65_535;
}

export const protocolSchema = alsoWrittenAs(
  z.enum(['all', 'tcp', 'udp'], { error: '"all", "tcp" or "udp"' }),
  {
    read: (value) => (typeof value === 'string' ? value.toLowerCase() : value),
    shapes: [{ enum: ['ALL', 'TCP', 'UDP'] }],
  },
);

const portText = alsoWrittenAs(z.string(), {
  shapes: [{ type: 'array', minItems: 1, items: { anyOf: [{ type: 'number' }, { type: 'string' }] } }],
});

const trafficRuleSchema = z
  .strictObject({
    cidr: cidrSchema.meta({ description: 'CIDR block of the other side. "0.0.0.0/0" is any address.' }),
    protocol: protocolSchema
      .optional()
      .meta({ description: 'Protocol to allow. Default: "tcp" with a "port", otherwise "all".' }),
    port: z
      .union([z.number(), portText], { error: PORT })
      .refine(isPortRange, { error: PORT })
      .optional()
      .meta({
        description:
          'Destination port, a range such as "9092-9094", or a list of them, each of which counts as a rule. Default: all ports.',
      }),
  })
  .refine(({ protocol, port }) => protocol !== 'all' || port === undefined, {
    error: '"tcp" or "udp" when "port" is set',
    path: ['protocol'],
  });
export type EgressRule = z.output<typeof trafficRuleSchema>;

/** Makes a rule of each port in a list. The added rules go last, so that errors name the others by their written positions. */
function withOnePortPerRule(rules: unknown): unknown {
  if (!Array.isArray(rules)) return rules;
  const groups = rules.map((rule: { readonly port?: unknown } | null) =>
    Array.isArray(rule?.port) && rule.port.length > 0
      ? rule.port.map((port: unknown) => ({ ...rule, port }))
      : [rule],
  );
  return [...groups.map(([first]) => first), ...groups.flatMap((group) => group.slice(1))];
}

export const trafficRulesSchema = (max: number) =>
  alsoWrittenAs(
    z
      .array(trafficRuleSchema, { error: 'a list of rules, e.g. "- { cidr: 10.20.0.0/16, port: 5432 }"' })
      .max(max, { error: `at most ${max} rules` }),
    { read: withOnePortPerRule },
  );

export const protocolOf = ({ protocol, port }: EgressRule): 'all' | 'tcp' | 'udp' =>
  protocol ?? (port === undefined ? 'all' : 'tcp');

/** AWS allows 60 outbound rules in a security group by default, and the zone needs some itself. */
export const egressSchema = trafficRulesSchema(40).optional().meta({
  description:
    'What pods and worker nodes may connect to outside the zone, besides TCP ports 80 and 443 and NTP. At most 40 rules. Default: nothing else.',
});

export const awsId = (prefix: string, noun: string) =>
  patternSchema(
    new RegExp(`^${prefix}-[0-9a-f]{8,17}$`),
    `the id of a ${noun}, e.g. "${prefix}-0123456789abcdef0"`,
  );

const route = z
  .strictObject({
    cidr: cidrSchema.meta({ description: 'Destination CIDR block.' }),
    transitGateway: awsId('tgw', 'transit gateway').optional().meta({
      description:
        'Id of a transit gateway, to which the zone attaches its VPC. An existing VPC must already be attached.',
    }),
    peerVpc: awsId('vpc', 'VPC').optional().meta({
      description: 'Id of a VPC in the same account and region, to peer with the VPC of the zone.',
    }),
    peerRouteTables: z.array(awsId('rtb', 'route table')).min(1).max(4).optional().meta({
      description:
        'Up to 4 route tables of "peerVpc" that get a route back to the zone. Required with "peerVpc".',
    }),
  })
  .refine(({ transitGateway, peerVpc }) => (transitGateway === undefined) !== (peerVpc === undefined), {
    error: 'exactly one of "transitGateway" and "peerVpc"',
  })
  .refine(({ peerVpc, peerRouteTables }) => (peerVpc === undefined) === (peerRouteTables === undefined), {
    error: '"peerVpc" and "peerRouteTables" together: replies need a route back to the zone',
  });
export type OutsideRoute = z.output<typeof route>;

export const routesSchema = z
  .array(route, {
    error: 'a list of routes, e.g. "- { cidr: 10.20.0.0/16, transitGateway: tgw-0123456789abcdef0 }"',
  })
  .max(8, { error: 'at most 8 routes' })
  .optional()
  .meta({
    description:
      'Routes from the private subnets to other networks, at most 8. A route opens no port: see "egress". Default: none.',
  });

/**
 * Returns what was expected of a route's destination, if it is unusable. It may contain the zone's ranges, as
 * 10.0.0.0/8 does, because the more specific route wins.
 *
 * @param own the ranges of the zone's VPC, pods and Services
 */
export function routeDestinationProblem(
  { cidr, peerVpc }: OutsideRoute,
  earlier: readonly OutsideRoute[],
  own: readonly string[],
): string | undefined {
  if (cidr === '0.0.0.0/0') return 'a smaller range: the default route leads to the NAT gateway';
  if (earlier.some((other) => other.cidr === cidr)) return 'a range that no other route has';
  const clashes = peerVpc === undefined ? cidrContains : cidrsOverlap;
  const taken = own.find((range) => clashes(parseCidr(range), parseCidr(cidr)));
  return taken && `a range outside the zone's own ${taken}`;
}
