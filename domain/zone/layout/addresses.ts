import {
  nthAddressInCidr,
  formatAddress,
  formatCidr,
  parseCidr,
  nthSubnetOfCidr,
  type Cidr,
} from '../../network/cidr.ts';
import type { MachineRole } from '../../pki/facts.ts';

/**
 * The address plan. Every address of a zone is derived from the environment's index and the zone's number.
 *
 * 172.16.0.0/12 is split into 128 environments (/19), each into 16 zones (/23, the VPC), and each VPC into eight
 * subnets (/26): a public and a private one in each of three availability zones, one for transit gateways, and one spare.
 * In an existing VPC, the last two hold the temporary subnets of probes and bakes.
 */
const ADDRESS_SPACE = '172.16.0.0/12';
export const MAX_ENVIRONMENTS = 128;
export const MAX_ZONES = 16;
export const AVAILABILITY_ZONE_COUNT = 3;

export const AZ_LETTERS = ['a', 'b', 'c'] as const;
const SUBNETS = [
  ...AZ_LETTERS.map((letter) => `public-${letter}` as const),
  ...AZ_LETTERS.map((letter) => `private-${letter}` as const),
];
export type SubnetName = (typeof SUBNETS)[number];

export interface SubnetPlan {
  /** For example `public-a`. The letter is the position in `availabilityZones`, not the suffix of the AWS name. */
  readonly name: SubnetName;
  readonly cidr: string;
  readonly availabilityZone: string;
}

export interface ZoneAddresses {
  /** The zone's range: its whole VPC, or its part of an existing VPC. */
  readonly vpcCidr: string;
  readonly subnets: readonly SubnetPlan[];
  readonly podCidr: string;
  readonly serviceCidr: string;
  /** The cluster IP of the API server: the first address of the service range. */
  readonly apiServiceIp: string;
  readonly dnsServiceIp: string;
}

/** What the address plan is computed from. */
export interface AddressPlanInput {
  readonly environmentIndex: number;
  readonly zoneIndex: number;
  /** Overrides the VPC range that is derived from the environment index and the zone index. */
  readonly vpcCidr?: string | undefined;
  readonly availabilityZones: readonly string[];
  readonly podCidr: string;
  readonly serviceCidr: string;
}

/** Returns the default VPC range (a /23) of a zone. Throws a `RangeError` if an index is out of range. */
export function zoneCidr(environmentIndex: number, zoneIndex: number): string {
  return formatCidr(
    nthSubnetOfCidr(nthSubnetOfCidr(parseCidr(ADDRESS_SPACE), 7, environmentIndex), 4, zoneIndex),
  );
}

/** Computes a zone's VPC range, subnets and cluster IPs. Throws a `RangeError` if an index is out of range. */
export function zoneAddresses(input: AddressPlanInput): ZoneAddresses {
  const vpcCidr = input.vpcCidr ?? zoneCidr(input.environmentIndex, input.zoneIndex);
  const vpc = parseCidr(vpcCidr);
  const services = parseCidr(input.serviceCidr);
  return {
    vpcCidr,
    subnets: SUBNETS.map((name, at) => {
      const availabilityZone = input.availabilityZones[at % AVAILABILITY_ZONE_COUNT];
      if (availabilityZone === undefined) {
        throw new RangeError(`Cannot place subnet "${name}": there are fewer than 3 availability zones`);
      }
      return { name, cidr: formatCidr(nthSubnetOfCidr(vpc, 3, at)), availabilityZone };
    }),
    podCidr: input.podCidr,
    serviceCidr: input.serviceCidr,
    apiServiceIp: formatAddress(nthAddressInCidr(services, 1)),
    dnsServiceIp: formatAddress(nthAddressInCidr(services, 10)),
  };
}

/**
 * The offset of each role's first address in its subnets. Worker nodes use the rest of the subnet. AWS reserves the
 * first four addresses of a subnet and the last one.
 */
const ROLE_OFFSETS: Readonly<
  Record<MachineRole, { readonly tier: 'public' | 'private'; readonly from: number }>
> = {
  border: { tier: 'public', from: 10 },
  director: { tier: 'private', from: 10 },
  worker: { tier: 'private', from: 20 },
};

/**
 * Returns how many machines of a role fit into the VPC. Each takes one slot: a number with a fixed IP address.
 *
 * @param vpcCidr default: a /23
 */
export function maxMachinesOfRole(role: MachineRole, vpcCidr = zoneCidr(0, 0)): number {
  const last = 2 ** (32 - nthSubnetOfCidr(parseCidr(vpcCidr), 3, 0).prefix) - 1;
  return (
    ((role === 'worker' ? last : ROLE_OFFSETS.worker.from) - ROLE_OFFSETS[role].from) *
    AVAILABILITY_ZONE_COUNT
  );
}

/**
 * Returns the ranges of a public subnet to reserve for borders, so that AWS does not assign them to a load balancer.
 */
export const reservedBorderCidrs = (subnetCidr: string): string[] => {
  const at = (index: number) => formatAddress(nthAddressInCidr(parseCidr(subnetCidr), index));
  return [`${at(8)}/29`, `${at(16)}/30`];
};

/** The ranges of a private subnet that directors and worker nodes use. The other 14 addresses are for AWS to assign. */
export function reservedMachineCidrs(subnetCidr: string): string[] {
  const subnet = parseCidr(subnetCidr);
  const range = (index: number, prefix: number): string =>
    `${formatAddress(nthAddressInCidr(subnet, index))}/${prefix}`;
  const halves = Array.from({ length: Math.max(0, 27 - subnet.prefix) }, (_, n) => range(32 << n, 27 - n));
  return [range(10, 31), range(20, 30), range(24, 29), ...halves];
}

/** The maximum number of directors. Their addresses are fixed, so machines can be configured with all of them. */
export const maxDirectors = ({ director }: { readonly director: { readonly count: number } }): number =>
  Math.max(AVAILABILITY_ZONE_COUNT, director.count);

export interface MachineSlotAddress {
  readonly subnet: SubnetName;
  readonly availabilityZone: string;
  readonly privateIp: string;
}

/**
 * Returns the subnet and IP address of a role's machine number `slot`. Machines are spread over the availability zones
 * round-robin.
 *
 * @throws {RangeError} when the role has no such slot
 */
export function addressOfMachineSlot(
  addresses: ZoneAddresses,
  role: MachineRole,
  slot: number,
): MachineSlotAddress {
  const slots = maxMachinesOfRole(role, addresses.vpcCidr);
  if (!Number.isInteger(slot) || slot < 0 || slot >= slots) {
    throw new RangeError(
      `Cannot place ${role} ${slot}: there are slots 0 to ${slots - 1} (a slot is a machine number with a reserved IP address)`,
    );
  }
  const { tier, from } = ROLE_OFFSETS[role];
  const at = (tier === 'public' ? 0 : AVAILABILITY_ZONE_COUNT) + (slot % AVAILABILITY_ZONE_COUNT);
  const { name, cidr, availabilityZone } = addresses.subnets[at]!;
  const address = nthAddressInCidr(parseCidr(cidr), from + Math.floor(slot / AVAILABILITY_ZONE_COUNT));
  return { subnet: name, availabilityZone, privateIp: formatAddress(address) };
}

/** Returns every IP address that is reserved for a director, in order, whether or not that director exists. */
export const directorAddresses = (addresses: ZoneAddresses, slots: number): string[] =>
  Array.from({ length: slots }, (_, slot) => addressOfMachineSlot(addresses, 'director', slot).privateIp);

const NODE_POD_PREFIX = 24;

/** How many nodes a pod range has room for. */
export const maxNodesInPodCidr = (podCidr: string): number =>
  2 ** (NODE_POD_PREFIX - parseCidr(podCidr).prefix);

/**
 * Returns the pod CIDR (a /24) of the worker node with number `slot`.
 *
 * @throws {RangeError} if the pod range is too small for the slot
 */
export function nodePodCidr(podCidr: string, slot: number): string {
  const range: Cidr = parseCidr(podCidr);
  return formatCidr(nthSubnetOfCidr(range, NODE_POD_PREFIX - range.prefix, slot));
}

/** The private address of the NAT gateway in availability zone `at` (from 0): just below the first border address. */
export const natIp = ({ subnets }: ZoneAddresses, at: number): string =>
  formatAddress(nthAddressInCidr(parseCidr(subnets[at]!.cidr), ROLE_OFFSETS.border.from - 1));

/**
 * The /28 for transit gateway attachments in availability zone `at`. AWS picks an attachment's address, which in a
 * private subnet could be that of a machine that joins later.
 */
export const transitSubnetCidr = (addresses: ZoneAddresses, at: number): string =>
  smallSubnetCidr(addresses, 0, at);

export const probeSubnetCidr = (addresses: ZoneAddresses): string =>
  smallSubnetCidr(addresses, 0, AVAILABILITY_ZONE_COUNT);

export const bakeSubnetCidrs = (addresses: ZoneAddresses): string[] =>
  [0, 1, 2, 3].map((at) => smallSubnetCidr(addresses, 1, at));

/** A /28 in one of the two blocks that follow the subnets of machines. */
function smallSubnetCidr({ vpcCidr }: ZoneAddresses, blockIndex: 0 | 1, at: number): string {
  const block = nthSubnetOfCidr(parseCidr(vpcCidr), 3, SUBNETS.length + blockIndex);
  return formatCidr(nthSubnetOfCidr(block, 28 - block.prefix, at));
}
