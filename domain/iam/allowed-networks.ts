/**
 * The VPCs, route tables and transit gateways that were named to `aws setup --allow`. Their only record is an inline
 * policy of the `aws` worker's role, which that worker can read but not change.
 * https://docs.aws.amazon.com/vpc/latest/peering/security-iam.html
 */
import type { AccountRegion } from '../aws/account-names.ts';
import { InvalidInput } from '../errors.ts';
import type { ZoneSpec } from '../zone/spec/spec.ts';
import { ec2Arn, IS_OWN_RESOURCE } from './ec2-statements.ts';
import type { Policy, PolicyStatement } from './policy.ts';

export const ALLOWED_NETWORKS_POLICY = 'allowed-networks';

/** This many ids fit into the 10,240 characters that IAM allows for a role's inline policies. */
const MAX_IDS = 60;

const LIST_ENTRY = /^(in:vpc|vpc|rtb|tgw)-[0-9a-f]{8,17}$/;

/** The entry that allows subnets in a VPC. Its plain id allows only a peering. */
export const insideVpcEntry = (id: string): string => `in:${id}`;

/** Reads the list back from the JSON text of its policy. */
export function networkIdsIn(policy: string): string[] {
  const entries = [(JSON.parse(policy) as Policy).Statement].flat().flatMap((statement) => {
    const text = JSON.stringify(statement);
    const ids = text.match(/\b(vpc|rtb|tgw)-[0-9a-f]{8,17}\b/g) ?? [];
    return text.includes('"ec2:CreateSubnet"') ? ids.map(insideVpcEntry) : ids;
  });
  return [...new Set(entries)];
}

/** The ids that a zone needs on the list. In an existing VPC it only routes to gateways, which needs no permission on them. */
export function networkIdsOfZone({ network: { vpc, routes = [] } }: ZoneSpec): string[] {
  if (vpc !== undefined) return [insideVpcEntry(vpc.id)];
  return routes
    .flatMap(({ transitGateway, peerVpc, peerRouteTables = [] }) => [
      transitGateway,
      peerVpc,
      ...peerRouteTables,
    ])
    .filter((id) => id !== undefined);
}

/** EC2 authorizes these on the VPC too. The new resource needs zonewright's tag, as in any other VPC. */
const CREATE_IN_VPC = ['Subnet', 'RouteTable', 'SecurityGroup', 'NetworkAcl', 'NatGateway'].map(
  (type) => `ec2:Create${type}`,
);

export interface AllowedNetworkChanges {
  readonly allow?: readonly string[];
  readonly disallow?: readonly string[];
}

/** @throws {InvalidInput} for a malformed id, or too many ids */
export function changeAllowedNetworks(
  current: readonly string[],
  { allow = [], disallow = [] }: AllowedNetworkChanges,
): string[] {
  const expected =
    'the id of a VPC, route table or transit gateway, e.g. "vpc-0123456789abcdef0", or "in:vpc-…" for zones inside a VPC';
  const issues = Object.entries({ '--allow': allow, '--disallow': disallow }).flatMap(([path, given]) =>
    given.filter((id) => !LIST_ENTRY.test(id)).map((value) => ({ path, value, expected })),
  );
  const ids = [...new Set([...current, ...allow])].filter((id) => !disallow.includes(id));
  if (ids.length > MAX_IDS)
    issues.push({ path: '--allow', value: `${ids.length} ids`, expected: `at most ${MAX_IDS} ids in all` });
  if (issues.length > 0) throw new InvalidInput('the command line', issues);
  return ids.toSorted();
}

export function allowedNetworksPolicy(ids: readonly string[], place: AccountRegion): Policy {
  const arnsOf = (prefix: string, type: string): string[] =>
    ids.filter((id) => id.startsWith(prefix)).map((id) => ec2Arn(place, `${type}/${id.replace('in:', '')}`));
  const vpcs = arnsOf('vpc-', 'vpc');
  const peerings = [ec2Arn(place, 'vpc-peering-connection/*')];
  const statements: PolicyStatement[] = [
    // IAM refuses an empty policy. This statement needs no id, and allows nothing without the next one.
    {
      Effect: 'Allow',
      Action: ['ec2:AcceptVpcPeeringConnection'],
      Resource: peerings,
      Condition: IS_OWN_RESOURCE,
    },
    { Effect: 'Allow', Action: ['ec2:AcceptVpcPeeringConnection'], Resource: vpcs },
    {
      Effect: 'Allow',
      Action: [...CREATE_IN_VPC, 'ec2:DescribeVpcAttribute'],
      Resource: arnsOf('in:', 'vpc'),
    },
    {
      Effect: 'Allow',
      Action: ['ec2:CreateVpcPeeringConnection'],
      Resource: vpcs.length === 0 ? [] : peerings,
      Condition: { ArnLike: { 'ec2:AccepterVpc': vpcs } },
    },
    {
      Effect: 'Allow',
      Action: ['ec2:CreateRoute', 'ec2:DeleteRoute'],
      Resource: arnsOf('rtb-', 'route-table'),
    },
    {
      Effect: 'Allow',
      Action: ['ec2:CreateTransitGatewayVpcAttachment'],
      Resource: arnsOf('tgw-', 'transit-gateway'),
    },
  ];
  return { Version: '2012-10-17', Statement: statements.filter(({ Resource }) => Resource.length > 0) };
}
