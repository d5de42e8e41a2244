/** Follows pools from one version of a zone file to the next: by their names, and otherwise by their similarity. */
import { isEqualJson } from '../../hash.ts';
import { taintText } from '../../machines/taints.ts';
import type { PlanOf } from '../../resources/index.ts';
import type { WorkerPool } from '../spec/machine-fields.ts';
import { hasScalingPool, poolScales, withPoolSizes } from '../spec/pool-size.ts';
import type { ZoneSpec } from '../spec/spec.ts';
import type { ManifestEntry, ZoneManifest } from '../state/zone-manifest.ts';
import { NO_POOL, poolMembers, poolsByMachine } from './pools.ts';

/** The keys by which pods select a pool say most about its identity, and its size says least. */
const WEIGHTS: Readonly<Record<string, number>> = {
  dataVolume: 1000,
  pods: 1000,
  labels: 100,
  groups: 100,
  taints: 100,
  name: 0,
  min: 1,
  max: 1,
  count: 1,
  maxSurge: 1,
  scaleDownAfterSeconds: 1,
} satisfies Partial<Record<keyof WorkerPool, number>>;
const HARDWARE_WEIGHT = 10;
const POSITION_WEIGHT = 6;

const valueOf = (pool: WorkerPool, key: keyof WorkerPool): unknown =>
  key === 'count' && poolScales(pool) ? null : (pool[key] ?? null);

const distance = (one: WorkerPool, other: WorkerPool): number =>
  (Object.keys({ ...one, ...other }) as (keyof WorkerPool)[])
    .filter((key) => !isEqualJson(valueOf(one, key), valueOf(other, key)))
    .reduce((sum, key) => sum + (WEIGHTS[key] ?? HARDWARE_WEIGHT), 0);

/** What pods select a pool by. */
const selectorsOf = ({ labels = {}, groups, taints = [] }: WorkerPool): string[] => [
  ...Object.entries(labels).map(([key, value]) => `label ${key}=${value}`),
  ...groups.map((group) => `group ${group}`),
  ...taints.map((taint) => `taint ${taintText(taint)}`),
];

/** False if the pools have neither their machines nor their purpose in common. */
function areRelated(one: WorkerPool, other: WorkerPool): boolean {
  const [fewer = [], more = []] = [one, other].map(selectorsOf).toSorted((a, b) => a.length - b.length);
  return (
    one.instanceType === other.instanceType ||
    (one.dataVolume !== undefined && other.dataVolume !== undefined) ||
    (fewer.length === 0 ? more.length === 0 : fewer.every((selector) => more.includes(selector)))
  );
}

/** How far apart two pools are, or `undefined` if the second cannot continue the first. */
function gapBetween(old: WorkerPool, pool: WorkerPool, areOnlyPools: boolean): number | undefined {
  if (old.name !== undefined && old.name === pool.name) return -1;
  const apart = distance(old, pool);
  if (areOnlyPools) return apart;
  // A pool that has only changed its name keeps its nodes.
  if (old.name !== undefined && pool.name !== undefined) return apart === 0 ? 0 : undefined;
  return areRelated(old, pool) ? apart : undefined;
}

/** For each pool of `before`, its index in `after`, or `NO_POOL`. The most similar pools are paired first. */
export function newPoolIndexes(before: ZoneSpec, after: ZoneSpec): number[] {
  const isSameLength = before.workers.length === after.workers.length;
  const pairs = before.workers
    .flatMap((old, from) =>
      after.workers.flatMap((pool, to) => {
        const apart = gapBetween(old, pool, isSameLength && after.workers.length === 1);
        return apart === undefined ? [] : [{ from, to, apart }];
      }),
    )
    // A pool is more often edited in place than edited and moved.
    .map((pair) =>
      isSameLength && pair.apart > 0 && pair.from !== pair.to
        ? { ...pair, apart: pair.apart + POSITION_WEIGHT }
        : pair,
    )
    .toSorted((a, b) => a.apart - b.apart || Math.abs(a.from - a.to) - Math.abs(b.from - b.to));
  const indexes = before.workers.map(() => NO_POOL);
  for (const { from, to } of pairs)
    if (indexes[from] === NO_POOL && !indexes.includes(to)) indexes[from] = to;
  return indexes;
}

/**
 * The zone manifest's entries, with each worker node's pool recorded as an index into `spec`. A zone in which no pool
 * scales records none.
 *
 * @param manifest has the old spec, but its nodes already have the labels of `spec`
 */
export function entriesWithPools(manifest: ZoneManifest, spec: ZoneSpec): ManifestEntry[] {
  if (![manifest.spec, spec].some(hasScalingPool)) return manifest.made;
  const indexes = newPoolIndexes(manifest.spec, spec);
  const workers = manifest.spec.workers.map((pool, at) => {
    const { labels, groups } = spec.workers[indexes[at]!] ?? pool;
    return { ...pool, labels, groups };
  });
  const pools = poolsByMachine({ ...manifest, spec: { ...manifest.spec, workers } });
  return manifest.made.map((entry) => {
    const machine = /^machines\/(worker-\d+)\//.exec(entry.step)?.[1];
    if (entry.kind !== 'instance' || machine === undefined) return entry;
    const { pool: _old, ...plan } = entry.plan as PlanOf<'instance'>;
    const pool = indexes[pools.get(machine) ?? NO_POOL] ?? NO_POOL;
    return { ...entry, plan: hasScalingPool(spec) ? { ...plan, pool } : plan };
  });
}

/**
 * Sets the `count` of each pool that scales to its size in a zone, within the bounds.
 *
 * @param ofNewPool the size of a pool that the zone lacks. Default: its `count`.
 */
export function withLiveSizes(spec: ZoneSpec, zone: ZoneManifest, ofNewPool?: number): ZoneSpec {
  if (!hasScalingPool(spec)) return spec;
  const indexes = newPoolIndexes(zone.spec, spec);
  const members = poolMembers(zone);
  return withPoolSizes(spec, (pool) => members[indexes.indexOf(pool)]?.length ?? ofNewPool);
}
