import { machineNamed } from './machine-names.ts';
import { LETTERS } from './addresses.ts';
import { machineNames, refsOf, type ZoneManifest } from '../state/manifest.ts';
import { borderAddress, natAddress, type Letter } from '../steps/network-steps.ts';
import { addressesOf } from './layout.ts';

/** A zone's public endpoints and egress addresses. */
export interface ZoneReach {
  /** The DNS name that resolves to all borders. */
  readonly name: string;
  /** Public addresses of the borders. */
  readonly publicIps: readonly string[];
  /** TCP ports that are open to the internet. */
  readonly publicPorts: readonly number[];
  /** Public addresses of the NAT gateways, by subnet letter. Outbound traffic from private subnets uses them. */
  readonly leavesBy: Readonly<Partial<Record<Letter, string>>>;
  /** CIDR block of the VPC. */
  readonly network: string;
}

export function reachOf(manifest: ZoneManifest): ZoneReach {
  const { domain, made, spec } = manifest;
  const refs = refsOf(made);
  const addressAt = (step: string): string[] => {
    const address = refs.get(step)?.['publicIp'];
    return typeof address === 'string' ? [address] : [];
  };
  return {
    name: `border.${domain}`,
    publicIps: machineNames(manifest).flatMap((name) => {
      const machine = machineNamed(name);
      return machine?.role === 'border' ? addressAt(borderAddress(machine.slot)) : [];
    }),
    publicPorts: spec.border.publicPorts,
    leavesBy: Object.fromEntries(
      LETTERS.flatMap((letter) => addressAt(natAddress(letter)).map((address) => [letter, address])),
    ),
    network: addressesOf(spec).vpcCidr,
  };
}
