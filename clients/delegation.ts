/** Whether the world finds the names of an environment where its account keeps them. */
import { Resolver } from 'node:dns/promises';
import { GetHostedZoneCommand, ListHostedZonesByNameCommand } from '@aws-sdk/client-route-53';
import type { AwsClients } from '../connections/aws.ts';
import type { ZonewrightContext } from '../connections/contexts.ts';
import { plainName } from '../domain/network/dns.ts';
import type { InputIssue } from '../domain/errors.ts';

/** Nothing where the name servers that resolvers see are those of the hosted zone. */
export async function delegationIssues(
  aws: Pick<AwsClients, 'route53'>,
  { environment: { domain }, dns }: Pick<ZonewrightContext, 'environment' | 'dns'>,
): Promise<InputIssue[]> {
  const Id = await hostedZoneOf(aws, domain);
  if (Id === undefined) {
    const expected = 'a public hosted zone of this account: "zonewright aws setup" makes one';
    return [{ path: 'environment.domain', value: domain, expected }];
  }
  const wanted = await nameServersIn(aws.route53, Id);
  const seen = await nameServersOf(domain, dns?.resolvers);
  if (seen.join() === wanted.join()) return [];
  const expected = `NS records of "${domain}" in its parent domain that name ${wanted.join(', ')}`;
  return [{ path: 'delegation of environment.domain', value: seen, expected }];
}

async function nameServersOf(domain: string, servers: readonly string[] | undefined): Promise<string[]> {
  const resolver = new Resolver({ timeout: 2_000, tries: 2 });
  if (servers !== undefined) resolver.setServers(servers);
  try {
    return (await resolver.resolveNs(domain)).map(plainName).toSorted();
  } catch (error) {
    // There is no such name, or whoever it is delegated to knows nothing of it.
    if (['ENOTFOUND', 'ENODATA', 'ESERVFAIL', 'EREFUSED'].includes((error as { code?: string }).code ?? ''))
      return [];
    throw error;
  }
}

/**
 * Id of the public hosted zone of exactly this name, where the account has one.
 *
 * @param served only where these are its name servers: an account may have zones that the world never sees
 */
export async function hostedZoneOf(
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
  return (DelegationSet?.NameServers ?? []).map(plainName).toSorted();
}
