/** Estimates the monthly cost of a plan. The estimate is not part of the hashed plan, because prices change. */
import { z } from 'zod';
import { REGION_PATTERN } from './aws/partitions.ts';
import type { Kind, PlanOf } from './resources/index.ts';
import type { Volume } from './volume.ts';

/** Hours per month in AWS pricing. */
export const HOURS_PER_MONTH = 730;

const SPOT_INSTANCE = 'spot instance';

/** A resource to price, taken from a plan step or from an entry of the zone manifest. */
interface PricedResource {
  /** The KMS key belongs to the account's stack, so no step creates it. */
  readonly kind: Kind | 'kms-key';
  readonly plan: unknown;
}

interface Priced {
  /** The kind of billed resource, such as `instance`, `volume` or `NAT gateway`. */
  readonly what: string;
  /** The instance or volume type, such as `t3.medium` or `gp3 64 GiB`. Absent for other resources. */
  readonly type?: string;
}

export interface CostLineItem extends Priced {
  readonly count: number;
  /** Monthly cost of all `count` resources together. */
  readonly monthly: number;
}

/** A monthly cost estimate. Amounts are in US dollars, rounded to the cent. */
export interface Costs {
  /** The total, excluding unpriced resources. Null if no resource has a price. */
  readonly monthly: number | null;
  readonly region: string;
  /** The date of the price list. */
  readonly asOf: string;
  readonly parts: readonly CostLineItem[];
  /** Resources that are missing from the price list. */
  readonly unpriced: readonly string[];
}

interface Item extends Priced {
  readonly monthly: number | undefined;
}

/** The fixed monthly cost of a plan's resources, excluding traffic and requests. */
export function monthlyCosts(
  steps: readonly PricedResource[],
  region: string,
  { asOf, regions }: PriceList,
): Costs {
  const items = steps.flatMap((step) => itemsOf(step, regions[region] ?? {}));
  const parts = new Map<string, CostLineItem>();
  const unpriced = new Set<string>();
  for (const { monthly, ...priced } of items) {
    const name = priced.type ?? priced.what;
    const key = `${priced.what} ${name}`;
    const { count, monthly: before } = parts.get(key) ?? { count: 0, monthly: 0 };
    if (monthly === undefined) unpriced.add(name);
    else parts.set(key, { ...priced, count: count + 1, monthly: before + monthly });
  }
  const rounded = [...parts.values()].map((part) => ({ ...part, monthly: cents(part.monthly) }));
  return {
    monthly: rounded.length === 0 && unpriced.size > 0 ? null : sumOf(rounded),
    region,
    asOf,
    parts: rounded,
    unpriced: [...unpriced],
  };
}

export const cents = (dollars: number): number => Math.round(dollars * 100) / 100;
const sumOf = (parts: readonly CostLineItem[]): number =>
  cents(parts.reduce((sum, { monthly }) => sum + monthly, 0));

const hourly = (price: number | undefined) => (price === undefined ? undefined : price * HOURS_PER_MONTH);

/** The sizes below `xlarge`, each half of the one before. */
const SMALL_SIZES = ['large', 'medium', 'small', 'micro', 'nano'];

/** The hourly price of a listed type, or else of its share of its family's `xlarge`. */
export function instancePrice({ instances, families }: RegionPrices, type: string): number | undefined {
  const [family = '', size = ''] = type.split('.');
  const [isLarge, times] = /^(\d*)xlarge$/.exec(size) ?? [];
  const share = isLarge
    ? Number(times || 1)
    : SMALL_SIZES.includes(size)
      ? 0.5 ** (SMALL_SIZES.indexOf(size) + 1)
      : undefined;
  const xlarge = families?.[family];
  return instances?.[type] ?? (share && xlarge && share * xlarge);
}

/** Only the names of instance types have a dot. */
export const unpricedInstanceTypes = ({ unpriced }: Pick<Costs, 'unpriced'>): string[] =>
  unpriced.filter((name) => name.includes('.'));

/** Machines are most of a bill, so a sum without some of them is not shown as a total. */
export const hasTotal = (costs: Costs): costs is Costs & { readonly monthly: number } =>
  costs.monthly !== null && unpricedInstanceTypes(costs).length === 0;

/** The resources of a step that are billed by time. All others are free or billed by usage. */
function itemsOf({ kind, plan }: PricedResource, prices: RegionPrices): Item[] {
  switch (kind) {
    case 'instance': {
      // The cast is safe: none of these fields is an unresolved output of another step.
      const { instanceType, tenancy, root, spot, publicIp } = plan as PlanOf<'instance'>;
      const type = tenancy === undefined ? instanceType : `${instanceType} ${tenancy}`;
      return [
        { what: spot ? SPOT_INSTANCE : 'instance', type, monthly: hourly(instancePrice(prices, type)) },
        volumeItem(root?.volume ?? {}, prices),
        ...(publicIp ? [{ what: 'public IP', monthly: hourly(prices.publicAddress) }] : []),
      ];
    }
    case 'data-volume':
      return [volumeItem((plan as PlanOf<'data-volume'>).volume, prices)];
    case 'nat-gateway':
      return [{ what: 'NAT gateway', monthly: hourly(prices.natGateway) }];
    case 'load-balancer': {
      const addresses = (plan as PlanOf<'load-balancer'>).subnetIds.length * (prices.publicAddress ?? 0);
      return [
        { what: 'load balancer', monthly: hourly(prices.loadBalancer && prices.loadBalancer + addresses) },
      ];
    }
    case 'transit-attachment':
      return [{ what: 'transit gateway attachment', monthly: undefined }];
    case 'elastic-ip':
      return [{ what: 'Elastic IP', monthly: hourly(prices.publicAddress) }];
    case 'hosted-zone':
      return [{ what: 'hosted zone', monthly: prices.hostedZone }];
    case 'kms-key':
      return [{ what: 'KMS key', monthly: prices.kmsKey }];
    default:
      return [];
  }
}

/** Returns the monthly cost of an EBS volume. A volume without a type is priced as gp3. */
function volumeItem({ sizeGib, type = 'gp3', iops, throughput }: Volume, { volumes }: RegionPrices): Item {
  if (sizeGib === undefined) return { what: 'volume', type: 'volume of its image', monthly: undefined };
  const prices = volumes?.[type];
  const speed = [iops && `${iops} IOPS`, throughput && `${throughput} MiB/s`].filter(Boolean);
  return {
    what: 'volume',
    type: [type, `${sizeGib} GiB`, ...speed].join(' '),
    monthly: prices && sizeGib * prices.gib + above(iops, prices.iops) + above(throughput, prices.throughput),
  };
}

/** The cost of an amount under tiered pricing. Each rate applies from its threshold to the next one. */
const above = (amount = 0, rates: TieredRates): number =>
  rates
    .toSorted((one, other) => one.above - other.above)
    .reduce((sum, { above: from, price }, at, all) => {
      const to = Math.min(amount, all[at + 1]?.above ?? amount);
      return sum + Math.max(0, to - from) * price;
    }, 0);

/** A one-line summary: `about $126 a month: 3 instances $76, …`. */
export function costsText({ monthly, region, asOf, parts, unpriced }: Costs): string {
  if (monthly === null) return `unknown: the price list of ${asOf} has no prices for ${region}`;
  const types = unpricedInstanceTypes({ unpriced });
  if (types.length > 0)
    return `unknown: the price list of ${asOf} lacks ${types.join(' and ')} in ${region}; "prices" in the context can name another list`;
  const kinds = [...new Set(parts.map(({ what }) => what))].map((what) => {
    const own = parts.filter((part) => part.what === what);
    return { what, count: own.reduce((sum, { count }) => sum + count, 0), cost: sumOf(own) };
  });
  const each = kinds
    .toSorted((one, other) => other.cost - one.cost)
    .map(({ what, count, cost }) => `${count} ${what}${count === 1 ? '' : 's'} ${dollars(cost)}`);
  const without =
    unpriced.length === 0 ? '' : `, excluding ${unpriced.join(' and ')} (not in the price list)`;
  const spot = parts.some(({ what }) => what === SPOT_INSTANCE)
    ? '; spot instances are priced as on demand, and usually cost less'
    : '';
  return `about ${dollars(monthly)} a month: ${each.join(', ')}${without}${spot}; traffic and requests are extra`;
}

export const dollars = (amount: number): string => `$${amount < 10 ? amount.toFixed(2) : Math.round(amount)}`;

// The schema of the price list. All prices are in US dollars.

const price = z.number({ error: 'a price in US dollars, e.g. 0.0416' }).min(0);

const rates = z.array(z.strictObject({ above: z.number().min(0), price })).meta({
  description:
    'Tiered monthly price per unit above each threshold. Units below the lowest threshold are free.',
});

const volume = z.strictObject({
  gib: price.meta({ description: 'Price per GiB and month.' }),
  iops: rates,
  throughput: rates,
});

const region = z
  .strictObject({
    instances: z.record(z.string(), price).meta({
      description:
        'Hourly price by instance type. For dedicated instances, use a key like "m6i.large dedicated".',
    }),
    families: z.record(z.string(), price).meta({
      description:
        'Hourly price of the size xlarge, by instance family. A size that "instances" lacks costs in proportion.',
    }),
    volumes: z.strictObject({ gp3: volume, io2: volume }).partial(),
    natGateway: price.meta({ description: 'Hourly price of a NAT gateway.' }),
    loadBalancer: price.meta({
      description: 'Hourly price of a Network Load Balancer, excluding its public addresses.',
    }),
    publicAddress: price.meta({ description: 'Hourly price of a public IPv4 address.' }),
    hostedZone: price.meta({ description: 'Monthly price of a hosted zone.' }),
    kmsKey: price.meta({ description: 'Monthly price of a KMS key.' }),
  })
  .partial();

export const priceListSchema = z.strictObject({
  asOf: z.iso.date('a date, e.g. "2026-01-19"').meta({ description: 'The date of these prices.' }),
  regions: z.record(z.string().regex(REGION_PATTERN, 'an AWS region, e.g. "eu-central-1"'), region),
});

export type PriceList = z.output<typeof priceListSchema>;
export type TieredRates = z.output<typeof rates>;
export type RegionPrices = z.output<typeof region>;
