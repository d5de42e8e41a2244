/** What a plan costs a month. No part of the plan, whose hash is approved: prices change, and the plan does not. */
import { z } from 'zod';
import { REGION } from './aws/partitions.ts';
import type { Kind, PlanOf } from './resources/index.ts';
import type { Volume } from './volume.ts';

/** As AWS reckons a month. */
const HOURS = 730;

/** A step of a plan, or what a manifest has of it. */
interface Part {
  readonly kind: Kind;
  readonly plan: unknown;
}

interface Priced {
  /** `instance`, `volume`, `NAT gateway`, … */
  readonly what: string;
  /** `t3.medium`, `gp3 64 GiB`; absent where there is only one. */
  readonly type?: string;
}

export interface CostPart extends Priced {
  readonly count: number;
  /** Of all of them. */
  readonly monthly: number;
}

/** In US dollars, to the cent. */
export interface Costs {
  /** Without what is unpriced; null where the list has the price of nothing. */
  readonly monthly: number | null;
  readonly region: string;
  /** The day of the prices. */
  readonly asOf: string;
  readonly parts: readonly CostPart[];
  /** What the list has no price of. */
  readonly unpriced: readonly string[];
}

interface Item extends Priced {
  readonly monthly: number | undefined;
}

/** What the resources of a plan cost as long as they are there; traffic and requests come on top. */
export function monthlyCosts(steps: readonly Part[], region: string, { asOf, regions }: PriceList): Costs {
  const items = steps.flatMap((step) => itemsOf(step, regions[region] ?? {}));
  const parts = new Map<string, CostPart>();
  const unpriced = new Set<string>();
  for (const { monthly, ...priced } of items) {
    const name = priced.type ?? priced.what;
    const { count, monthly: before } = parts.get(name) ?? { count: 0, monthly: 0 };
    if (monthly === undefined) unpriced.add(name);
    else parts.set(name, { ...priced, count: count + 1, monthly: before + monthly });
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

const cents = (dollars: number): number => Math.round(dollars * 100) / 100;
const sumOf = (parts: readonly CostPart[]): number =>
  cents(parts.reduce((sum, { monthly }) => sum + monthly, 0));

const hourly = (price: number | undefined) => (price === undefined ? undefined : price * HOURS);

/** What a step makes that is paid for by the time; all else is free, or paid for by use. */
function itemsOf({ kind, plan }: Part, prices: RegionPrices): Item[] {
  switch (kind) {
    case 'instance': {
      // What earlier steps give it, such as its subnet, has no price.
      const { instanceType, tenancy, root } = plan as PlanOf<'instance'>;
      const type = tenancy === undefined ? instanceType : `${instanceType} ${tenancy}`;
      return [
        { what: 'instance', type, monthly: hourly(prices.instances?.[type]) },
        volumeItem(root?.volume ?? {}, prices),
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
    case 'elastic-ip':
      return [{ what: 'Elastic IP', monthly: hourly(prices.publicAddress) }];
    case 'hosted-zone':
      return [{ what: 'hosted zone', monthly: prices.hostedZone }];
    default:
      return [];
  }
}

/** One whose type is left to its image is reckoned as gp3. */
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

/** Each rate holds from where it begins to where the next one does. */
const above = (amount = 0, rates: Rates): number =>
  rates
    .toSorted((one, other) => one.above - other.above)
    .reduce((sum, { above: from, price }, at, all) => {
      const to = Math.min(amount, all[at + 1]?.above ?? amount);
      return sum + Math.max(0, to - from) * price;
    }, 0);

/** In one line: `about $126 a month: 3 instances $76, …`. */
export function costsText({ monthly, region, asOf, parts, unpriced }: Costs): string {
  if (monthly === null) return `unknown: the price list of ${asOf} has none for ${region}`;
  const kinds = [...new Set(parts.map(({ what }) => what))].map((what) => {
    const own = parts.filter((part) => part.what === what);
    return { what, count: own.reduce((sum, { count }) => sum + count, 0), cost: sumOf(own) };
  });
  const each = kinds
    .toSorted((one, other) => other.cost - one.cost)
    .map(({ what, count, cost }) => `${count} ${what}${count === 1 ? '' : 's'} ${dollars(cost)}`);
  const without =
    unpriced.length === 0 ? '' : `, without ${unpriced.join(' and ')}, whose price is not in the list`;
  return `about ${dollars(monthly)} a month: ${each.join(', ')}${without}; traffic and requests come on top`;
}

const dollars = (amount: number): string => `$${amount < 10 ? amount.toFixed(2) : Math.round(amount)}`;

// A price list: what AWS asks for resources that are paid for as long as they exist. In US dollars.

const price = z.number({ error: 'a price in US dollars, e.g. 0.0416' }).min(0);

const rates = z
  .array(z.strictObject({ above: z.number().min(0), price }))
  .meta({ description: 'A month, for each one above a number of them; nothing for those below the lowest.' });

const volume = z.strictObject({
  gib: price.meta({ description: 'A GiB a month.' }),
  iops: rates,
  throughput: rates,
});

const region = z
  .strictObject({
    instances: z
      .record(z.string(), price)
      .meta({ description: 'An hour, by instance type; "m6i.large dedicated" for that tenancy.' }),
    volumes: z.strictObject({ gp3: volume, io2: volume }).partial(),
    natGateway: price.meta({ description: 'An hour.' }),
    loadBalancer: price.meta({ description: 'An hour of a network load balancer, without its addresses.' }),
    publicAddress: price.meta({ description: 'An hour of a public IPv4 address.' }),
    hostedZone: price.meta({ description: 'A month.' }),
  })
  .partial();

export const priceListSchema = z.strictObject({
  asOf: z.iso.date('a date, e.g. "2026-01-19"').meta({ description: 'The day of these prices.' }),
  regions: z.record(z.string().regex(REGION, 'an AWS region, e.g. "eu-central-1"'), region),
});

export type PriceList = z.output<typeof priceListSchema>;
export type Rates = z.output<typeof rates>;
export type RegionPrices = z.output<typeof region>;
