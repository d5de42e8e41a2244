/** Reads which zone the environment's DNS records point at, from the zone store and Route 53. */
import { NoSuchHostedZone } from '@aws-sdk/client-route-53';
import type { AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { DnsLookup } from '../../connections/dns-lookup.ts';
import { readDocument } from '../../connections/zone-store.ts';
import {
  ENVIRONMENT_KEY,
  environmentRecordSchema,
  type EnvironmentRecord,
} from '../../domain/environment.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { findLiveRecords } from '../../connections/state/dns.ts';
import type { LiveDnsRecords } from '../../domain/zone/dns/live-records.ts';
import { listHostedZoneRecords } from '../../connections/state/record-sets.ts';

/** Reads the record of which zone the environment's DNS points at. Returns `undefined` if none was ever promoted. */
export const readEnvironmentRecord = (
  aws: Pick<AwsClients, 's3'>,
  bucket: string,
): Promise<EnvironmentRecord | undefined> =>
  readDocument(
    aws,
    { bucket, key: ENVIRONMENT_KEY },
    environmentRecordSchema,
    'record of the environment in the zone store',
  );

/** Finds the environment's DNS names that currently point at a zone. */
export function findDnsNamesPointingAtZone(
  aws: Pick<AwsClients, 'route53'>,
  { dns, environment }: ZonewrightContext,
  manifest: ZoneManifest,
): Promise<LiveDnsRecords> {
  const recordSets = (hostedZoneId: string) =>
    listHostedZoneRecords(aws.route53, hostedZoneId).catch(emptyIfZoneMissing);
  // This signal is never aborted, because each DNS lookup has its own timeout of a few seconds.
  const { signal } = new AbortController();
  return findLiveRecords(manifest, { recordSets, dns: new DnsLookup(dns), signal }, environment.names);
}

function emptyIfZoneMissing(error: unknown): [] {
  if (error instanceof NoSuchHostedZone) return [];
  throw error;
}
