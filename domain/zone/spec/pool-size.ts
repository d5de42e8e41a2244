/** The size of a pool: a fixed `count`, or any number of nodes from `min` to `max`. */

interface PoolSize {
  readonly count: number;
  readonly min?: number | undefined;
  readonly max?: number | undefined;
}

export interface PoolBounds {
  readonly min: number;
  readonly max: number;
}

export const DEFAULT_SCALE_DOWN_AFTER_SECONDS = 1200;

export const poolBounds = ({ count, min = count, max = count }: PoolSize): PoolBounds => ({ min, max });

/** True if the pool has `min` and `max`, even if they are equal. */
export const poolScales = (pool: PoolSize | undefined): boolean => pool?.max !== undefined;

export const hasScalingPool = ({ workers }: { readonly workers: readonly PoolSize[] }): boolean =>
  workers.some(poolScales);

/** The nearest size that the pool allows. */
export function sizeWithinBounds(pool: PoolSize, size: number): number {
  const { min, max } = poolBounds(pool);
  return Math.min(max, Math.max(min, size));
}

/** Sets the `count` of each pool that scales to the allowed size nearest to `sizeOf`, unless that is `undefined`. */
export const withPoolSizes = <Spec extends { readonly workers: readonly PoolSize[] }>(
  spec: Spec,
  sizeOf: (pool: number) => number | undefined,
): Spec => ({
  ...spec,
  workers: spec.workers.map((pool, at) => ({
    ...pool,
    count: sizeWithinBounds(pool, sizeOf(at) ?? pool.count),
  })),
});
