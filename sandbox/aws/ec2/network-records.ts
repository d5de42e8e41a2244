/** Pure functions that convert the emulator's EC2 records into a network model. */
import type {
  InterfaceModel,
  NatGatewayModel,
  NetworkModel,
  RouteModel,
  RouteTableModel,
  SecurityGroupModel,
  SecurityRuleModel,
  SubnetModel,
  VpcModel,
} from '../../network/model.ts';
import { xmlItems, xmlTextOrEmpty, xmlText, type XmlObject } from '../proxy/xml.ts';

/** The EC2 data that the network model is built from: each response field and the call that returns it. */
export const NETWORK_DESCRIBE_CALLS = {
  vpcSet: 'DescribeVpcs',
  internetGatewaySet: 'DescribeInternetGateways',
  subnetSet: 'DescribeSubnets',
  routeTableSet: 'DescribeRouteTables',
  networkInterfaceSet: 'DescribeNetworkInterfaces',
  reservationSet: 'DescribeInstances',
  natGatewaySet: 'DescribeNatGateways',
  securityGroupInfo: 'DescribeSecurityGroups',
  networkAclSet: 'DescribeNetworkAcls',
} as const;

export type NetworkResponseField = keyof typeof NETWORK_DESCRIBE_CALLS;

/** The items from the latest response to each Describe call, keyed by response field. */
export type NetworkRecords = Partial<Record<NetworkResponseField, XmlObject[]>>;

export interface NatGatewayState {
  /** Address in the gateway's subnet. The address that the emulator chose might be outside the subnet. */
  readonly privateIp: string;
  readonly state: string;
}

/** Returns the public address that an instance was assigned at launch. */
export type PublicIpLookup = (instanceId: string) => string | undefined;

/** Interface owners that are not instances (load balancers and non-EC2 hosts), by interface id. */
export type NonInstanceEniOwners = Map<
  string,
  Pick<InterfaceModel, 'instanceId' | 'publicIp' | 'outside' | 'isOpen'>
>;

export function buildNetworkModel(
  records: Readonly<NetworkRecords>,
  natOf: (id: string) => NatGatewayState | undefined,
  publicIpOf: PublicIpLookup,
  guests: NonInstanceEniOwners,
): NetworkModel {
  const {
    vpcSet: vpcs = [],
    internetGatewaySet: gateways = [],
    subnetSet: subnets = [],
    routeTableSet: tables = [],
    networkInterfaceSet: interfaces = [],
    reservationSet: instances = [],
    natGatewaySet: nats = [],
    securityGroupInfo: groups = [],
    networkAclSet: acls = [],
  } = records;
  const hopLimits = new Map<string, number>();
  for (const instance of instances.flatMap((reservation) => xmlItems(reservation, 'instancesSet'))) {
    if (xmlText(instance, 'instanceState', 'name') === 'terminated') continue;
    const limit = Number(xmlText(instance, 'metadataOptions', 'httpPutResponseHopLimit') ?? '1');
    hopLimits.set(xmlText(instance, 'instanceId') ?? '', limit);
  }
  return {
    vpcs: vpcs.map((vpc) => vpcModel(vpc, gateways)),
    subnets: subnets
      .flatMap((subnet) => subnetModel(subnet, tables))
      .map((one) => ({ ...one, ...aclOf(one.id, acls) })),
    routeTables: tables.map((table) => routeTableModel(table)),
    interfaces: interfaces.flatMap((each) => interfaceModel(each, hopLimits, publicIpOf, guests)),
    natGateways: nats.flatMap((nat) => natModel(nat, natOf)),
    securityGroups: groups.map((group) => securityGroupModel(group)),
  };
}

/** The CIDR blocks of a VPC, with the primary block first. */
export function cidrBlocksOf(vpc: XmlObject): string[] {
  const associated = xmlItems(vpc, 'cidrBlockAssociationSet')
    .filter((each) => (xmlText(each, 'cidrBlockState', 'state') ?? 'associated') === 'associated')
    .flatMap((each) => xmlText(each, 'cidrBlock') ?? []);
  return [...new Set([xmlTextOrEmpty(vpc, 'cidrBlock'), ...associated])];
}

function vpcModel(vpc: XmlObject, gateways: readonly XmlObject[]): VpcModel {
  const id = xmlTextOrEmpty(vpc, 'vpcId');
  const attached = gateways.some((gateway) =>
    xmlItems(gateway, 'attachmentSet').some((each) => each['vpcId'] === id),
  );
  return {
    id,
    cidrs: cidrBlocksOf(vpc),
    internetGateway: attached,
  };
}

function subnetModel(subnet: XmlObject, tables: readonly XmlObject[]): SubnetModel[] {
  const id = xmlTextOrEmpty(subnet, 'subnetId');
  const vpcId = xmlTextOrEmpty(subnet, 'vpcId');
  const associations = (table: XmlObject): XmlObject[] => xmlItems(table, 'associationSet');
  const table =
    tables.find((each) => associations(each).some((one) => one['subnetId'] === id)) ??
    tables.find(
      (each) => each['vpcId'] === vpcId && associations(each).some((one) => one['main'] === 'true'),
    );
  if (table === undefined) return [];
  return [
    {
      id,
      vpcId,
      cidr: xmlTextOrEmpty(subnet, 'cidrBlock'),
      routeTableId: xmlTextOrEmpty(table, 'routeTableId'),
    },
  ];
}

function interfaceModel(
  each: XmlObject,
  hopLimits: ReadonlyMap<string, number>,
  publicIpOf: PublicIpLookup,
  guests: NonInstanceEniOwners,
): InterfaceModel[] {
  const guest = guests.get(xmlTextOrEmpty(each, 'networkInterfaceId'));
  const instanceId = guest?.instanceId ?? xmlText(each, 'attachment', 'instanceId');
  const metadataHopLimit = guest ? 1 : hopLimits.get(instanceId ?? '');
  if (instanceId === undefined || metadataHopLimit === undefined) return [];
  const publicIp = xmlText(each, 'association', 'publicIp') ?? publicIpOf(instanceId);
  const model = {
    id: xmlTextOrEmpty(each, 'networkInterfaceId'),
    instanceId,
    vpcId: xmlTextOrEmpty(each, 'vpcId'),
    subnetId: xmlTextOrEmpty(each, 'subnetId'),
    privateIp: xmlTextOrEmpty(each, 'privateIpAddress'),
    macAddress: xmlTextOrEmpty(each, 'macAddress'),
    sourceDestCheck: xmlTextOrEmpty(each, 'sourceDestCheck') !== 'false',
    securityGroupIds: xmlItems(each, 'groupSet')
      .map((group) => xmlTextOrEmpty(group, 'groupId'))
      .sort(),
    metadataHopLimit,
    ...guest,
  };
  return [publicIp === undefined ? model : { ...model, publicIp }];
}

function natModel(nat: XmlObject, states: (id: string) => NatGatewayState | undefined): NatGatewayModel[] {
  const id = xmlTextOrEmpty(nat, 'natGatewayId');
  const publicIp = xmlText(xmlItems(nat, 'natGatewayAddressSet')[0], 'publicIp');
  const known = states(id);
  if (known === undefined || known.state === 'deleted' || publicIp === undefined) return [];
  const { privateIp, state } = known;
  return [
    { id, subnetId: xmlTextOrEmpty(nat, 'subnetId'), privateIp, publicIp, available: state === 'available' },
  ];
}

function routeTableModel(table: XmlObject): RouteTableModel {
  const routes = xmlItems(table, 'routeSet').flatMap((route): RouteModel[] => {
    const destination = xmlText(route, 'destinationCidrBlock');
    const target = routeTarget(route);
    return destination === undefined || target === undefined ? [] : [{ destination, target }];
  });
  return { id: xmlTextOrEmpty(table, 'routeTableId'), vpcId: xmlTextOrEmpty(table, 'vpcId'), routes };
}

function routeTarget(route: XmlObject): RouteModel['target'] | undefined {
  const gateway = xmlText(route, 'gatewayId');
  if (gateway === 'local') return undefined;
  if (xmlText(route, 'state') === 'blackhole') return { kind: 'blackhole' };
  if (gateway?.startsWith('igw-') === true) return { kind: 'internet-gateway' };
  if (xmlText(route, 'transitGatewayId') ?? xmlText(route, 'vpcPeeringConnectionId'))
    return { kind: 'private-network' };
  const nat = xmlText(route, 'natGatewayId');
  if (nat !== undefined) return { kind: 'nat-gateway', id: nat };
  const id = xmlText(route, 'networkInterfaceId');
  return id === undefined ? { kind: 'blackhole' } : { kind: 'interface', id };
}

function securityGroupModel(group: XmlObject): SecurityGroupModel {
  const rules = (name: string): SecurityRuleModel[] =>
    xmlItems(group, name).flatMap((each) => ruleModels(each));
  const ingress = rules('ipPermissions');
  const egress = rules('ipPermissionsEgress');
  return { id: xmlTextOrEmpty(group, 'groupId'), vpcId: xmlTextOrEmpty(group, 'vpcId'), ingress, egress };
}

const PROTOCOLS: Readonly<Record<string, SecurityRuleModel['protocol']>> = {
  tcp: 'tcp',
  '6': 'tcp',
  udp: 'udp',
  '17': 'udp',
  icmp: 'icmp',
  '1': 'icmp',
  '-1': '-1',
  all: '-1',
};

function ruleModels(permission: XmlObject): SecurityRuleModel[] {
  const protocol = PROTOCOLS[xmlTextOrEmpty(permission, 'ipProtocol')];
  if (protocol === undefined) return [];
  const peers: Array<SecurityRuleModel['peer']> = [
    ...xmlItems(permission, 'ipRanges').map((range) => ({ cidr: xmlTextOrEmpty(range, 'cidrIp') })),
    ...xmlItems(permission, 'groups').map((group) => ({ securityGroupId: xmlTextOrEmpty(group, 'groupId') })),
  ];
  const from = xmlText(permission, 'fromPort');
  const to = xmlText(permission, 'toPort');
  const ports = {
    ...(from === undefined || protocol === '-1' ? {} : { fromPort: Number(from) }),
    ...(to === undefined || protocol === '-1' ? {} : { toPort: Number(to) }),
  };
  return peers.map((peer) => ({ protocol, ...ports, peer }));
}

/** The rules of the subnet's network ACL, unless it uses the default ACL. */
function aclOf(subnetId: string, acls: readonly XmlObject[]): Pick<SubnetModel, 'acl'> {
  const own = acls.find((acl) => xmlItems(acl, 'associationSet').some((one) => one['subnetId'] === subnetId));
  if (own === undefined || own['default'] === 'true') return {};
  const entries = xmlItems(own, 'entrySet').toSorted(
    (a, b) => Number(a['ruleNumber']) - Number(b['ruleNumber']),
  );
  const acl = entries.map((entry) => {
    const from = xmlText(entry, 'portRange', 'from');
    const to = xmlText(entry, 'portRange', 'to');
    return {
      egress: entry['egress'] === 'true',
      allows: entry['ruleAction'] === 'allow',
      cidr: xmlTextOrEmpty(entry, 'cidrBlock'),
      protocol: xmlTextOrEmpty(entry, 'protocol'),
      ...(to === undefined ? {} : { ports: `${from ?? 0}-${to}` }),
    };
  });
  return { acl };
}
