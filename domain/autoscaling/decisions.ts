/** Turns the demand that a border reports into joins and removals. This is the part of autoscaling that depends on time. */
import { z } from 'zod';
import { DAY, formatDuration, HOUR, MINUTE } from '../durations.ts';
import { canonicalJson, sha256Hex } from '../hash.ts';
import { MAX_SCALE_UP } from '../operations/node.ts';
import { truncate } from '../text/truncate.ts';
import { poolsByMember, type ClusterSnapshot, type ScalingPool } from './cluster.ts';
import { planScaleDown, type ScaleDown, type ScaleDownInput, type UnneededNode } from './scale-down.ts';
import type { WantedNodes } from './new-nodes.ts';
import { planScaleUp, type ScaleUp, type ScaleUpInput } from './scale-up.ts';

export type DemandQuery = ScaleUpInput & ScaleDownInput;

export interface Demand extends ScaleUp, ScaleDown {
  /** By pool, the number of its machines that are live nodes. */
  readonly liveNodes: Readonly<Record<string, number>>;
  /** Changes with the other fields, and when a node comes or goes. */
  readonly fingerprint: string;
}

export function assessDemand(query: DemandQuery, cluster: ClusterSnapshot): Demand {
  const all = [...cluster.nodes, ...cluster.otherNodes];
  const members = poolsByMember(query.pools);
  const live = Map.groupBy(
    all.filter(({ isDead }) => !isDead),
    ({ machine }) => members.get(machine),
  );
  const liveNodes = Object.fromEntries(query.pools.map((one) => [one.pool, live.get(one)?.length ?? 0]));
  const scaleUp = planScaleUp(query, cluster);
  const demand = { ...scaleUp, ...planScaleDown(query, cluster, scaleUp.fullPools), liveNodes };
  const nodes = cluster.nodes.map(({ instanceId }) => instanceId).toSorted();
  return { ...demand, fingerprint: sha256Hex(canonicalJson({ demand, nodes, all: all.length })) };
}

const backoffsSchema = z
  .record(z.string(), z.object({ failures: z.number(), until: z.number(), because: z.string() }))
  .default({});

/** What the pool watch remembers. Losing it only delays removals, and repeats failed attempts earlier. */
export const scalingMemorySchema = z.object({
  /** Since when each instance has been unneeded without a break. */
  unneededSince: z.record(z.string(), z.number()).default({}),
  reportedAt: z.number().default(0),
  /** By place, the kinds of pods that the scheduler refused when a node there was removed. */
  refusals: z
    .record(z.string(), z.object({ kinds: z.array(z.string()).readonly(), at: z.number() }))
    .default({}),
  /** By pool, how long its last successful join took. */
  joinMs: z.record(z.string(), z.number()).default({}),
  /** The pools whose join is still running, although the watch no longer waits for it. */
  slowJoins: z.array(z.number()).readonly().default([]),
  /** By pool. */
  failedJoins: backoffsSchema,
  /** By instance. */
  failedRemovals: backoffsSchema,
});
export type ScalingMemory = z.output<typeof scalingMemorySchema>;
type Backoffs = ScalingMemory['failedJoins'];

export interface JoinDecision extends WantedNodes {
  readonly cause: 'pending-pods' | 'below-minimum';
  readonly reason: string;
}

export interface RemovalDecision extends UnneededNode {
  readonly cause: 'underused';
  /** The kinds of pending pods that the scheduler refuses in the node's place. */
  readonly refuses?: readonly string[] | undefined;
  readonly reason: string;
}

export type ScalingDecision = JoinDecision | RemovalDecision;

/** After a longer time without a report, nodes may have been needed unnoticed. */
const LONGEST_GAP_MS = 10 * MINUTE;
/** A place that has refused a pod is tried again after this time, because the cause may have gone. */
const HOLD_MS = 3 * HOUR;
const MAX_BACKOFFS = 20;
const JOIN_BACKOFF = { firstMs: MINUTE, longestMs: 30 * MINUTE };
/** A healthy machine boots sooner. Until then, pending pods can wait for it instead of getting a second node. */
export const SLOW_JOIN_MS = 5 * MINUTE;
const JOIN_TIMEOUT = { firstMs: SLOW_JOIN_MS, longestMs: 30 * MINUTE };
/** Each attempt can evict pods for nothing, so attempts are rare. */
const REMOVAL_BACKOFF = { firstMs: HOUR, longestMs: DAY };

export const activeBackoffs = (backoffs: Backoffs, now: number): string[] =>
  Object.keys(backoffs).filter((key) => backoffs[key]!.until > now);

/** The pods of these pools go to the next suitable pool. A join that is slow after a failure will probably fail too. */
const pausedPools = ({ failedJoins, slowJoins }: ScalingMemory, now: number): number[] => [
  ...activeBackoffs(failedJoins, now).map(Number),
  ...slowJoins.filter((pool) => pool in failedJoins),
];

export const demandQuery = (
  pools: readonly ScalingPool[],
  memory: ScalingMemory,
  now: number,
): DemandQuery => ({
  pools,
  refusals: Object.fromEntries(
    Object.entries(memory.refusals).flatMap(([place, { kinds, at }]) =>
      now < at + HOLD_MS ? [[place, kinds]] : [],
    ),
  ),
  paused: pausedPools(memory, now),
  preferred: Object.keys(memory.unneededSince),
  spared: activeBackoffs(memory.failedRemovals, now),
});

/** A pool that pods wait for has no unneeded node. */
export function withDemand(
  memory: ScalingMemory,
  { unneeded, wanted, refusals }: Demand,
  now: number,
): ScalingMemory {
  const before = now - memory.reportedAt > LONGEST_GAP_MS ? {} : memory.unneededSince;
  const since = unneeded
    .filter((node) => !wanted.some(({ pool }) => pool === node.pool))
    .map(({ instanceId }) => [instanceId, before[instanceId] ?? now] as const);
  const stillRefused = Object.entries(memory.refusals)
    .map(
      ([place, { kinds, at }]) =>
        [place, { kinds: kinds.filter((one) => refusals[place]?.includes(one)), at }] as const,
    )
    .filter(([, { kinds }]) => kinds.length > 0);
  return {
    ...memory,
    refusals: Object.fromEntries(stillRefused),
    reportedAt: now,
    unneededSince: Object.fromEntries(since),
  };
}

/** Returns what to do now, or else the time at which the same demand could lead to a decision. */
export function decideScaling(
  pools: readonly ScalingPool[],
  demand: Demand,
  memory: ScalingMemory,
  now: number,
): ScalingDecision | number {
  const join = nextJoin(pools, demand, [...pausedPools(memory, now), ...memory.slowJoins]);
  if (join) return { ...join, count: Math.min(join.count, MAX_SCALE_UP) };
  const times = [memory.failedJoins, memory.failedRemovals]
    .flatMap((backoffs) => Object.values(backoffs))
    .map(({ until }) => until);
  for (const node of demand.unneeded) {
    const pool = pools.find((one) => one.pool === node.pool)!;
    const dueAt = node.blocksGrowth
      ? now
      : (memory.unneededSince[node.instanceId] ?? now) + pool.scaleDownAfterMs;
    if (dueAt <= now) {
      const why = node.blocksGrowth
        ? 'is empty, and pods need its room in the pool for another node'
        : `has been underused for ${formatDuration(pool.scaleDownAfterMs)}`;
      const reason = `${node.machine} of ${poolText(pool)} ${why}`;
      return { ...node, cause: 'underused', reason, refuses: demand.refusals[node.place] };
    }
    times.push(dueAt);
  }
  return Math.min(...times.filter((time) => time > now));
}

function nextJoin(
  pools: readonly ScalingPool[],
  demand: Demand,
  skipped: readonly number[],
): JoinDecision | undefined {
  const wanted = demand.wanted.find(({ pool }) => !skipped.includes(pool));
  if (wanted) {
    const [first, ...others] = wanted.workloads;
    const more = others.length === 0 ? '' : ' and other workloads';
    return { ...wanted, cause: 'pending-pods', reason: `no room for the pods of ${first}${more}` };
  }
  const [short] = pools
    .filter(({ pool }) => !skipped.includes(pool))
    .map((pool) => ({ pool, count: Math.min(missingNodes(pool, demand), pool.max - pool.machines.length) }))
    .filter(({ count }) => count > 0);
  if (short === undefined) return undefined;
  const { pool, min, availabilityZones } = short.pool;
  const reason = `${poolText(short.pool)} is below its minimum of ${min}`;
  return { pool, availabilityZones, count: short.count, workloads: [], cause: 'below-minimum', reason };
}

export const poolText = ({ pool, name }: Pick<ScalingPool, 'pool' | 'name'>): string =>
  `pool ${name ?? pool}`;

const missingNodes = ({ pool, machines, min }: ScalingPool, { liveNodes }: Demand): number =>
  min - (liveNodes[pool] ?? machines.length);

/** Names the pools that cannot reach their minimum, because dead nodes count toward the maximum. */
export const deadNodeNotes = (pools: readonly ScalingPool[], demand: Demand): string[] =>
  pools
    .filter((pool) => missingNodes(pool, demand) > 0 && pool.machines.length >= pool.max)
    .map(
      (pool) =>
        `${poolText(pool)} is below its minimum of ${pool.min}, and dead nodes fill it to its maximum: replace or remove them`,
    );

/** The node can no longer show what the scheduler refuses in its place, so the watch remembers that. */
export const withRemoved = (
  memory: ScalingMemory,
  { place, refuses: kinds }: RemovalDecision,
  at: number,
): ScalingMemory =>
  kinds ? { ...memory, refusals: { ...memory.refusals, [place]: { kinds, at } } } : memory;

export function withJoined(memory: ScalingMemory, { pool }: JoinDecision, tookMs: number): ScalingMemory {
  const { [pool]: _, ...failedJoins } = memory.failedJoins;
  return { ...memory, failedJoins, joinMs: { ...memory.joinMs, [pool]: tookMs } };
}

/**
 * How long a join may wait for its first healthy node. A pool that boots slowly, as metal instances do, gets more time after
 * each failure, and keeps what it has needed.
 *
 * @param sharesLease such a join cannot let other pools grow beside it, so failures earn it no more time
 */
export function joinTimeoutMs(
  { joinMs, failedJoins }: ScalingMemory,
  pool: number,
  sharesLease = false,
): number {
  const firstMs = Math.max(JOIN_TIMEOUT.firstMs, 2 * (joinMs[pool] ?? 0));
  const failures = sharesLease ? 0 : (failedJoins[pool]?.failures ?? 0);
  return Math.min(JOIN_TIMEOUT.longestMs, firstMs * 2 ** failures);
}

export function withFailure(
  memory: ScalingMemory,
  decision: ScalingDecision,
  why: string,
  now: number,
): ScalingMemory {
  const [field, key, { firstMs, longestMs }, what] =
    decision.cause === 'underused'
      ? (['failedRemovals', decision.instanceId, REMOVAL_BACKOFF, `${decision.machine} was kept`] as const)
      : ([
          'failedJoins',
          String(decision.pool),
          JOIN_BACKOFF,
          `pool ${decision.pool} could not grow`,
        ] as const);
  const { [key]: { failures } = { failures: 0 }, ...others } = memory[field];
  const until = now + Math.min(longestMs, firstMs * 2 ** failures);
  const backoff = { failures: failures + 1, until, because: truncate(`${what}: ${why}`, 300) };
  const newest = Object.fromEntries(Object.entries(others).slice(-MAX_BACKOFFS));
  return { ...memory, [field]: { ...newest, [key]: backoff } };
}
