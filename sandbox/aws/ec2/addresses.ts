/**
 * Allocates private subnet addresses and public addresses.
 * https://docs.aws.amazon.com/vpc/latest/userguide/subnet-sizing.html
 */
import ipaddr from 'ipaddr.js';
import { AwsError } from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems, xmlTextOrEmpty, xmlText } from '../proxy/xml.ts';

/** AWS reserves the first four addresses of a subnet and the last one. */
const RESERVED_AT_START = 4;

/** Returns the requested address, or the first free one if none is requested. @throws {AwsError} if unavailable */
export async function claimPrivateAddress(
  world: SimulatedAccount,
  subnetId: string,
  wanted: string | undefined,
): Promise<string> {
  const subnet = xmlItems(await world.read('DescribeSubnets', { 'SubnetId.1': subnetId }), 'subnetSet')[0];
  const [network, bits] = ipaddr.IPv4.parseCIDR(xmlText(subnet, 'cidrBlock') ?? '');
  const start = numberOf(network.toString());
  const end = start + 2 ** (32 - bits) - 1;
  const taken = await takenAddresses(world, subnetId, wanted);
  if (wanted === undefined) {
    for (let number = start + RESERVED_AT_START; number < end; number++) {
      if (!taken.has(addressOf(number))) return addressOf(number);
    }
    throw new AwsError(
      'InsufficientFreeAddressesInSubnet',
      `There are not enough free addresses in subnet '${subnetId}'`,
    );
  }
  const number = numberOf(wanted);
  if (number < start || number > end) {
    throw new AwsError(
      'InvalidParameterValue',
      `Address ${wanted} does not fall within the subnet's address range`,
    );
  }
  if (number < start + RESERVED_AT_START || number === end) {
    throw new AwsError('InvalidParameterValue', `Address ${wanted} is in subnet's reserved address range`);
  }
  if (taken.has(wanted)) throw new AwsError('InvalidIPAddress.InUse', `Address ${wanted} is in use.`);
  return wanted;
}

/** Lists the private addresses in use in a subnet. With `only`, checks just that address, which is faster. */
async function takenAddresses(
  world: SimulatedAccount,
  subnetId: string,
  only?: string,
): Promise<Set<string>> {
  const found = await world.read('DescribeNetworkInterfaces', {
    'Filter.1.Name': 'subnet-id',
    'Filter.1.Value.1': subnetId,
    ...(only === undefined ? {} : { 'Filter.2.Name': 'private-ip-address', 'Filter.2.Value.1': only }),
  });
  const taken = new Set<string>();
  for (const each of xmlItems(found, 'networkInterfaceSet')) {
    taken.add(xmlText(each, 'privateIpAddress') ?? '');
    for (const one of xmlItems(each, 'privateIpAddressesSet'))
      taken.add(xmlText(one, 'privateIpAddress') ?? '');
  }
  return taken;
}

/** The first unused public address in the sandbox's block. */
export async function findUnusedElasticIp(world: SimulatedAccount): Promise<string> {
  const elastic = xmlItems(await world.read('DescribeAddresses'), 'addressesSet').map((each) =>
    xmlText(each, 'publicIp'),
  );
  const launched = world.instances.all
    .filter(({ state }) => state !== 'terminated')
    .map((each) => each.publicIp);
  const held = [...elastic, ...launched, ...[...world.mirror.guests.values()].map((guest) => guest.publicIp)];
  const [network, bits] = ipaddr.IPv4.parseCIDR(world.addresses.elasticCidr);
  const start = numberOf(network.toString());
  for (let number = start + 1; number < start + 2 ** (32 - bits) - 1; number++) {
    if (!held.includes(addressOf(number))) return addressOf(number);
  }
  throw new AwsError('AddressLimitExceeded', 'The maximum number of addresses has been reached.');
}

const numberOf = (address: string): number =>
  ipaddr.IPv4.parse(address).octets.reduce((sum, octet) => sum * 256 + octet, 0);
const addressOf = (number: number): string =>
  [24, 16, 8, 0].map((shift) => Math.floor(number / 2 ** shift) % 256).join('.');

/**
 * Picks a private address for a network interface that AWS creates itself. AWS can pick any free, unreserved address,
 * so the sandbox deliberately picks one that zonewright might want for a node, to expose conflicts.
 */
export async function pickAutoAssignedPrivateIp(world: SimulatedAccount, SubnetId: string): Promise<string> {
  const [subnet] = xmlItems(await world.read('DescribeSubnets', { 'SubnetId.1': SubnetId }), 'subnetSet');
  const found = await world.read('GetSubnetCidrReservations', { SubnetId });
  const reserved = xmlItems(found, 'subnetIpv4CidrReservationSet').map((one) =>
    ipaddr.IPv4.parseCIDR(xmlTextOrEmpty(one, 'cidr')),
  );
  const taken = await takenAddresses(world, SubnetId);
  for (let number = numberOf(xmlTextOrEmpty(subnet!, 'cidrBlock').replace(/\/.*/, '')) + 10; ; number++) {
    const address = addressOf(number);
    if (!taken.has(address) && !reserved.some((range) => ipaddr.IPv4.parse(address).match(range)))
      return address;
  }
}
