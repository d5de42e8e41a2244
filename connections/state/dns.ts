/** Looks up a zone's delegation, and the DNS records that point at the zone. */
import {
  type Dns,
  dnsRecordValues,
  type ServedDomain,
  parentDomain,
  normalizeDnsName,
} from '../../domain/network/dns.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import type { Route53RecordSet } from '../../domain/zone/dns/environment-records.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { dnsNamesPointingAtZone } from '../../domain/plans/zone/promote.ts';
import { ingressText, zoneEndpoints } from '../../domain/zone/layout/endpoints.ts';
import type { LiveDnsRecords } from '../../domain/zone/dns/live-records.ts';
import { hasPublicDomain } from '../../domain/zone/dns/public-domain.ts';

/** After this time no further name server of a parent is tried. Some networks allow DNS only through their resolver. */
const PARENT_TIMEOUT_MS = 2_500;

/**
 * The domain or its closest ancestor that has name servers; `undefined` if there is none. The domain may be about to be
 * delegated, so its parent's servers are asked: a resolver would remember for up to an hour that it does not exist.
 */
export async function closestDomainWithNameServers(
  dns: Dns,
  domain: string,
  signal: AbortSignal,
): Promise<ServedDomain | undefined> {
  const name = normalizeDnsName(domain);
  let found: ServedDomain;
  try {
    const parent = await closestByResolver(dns, parentDomain(name), signal);
    const limit = AbortSignal.any([signal, AbortSignal.timeout(PARENT_TIMEOUT_MS)]);
    const { answers, authority, isAuthoritative } = await dns.askAuthority(
      parent.nameServers,
      name,
      'NS',
      limit,
    );
    const nameServers = [...new Set(dnsRecordValues([...answers, ...authority], 'NS', name))];
    if (nameServers.length > 0) return { name, nameServers };
    // Some networks answer in the place of every name server.
    found = isAuthoritative ? parent : await closestByResolver(dns, name, signal);
  } catch {
    found = await closestByResolver(dns, name, signal);
  }
  return found.name === '' ? undefined : found;
}

/** The root's name is empty. */
async function closestByResolver(dns: Dns, name: string, signal: AbortSignal): Promise<ServedDomain> {
  if (name === '') return { name, nameServers: await dns.resolve(name, 'NS', signal).catch(() => []) };
  const nameServers = await dns.resolve(name, 'NS', signal);
  return nameServers.length > 0 ? { name, nameServers } : closestByResolver(dns, parentDomain(name), signal);
}

/** The name servers to which the parent delegates a domain; empty if it does not delegate it. */
export async function delegatedNameServers(
  dns: Dns,
  parent: ServedDomain,
  domain: string,
  signal: AbortSignal,
): Promise<string[]> {
  const { answers, authority } = await dns.askAuthority(parent.nameServers, domain, 'NS', signal);
  // A delegation is a referral, in the authority section; a server that also serves the domain answers itself.
  return [...new Set(dnsRecordValues([...answers, ...authority], 'NS', domain))];
}

export interface LiveRecordSources {
  /** Lists the records of a hosted zone. Returns an empty list if the hosted zone no longer exists. */
  readonly recordSets: (hostedZoneId: string) => Promise<readonly Route53RecordSet[]>;
  readonly dns: Pick<Dns, 'resolve'>;
  readonly signal: AbortSignal;
}

/** Maximum number of DNS names to report, to keep messages short. */
const MAX_NAMES = 20;

/**
 * Finds the DNS names that point at a zone, by listing the environment's hosted zone. If the hosted zone is in another
 * account, looks up the wildcard, the apex and the `known` names in DNS instead. A failed lookup is not an error: it
 * would block destroying the zone, and the user could not override that.
 */
export async function findLiveRecords(
  manifest: ZoneManifest,
  sources: LiveRecordSources,
  known: readonly string[] = [],
): Promise<LiveDnsRecords> {
  const { environment, facts } = manifest;
  const ingress = hasPublicDomain(manifest.spec) ? {} : { ingress: ingressText(zoneEndpoints(manifest)) };
  if (facts?.environmentHostedZoneId !== undefined) {
    const names = dnsNamesPointingAtZone(manifest, await sources.recordSets(facts.environmentHostedZoneId));
    return { names: [...new Set(names)].slice(0, MAX_NAMES), ...ingress };
  }
  const asked = [...new Set([`*.${environment}`, environment, ...known])];
  const found = await Promise.all(asked.map((name) => resolvesTo(manifest, name, sources)));
  return {
    names: asked.filter((_, at) => found[at]).slice(0, MAX_NAMES),
    elsewhere: found.includes(undefined) ? 'silent' : 'answered',
    ...ingress,
  };
}

/**
 * Whether a DNS name resolves to the zone's borders, or `undefined` if DNS does not respond. A wildcard is tested by
 * resolving an arbitrary name under it.
 */
async function resolvesTo(
  manifest: ZoneManifest,
  name: string,
  { dns, signal }: LiveRecordSources,
): Promise<boolean | undefined> {
  const { name: border, publicIps } = zoneEndpoints(manifest);
  const some = name.replace('*', 'any-name');
  try {
    if ((await dns.resolve(some, 'CNAME', signal)).includes(border)) return true;
    return (await dns.resolve(some, 'A', signal)).some((address) => publicIps.includes(address));
  } catch (error) {
    if (error instanceof ZonewrightError) return undefined;
    throw error;
  }
}
