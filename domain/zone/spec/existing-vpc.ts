/** `network.vpc` of the zone file: the user's VPC and gateways. They are never resources of the zone manifest. */
import { z } from 'zod';
import { cidrsOverlap, parseCidr } from '../../network/cidr.ts';
import { AVAILABILITY_ZONE_COUNT } from '../layout/addresses.ts';
import { patternSchema, privateCidrSchema } from './fields.ts';
import { awsId, type OutsideRoute } from './outside-networks.ts';

const GATEWAY = 'the id of a NAT gateway, transit gateway or network interface, e.g. "nat-0123456789abcdef0"';
const GATEWAYS = `${GATEWAY}, or a list with one for each of the 3 availability zones`;
export const outboundGatewaySchema = patternSchema(/^(nat|tgw|eni)-[0-9a-f]{8,17}$/, GATEWAY);

export const existingVpcSchema = z.strictObject({
  id: awsId('vpc', 'VPC').meta({ description: 'Id of a VPC that this account owns.' }),
  internetGateway: awsId('igw', 'VPC’s internet gateway').meta({
    description: 'Id of the internet gateway of that VPC, which the borders use.',
  }),
  outbound: z
    .union(
      [
        outboundGatewaySchema,
        z.array(outboundGatewaySchema).length(AVAILABILITY_ZONE_COUNT, { error: GATEWAYS }),
      ],
      { error: GATEWAYS },
    )
    .optional()
    .meta({
      description:
        'Id of the NAT gateway, transit gateway or network interface through which directors, worker nodes and image builders reach the internet, or three ids in the order of "availabilityZones". Default: "network.nat" applies.',
    }),
  spareCidr: privateCidrSchema(20, 23, '10.20.2.0/23').optional().meta({
    description:
      'A second free range of the VPC, as large as "network.cidr", for drills and "zone upgrade --image". Default: a drill creates a temporary VPC, and an upgrade needs a zone file.',
  }),
});
export type ExistingVpc = z.output<typeof existingVpcSchema>;

/** The user's gateway for the zone's availability zone number `at`, counted from 0. */
export const outboundGatewayOf = (vpc: ExistingVpc | undefined, at: number): string | undefined =>
  Array.isArray(vpc?.outbound) ? vpc.outbound[at] : vpc?.outbound;

export const outboundText = (vpc: ExistingVpc | undefined): string | undefined =>
  vpc?.outbound && [...new Set([vpc.outbound].flat())].join(', ');

interface Network {
  readonly nat: string;
  readonly cidr?: string | undefined;
  readonly vpc?: ExistingVpc | undefined;
  readonly routes?: readonly OutsideRoute[] | undefined;
}

/** The network of a second zone beside this zone, whose range becomes the spare range. Undefined without a spare range. */
export function inSpareRange<N extends Network>(network: N): N | undefined {
  const { cidr, vpc } = network;
  if (vpc?.spareCidr === undefined) return undefined;
  return { ...network, cidr: vpc.spareCidr, vpc: { ...vpc, spareCidr: cidr } };
}

interface Fields {
  readonly network: Network;
  readonly dns: { readonly privateZone?: boolean | undefined };
  readonly hosts?: object | undefined;
}

interface Problem {
  readonly path: readonly PropertyKey[];
  readonly message: string;
}

/** Finds the settings that cannot work in an existing VPC. */
export function existingVpcProblems({ network, dns, hosts }: Fields): Problem[] {
  const { vpc, cidr, nat, routes = [] } = network;
  if (vpc === undefined) return [];
  const problems: Problem[] = [];
  const expect = (path: PropertyKey[], message: string): number => problems.push({ path, message });
  if (cidr === undefined)
    expect(['network', 'cidr'], `a free range of ${vpc.id}, /20 to /23, for the zone's subnets`);
  else if (vpc.spareCidr !== undefined) {
    const own = parseCidr(cidr);
    const spare = parseCidr(vpc.spareCidr);
    if (own.prefix !== spare.prefix || cidrsOverlap(own, spare))
      expect(['network', 'vpc', 'spareCidr'], `a /${own.prefix} other than the zone's own ${cidr}`);
  }
  if (vpc.outbound !== undefined && nat !== 'single')
    expect(['network', 'nat'], 'no value: "network.vpc.outbound" already says where outgoing traffic goes');
  if (dns.privateZone)
    expect(
      ['dns', 'privateZone'],
      'false with "network.vpc": a private hosted zone would answer for the whole VPC, and a second zone could not have one',
    );
  if (hosts !== undefined)
    expect(
      ['hosts'],
      'no hosts with "network.vpc": they need routes to pods in route tables that the zone does not own',
    );
  for (const [at, { peerVpc }] of routes.entries())
    if (peerVpc !== undefined)
      expect(
        ['network', 'routes', at, 'peerVpc'],
        'no peering with "network.vpc", because it would change that VPC; use a transit gateway, or "routes: []"',
      );
  return problems;
}
