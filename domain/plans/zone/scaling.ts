/** What a plan says about the pools that scale: their sizes, and the range of the zone's price. */
import {
  cents,
  dollars,
  HOURS_PER_MONTH,
  monthlyCosts,
  type Costs,
  type PriceList,
  instancePrice,
  unpricedInstanceTypes,
} from '../../costs.ts';
import type { PlannedStep } from '../../plan.ts';
import type { ZoneFacts } from '../../zone/layout/facts.ts';
import { planMachineInSlot, zoneLayoutWithMachines } from '../../zone/layout/layout.ts';
import { hasScalingPool, poolBounds, poolScales, type PoolBounds } from '../../zone/spec/pool-size.ts';
import type { ZoneSpec } from '../../zone/spec/spec.ts';
import { machineSteps } from '../../zone/steps/machine-steps.ts';
import { instanceTypesOf } from '../../resources/instance-pool-settings.ts';

/** Placeholders for what a plan takes from the account. They affect neither the machines nor their cost. */
export const PLACEHOLDER_FACTS: ZoneFacts = {
  accountId: '000000000000',
  bucket: 'zone-store',
  storePrefix: '',
  imageId: 'ami-00000000',
  temporal: { address: 'temporal.invalid:7233', namespace: 'default' },
};

export interface ScalingPool extends PoolBounds {
  /** The pool's index under `workers`. */
  readonly pool: number;
  readonly name?: string;
  readonly instanceType: string;
  /** The number of nodes. */
  readonly size: number;
}

export interface ScalingRange {
  readonly pools: readonly ScalingPool[];
  /** The zone's monthly cost in US dollars with all pools at their minimum, and at their maximum. Null without prices. */
  readonly monthly: PoolBounds | null;
  /** Resources that are missing from the price list, and so from `monthly`. */
  readonly unpriced: readonly string[];
}

/** @param members the nodes of each pool. Default: a pool's size is its `count`. */
export const scalingPoolsOf = (
  { workers }: ZoneSpec,
  members?: readonly (readonly string[])[],
): ScalingPool[] =>
  workers.flatMap((one, pool) =>
    poolScales(one)
      ? [
          {
            pool,
            ...(one.name !== undefined && { name: one.name }),
            instanceType: one.instanceType,
            size: members?.[pool]?.length ?? one.count,
            ...poolBounds(one),
          },
        ]
      : [],
  );

/** The steps of the nodes between each pool's `count` and one of its bounds. They can be priced and counted, but not applied. */
export const stepsToBound = (spec: ZoneSpec, bound: keyof PoolBounds): PlannedStep[] =>
  scalingPoolsOf(spec).flatMap(({ pool, size, ...bounds }) => {
    const layout = zoneLayoutWithMachines(spec, PLACEHOLDER_FACTS, [
      planMachineInSlot(spec, 'worker', 0, pool),
    ]);
    const steps = machineSteps(layout, () => '');
    return Array.from({ length: Math.abs(bounds[bound] - size) }, () => steps).flat();
  });

/** The further monthly cost if every node of the full pools gets the most expensive of its pool's instance types. */
function fallbackSurcharge(spec: ZoneSpec, { regions }: PriceList): number {
  return scalingPoolsOf(spec).reduce((sum, { pool, max }) => {
    const machine = planMachineInSlot(spec, 'worker', 0, pool);
    const hourly = instanceTypesOf(machine).map(
      (type) =>
        instancePrice(regions[spec.region] ?? {}, machine.tenancy ? `${type} ${machine.tenancy}` : type) ?? 0,
    );
    return sum + max * (Math.max(...hourly) - hourly[0]!) * HOURS_PER_MONTH;
  }, 0);
}

/** Returns `undefined` if no pool scales. @param costs the zone's costs with each pool at its `count` */
export function scalingRangeOf(
  spec: ZoneSpec,
  { monthly, unpriced }: Costs,
  prices: PriceList,
): ScalingRange | undefined {
  if (!hasScalingPool(spec)) return undefined;
  const costsTo = (bound: keyof PoolBounds): Costs =>
    monthlyCosts(stepsToBound(spec, bound), spec.region, prices);
  const less = costsTo('min');
  const more = costsTo('max');
  return {
    pools: scalingPoolsOf(spec),
    monthly:
      monthly === null
        ? null
        : {
            min: cents(monthly - (less.monthly ?? 0)),
            max: cents(monthly + (more.monthly ?? 0) + fallbackSurcharge(spec, prices)),
          },
    unpriced: [...new Set([...unpriced, ...more.unpriced])],
  };
}

export const scalingPoolText = ({ pool, name, instanceType, size, min, max }: ScalingPool): string =>
  `${name ?? `workers[${pool}]`}: ${size} × ${instanceType}, scales from ${min} to ${max}`;

export function scalingLines(range: ScalingRange | undefined): string[] {
  if (range === undefined) return [];
  const { pools, monthly, unpriced } = range;
  const types = unpricedInstanceTypes(range);
  const without =
    unpriced.length === 0 ? '' : `, excluding ${unpriced.join(' and ')} (not in the price list)`;
  return [
    ...pools.map(scalingPoolText),
    ...(monthly && types.length > 0
      ? [`the cost at the maximum is unknown: the price list lacks ${types.join(' and ')}`]
      : []),
    ...(monthly && types.length === 0
      ? [`the zone costs from about ${dollars(monthly.min)} to ${dollars(monthly.max)} a month${without}`]
      : []),
    'approving the plan approves scaling up to the maximum, and down to the minimum',
  ];
}
