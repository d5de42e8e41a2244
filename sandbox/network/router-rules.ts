/** The nftables rules of a VPC router: NAT, source/destination checks and security groups. */
import { subnetAddress } from './addresses.ts';
import { RESOLVER_SERVICE_ADDRESS, PRIVATE_NETWORK_CIDR } from './model.ts';
import type { InterfaceModel, NatGatewayModel, NetworkModel, VpcModel } from './model.ts';
import { INTERNET_LINK, linkNameForEni, internetLinkAddresses, linkNameForNatGateway } from './names.ts';
import { renderNetworkAcls } from './network-acls.ts';
import { declareNftChain, declareNftSet, renderNftTable } from './plan.ts';
import { NFT_INGRESS_CHAIN, renderNftVerdictMap, renderSecurityGroups } from './security-groups.ts';

export const METADATA_ADDRESS = '169.254.169.254';
export const VPC_RESOLVER_ADDRESS = '169.254.169.253';
/** The nftables set of disconnected interfaces. All their traffic is dropped. */
export const NFT_SET_OF_DISCONNECTED_LINKS = 'cut';

/** Renders a VPC router's nftables ruleset. `cut` holds the ids of the interfaces whose link is down. */
export function renderRouterRules(
  vpc: VpcModel,
  model: NetworkModel,
  gateways: readonly NatGatewayModel[],
  cut: ReadonlySet<string>,
): string {
  const interfaces = model.interfaces.filter((nic) => nic.vpcId === vpc.id);
  const groups = model.securityGroups.filter((group) => group.vpcId === vpc.id);
  return renderNftTable(
    [
      ...renderSets(vpc, interfaces, cut),
      renderSecurityGroups(groups, interfaces),
      declareNftChain('cut-off', 'filter hook prerouting priority raw', [
        `iifname @${NFT_SET_OF_DISCONNECTED_LINKS} drop`,
      ]),
      ...renderTranslation(vpc, gateways),
      ...renderNetworkAcls(model.subnets.filter(({ vpcId }) => vpcId === vpc.id)),
      ...renderLocal(interfaces),
      renderForward(vpc, interfaces),
    ].join(''),
  );
}

function renderSets(
  vpc: VpcModel,
  interfaces: readonly InterfaceModel[],
  cut: ReadonlySet<string>,
): string[] {
  const link = (nic: InterfaceModel): string => `"${linkNameForEni(nic.id)}"`;
  const elastic = vpc.internetGateway ? interfaces.filter((nic) => nic.publicIp !== undefined) : [];
  const checked = interfaces.filter((nic) => nic.sourceDestCheck);
  return [
    declareNftSet(
      'set',
      NFT_SET_OF_DISCONNECTED_LINKS,
      'ifname',
      interfaces.filter((nic) => cut.has(nic.id)).map(link),
    ),
    declareNftSet(
      'set',
      'owners',
      'ifname . ipv4_addr',
      interfaces.map((nic) => `${link(nic)} . ${nic.privateIp}`),
    ),
    declareNftSet('set', 'checked', 'ifname', checked.map(link)),
    declareNftSet(
      'set',
      'public',
      'ipv4_addr',
      elastic.map((nic) => nic.privateIp),
    ),
    declareNftSet(
      'map',
      'elastic-in',
      'ipv4_addr : ipv4_addr',
      elastic.map((nic) => `${nic.publicIp} : ${nic.privateIp}`),
    ),
    declareNftSet(
      'map',
      'elastic-out',
      'ipv4_addr : ipv4_addr',
      elastic.map((nic) => `${nic.privateIp} : ${nic.publicIp}`),
    ),
  ];
}

function renderTranslation(vpc: VpcModel, gateways: readonly NatGatewayModel[]): string[] {
  const resolvers = [VPC_RESOLVER_ADDRESS, ...vpc.cidrs.map((cidr) => subnetAddress(cidr, 2))].join(', ');
  return [
    declareNftChain('translate-in', 'nat hook prerouting priority dstnat', [
      `iifname "e-*" ip saddr { ${vpc.cidrs.join(', ')} } ip daddr { ${resolvers} } meta l4proto { tcp, udp } th dport 53 dnat to ${RESOLVER_SERVICE_ADDRESS}`,
      `iifname "${INTERNET_LINK}" dnat to ip daddr map @elastic-in`,
    ]),
    declareNftChain('translate-out', 'nat hook postrouting priority srcnat', [
      `oifname "${INTERNET_LINK}" ip daddr ${RESOLVER_SERVICE_ADDRESS} snat to ${internetLinkAddresses(vpc.id).router}`,
      `oifname "${INTERNET_LINK}" snat to ip saddr map @elastic-out`,
      `oifname "${INTERNET_LINK}" ip daddr ${PRIVATE_NETWORK_CIDR} ip saddr { ${vpc.cidrs.join(', ')} } snat to ${internetLinkAddresses(vpc.id).router}`,
      ...gateways.map(
        (gateway) => `oifname "${linkNameForNatGateway(gateway.id)}" snat to ${gateway.publicIp}`,
      ),
    ]),
  ];
}

/** Rules for the router's own traffic: the metadata service, with the IP TTL set to the instance's hop limit. */
function renderLocal(interfaces: readonly InterfaceModel[]): string[] {
  const hopLimits = Map.groupBy(interfaces, (nic) => nic.metadataHopLimit);
  return [
    declareNftChain('arriving', 'filter hook input priority filter', [
      'iifname "lo" accept',
      `iifname . ip saddr @owners ip daddr ${METADATA_ADDRESS} tcp dport 80 accept`,
      'drop',
    ]),
    declareNftChain('leaving', 'filter hook output priority filter', [
      `oifname @${NFT_SET_OF_DISCONNECTED_LINKS} drop`,
      ...[...hopLimits].map(
        ([limit, nics]) =>
          `ip saddr ${METADATA_ADDRESS} ip daddr { ${nics.map((nic) => nic.privateIp).join(', ')} } ip ttl set ${limit}`,
      ),
    ]),
  ];
}

function renderForward({ cidrs }: VpcModel, interfaces: readonly InterfaceModel[]): string {
  return declareNftChain('forward', 'filter hook forward priority filter', [
    `oifname @${NFT_SET_OF_DISCONNECTED_LINKS} drop`,
    'iifname @checked iifname . ip saddr != @owners drop',
    'oifname @checked oifname . ip daddr != @owners drop',
    // An internet gateway drops traffic from interfaces without a public address. The resolver and the private network only share its link.
    `oifname "${INTERNET_LINK}" ip daddr != { ${RESOLVER_SERVICE_ADDRESS}, ${PRIVATE_NETWORK_CIDR} } ip saddr != @public drop`,
    // NAT gateways accept only VPC source addresses, so nodes must masquerade pod traffic.
    `oifname "n-*" ip saddr != { ${cidrs.join(', ')} } drop`,
    // Replies to connections that arrived through an Elastic IP cannot leave through a NAT gateway.
    'oifname "n-*" ct direction reply drop',
    'ct state established,related accept',
    'ct state invalid drop',
    // Security groups do not filter the VPC resolver. Queries sent straight to the resolver behind it are dropped.
    `ip daddr ${RESOLVER_SERVICE_ADDRESS} ct status dnat accept`,
    `ip daddr ${RESOLVER_SERVICE_ADDRESS} drop`,
    ...renderNftVerdictMap('out', interfaces),
    `iifname "${INTERNET_LINK}" goto ${NFT_INGRESS_CHAIN}`,
    'drop',
  ]);
}
