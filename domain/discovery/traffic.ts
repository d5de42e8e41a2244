/** How a roll divides a service's traffic between its old and new instances. */
import { z } from 'zod';
import { blockOf, isDeploymentNumber } from './deployment-pods.ts';

export interface TrafficSplit {
  /** The id of the roll. */
  readonly operation: string;
  /** Rises with each change, so that a delayed write cannot replace a later one. */
  readonly sequence: number;
  /** Numbered instances from this number on are new. For a Deployment, the block that begins here has the new pods. */
  readonly first: number;
  /** The new instances' share of the traffic. Absent if every instance gets an equal share. */
  readonly percent?: number | undefined;
  /** While this is set, routers report request counts under this id. A new id starts them from zero. */
  readonly countAs?: string | undefined;
  /**
   * For each port of a Kubernetes Service whose selector or target port the release changes: the port of the old and of
   * the new pods. The routes of Ingresses then reach both, whichever of them the Service selects.
   */
  readonly targetPorts?:
    Readonly<Record<string, { readonly old: number; readonly next: number }>> | undefined;
  /** The split that a failed and kept roll has left. It still applies among the old instances. */
  readonly before?: TrafficSplit | undefined;
}

export const trafficSplitSchema: z.ZodType<TrafficSplit> = z.object({
  operation: z.string(),
  sequence: z.number().int(),
  first: z.number().int(),
  percent: z.number().min(0).max(100).optional(),
  countAs: z.string().optional(),
  targetPorts: z.record(z.string(), z.object({ old: z.int(), next: z.int() })).optional(),
  before: z.lazy(() => trafficSplitSchema).optional(),
});

/** A surge pod's instance number is this offset plus the number of the instance that it covers for. */
export const FIRST_SURGE_POD_NUMBER = 900_000_000;
export const isSurgePodNumber = (number: number): boolean => number >= FIRST_SURGE_POD_NUMBER;

/** A surge pod is on the same side of a split as its original. */
export const isOldInstance = (number: number, { first }: Pick<TrafficSplit, 'first'>): boolean =>
  isDeploymentNumber(first) || isDeploymentNumber(number)
    ? blockOf(number) !== first
    : number % FIRST_SURGE_POD_NUMBER < first;

/**
 * The weight of each registered instance that gets traffic. The others are on standby. If one side has no registered
 * instance, the other gets everything, whatever the split says.
 */
export function instanceWeights(
  numbers: readonly number[],
  split?: TrafficSplit,
): ReadonlyMap<number, number> {
  if (split === undefined) return new Map(numbers.map((number) => [number, 1]));
  const { percent, before } = split;
  const next = numbers.filter((number) => !isOldInstance(number, split));
  const old = [
    ...instanceWeights(
      numbers.filter((number) => isOldInstance(number, split)),
      before,
    ).keys(),
  ];
  if (percent === undefined || old.length === 0 || next.length === 0)
    return instanceWeights([...old, ...next]);
  if (percent === 0 || percent === 100) return instanceWeights(percent === 0 ? old : next);
  const [ofOld, ofNext] = weightsInRatio((percent / next.length) * (old.length / (100 - percent)));
  return new Map([...old, ...next].map((number) => [number, isOldInstance(number, split) ? ofOld : ofNext]));
}

/** HAProxy's limit. */
const MAX_WEIGHT = 256;

/** The smallest two weights whose quotient, second by first, is within 1% of `ratio`. */
function weightsInRatio(ratio: number): readonly [number, number] {
  const factor = Math.min(Math.max(ratio, 1 / ratio), MAX_WEIGHT);
  let small = 1;
  while (Math.abs(Math.round(small * factor) / (small * factor) - 1) > 0.01) small += 1;
  const large = Math.round(small * factor);
  return ratio < 1 ? [large, small] : [small, large];
}
