/** Turns the demand that a border reports into joins and removals. This is the part of autoscaling that depends on time. */
import { z } from 'zod';
import { DAY, formatDuration, HOUR, MINUTE } from '../durations.ts';
import { canonicalJson, sha256Hex } from '../hash.ts';
import { truncate } from '../text/truncate.ts';
import type { ClusterSnapshot, ScalingPool } from './cluster.ts';
import { planScaleDown, type ScaleDown, type ScaleDownInput, type UnneededNode } from './scale-down.ts';
import { planScaleUp, type ScaleUp, type ScaleUpInput, type WantedNodes } from './scale-up.ts';
import { MAX_SCALE_UP } from '../operations/node.ts';

export type DemandQuery = ScaleUpInput & ScaleDownInput;

export interface Demand extends ScaleUp, ScaleDown {
  /** Changes with the other fields, and when a node comes or goes. */
  readonly fingerprint: string;
}

export function assessDemand(query: DemandQuery, cluster: ClusterSnapshot): Demand {
  const demand = { ...planScaleUp(query, cluster), ...planScaleDown(query, cluster) };
  const nodes = cluster.nodes.map(({ instanceId }) => instanceId).toSorted();
  return { ...demand, fingerprint: sha256Hex(canonicalJson({ demand, nodes, all: cluster.nodeCount })) };
}

const backoffsSchema = z
  .record(z.string(), z.object({ failures: z.number(), until: z.number(), because: z.string() }))
  .default({});

/** What the pool watch remembers. Losing it only delays removals, and repeats failed attempts earlier. */
export const scalingMemorySchema = z.object({
  /** Since when each instance has been unneeded without a break. */
  unneededSince: z.record(z.string(), z.number()).default({}),
  reportedAt: z.number().default(0),
  attempts: z
    .array(
      z.object({
        workloads: z.array(z.string()).readonly(),
        machines: z.array(z.string()).readonly(),
        at: z.number(),
        isNew: z.boolean().optional(),
      }),
    )
    .readonly()
    .default([]),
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
  readonly reason: string;
}

export type ScalingDecision = JoinDecision | RemovalDecision;

/** After a longer time without a report, nodes may have been needed unnoticed. */
const LONGEST_GAP_MS = 10 * MINUTE;
/** A workload that new nodes did not help gets another attempt after this time, because the cause may have gone. */
const HOLD_MS = 3 * HOUR;
const MAX_BACKOFFS = 20;
const JOIN_BACKOFF = { firstMs: MINUTE, longestMs: 30 * MINUTE };
/** Each attempt can evict pods for nothing, so attempts are rare. */
const REMOVAL_BACKOFF = { firstMs: HOUR, longestMs: DAY };

export const activeBackoffs = (backoffs: Backoffs, now: number): string[] =>
  Object.keys(backoffs).filter((key) => backoffs[key]!.until > now);

export const demandQuery = (
  pools: readonly ScalingPool[],
  memory: ScalingMemory,
  now: number,
): DemandQuery => ({
  pools,
  attempts: memory.attempts.filter(({ at }) => now < at + HOLD_MS),
  paused: activeBackoffs(memory.failedJoins, now).map(Number),
  preferred: Object.keys(memory.unneededSince),
  spared: activeBackoffs(memory.failedRemovals, now),
});

/** A pool that pods wait for has no unneeded node. */
export function withDemand(
  memory: ScalingMemory,
  { unneeded, wanted, attempts }: Demand,
  now: number,
): ScalingMemory {
  const before = now - memory.reportedAt > LONGEST_GAP_MS ? {} : memory.unneededSince;
  const since = unneeded
    .filter((node) => !wanted.some(({ pool }) => pool === node.pool))
    .map(({ instanceId }) => [instanceId, before[instanceId] ?? now] as const);
  return { ...memory, attempts, reportedAt: now, unneededSince: Object.fromEntries(since) };
}

/** Returns what to do now, or else the time at which the same demand could lead to a decision. */
export function decideScaling(
  pools: readonly ScalingPool[],
  demand: Demand,
  memory: ScalingMemory,
  now: number,
): ScalingDecision | number {
  const join = nextJoin(pools, demand, activeBackoffs(memory.failedJoins, now));
  if (join) return { ...join, count: Math.min(join.count, MAX_SCALE_UP) };
  const times = [memory.failedJoins, memory.failedRemovals]
    .flatMap((backoffs) => Object.values(backoffs))
    .map(({ until }) => until);
  for (const node of demand.unneeded) {
    const afterMs = pools.find(({ pool }) => pool === node.pool)?.scaleDownAfterMs ?? Infinity;
    const dueAt = (memory.unneededSince[node.instanceId] ?? now) + afterMs;
    if (dueAt <= now) {
      const reason = `${node.machine} of pool ${node.pool} has been underused for ${formatDuration(afterMs)}`;
      return { ...node, cause: 'underused', reason };
    }
    times.push(dueAt);
  }
  return Math.min(...times.filter((time) => time > now));
}

function nextJoin(
  pools: readonly ScalingPool[],
  demand: Demand,
  paused: readonly string[],
): JoinDecision | undefined {
  const [wanted] = demand.wanted;
  if (wanted) {
    const [first, ...others] = wanted.workloads;
    const more = others.length === 0 ? '' : ` and ${others.length} more`;
    return { ...wanted, cause: 'pending-pods', reason: `no room for the pods of ${first}${more}` };
  }
  const short = pools.find(
    ({ pool, machines, min }) => machines.length < min && !paused.includes(String(pool)),
  );
  if (short === undefined) return undefined;
  const { pool, machines, min, availabilityZones } = short;
  const reason = `pool ${pool} is below its minimum of ${min}`;
  return {
    pool,
    availabilityZones,
    count: min - machines.length,
    workloads: [],
    cause: 'below-minimum',
    reason,
  };
}

export function withJoined(
  memory: ScalingMemory,
  { pool, workloads }: JoinDecision,
  machines: readonly string[],
  at: number,
): ScalingMemory {
  const { [pool]: _, ...failedJoins } = memory.failedJoins;
  return { ...memory, failedJoins, attempts: [...memory.attempts, { workloads, machines, at, isNew: true }] };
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
