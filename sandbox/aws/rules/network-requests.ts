/** Checks and normalizes requests for a VPC's resources as EC2 was recorded to do, where the emulator differs. */
import {
  AwsError,
  ec2Response,
  parseListParameter,
  type AwsBehaviorMiddleware,
  type AwsCall,
  type AwsResponse,
} from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems, xmlText, type XmlObject } from '../proxy/xml.ts';

/** Throws EC2's error, returns EC2's response, or returns nothing to pass the call on. */
type Check = (world: SimulatedAccount, call: AwsCall) => Promise<AwsResponse | void> | void;

const CHECKS: Readonly<Record<string, Check>> = {
  CreateSubnet: (_world, { params }) => {
    const cidr = params.get('CidrBlock') ?? '';
    if (Number(cidr.split('/')[1]) > 28)
      throw new AwsError('InvalidSubnet.Range', `The CIDR '${cidr}' is invalid.`);
  },
  DescribeSubnets: refusePagedIds('SubnetId'),
  DescribeVolumes: refusePagedIds('VolumeId'),
  DescribeInstances: refusePagedIds('InstanceId'),
  DescribeSecurityGroups: (_world, { params }) => {
    const id = parseListParameter(params, 'GroupId').find((one) => /^sg-0{17}$/.test(one));
    if (id !== undefined) throw new AwsError('InvalidGroupId.Malformed', `Invalid id: "${id}"`);
  },
  AuthorizeSecurityGroupIngress: checkNewRules,
  AuthorizeSecurityGroupEgress: checkNewRules,
  RevokeSecurityGroupIngress: clearHostBits,
  RevokeSecurityGroupEgress: clearHostBits,
  CreateNetworkAclEntry: async (world, call) => {
    const entry = await findAclEntry(world, call);
    const isSame = Object.entries(ACL_ENTRY_FIELDS).every(
      ([name, path]) => xmlText(entry, ...path) === (call.params.get(name) ?? undefined),
    );
    return entry && isSame ? ec2Response(call, { return: 'true' }) : undefined;
  },
  DeleteNetworkAclEntry: async (world, call) => {
    if ((await findAclEntry(world, call)) !== undefined) return;
    const message = `The network ACL has no entry with the number ${call.params.get('RuleNumber')}`;
    throw new AwsError('InvalidNetworkAclEntry.NotFound', message);
  },
  AttachInternetGateway: async (world, { params }) => {
    const vpcId = params.get('VpcId') ?? '';
    const attached = await gatewayOf(world, vpcId);
    if (attached === undefined || attached === params.get('InternetGatewayId')) return;
    throw new AwsError('InvalidParameterValue', `Network ${vpcId} already has an internet gateway attached`);
  },
  CreateRoute: async (world, { params }) => {
    const gatewayId = params.get('GatewayId') ?? '';
    const tableId = params.get('RouteTableId') ?? '';
    if (!gatewayId.startsWith('igw-')) return;
    // An unknown gateway has its own error.
    await world.emulator.ec2('DescribeInternetGateways', { 'InternetGatewayId.1': gatewayId });
    const tables = await world.emulator.ec2('DescribeRouteTables', { 'RouteTableId.1': tableId });
    const vpcId = xmlText(xmlItems(tables, 'routeTableSet')[0], 'vpcId');
    if (vpcId === undefined || (await gatewayOf(world, vpcId)) === gatewayId) return;
    const message = `route table ${tableId} and network gateway ${gatewayId} belong to different networks`;
    throw new AwsError('InvalidParameterValue', message);
  },
};

export const networkRequestEmulation = (world: SimulatedAccount): AwsBehaviorMiddleware => ({
  name: 'network-requests',
  actions: Object.keys(CHECKS).map((action) => `ec2:${action}`),
  apply: async (call, next) => (await CHECKS[call.action]!(world, call)) ?? next(call),
});

function refusePagedIds(name: string): Check {
  return (_world, { params }) => {
    if (!params.has(`${name}.1`) || !params.has('MaxResults')) return;
    const message = `The parameter ${name} cannot be used with the parameter MaxResults`;
    throw new AwsError('InvalidParameterCombination', message);
  };
}

/** EC2 stores `10.0.0.7/24` as `10.0.0.0/24`. */
function clearHostBits(_world: SimulatedAccount, { params }: AwsCall): void {
  for (const [name, value] of Array.from(params)) {
    const [, address, length] = /^(\d+\.\d+\.\d+\.\d+)\/(\d+)$/.exec(value) ?? [];
    if (!name.endsWith('CidrIp') || address === undefined) continue;
    const octets = address.split('.').map((octet, index) => {
      const hostBits = Math.min(8, Math.max(0, 8 * (index + 1) - Number(length)));
      return Number(octet) - (Number(octet) % 2 ** hostBits);
    });
    params.set(name, `${octets.join('.')}/${length}`);
  }
}

/** A rule can name only a group of its own VPC, or of a peered VPC. */
async function checkNewRules(world: SimulatedAccount, call: AwsCall): Promise<void> {
  clearHostBits(world, call);
  const named = [...call.params].filter(([name]) => /\.Groups\.\d+\.GroupId$/.test(name));
  if (named.length === 0) return;
  const groups = xmlItems(await world.emulator.ec2('DescribeSecurityGroups'), 'securityGroupInfo');
  const vpcOf = (id: string | null) =>
    xmlText(
      groups.find(({ groupId }) => groupId === id),
      'vpcId',
    );
  const own = vpcOf(call.params.get('GroupId'));
  for (const other of named.map(([, id]) => vpcOf(id))) {
    if (own === undefined || other === undefined || other === own || (await arePeered(world, own, other)))
      continue;
    throw new AwsError(
      'InvalidGroup.NotFound',
      'You have specified two resources that belong to different networks.',
    );
  }
}

async function arePeered({ emulator }: SimulatedAccount, ...vpcIds: string[]): Promise<boolean> {
  const all = xmlItems(await emulator.ec2('DescribeVpcPeeringConnections'), 'vpcPeeringConnectionSet');
  return all.some(
    (one) =>
      xmlText(one, 'status', 'code') === 'active' &&
      ['requesterVpcInfo', 'accepterVpcInfo'].every((side) =>
        vpcIds.includes(xmlText(one, side, 'vpcId') ?? ''),
      ),
  );
}

/** For each parameter of CreateNetworkAclEntry, its path in a described entry. */
const ACL_ENTRY_FIELDS: Readonly<Record<string, readonly string[]>> = {
  Protocol: ['protocol'],
  RuleAction: ['ruleAction'],
  CidrBlock: ['cidrBlock'],
  'PortRange.From': ['portRange', 'from'],
  'PortRange.To': ['portRange', 'to'],
};

async function findAclEntry(
  { emulator }: SimulatedAccount,
  { params }: AwsCall,
): Promise<XmlObject | undefined> {
  const id = params.get('NetworkAclId');
  const acls = xmlItems(await emulator.ec2('DescribeNetworkAcls'), 'networkAclSet');
  const acl = acls.find(({ networkAclId }) => networkAclId === id);
  if (acl === undefined)
    throw new AwsError('InvalidNetworkAclID.NotFound', `The network ACL '${id}' does not exist`);
  return xmlItems(acl, 'entrySet').find(
    ({ ruleNumber, egress }) => ruleNumber === params.get('RuleNumber') && egress === params.get('Egress'),
  );
}

async function gatewayOf({ emulator }: SimulatedAccount, vpcId: string): Promise<string | undefined> {
  const filter = { 'Filter.1.Name': 'attachment.vpc-id', 'Filter.1.Value.1': vpcId };
  const found = await emulator.ec2('DescribeInternetGateways', filter);
  return xmlText(xmlItems(found, 'internetGatewaySet')[0], 'internetGatewayId');
}
