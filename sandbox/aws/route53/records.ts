/**
 * Validates and applies record set changes. A change batch is atomic.
 * https://docs.aws.amazon.com/Route53/latest/APIReference/API_ChangeResourceRecordSets.html
 */
import { isIPv4, isIPv6 } from 'node:net';
import { AwsError } from '../proxy/call.ts';
import { xmlItems, xmlChild, xmlText, type XmlObject } from '../proxy/xml.ts';
import type { HostedZone, RecordSet } from './store.ts';

export interface RecordChange {
  readonly action: 'CREATE' | 'DELETE' | 'UPSERT';
  readonly record: RecordSet;
}

const TYPES = new Set(['A', 'AAAA', 'CNAME', 'NS', 'TXT', 'SRV', 'CAA', 'SOA', 'MX', 'PTR']);

/** Normalizes a name as Route 53 does: lower case, a trailing dot, and `*` escaped. */
export function normalizeDnsName(name: string): string {
  const lower = name.toLowerCase().replaceAll('*', String.raw`\052`);
  return lower.endsWith('.') ? lower : `${lower}.`;
}

export function parseChangeBatch(fields: XmlObject): RecordChange[] {
  const changes = xmlItems(xmlChild(xmlChild(fields, 'ChangeBatch'), 'Changes'), 'Change');
  if (changes.length === 0) throw new AwsError('InvalidInput', 'A change batch needs at least one change');
  const read = changes.map((change) => ({
    action: (xmlText(change, 'Action') ?? '') as RecordChange['action'],
    record: readRecord(xmlChild(change, 'ResourceRecordSet')),
  }));
  checkBatchSize(read);
  return read;
}

/** https://docs.aws.amazon.com/Route53/latest/DeveloperGuide/DNSLimitations.html: an UPSERT counts twice. */
function checkBatchSize(changes: readonly RecordChange[]): void {
  const sum = (size: (values: readonly string[]) => number) =>
    changes.reduce((all, { action, record }) => all + size(record.values) * (action === 'UPSERT' ? 2 : 1), 0);
  if (sum(({ length }) => length) > 1_000)
    throw new AwsError('InvalidChangeBatch', 'Number of records limit of 1000 exceeded.');
  if (sum((values) => values.join('').length) > 32_000)
    throw new AwsError('InvalidChangeBatch', 'RDATA character limit of 32000 exceeded.');
}

function readRecord(fields: XmlObject): RecordSet {
  const name = normalizeDnsName(xmlText(fields, 'Name') ?? '');
  const type = xmlText(fields, 'Type') ?? '';
  const identifier = xmlText(fields, 'SetIdentifier');
  const weight = xmlText(fields, 'Weight');
  const healthCheckId = xmlText(fields, 'HealthCheckId');
  if ((identifier === undefined) !== (weight === undefined)) {
    throw new AwsError(
      'InvalidInput',
      `Record "${name}": the sandbox supports only simple and weighted routing`,
    );
  }
  const values = xmlItems(xmlChild(fields, 'ResourceRecords'), 'ResourceRecord').flatMap(
    (each) => xmlText(each, 'Value') ?? [],
  );
  const target = xmlChild(fields, 'AliasTarget');
  const ttl = xmlText(fields, 'TTL');
  return {
    name,
    type,
    values,
    ...(identifier === undefined
      ? {}
      : {
          weighted: {
            identifier,
            weight: Number(weight),
            ...(healthCheckId === undefined ? {} : { healthCheckId }),
          },
        }),
    ...(ttl === undefined ? {} : { ttl: Number(ttl) }),
    ...(target['DNSName'] === undefined
      ? {}
      : {
          alias: {
            zoneId: xmlText(target, 'HostedZoneId') ?? '',
            name: normalizeDnsName(xmlText(target, 'DNSName') ?? ''),
            evaluateHealth: xmlText(target, 'EvaluateTargetHealth') === 'true',
          },
        }),
  };
}

/** Returns the hosted zone's records after the changes. @throws {AwsError} `InvalidChangeBatch`, listing every problem */
export function applyRecordChanges(zone: HostedZone, changes: readonly RecordChange[]): readonly RecordSet[] {
  const records = new Map(zone.records.map((record) => [keyOf(record), record]));
  const problems: string[] = [];
  for (const { action, record } of changes) {
    const problem = problemOf(zone, records, action, record);
    if (problem !== undefined) problems.push(problem);
    else if (action === 'DELETE') records.delete(keyOf(record));
    else records.set(keyOf(record), record);
  }
  if (problems.length > 0) throw new AwsError('InvalidChangeBatch', `[${problems.join(', ')}]`);
  return [...records.values()].sort(compareRecordSets);
}

const keyOf = ({ name, type, weighted }: RecordSet): string =>
  `${name} ${type} ${weighted?.identifier ?? ''}`;

function problemOf(
  zone: HostedZone,
  records: ReadonlyMap<string, RecordSet>,
  action: RecordChange['action'],
  record: RecordSet,
): string | undefined {
  const { name, type } = record;
  const called = `resource record set [name='${name}', type='${type}']`;
  if (!TYPES.has(type)) return `Invalid record type '${type}'`;
  if (name !== zone.name && !name.endsWith(`.${zone.name}`)) {
    return `RRSet with DNS name ${name} is not permitted in zone ${zone.name}`;
  }
  const existing = records.get(keyOf(record));
  if (action === 'DELETE') {
    if (existing === undefined) return `Tried to delete ${called} but it was not found`;
    if (!sameRecord(existing, record))
      return `Tried to delete ${called} but the values provided do not match the current values`;
    if (name === zone.name && type === 'SOA') return 'A HostedZone must contain exactly one SOA record.';
    if (name === zone.name && type === 'NS')
      return 'A HostedZone must contain at least one NS record for the zone itself.';
    return undefined;
  }
  if (action === 'CREATE' && existing !== undefined) return `Tried to create ${called} but it already exists`;
  return invalidValue(record) ?? conflict(zone, records, record);
}

function conflict(
  zone: HostedZone,
  records: ReadonlyMap<string, RecordSet>,
  record: RecordSet,
): string | undefined {
  const { name, type } = record;
  const clash = [...records.values()].some(
    (each) => each.name === name && each.type !== type && (type === 'CNAME' || each.type === 'CNAME'),
  );
  const isMixed = [...records.values()].some(
    (each) =>
      each.name === name &&
      each.type === type &&
      (each.weighted === undefined) !== (record.weighted === undefined),
  );
  if (isMixed)
    return `RRSet with DNS name ${name}, type ${type} cannot be created because a non multivalue answer rrset exists with the same name and type.`;
  const atApex = type === 'CNAME' && name === zone.name;
  if (!clash && !atApex) return undefined;
  return `RRSet of type ${type} with DNS name ${name} is not permitted as it conflicts with other records with the same DNS name in zone ${zone.name}`;
}

function sameRecord(a: RecordSet, b: RecordSet): boolean {
  const text = (each: RecordSet): string =>
    JSON.stringify([each.ttl, [...each.values].sort(), each.alias?.name, each.alias?.zoneId, each.weighted]);
  return text(a) === text(b);
}

const reversed = (name: string): string => name.split('.').reverse().join('.');

/** Route 53's sort order: by labels from right to left, then by type, then by set identifier. */
function compareRecordSets(a: RecordSet, b: RecordSet): number {
  const [x, y] = [a, b].map((each) => keyOf({ ...each, name: reversed(each.name) })) as [string, string];
  return x < y ? -1 : x > y ? 1 : 0;
}

/** Whether the record sorts at or after the start position of a list request. */
export function isRecordAtOrAfterPageStart(record: RecordSet, query: URLSearchParams): boolean {
  const name = query.get('name');
  if (name === null) return true;
  const weighted = { identifier: query.get('identifier') ?? '', weight: 0 };
  const start = { name: normalizeDnsName(name), type: query.get('type') ?? '', values: [], weighted };
  return compareRecordSets(record, start) >= 0;
}

/** Returns the reason why Route 53 would reject the record's values, or undefined if they are valid. */
function invalidValue(record: RecordSet): string | undefined {
  if (record.alias !== undefined) return undefined;
  if (record.values.length === 0 || record.ttl === undefined) {
    return `Invalid request: Missing field 'TTL' or 'ResourceRecords' in record '${record.name}'`;
  }
  for (const value of record.values) {
    if (record.type === 'A' && !isIPv4(value)) return illegal('ARRDATAIllegalIPv4Address', 'IPv4', value);
    if (record.type === 'AAAA' && !isIPv6(value))
      return illegal('AAAARRDATAIllegalIPv6Address', 'IPv6', value);
    if (record.type === 'TXT' && !/^("(?:[^"\\]|\\.)*"\s*)+$/.test(value)) {
      return `Invalid Resource Record: 'FATAL problem: InvalidCharacterString (Value should be enclosed in quotation marks) encountered with '${value}''`;
    }
  }
  return record.type === 'CNAME' && record.values.length > 1 ? 'A CNAME record has one value' : undefined;
}

const illegal = (code: string, family: string, value: string): string =>
  `Invalid Resource Record: 'FATAL problem: ${code} (Value is not a valid ${family} address) encountered with '${value}''`;
