/**
 * Names of the sandbox's namespaces, links and routing tables. Each has the sandbox's prefix or is in a namespace that does,
 * so the leftovers of a killed run can be found by name.
 */
import { createHash } from 'node:crypto';

/** Where `ip netns add` keeps namespaces. */
export const NETNS_FOLDER = '/run/netns';

/** Name of the link from a VPC router's namespace to the simulated internet. */
export const INTERNET_LINK = 'inet0';
/** Name of the link from the simulated internet's namespace to the host. */
export const LINK_TO_LOCAL_HOST = 'computer';
/** Name of the only link of a machine. */
export const MACHINE_LINK = 'host0';

export const sandboxPrefix = (index: number): string => `zw${index}-`;
export const internetNamespaceName = (index: number): string => `${sandboxPrefix(index)}inet`;
export const routerNamespaceName = (index: number, vpcId: string): string =>
  `${sandboxPrefix(index)}${vpcId}`;
export const machineNamespaceName = (index: number, interfaceId: string): string =>
  `${sandboxPrefix(index)}${interfaceId}`;
export const namespacePath = (name: string): string => `${NETNS_FOLDER}/${name}`;
/** The host's end of its link to the sandbox's internet. */
export const hostLinkName = (index: number): string => `zw${index}`;

/** Link names use the end of the id, because the kernel allows only 15 characters. */
const linkName = (letter: string, id: string): string => `${letter}-${id.slice(-12)}`;
/** Returns the name of the link from a VPC router to the machine with this network interface. */
export const linkNameForEni = (interfaceId: string): string => linkName('e', interfaceId);
/** Returns the name of the link from the simulated internet to a VPC's router. */
export const linkNameForVpcRouter = (vpcId: string): string => linkName('v', vpcId);
/** The link for a NAT gateway's traffic. It has the same name in the router and internet namespaces. */
export const linkNameForNatGateway = (natGatewayId: string): string => linkName('n', natGatewayId);

/** Number of the kernel routing table in which a VPC router keeps the VPC's implicit local route. */
export const LOCAL_ROUTING_TABLE = 100;

/** The kernel table number for a route table. Derived from its id, so it is unaffected by other tables. */
export function routingTableNumber(routeTableId: string): number {
  return 1000 + (digest(routeTableId) % 0x10000000);
}

/**
 * The addresses of both ends of a link between the internet and a router or NAT gateway. They come from 100.64.0.0/10
 * (RFC 6598), which the sandbox does not otherwise use. Hashing the id keeps them stable, and collisions are unlikely with
 * so few links.
 */
export function internetLinkAddresses(id: string): { readonly internet: string; readonly router: string } {
  const offset = (digest(id) % 0x200000) * 2;
  const address = (n: number): string => `100.${64 + (n >>> 16)}.${(n >>> 8) & 255}.${n & 255}`;
  return { internet: address(offset), router: address(offset + 1) };
}

function digest(text: string): number {
  return createHash('sha256').update(text).digest().readUInt32BE(0);
}
