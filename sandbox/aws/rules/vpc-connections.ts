/**
 * Transit gateway attachments and VPC peering: the filters and tags that the emulator ignores, and the errors that it lacks.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_DescribeVpcPeeringConnections.html
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/errors-overview.html
 */
import {
  AwsError,
  deleteParams,
  matchesPattern,
  parseDescribeFilters,
  type AwsBehaviorMiddleware,
  type AwsCall,
  type AwsResponse,
  type NextHandler,
  parseTagSpecification,
} from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems, xmlText, type XmlObject } from '../proxy/xml.ts';

const SETS: Readonly<Record<string, string>> = {
  DescribeTransitGatewayVpcAttachments: 'transitGatewayVpcAttachments',
  DescribeVpcPeeringConnections: 'vpcPeeringConnectionSet',
};
const CHECKED = [
  'CreateRoute',
  'CreateTransitGatewayVpcAttachment',
  'DeleteTransitGatewayVpcAttachment',
  'DeleteSubnet',
];

export const vpcConnectionEmulation = (world: SimulatedAccount): AwsBehaviorMiddleware => ({
  name: 'vpc-connections',
  actions: [...Object.keys(SETS), ...CHECKED].map((action) => `ec2:${action}`),
  async apply(call, next) {
    const set = SETS[call.action];
    if (set !== undefined) return describeFiltered(call, next, set);
    if (call.action !== 'CreateRoute' || call.params.has('TransitGatewayId'))
      await checkAttachments(world, call);
    const answer = await next(call);
    if (call.action === 'CreateTransitGatewayVpcAttachment') await tagAttachment(world, call, answer);
    return answer;
  },
});

async function tagAttachment(
  { emulator }: SimulatedAccount,
  { params }: AwsCall,
  { document }: AwsResponse,
): Promise<void> {
  const id = xmlText(document?.fields, 'transitGatewayVpcAttachment', 'transitGatewayAttachmentId');
  // This action has the parameter's name in the plural.
  const usual = new URLSearchParams(String(params).replaceAll('TagSpecifications.', 'TagSpecification.'));
  const tags = Object.entries(parseTagSpecification(usual, 'transit-gateway-attachment')).flatMap(
    ([key, value], at) => [
      [`Tag.${at + 1}.Key`, key],
      [`Tag.${at + 1}.Value`, value],
    ],
  );
  if (tags.length > 0) await emulator.ec2('CreateTags', { 'ResourceId.1': id, ...Object.fromEntries(tags) });
}

async function describeFiltered(call: AwsCall, next: NextHandler, set: string): Promise<AwsResponse> {
  const filters = parseDescribeFilters(call.params);
  deleteParams(call.params, 'Filter');
  const answer = await next(call);
  const { fields = {} } = answer.document ?? {};
  const matches = (item: XmlObject): boolean =>
    filters.every(({ name, values }) => {
      const value = filteredValue(item, name);
      return value !== undefined && values.some((pattern) => matchesPattern(pattern, value));
    });
  fields[set] = { item: xmlItems(fields, set).filter(matches) };
  return answer;
}

function filteredValue(item: XmlObject, filter: string): string | undefined {
  if (filter.startsWith('tag:'))
    return xmlText(
      xmlItems(item, 'tagSet').find(({ key }) => key === filter.slice(4)),
      'value',
    );
  const path = filter
    .replace(/^status-/, 'status.')
    .replaceAll(/-(\w)/g, (_, letter: string) => letter.toUpperCase());
  return xmlText(item, ...path.split('.'));
}

async function checkAttachments({ emulator }: SimulatedAccount, { action, params }: AwsCall): Promise<void> {
  const all = xmlItems(
    await emulator.ec2('DescribeTransitGatewayVpcAttachments'),
    'transitGatewayVpcAttachments',
  );
  const [gateway, id, subnet] = ['TransitGatewayId', 'TransitGatewayAttachmentId', 'SubnetId'].map((name) =>
    params.get(name),
  );
  const isAttached = (vpcId: unknown): boolean =>
    all.some((one) => one['transitGatewayId'] === gateway && one['vpcId'] === vpcId);
  if (id && !all.some((one) => one['transitGatewayAttachmentId'] === id))
    throw new AwsError(
      'InvalidTransitGatewayAttachmentID.NotFound',
      `Attachment ${id} was deleted or does not exist.`,
    );
  if (subnet && all.some(({ subnetIds = '' }) => JSON.stringify(subnetIds).includes(subnet)))
    throw new AwsError(
      'DependencyViolation',
      `The subnet '${subnet}' has dependencies and cannot be deleted.`,
    );
  if (isAttached(params.get('VpcId')))
    throw new AwsError(
      'DuplicateTransitGatewayAttachment',
      `${gateway} already has an attachment of this VPC.`,
    );
  if (action !== 'CreateRoute') return;
  const tables = await emulator.ec2('DescribeRouteTables', {
    'RouteTableId.1': params.get('RouteTableId') ?? '',
  });
  if (!isAttached(xmlItems(tables, 'routeTableSet')[0]?.['vpcId']))
    throw new AwsError(
      'InvalidTransitGatewayID.NotFound',
      `The transitGateway ID '${gateway}' does not exist.`,
    );
}
