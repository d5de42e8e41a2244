/** Checks that public DNS delegates the environment's domain to its Route 53 hosted zone. */
import { GetHostedZoneCommand, ListHostedZonesByNameCommand } from '@aws-sdk/client-route-53';
import type { AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { normalizeDnsName } from '../../domain/network/dns.ts';
import type { InputIssue } from '../../domain/errors.ts';
import { type DnsSettings, DnsLookup } from '../../connections/dns-lookup.ts';
import { closestDomainWithNameServers } from '../../connections/state/dns.ts';

/** Returns an issue if the domain has no hosted zone, or if its public NS records name other servers. */
export async function dnsDelegationIssues(
  aws: Pick<AwsClients, 'route53'>,
  { environment: { domain }, dns }: Pick<ZonewrightContext, 'environment' | 'dns'>,
): Promise<InputIssue[]> {
  const Id = await findHostedZoneId(aws, domain);
  if (Id === undefined) {
    const expected = 'a public hosted zone in this account; "zonewright aws setup" creates one';
    return [{ path: 'environment.domain', value: domain, expected }];
  }
  const wanted = await nameServersIn(aws.route53, Id);
  const resolved = await nameServersOf(domain, dns);
  // One server is enough for resolvers, and hosted zones with the same name share none.
  if (resolved.some((server) => wanted.includes(server))) return [];
  const expected = `NS records of "${domain}" in its parent domain that point at ${wanted.join(', ')}`;
  return [{ path: 'delegation of environment.domain', value: resolved, expected }];
}

async function nameServersOf(domain: string, settings: DnsSettings | undefined): Promise<readonly string[]> {
  try {
    const found = await closestDomainWithNameServers(
      new DnsLookup(settings),
      domain,
      AbortSignal.timeout(30_000),
    );
    return found?.name === domain ? found.nameServers.toSorted() : [];
  } catch (error) {
    // A resolver fails or refuses if the servers that the domain is delegated to do not serve it.
    if (/answered with code/.test(String((error as Error).cause))) return [];
    throw error;
  }
}

/**
 * Finds the id of the account's public hosted zone with exactly this name.
 *
 * @param served the name servers that the hosted zone must have; an account can also have undelegated hosted zones
 */
export async function findHostedZoneId(
  { route53 }: Pick<AwsClients, 'route53'>,
  domain: string,
  served?: readonly string[],
): Promise<string | undefined> {
  const { HostedZones = [] } = await route53.send(new ListHostedZonesByNameCommand({ DNSName: domain }));
  const found = HostedZones.filter(
    ({ Name, Config }) => Name === `${domain}.` && Config?.PrivateZone !== true,
  );
  for (const { Id } of found) {
    if (served === undefined || (await nameServersIn(route53, Id)).join() === served.join())
      return Id?.replace('/hostedzone/', '');
  }
  return undefined;
}

async function nameServersIn(route53: AwsClients['route53'], Id: string | undefined): Promise<string[]> {
  const { DelegationSet } = await route53.send(new GetHostedZoneCommand({ Id }));
  return (DelegationSet?.NameServers ?? []).map(normalizeDnsName).toSorted();
}
