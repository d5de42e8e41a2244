import { resolve4 } from 'node:dns/promises';
import type { PublicCertificates } from '../../domain/discovery/values.ts';

/** True if `host` resolves to at least one of the addresses of `border`, the DNS name of the zone's borders. */
export async function resolvesToBorder(border: string, host: string): Promise<boolean> {
  const [borderAddresses = [], hostAddresses = []] = await Promise.all(
    [border, host].map((name) => resolve4(name).catch((): string[] => [])),
  );
  return hostAddresses.some((address) => borderAddresses.includes(address));
}

/** Finds a host name whose certificate order failed while DNS pointed at another zone, and that now points here. */
export async function findHostNameToRetryAfterDnsChange(
  hosts: readonly string[],
  states: PublicCertificates,
  pointsHere: (host: string) => Promise<boolean>,
): Promise<string | undefined> {
  for (const host of hosts) if (states[host]?.elsewhere && (await pointsHere(host))) return host;
  return undefined;
}
