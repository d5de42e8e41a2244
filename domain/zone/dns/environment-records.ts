/** Records of an environment that say where its names lead, as Route 53 has them and as they are planned. */
import { plainName } from '../../network/dns.ts';
import { ZonewrightError } from '../../errors.ts';
import type { PlanOf } from '../../resources/index.ts';

/** Types that say where a name leads. */
export const LEADING = ['A', 'AAAA', 'CNAME'] as const;

/** A record that leads somewhere. */
export type LeadingRecord = PlanOf<'environment-names'>['records'][number] & {
  readonly type: (typeof LEADING)[number];
};

/** A record set as Route 53 answers it, as far as it is looked at here. */
export interface RecordSetSeen {
  readonly Name?: string | undefined;
  readonly Type?: string | undefined;
  readonly TTL?: number | undefined;
  readonly ResourceRecords?: readonly { readonly Value?: string | undefined }[] | undefined;
  readonly AliasTarget?: object | undefined;
  readonly SetIdentifier?: string | undefined;
  readonly Weight?: number | undefined;
  readonly HealthCheckId?: string | undefined;
}

/** A record that leads somewhere; nothing for what may stay beside it. */
export function leadingRecord(
  set: RecordSetSeen,
  environment: string,
  zone: string,
): LeadingRecord | undefined {
  const name = plainName(set.Name);
  const type = LEADING.find((one) => one === set.Type);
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
    `Cannot promote zone "${zone}": "${name}" has ${what}, which somebody else must move first`,
  );
}

/** `zone03` of `border.zone03.prod.example.com`. */
function zoneOfBorder(environment: string, values: readonly string[]): string | undefined {
  const [target] = values.map(plainName);
  const zone = target?.replace(/^border\./, '').replace(`.${environment}`, '');
  return target === `border.${zone}.${environment}` ? zone : undefined;
}

/** The zone that a record leads to; nothing where it is none of ours. */
export const zoneOf = (environment: string, { weighted, values }: LeadingRecord): string | undefined =>
  weighted?.identifier ?? zoneOfBorder(environment, values);

/** Which zones the wildcard of an environment leads to, by these records. */
export function ledTo(
  environment: string,
  all: readonly LeadingRecord[],
): { readonly promoted?: string; readonly shares?: Readonly<Record<string, number>> } {
  const records = all.filter(({ name }) => name === `*.${environment}`);
  const heaviest = records.toSorted((a, b) => (b.weighted?.weight ?? 0) - (a.weighted?.weight ?? 0))[0];
  const promoted = heaviest && zoneOf(environment, heaviest);
  const shares = records.flatMap(({ weighted }) =>
    weighted ? [[weighted.identifier, weighted.weight] as const] : [],
  );
  return {
    ...(promoted === undefined ? {} : { promoted }),
    ...(shares.length === 0 ? {} : { shares: Object.fromEntries(shares) }),
  };
}

interface Moved {
  readonly records: readonly LeadingRecord[];
  readonly before: readonly LeadingRecord[];
}

/** What name servers shall answer once it is done: no values for what is gone, one of several where a name is shared. */
export function answersOf({ records, before }: Moved) {
  const groups = Map.groupBy(records, ({ name, type }) => `${name} ${type}`);
  const standing = [...groups.values()].flatMap(([first, ...others]) =>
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
  return [...standing, ...gone.map(({ name, type }) => ({ name, type, values: [] }))];
}

/** True where nothing has to move. */
export const leadsAlready = ({ records, before }: Moved): boolean => textOf(records) === textOf(before);
const textOf = (records: readonly LeadingRecord[]): string =>
  records
    .map(({ name, type, ttlSeconds, values, weighted }) =>
      [name, type, ttlSeconds, ...values.map(plainName), weighted?.identifier, weighted?.weight].join(' '),
    )
    .toSorted()
    .join();
