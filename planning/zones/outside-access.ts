/** Checks that the account has what `network.routes` and `awsRoles` refer to. */
import { loadEc2Sdk, type AwsClients } from '../../connections/aws.ts';
import { readObjectText } from '../../connections/zone-store.ts';
import { ISSUER_KEYS_KEY, tokenIssuerBucket } from '../../domain/aws/token-issuer.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { cidrsOverlap, parseCidr } from '../../domain/network/cidr.ts';
import { zoneAddressesFromSpec } from '../../domain/zone/layout/layout.ts';
import type { OutsideRoute } from '../../domain/zone/spec/outside-networks.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { resourceRefsByStep, type ManifestEntry } from '../../domain/zone/state/zone-manifest.ts';
import { VPC_STEP } from '../../domain/zone/steps/network-steps.ts';
import { connectionStep } from '../../domain/zone/steps/outside-steps.ts';
import { filtered, findVpc } from '../account/vpc.ts';

type Clients = Pick<AwsClients, 'ec2' | 's3'>;

interface PlannedZone {
  readonly file: string;
  readonly spec: ZoneSpec;
  readonly bucket: string;
  /** The resources of the zone, if it exists. */
  readonly made?: readonly ManifestEntry[];
}

/** @throws {InvalidInput} naming each route that cannot work, and a missing token issuer */
export async function assertOutsideAccessPossible(aws: Clients, zone: PlannedZone): Promise<void> {
  const issues = zone.spec.awsRoles ? await issuerIssues(aws, zone) : [];
  const { vpc, routes = [] } = zone.spec.network;
  // The routes of a zone in an existing VPC are checked with that VPC.
  for (const [at, route] of (vpc ? [] : routes).entries()) {
    const { transitGateway, peerVpc } = route;
    const expected = transitGateway
      ? await transitGatewayProblem(aws, zone, transitGateway)
      : ((await peerVpcProblem(aws, zone, route)) ?? (await peerRouteTablesProblem(aws, zone, route)));
    if (expected) issues.push({ path: `network.routes[${at}]`, value: transitGateway ?? peerVpc, expected });
  }
  if (issues.length > 0) throw new InvalidInput(zone.file, issues);
}

async function issuerIssues(aws: Clients, { bucket }: PlannedZone): Promise<InputIssue[]> {
  try {
    if (await readObjectText(aws, tokenIssuerBucket(bucket), ISSUER_KEYS_KEY)) return [];
  } catch (error) {
    if (!['NoSuchBucket', 'AccessDenied'].includes((error as Error).name)) throw error;
  }
  const expected = 'a token issuer for this zone store: run "zonewright aws issuer" first';
  return [{ path: 'awsRoles', value: true, expected }];
}

async function transitGatewayProblem(
  { ec2 }: Clients,
  { spec, made = [] }: PlannedZone,
  id: string,
): Promise<string | undefined> {
  const { DescribeTransitGatewaysCommand, DescribeTransitGatewayVpcAttachmentsCommand } = loadEc2Sdk();
  const { TransitGateways = [] } = await ec2.send(
    new DescribeTransitGatewaysCommand(filtered('transit-gateway-id', id)),
  );
  if (!TransitGateways.some(({ State }) => State === 'available' || State === 'modifying'))
    return `an available transit gateway in ${spec.region} that this account owns or that is shared with it`;
  const vpc = resourceRefsByStep(made).get(VPC_STEP);
  if (vpc === undefined || made.some(({ step }) => step === connectionStep(id))) return undefined;
  const { TransitGatewayVpcAttachments: all = [] } = await ec2.send(
    new DescribeTransitGatewayVpcAttachmentsCommand(filtered('vpc-id', vpc.id)),
  );
  const other = all.find(({ TransitGatewayId, State }) => TransitGatewayId === id && State === 'available');
  return (
    other &&
    `a transit gateway that the VPC is not attached to yet: zonewright did not create ${other.TransitGatewayAttachmentId}`
  );
}

async function peerVpcProblem(
  { ec2 }: Clients,
  { spec }: PlannedZone,
  { cidr, peerVpc }: OutsideRoute,
): Promise<string | undefined> {
  const vpc = await findVpc({ ec2 }, peerVpc);
  if (vpc === undefined)
    return `a VPC of this account in ${spec.region}; use a transit gateway to reach others`;
  const { ranges } = vpc;
  const overlaps = (other: string): boolean =>
    ranges.some((range) => cidrsOverlap(parseCidr(range), parseCidr(other)));
  const { vpcCidr } = zoneAddressesFromSpec(spec);
  if (overlaps(vpcCidr)) return `a VPC that does not overlap the zone's own ${vpcCidr}`;
  return overlaps(cidr) ? undefined : `a VPC with addresses in ${cidr}; this one has ${ranges.join(', ')}`;
}

async function peerRouteTablesProblem(
  { ec2 }: Clients,
  { spec, made = [] }: PlannedZone,
  { peerVpc = '', peerRouteTables = [] }: OutsideRoute,
): Promise<string | undefined> {
  const { RouteTables = [] } = await ec2.send(
    new (loadEc2Sdk().DescribeRouteTablesCommand)(filtered('vpc-id', peerVpc)),
  );
  const { vpcCidr } = zoneAddressesFromSpec(spec);
  const own = resourceRefsByStep(made).get(connectionStep(peerVpc))?.id ?? '';
  for (const id of peerRouteTables) {
    const table = RouteTables.find(({ RouteTableId }) => RouteTableId === id);
    if (table === undefined) return `"peerRouteTables" of that VPC, which has no ${id}`;
    if (
      table.Routes?.some((one) => one.DestinationCidrBlock === vpcCidr && one.VpcPeeringConnectionId !== own)
    )
      return `"peerRouteTables" without another route to the zone's ${vpcCidr}, which ${id} has`;
  }
  return undefined;
}
