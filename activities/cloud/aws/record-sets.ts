import {
  ChangeResourceRecordSetsCommand,
  GetChangeCommand,
  ListResourceRecordSetsCommand,
  type Change,
  type ListResourceRecordSetsCommandInput,
  type ResourceRecordSet,
  type Route53Client,
} from '@aws-sdk/client-route-53';
import { plainName } from '../../../domain/network/dns.ts';
import { allPages } from '../../../domain/pages.ts';
import type { DnsRecord } from '../../../domain/resources/dns-records.ts';
import type { PlanOf } from '../../../domain/resources/index.ts';
import { orAbsent } from './errors.ts';

type Place = Pick<
  ListResourceRecordSetsCommandInput,
  'StartRecordName' | 'StartRecordType' | 'StartRecordIdentifier'
>;

/** All record sets of a hosted zone. Sets of one name and type, as weighted ones, are told apart by an identifier. */
export const recordSetsOf = (route53: Route53Client, HostedZoneId: string, signal: AbortSignal) =>
  allPages<ResourceRecordSet, Place>(async (from) => {
    const command = new ListResourceRecordSetsCommand({ HostedZoneId, ...from });
    const page = await route53.send(command, { abortSignal: signal });
    const next = {
      StartRecordName: page.NextRecordName,
      StartRecordType: page.NextRecordType,
      StartRecordIdentifier: page.NextRecordIdentifier,
    };
    return { items: page.ResourceRecordSets ?? [], next: page.IsTruncated ? next : undefined };
  });

/** Changes a zone as one batch, which takes effect whole or not at all. Answers the id of the change. */
export async function changeRecords(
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

/** Why a change has not reached all name servers yet; nothing once it has. */
export async function changeIsPending(
  route53: Route53Client,
  changeId: string | undefined,
  signal: AbortSignal,
): Promise<string | undefined> {
  if (changeId === undefined) return undefined;
  const answer = await orAbsent(
    route53.send(new GetChangeCommand({ Id: changeId }), { abortSignal: signal }),
  );
  // Route 53 forgets changes that are long in sync.
  if (answer === undefined || answer.ChangeInfo?.Status === 'INSYNC') return undefined;
  return `change "${changeId}" of DNS records is ${answer.ChangeInfo?.Status ?? 'pending'}`;
}

/** Empties a zone but for the records that Route 53 itself keeps at its apex. */
export async function deleteAllRecords(
  route53: Route53Client,
  id: string,
  signal: AbortSignal,
): Promise<void> {
  const sets = await recordSetsOf(route53, id, signal);
  const apex = sets.find(({ Type }) => Type === 'SOA')?.Name;
  const own = sets.filter(({ Name, Type }) => !(Name === apex && (Type === 'SOA' || Type === 'NS')));
  const changes = own.map((set): Change => ({ Action: 'DELETE', ResourceRecordSet: set }));
  for (const batch of batchesOf(changes)) await changeRecords(route53, id, batch, signal);
}

/** https://docs.aws.amazon.com/Route53/latest/DeveloperGuide/DNSLimitations.html#limits-api-requests-changeresourcerecordsets */
const BATCH = { records: 1_000, characters: 32_000 };

/** Changes in requests that Route 53 takes. */
function batchesOf(changes: readonly Change[]): Change[][] {
  const batches: Change[][] = [];
  let room = { records: 0, characters: 0 };
  for (const change of changes) {
    const values = change.ResourceRecordSet?.ResourceRecords ?? [];
    const records = Math.max(1, values.length);
    const characters = values.reduce((sum, { Value = '' }) => sum + Value.length, 0);
    if (records > room.records || characters > room.characters) {
      batches.push([]);
      room = { ...BATCH };
    }
    batches.at(-1)?.push(change);
    room = { records: room.records - records, characters: room.characters - characters };
  }
  return batches;
}

type Planned = DnsRecord &
  Pick<PlanOf<'environment-names'>['records'][number], 'weighted'> & {
    readonly aliasIn?: string | undefined;
  };

/** A planned record as Route 53 takes it. */
export const recordSetOf = ({ weighted, aliasIn, ...record }: Planned): ResourceRecordSet => ({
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

/** Text records are quoted, in pieces of at most 255 characters. */
function valueText(type: DnsRecord['type'], value: string): string {
  if (type !== 'TXT' || value.startsWith('"')) return value;
  const pieces = value.match(/.{1,255}/gs) ?? [''];
  return pieces.map((piece) => `"${piece.replaceAll(/["\\]/g, '\\$&')}"`).join(' ');
}

/** Name and type, which are unique in a zone. */
export const recordKey = (name: string | undefined, type: string | undefined): string =>
  `${plainName(name)} ${type}`;

/** Values without order, to compare by. */
export const valuesOf = (set: ResourceRecordSet): string[] =>
  (set.AliasTarget ? [{ Value: set.AliasTarget.DNSName }] : (set.ResourceRecords ?? []))
    .map(({ Value = '' }) => Value.replace(/\.$/, ''))
    .toSorted();
