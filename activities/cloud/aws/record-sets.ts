import {
  ChangeResourceRecordSetsCommand,
  GetChangeCommand,
  type Change,
  type ResourceRecordSet,
  type Route53Client,
} from '@aws-sdk/client-route-53';
import { normalizeDnsName } from '../../../domain/network/dns.ts';
import type { DnsRecord } from '../../../domain/resources/dns-records.ts';
import type { PlanOf } from '../../../domain/resources/index.ts';
import { undefinedIfNotFound } from './errors.ts';
import { listHostedZoneRecords } from '../../../connections/state/record-sets.ts';

/** Applies changes to a hosted zone as one atomic batch. Returns the change id. */
export async function changeDnsRecords(
  route53: Route53Client,
  HostedZoneId: string,
  Changes: Change[],
  signal: AbortSignal,
): Promise<string | undefined> {
  if (Changes.length === 0) return undefined;
  const command = new ChangeResourceRecordSetsCommand({ HostedZoneId, ChangeBatch: { Changes } });
  const { ChangeInfo } = await route53.send(command, { abortSignal: signal });
  return ChangeInfo?.Id?.split('/').at(-1);
}

/** Returns a reason to wait while a change has not reached all name servers, and `undefined` once it has. */
export async function dnsChangeWaitReason(
  route53: Route53Client,
  changeId: string | undefined,
  signal: AbortSignal,
): Promise<string | undefined> {
  if (changeId === undefined) return undefined;
  const response = await undefinedIfNotFound(
    route53.send(new GetChangeCommand({ Id: changeId }), { abortSignal: signal }),
  );
  // Route 53 no longer lists changes that have been in sync for a long time.
  if (response === undefined || response.ChangeInfo?.Status === 'INSYNC') return undefined;
  return `DNS record change "${changeId}" is ${response.ChangeInfo?.Status ?? 'pending'}`;
}

/** Deletes all records of a hosted zone except the SOA and NS records at its apex, which Route 53 manages. */
export async function deleteHostedZoneRecords(
  route53: Route53Client,
  id: string,
  signal: AbortSignal,
): Promise<void> {
  const sets = await listHostedZoneRecords(route53, id, signal);
  const apex = sets.find(({ Type }) => Type === 'SOA')?.Name;
  const own = sets.filter(({ Name, Type }) => !(Name === apex && (Type === 'SOA' || Type === 'NS')));
  const changes = own.map((set): Change => ({ Action: 'DELETE', ResourceRecordSet: set }));
  for (const batch of splitIntoBatches(changes)) await changeDnsRecords(route53, id, batch, signal);
}

/** https://docs.aws.amazon.com/Route53/latest/DeveloperGuide/DNSLimitations.html#limits-api-requests-changeresourcerecordsets */
const BATCH = { records: 1_000, characters: 32_000 };

/** Splits changes into batches that fit Route 53's request limits. */
function splitIntoBatches(changes: readonly Change[]): Change[][] {
  const batches: Change[][] = [];
  let remaining = { records: 0, characters: 0 };
  for (const change of changes) {
    const values = change.ResourceRecordSet?.ResourceRecords ?? [];
    const records = Math.max(1, values.length);
    const characters = values.reduce((sum, { Value = '' }) => sum + Value.length, 0);
    if (records > remaining.records || characters > remaining.characters) {
      batches.push([]);
      remaining = { ...BATCH };
    }
    batches.at(-1)?.push(change);
    remaining = { records: remaining.records - records, characters: remaining.characters - characters };
  }
  return batches;
}

type Planned = DnsRecord &
  Pick<PlanOf<'environment-names'>['records'][number], 'weighted'> & {
    readonly aliasIn?: string | undefined;
  };

/** Converts a planned record to a Route 53 record set. */
export const toRecordSet = ({ weighted, aliasIn, ...record }: Planned): ResourceRecordSet => ({
  Name: `${record.name}.`,
  Type: record.type,
  ...(weighted === undefined
    ? {}
    : {
        SetIdentifier: weighted.identifier,
        Weight: weighted.weight,
        ...(weighted.healthCheckId === undefined ? {} : { HealthCheckId: weighted.healthCheckId }),
      }),
  ...(aliasIn === undefined
    ? {
        TTL: record.ttlSeconds,
        ResourceRecords: record.values.map((Value) => ({ Value: valueText(record.type, Value) })),
      }
    : {
        AliasTarget: { HostedZoneId: aliasIn, DNSName: `${record.values[0]}.`, EvaluateTargetHealth: false },
      }),
});

/** Formats a record value for Route 53: TXT values are quoted, in pieces of at most 255 characters. */
function valueText(type: DnsRecord['type'], value: string): string {
  if (type !== 'TXT' || value.startsWith('"')) return value;
  const pieces = value.match(/.{1,255}/gs) ?? [''];
  return pieces.map((piece) => `"${piece.replaceAll(/["\\]/g, '\\$&')}"`).join(' ');
}

/** Identifies a record in a hosted zone by name and type. */
export const dnsRecordKey = (name: string | undefined, type: string | undefined): string =>
  `${normalizeDnsName(name)} ${type}`;

/** The values of a record set, sorted for comparison. */
export const sortedRecordValues = (set: ResourceRecordSet): string[] =>
  (set.AliasTarget ? [{ Value: set.AliasTarget.DNSName }] : (set.ResourceRecords ?? []))
    .map(({ Value = '' }) => Value.replace(/\.$/, ''))
    .toSorted();
