import { parseMachineName } from './machine-names.ts';
import { AZ_LETTERS } from './addresses.ts';
import { machineNames, resourceRefsByStep, type ZoneManifest } from '../state/zone-manifest.ts';
import { borderAddressStep, natAddressStep, type AzLetter } from '../steps/network-steps.ts';
import { zoneAddressesFromSpec } from './layout.ts';

/** A zone's public endpoints and egress addresses. */
export interface ZoneEndpoints {
  /** The DNS name that resolves to all borders. */
  readonly name: string;
  /** Public addresses of the borders. */
  readonly publicIps: readonly string[];
  /** TCP ports that are open to the internet. */
  readonly publicPorts: readonly number[];
  /** Public addresses of the NAT gateways, by subnet letter. Outbound traffic from private subnets uses them. */
  readonly leavesBy: Readonly<Partial<Record<AzLetter, string>>>;
  /** CIDR block of the VPC. */
  readonly network: string;
}

export function zoneEndpoints(manifest: ZoneManifest): ZoneEndpoints {
  const { domain, made, spec } = manifest;
  const refs = resourceRefsByStep(made);
  const addressAt = (step: string): string[] => {
    const address = refs.get(step)?.['publicIp'];
    return typeof address === 'string' ? [address] : [];
  };
  return {
    name: `border.${domain}`,
    publicIps: machineNames(manifest).flatMap((name) => {
      const machine = parseMachineName(name);
      return machine?.role === 'border' ? addressAt(borderAddressStep(machine.slot)) : [];
    }),
    publicPorts: spec.border.publicPorts,
    leavesBy: Object.fromEntries(
      AZ_LETTERS.flatMap((letter) => addressAt(natAddressStep(letter)).map((address) => [letter, address])),
    ),
    network: zoneAddressesFromSpec(spec).vpcCidr,
  };
}
