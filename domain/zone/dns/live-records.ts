/** Finds the environment's DNS records that point at a zone, including records that zonewright did not create. */
import type { Dns } from '../../network/dns.ts';
import { ZonewrightError } from '../../errors.ts';
import type { Route53RecordSet } from './environment-records.ts';
import type { ZoneManifest } from '../state/zone-manifest.ts';
import { dnsNamesPointingAtZone } from '../../plans/zone/promote.ts';
import { zoneEndpoints } from '../layout/endpoints.ts';

export interface LiveDnsRecords {
  /** The DNS names that point at the zone, limited to the first 20. */
  readonly names: readonly string[];
  /** Whether DNS lookups were answered. Set only if the hosted zone is in another account and cannot be listed. */
  readonly elsewhere?: 'answered' | 'silent';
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
  if (facts?.environmentHostedZoneId !== undefined) {
    const names = dnsNamesPointingAtZone(manifest, await sources.recordSets(facts.environmentHostedZoneId));
    return { names: [...new Set(names)].slice(0, MAX_NAMES) };
  }
  const asked = [...new Set([`*.${environment}`, environment, ...known])];
  const found = await Promise.all(asked.map((name) => resolvesTo(manifest, name, sources)));
  return {
    names: asked.filter((_, at) => found[at]).slice(0, MAX_NAMES),
    elsewhere: found.includes(undefined) ? 'silent' : 'answered',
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

/** Why the zone cannot be destroyed, or `undefined` if no known record points at it. */
export const whyDnsRecordsBlockDestroy = ({ names }: LiveDnsRecords): string | undefined =>
  names.length === 0 ? undefined : `DNS records of its environment point at it: ${names.join(', ')}`;

/** Returns a warning that some DNS records could not be checked, or `undefined` if all records were read. */
export function uncheckedDnsRecordsWarning(zone: string, { elsewhere }: LiveDnsRecords): string | undefined {
  if (elsewhere === undefined) return undefined;
  const why =
    elsewhere === 'silent'
      ? 'DNS does not respond, so any of them'
      : 'only the wildcard, the apex and "environment.names" were looked up, so others';
  return `the environment's DNS records are hosted elsewhere, and ${why} may point at ${zone}`;
}
