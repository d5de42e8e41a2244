/** The DNS records that point an environment's names at a zone, as read from Route 53 and as planned. */
import { normalizeDnsName } from '../../network/dns.ts';
import { ZonewrightError } from '../../errors.ts';
import type { PlanOf } from '../../resources/index.ts';

/** The DNS record types that route traffic: they resolve a name to an IP address or to another name. */
const TRAFFIC_RECORD_TYPES = ['A', 'AAAA', 'CNAME'] as const;

/** An A, AAAA or CNAME record of an environment. */
export type TrafficRecord = PlanOf<'environment-names'>['records'][number] & {
  readonly type: (typeof TRAFFIC_RECORD_TYPES)[number];
};

/** The fields of a Route 53 record set that this module reads. */
export interface Route53RecordSet {
  readonly Name?: string | undefined;
  readonly Type?: string | undefined;
  readonly TTL?: number | undefined;
  readonly ResourceRecords?: readonly { readonly Value?: string | undefined }[] | undefined;
  readonly AliasTarget?: object | undefined;
  readonly SetIdentifier?: string | undefined;
  readonly Weight?: number | undefined;
  readonly HealthCheckId?: string | undefined;
}

/**
 * Converts a Route 53 record set to a traffic record. Returns `undefined` for other record types at the apex, such
 * as MX, which a promotion leaves unchanged.
 *
 * @throws {ZonewrightError} `Conflict` for records that zonewright cannot replace
 */
export function toTrafficRecord(
  set: Route53RecordSet,
  environment: string,
  zone: string,
): TrafficRecord | undefined {
  const name = normalizeDnsName(set.Name);
  const type = TRAFFIC_RECORD_TYPES.find((one) => one === set.Type);
  if (type === undefined && name === environment) return undefined;
  const { TTL: ttlSeconds, ResourceRecords: values = [], SetIdentifier: identifier, Weight: weight } = set;
  const isOurs = identifier === undefined || (/^zone\d\d$/.test(identifier) && weight !== undefined);
  if (type !== undefined && isOurs && ttlSeconds !== undefined) {
    const record = { name, type, ttlSeconds, values: values.map(({ Value = '' }) => Value) };
    const check = set.HealthCheckId === undefined ? {} : { healthCheckId: set.HealthCheckId };
    return identifier === undefined
      ? record
      : { ...record, weighted: { identifier, weight: weight ?? 0, ...check } };
  }
  const what = type === undefined ? `${set.Type} records` : set.AliasTarget ? 'an alias' : 'weighted records';
  throw new ZonewrightError(
    'Conflict',
    `Cannot promote zone "${zone}": "${name}" has ${what}, which zonewright does not manage; move or delete that first`,
  );
}

/** Returns `zone03` for `border.zone03.prod.example.com`. */
function zoneOfBorder(environment: string, values: readonly string[]): string | undefined {
  const [target] = values.map(normalizeDnsName);
  const zone = target?.replace(/^border\./, '').replace(`.${environment}`, '');
  return target === `border.${zone}.${environment}` ? zone : undefined;
}

/** The zone that a record points at, or `undefined` if it points elsewhere. */
export const zoneTargetedByDnsRecord = (
  environment: string,
  { weighted, values }: TrafficRecord,
): string | undefined => weighted?.identifier ?? zoneOfBorder(environment, values);

/** Returns the zone that gets most traffic from the environment's wildcard record, and each zone's weight if split. */
export function zonesBehindWildcardRecord(
  environment: string,
  all: readonly TrafficRecord[],
): { readonly promoted?: string; readonly shares?: Readonly<Record<string, number>> } {
  const records = all.filter(({ name }) => name === `*.${environment}`);
  const heaviest = records.toSorted((a, b) => (b.weighted?.weight ?? 0) - (a.weighted?.weight ?? 0))[0];
  const promoted = heaviest && zoneTargetedByDnsRecord(environment, heaviest);
  const shares = records.flatMap(({ weighted }) =>
    weighted ? [[weighted.identifier, weighted.weight] as const] : [],
  );
  return {
    ...(promoted === undefined ? {} : { promoted }),
    ...(shares.length === 0 ? {} : { shares: Object.fromEntries(shares) }),
  };
}

interface RecordChange {
  readonly records: readonly TrafficRecord[];
  readonly before: readonly TrafficRecord[];
}

/**
 * Returns the DNS answers to expect after a record change. A deleted record has no values. For weighted records, `or`
 * lists the other acceptable answers.
 */
export function expectedDnsAnswers({ records, before }: RecordChange) {
  const groups = Map.groupBy(records, ({ name, type }) => `${name} ${type}`);
  const remaining = [...groups.values()].flatMap(([first, ...others]) =>
    first === undefined
      ? []
      : [
          {
            name: first.name,
            type: first.type,
            values: first.values,
            ...(others.length === 0 ? {} : { or: others.map(({ values }) => values) }),
          },
        ],
  );
  const gone = before.filter((old) => !groups.has(`${old.name} ${old.type}`));
  return [...remaining, ...gone.map(({ name, type }) => ({ name, type, values: [] }))];
}

/** Whether the planned DNS records equal the current ones. */
export const areDnsRecordsUnchanged = ({ records, before }: RecordChange): boolean =>
  textOf(records) === textOf(before);
const textOf = (records: readonly TrafficRecord[]): string =>
  records
    .map(({ name, type, ttlSeconds, values, weighted }) =>
      [name, type, ttlSeconds, ...values.map(normalizeDnsName), weighted?.identifier, weighted?.weight].join(
        ' ',
      ),
    )
    .toSorted()
    .join();
