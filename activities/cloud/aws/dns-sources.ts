import type { Route53Client } from '@aws-sdk/client-route-53';
import type { Dns } from '../../../domain/network/dns.ts';
import type { LiveRecordSources } from '../../../connections/state/dns.ts';
import { undefinedIfNotFound } from './errors.ts';
import { listHostedZoneRecords } from '../../../connections/state/record-sets.ts';

/** The DNS and Route 53 lookups that a Temporal worker uses to find the records that point at a zone. */
export const createDnsRecordLookups = (
  route53: Route53Client,
  dns: Dns,
  signal: AbortSignal,
): LiveRecordSources => ({
  dns,
  signal,
  recordSets: async (hostedZoneId) =>
    (await undefinedIfNotFound(listHostedZoneRecords(route53, hostedZoneId, signal))) ?? [],
});
