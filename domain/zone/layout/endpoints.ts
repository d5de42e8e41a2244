import { parseMachineName } from './machine-names.ts';
import { AZ_LETTERS } from './addresses.ts';
import { machineNames, resourceRefsByStep, type ZoneManifest } from '../state/zone-manifest.ts';
import { borderAddressStep, natAddressStep, type AzLetter } from '../steps/network-steps.ts';
import type { LoadBalancedRole } from '../steps/rules.ts';
import { zoneAddressesFromSpec } from './layout.ts';
import { hasPublicDomain } from '../dns/public-domain.ts';
import { balancerStep } from '../steps/load-balancer-steps.ts';

/** A zone's public endpoints and egress addresses. */
export interface ZoneEndpoints {
  /** The DNS name that resolves to all borders. Without a public domain: the load balancer's name, or else the first of `publicIps`. */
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

/** For example `border.zone03.example.com (192.0.2.1)`, or only the addresses if they have no name. */
export function ingressText({ name, publicIps }: Pick<ZoneEndpoints, 'name' | 'publicIps'>): string {
  const addresses = publicIps.join(', ') || 'none';
  return name === '' || publicIps.includes(name) ? addresses : `${name} (${addresses})`;
}

/** The name that AWS gave to a role's load balancer, if the zone has one. */
export function balancerDnsName(
  { made }: Pick<ZoneManifest, 'made'>,
  role: LoadBalancedRole,
): string | undefined {
  const name = made.find(({ step }) => step === balancerStep(role))?.ref?.['dnsName'];
  return typeof name === 'string' ? name : undefined;
}

export function zoneEndpoints(manifest: ZoneManifest): ZoneEndpoints {
  const { domain, made, spec } = manifest;
  const refs = resourceRefsByStep(made);
  const addressAt = (step: string): string[] => {
    const address = refs.get(step)?.['publicIp'];
    return typeof address === 'string' ? [address] : [];
  };
  const publicIps = machineNames(manifest).flatMap((name) => {
    const machine = parseMachineName(name);
    return machine?.role === 'border' ? addressAt(borderAddressStep(machine.slot)) : [];
  });
  return {
    name: hasPublicDomain(spec)
      ? `border.${domain}`
      : (balancerDnsName(manifest, 'border') ?? publicIps[0] ?? ''),
    publicIps,
    publicPorts: spec.border.publicPorts,
    leavesBy: Object.fromEntries(
      AZ_LETTERS.flatMap((letter) => addressAt(natAddressStep(letter)).map((address) => [letter, address])),
    ),
    network: zoneAddressesFromSpec(spec).vpcCidr,
  };
}
