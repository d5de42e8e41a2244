/** Reads an existing VPC, and says what is wrong with a range or gateway in it. A problem is the text after "expected". */
import { loadEc2Sdk, type AwsClients } from '../../connections/aws.ts';
import { collectPages } from '../../connections/pagination.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { cidrContains, cidrsOverlap, parseCidr } from '../../domain/network/cidr.ts';
import { TAG_PREFIX } from '../../domain/resources/resource.ts';
import { getCallerIdentity } from './account.ts';

export type VpcClients = Pick<AwsClients, 'ec2' | 'sts'>;

interface Subnet {
  readonly id: string;
  readonly cidr: string;
  readonly availabilityZone: string;
  /** The operation and zone that created the subnet. A bake has no zone. */
  readonly operation: string | undefined;
  readonly zone: string | undefined;
}

export interface Vpc {
  readonly id: string;
  readonly ranges: readonly string[];
  readonly subnets: readonly Subnet[];
}

/** Unlike a request by id, a filter does not fail for an unknown id. */
export const filtered = (Name: string, value = '') => ({ Filters: [{ Name, Values: [value] }] });

export const issueIf = (path: string, value: unknown, expected: string | undefined): InputIssue[] =>
  expected === undefined ? [] : [{ path, value, expected }];

export async function findVpc(
  { ec2 }: Pick<AwsClients, 'ec2'>,
  id: string | undefined,
): Promise<{ readonly owner: string | undefined; readonly ranges: string[] } | undefined> {
  const { Vpcs: [vpc] = [] } = await ec2.send(new (loadEc2Sdk().DescribeVpcsCommand)(filtered('vpc-id', id)));
  const ranges = (vpc?.CidrBlockAssociationSet ?? []).flatMap(({ CidrBlock = [], CidrBlockState }) =>
    CidrBlockState?.State === 'associated' ? CidrBlock : [],
  );
  return vpc && { owner: vpc.OwnerId, ranges };
}

/** @throws {InvalidInput} at `path` of `file`, unless this account can run machines in new subnets of the VPC */
export async function readUsableVpc(aws: VpcClients, id: string, file: string, path: string): Promise<Vpc> {
  const refusal = (expected: string): InvalidInput => new InvalidInput(file, [{ path, value: id, expected }]);
  const [vpc, { accountId }] = await Promise.all([findVpc(aws, id), getCallerIdentity(aws)]);
  if (vpc === undefined) throw refusal(`a VPC of account ${accountId} in ${await aws.ec2.config.region()}`);
  if (vpc.owner !== accountId)
    throw refusal(
      `a VPC of account ${accountId}: only its owner, ${vpc.owner}, can create subnets in a shared VPC`,
    );
  const { EnableDnsSupport } = await aws.ec2.send(
    new (loadEc2Sdk().DescribeVpcAttributeCommand)({ VpcId: id, Attribute: 'enableDnsSupport' }),
  );
  if (EnableDnsSupport?.Value !== true)
    throw refusal('a VPC with DNS support (enableDnsSupport), because machines use its resolver');
  return { id, ranges: vpc.ranges, subnets: await listSubnets(aws, id) };
}

async function listSubnets({ ec2: client }: VpcClients, vpcId: string): Promise<Subnet[]> {
  const pages = loadEc2Sdk().paginateDescribeSubnets({ client }, filtered('vpc-id', vpcId));
  const subnets = await collectPages(pages, ({ Subnets }) => Subnets);
  return subnets.flatMap(({ SubnetId: id = '', CidrBlock: cidr, AvailabilityZone = '', Tags = [] }) => {
    const tag = (key: string): string | undefined => Tags.find(({ Key }) => Key === TAG_PREFIX + key)?.Value;
    // An IPv6-only subnet has no IPv4 range.
    if (!cidr) return [];
    return { id, cidr, availabilityZone: AvailabilityZone, operation: tag('operation'), zone: tag('zone') };
  });
}

export const isInsideVpc = ({ ranges }: Vpc, cidr: string): boolean =>
  ranges.some((range) => cidrContains(parseCidr(range), parseCidr(cidr)));

/** @param isIgnored selects the subnets that may be in the range */
export function freeRangeProblem(
  vpc: Vpc,
  cidr: string,
  isIgnored: (subnet: Subnet) => boolean = () => false,
): string | undefined {
  if (!isInsideVpc(vpc, cidr)) return `a range inside ${vpc.id}, which has ${vpc.ranges.join(', ')}`;
  const taken = vpc.subnets.find(
    (subnet) => !isIgnored(subnet) && cidrsOverlap(parseCidr(subnet.cidr), parseCidr(cidr)),
  );
  const owner = taken?.zone ?? taken?.operation;
  return taken && `a free range of ${vpc.id}: ${taken.id}${owner ? ` of ${owner}` : ''} has ${taken.cidr}`;
}

/** Checks that new subnets in the given availability zones can route through a gateway or network interface. */
export async function gatewayProblem(
  aws: VpcClients,
  vpc: Vpc,
  id: string,
  availabilityZones: readonly string[],
): Promise<string | undefined> {
  if (id.startsWith('igw-')) return internetGatewayProblem(aws, vpc, id);
  if (id.startsWith('nat-')) return natGatewayProblem(aws, vpc, id);
  if (id.startsWith('eni-')) return networkInterfaceProblem(aws, vpc, id);
  return transitGatewayProblem(aws, vpc, id, availabilityZones);
}

async function internetGatewayProblem(
  { ec2 }: VpcClients,
  vpc: Vpc,
  id: string,
): Promise<string | undefined> {
  const { InternetGateways: [gateway] = [] } = await ec2.send(
    new (loadEc2Sdk().DescribeInternetGatewaysCommand)(filtered('attachment.vpc-id', vpc.id)),
  );
  if (gateway?.InternetGatewayId === id) return undefined;
  return `the internet gateway of ${vpc.id}, which has ${gateway?.InternetGatewayId ?? 'none'}`;
}

async function natGatewayProblem(
  { ec2: client }: VpcClients,
  vpc: Vpc,
  id: string,
): Promise<string | undefined> {
  const pages = loadEc2Sdk().paginateDescribeNatGateways(
    { client },
    { Filter: filtered('vpc-id', vpc.id).Filters },
  );
  const available = (await collectPages(pages, ({ NatGateways }) => NatGateways))
    .filter(({ State }) => State === 'available')
    .map(({ NatGatewayId }) => NatGatewayId);
  if (available.includes(id)) return undefined;
  return `an available NAT gateway of ${vpc.id}, which has ${available.join(', ') || 'none'}`;
}

async function networkInterfaceProblem(
  { ec2 }: VpcClients,
  vpc: Vpc,
  id: string,
): Promise<string | undefined> {
  const { NetworkInterfaces: [found] = [] } = await ec2.send(
    new (loadEc2Sdk().DescribeNetworkInterfacesCommand)(filtered('network-interface-id', id)),
  );
  if (found?.VpcId === vpc.id && found.Status === 'in-use' && !found.SourceDestCheck) return undefined;
  return `an attached network interface of ${vpc.id} whose source/destination check is off`;
}

/** https://docs.aws.amazon.com/vpc/latest/tgw/tgw-vpc-attachments.html */
async function transitGatewayProblem(
  { ec2 }: VpcClients,
  vpc: Vpc,
  id: string,
  availabilityZones: readonly string[],
): Promise<string | undefined> {
  const { TransitGatewayVpcAttachments: all = [] } = await ec2.send(
    new (loadEc2Sdk().DescribeTransitGatewayVpcAttachmentsCommand)(filtered('vpc-id', vpc.id)),
  );
  const attachment = all.find(
    ({ TransitGatewayId, State }) =>
      TransitGatewayId === id && (State === 'available' || State === 'modifying'),
  );
  if (attachment === undefined) return `a transit gateway that ${vpc.id} is already attached to`;
  const attached = vpc.subnets.filter((subnet) => attachment.SubnetIds?.includes(subnet.id));
  const missing = availabilityZones.filter(
    (name) => !attached.some(({ availabilityZone }) => availabilityZone === name),
  );
  if (missing.length === 0) return undefined;
  return `a transit gateway that machines can reach: ${attachment.TransitGatewayAttachmentId} has no subnet in ${missing.join(', ')}`;
}
