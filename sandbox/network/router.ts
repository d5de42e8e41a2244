/** A VPC's router: a namespace through which all of the VPC's packets pass, like EC2's mapping service. */
import { subnetAddress } from './addresses.ts';
import { RESOLVER_SERVICE_ADDRESS } from './model.ts';
import type { NatGatewayModel, NetworkModel, VpcModel } from './model.ts';
import {
  INTERNET_LINK,
  LOCAL_ROUTING_TABLE,
  linkNameForEni,
  internetLinkAddresses,
  linkNameForNatGateway,
  routerNamespaceName,
  routingTableNumber,
} from './names.ts';
import type { NamespacePlan, ReversibleIpCommand } from './plan.ts';
import { activeNatGateways, renderRouteTable, ipRouteReplaceCommand } from './route-tables.ts';
import { METADATA_ADDRESS, VPC_RESOLVER_ADDRESS, renderRouterRules } from './router-rules.ts';

const SETTINGS = {
  'ipv4/ip_forward': '1',
  'ipv4/conf/all/rp_filter': '0',
  'ipv4/conf/default/rp_filter': '0',
  'ipv4/conf/all/send_redirects': '0',
  'ipv4/conf/default/send_redirects': '0',
  // Proxy ARP for every routable neighbour, because the machines in a subnet share no Ethernet segment.
  'ipv4/conf/default/proxy_arp': '1',
  'ipv4/neigh/default/proxy_delay': '0',
  'ipv6/conf/all/disable_ipv6': '1',
  'ipv6/conf/default/disable_ipv6': '1',
};

/** Renders a VPC router's namespace. `cut` holds the ids of the interfaces whose link is down. Pure. */
export function renderRouter(
  model: NetworkModel,
  vpc: VpcModel,
  index: number,
  cut: ReadonlySet<string>,
): NamespacePlan {
  const gateways = activeNatGateways(model, vpc);
  return {
    name: routerNamespaceName(index, vpc.id),
    settings: SETTINGS,
    ruleset: renderRouterRules(vpc, model, gateways, cut),
    steps: [
      ...renderAddresses(model, vpc),
      ...renderLocalTable(model, vpc),
      ...gateways.flatMap((gateway) => renderNatLink(model, gateway)),
      ...model.routeTables
        .filter((table) => table.vpcId === vpc.id)
        .flatMap((table) => renderRouteTable(model, vpc, table, gateways)),
      ...renderRules(model, vpc),
    ],
  };
}

function renderAddresses(model: NetworkModel, vpc: VpcModel): ReversibleIpCommand[] {
  const gateways = model.subnets
    .filter((subnet) => subnet.vpcId === vpc.id)
    .map((subnet) => subnetAddress(subnet.cidr, 1));
  const resolvers = vpc.cidrs.map((cidr) => subnetAddress(cidr, 2));
  const own = new Set([METADATA_ADDRESS, VPC_RESOLVER_ADDRESS, ...resolvers, ...gateways]);
  const link = internetLinkAddresses(vpc.id);
  return [
    { add: 'link set lo up' },
    { add: `addr replace ${link.router}/32 dev ${INTERNET_LINK}` },
    { add: `link set ${INTERNET_LINK} up` },
    ...[...own].map((address) => ({
      add: `addr replace ${address}/32 dev lo`,
      remove: `addr del ${address}/32 dev lo`,
    })),
  ];
}

/** The implicit local route: a host route per interface, and a blackhole for the rest of the VPC's CIDR blocks. */
function renderLocalTable(model: NetworkModel, vpc: VpcModel): ReversibleIpCommand[] {
  const table = `table ${LOCAL_ROUTING_TABLE}`;
  const interfaces = model.interfaces.filter((nic) => nic.vpcId === vpc.id);
  return [
    ...vpc.cidrs.map((cidr) => ipRouteReplaceCommand(`blackhole ${cidr}`, table, cidr)),
    ipRouteReplaceCommand(
      `${RESOLVER_SERVICE_ADDRESS}/32 via ${internetLinkAddresses(vpc.id).internet} dev ${INTERNET_LINK} onlink`,
      table,
      `${RESOLVER_SERVICE_ADDRESS}/32`,
    ),
    ...interfaces.flatMap((nic): ReversibleIpCommand[] => {
      const link = linkNameForEni(nic.id);
      return [
        { add: `link set ${link} up` },
        { add: `neigh replace ${nic.privateIp} lladdr ${nic.macAddress} dev ${link} nud permanent` },
        ipRouteReplaceCommand(`${nic.privateIp}/32 dev ${link}`, table, `${nic.privateIp}/32`),
      ];
    }),
  ];
}

function renderNatLink(model: NetworkModel, gateway: NatGatewayModel): ReversibleIpCommand[] {
  const link = linkNameForNatGateway(gateway.id);
  const subnet = model.subnets.find((each) => each.id === gateway.subnetId);
  return [
    { add: `addr replace ${internetLinkAddresses(gateway.id).router}/32 dev ${link}` },
    { add: `link set ${link} up` },
    // Route replies with the table of the gateway's subnet, which is needed to reach pod CIDRs.
    ...(subnet === undefined ? [] : [rule(`iif ${link} lookup ${routingTableNumber(subnet.routeTableId)}`)]),
  ];
}

/** Policy routing: the VPC's local table first, then the route table of the packet's source subnet. */
function renderRules(model: NetworkModel, vpc: VpcModel): ReversibleIpCommand[] {
  const subnets = new Map(model.subnets.map((subnet) => [subnet.id, subnet]));
  return [
    { add: `rule add priority 100 lookup ${LOCAL_ROUTING_TABLE}` },
    { add: 'rule add priority 30000 blackhole' },
    { add: 'rule del priority 32766' },
    { add: 'rule del priority 32767' },
    ...model.interfaces
      .filter((nic) => nic.vpcId === vpc.id)
      .flatMap((nic) => {
        const subnet = subnets.get(nic.subnetId);
        return subnet === undefined
          ? []
          : [rule(`iif ${linkNameForEni(nic.id)} lookup ${routingTableNumber(subnet.routeTableId)}`)];
      }),
  ];
}

function rule(text: string): ReversibleIpCommand {
  return { add: `rule add priority 1000 ${text}`, remove: `rule del priority 1000 ${text}` };
}
