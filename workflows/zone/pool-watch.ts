/**
 * PoolWatch: scales a zone's pools between their `min` and `max`, for as long as the zone has such a pool.
 *
 * 1. A border reports which nodes the pending pods need, and which nodes are unneeded.
 * 2. Start NodeJoin for the former at once, or NodeRemove for a node that has been unneeded for long enough.
 *
 * The watch itself changes nothing. It runs one operation at a time, except that it goes on with the other pools beside a
 * slow join. It does not queue for the zone lock, because its decision would be outdated by the time that it gets the lock.
 */
import {
  ActivityCancellationType,
  condition,
  continueAsNew,
  executeChild,
  ParentClosePolicy,
  setCurrentDetails,
  setWorkflowOptions,
  sleep,
  upsertMemo,
  upsertSearchAttributes,
  workflowInfo,
} from '@temporalio/workflow';
import { z } from 'zod';
import type { ZonePools } from '../../activities/autoscaling/pool-queries.ts';
import type { ScalingPool } from '../../domain/autoscaling/cluster.ts';
import {
  activeBackoffs,
  deadNodeNotes,
  decideScaling,
  demandQuery,
  joinTimeoutMs,
  poolText,
  scalingMemorySchema,
  SLOW_JOIN_MS,
  withDemand,
  withFailure,
  withJoined,
  withRemoved,
  type Demand,
  type ScalingDecision,
} from '../../domain/autoscaling/decisions.ts';
import { SCHEDULING_MS } from '../../domain/autoscaling/new-room.ts';
import {
  autoscalingStatusLines,
  POOL_WATCH_MEMO,
  type AutoscalingStatus,
} from '../../domain/autoscaling/watch.ts';
import { MINUTE } from '../../domain/durations.ts';
import { isEqualJson } from '../../domain/hash.ts';
import type { StartInput } from '../../domain/operations.ts';
import { zoneWatchInitiatorName } from '../../domain/operations/definition.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { escapeMarkdown } from '../../domain/text/markdown.ts';
import { scheduleReadOnlyActivity } from '../runtime/activities.ts';
import { isHistoryLong } from '../runtime/continue-as-new.ts';
import { handleResets } from '../runtime/revival-guard.ts';
import { isLockRefusal } from '../runtime/failure-types.ts';
import { SHORT_ACTIVITY_OPTIONS } from '../runtime/retries.ts';
import { activityFailureReason } from './watch-checks.ts';
import { parseWatchInput } from './watch-state.ts';

const MAX_EVENTS = 400;
/** The next run would not get the result of a slow join, so the history may grow longer meanwhile. */
const MAX_EVENTS_BESIDE_JOIN = 4_000;
/** The poll sends no heartbeats, which keeps an idle zone cheap. A border's death goes unnoticed for up to this long. */
const POLL_MS = 2.5 * MINUTE;
/** How soon a decision that waits for the zone lock is made again. */
const LOCK_POLL_MS = { join: 5_000, removal: 30_000 };
const RETRY_MS = 15_000;

const stateSchema = z.strictObject({
  zone: z.string().min(1),
  memory: scalingMemorySchema.prefault({}),
  decisions: z.record(z.string(), z.number()).default({}),
});
type State = z.output<typeof stateSchema>;

/** Each pool as it was when its last join began. Each workflow has its own copy of this module. */
const poolsBeforeJoin = new Map<number, ScalingPool>();

const mustContinueAsNew = ({ memory }: State): boolean =>
  isHistoryLong(memory.slowJoins.length > 0 ? MAX_EVENTS_BESIDE_JOIN : MAX_EVENTS);

export async function poolWatch(raw: unknown): Promise<void> {
  const given = parseWatchInput(stateSchema, raw);
  // What the watch saw before a reset is no reason to act now.
  handleResets(() => continueAsNew({ zone: given.zone }));
  // Any Temporal client can start this workflow, but only an earlier run may say how long a node has been unneeded.
  const state = workflowInfo().continuedFromExecutionRunId ? given : stateSchema.parse({ zone: given.zone });
  upsertSearchAttributes({ [SEARCH_ATTRIBUTES.zone]: [state.zone] });
  while (!mustContinueAsNew(state)) {
    try {
      if ((await followDemand(state)) === 'ended') return;
    } catch (error) {
      publish(state, { error: `cannot read the demand for nodes: ${activityFailureReason(error)}` });
      await sleep(RETRY_MS, { summary: 'retry delay: cannot read the demand' });
    }
  }
  await condition(() => state.memory.slowJoins.length === 0);
  await continueAsNew<typeof poolWatch>(state);
}

/** PoolWatch lives as long as its zone, so it moves to each new worker version. A new release resets it to the start of its run. */
setWorkflowOptions({ versioningBehavior: 'AUTO_UPGRADE' }, poolWatch);

/** Returns when the pools have changed, an operation has run, or the history is long. */
async function followDemand(state: State): Promise<'ended' | undefined> {
  let zone = await readPools(state);
  if (zone === null) return 'ended';
  const { pools } = zone;
  for (let known: string | undefined, limitMs = POLL_MS; !mustContinueAsNew(state);) {
    const demand = await pollDemand(state, zone, known, limitMs);
    state.memory = withDemand(state.memory, demand, Date.now());
    const decision = decideScaling(pools, demand, state.memory, Date.now());
    const isIdle: boolean = demand.fingerprint === known && typeof decision === 'number' && !zone.blocksJoins;
    if (!isIdle) zone = await readPools(state);
    if (zone === null || !isEqualJson(zone.pools, pools)) return undefined;
    const { fingerprint } = demand;
    if (typeof decision === 'number') {
      if (!isIdle) publish(state, statusOf(state, zone, demand));
      // An operation that holds the whole zone can change the pools.
      const longestMs = zone.blocksJoins ? LOCK_POLL_MS.removal : POLL_MS;
      [known, limitMs] = [fingerprint, Math.max(0, Math.min(longestMs, decision - Date.now()))];
      continue;
    }
    const kind = decision.cause === 'underused' ? 'removal' : 'join';
    const blocksScaleUp = zone.allowsScaleUps ? undefined : zone.blocksJoins;
    const holder = kind === 'join' ? blocksScaleUp : zone.blocksRemovals;
    const note = `${decision.reason}; ${holder ? `the ${kind} waits for ${holder}` : `a ${kind} is running`}`;
    publish(state, statusOf(state, zone, demand, note));
    if (holder === undefined) return carryOut(state, zone, decision);
    [known, limitMs] = [fingerprint, LOCK_POLL_MS[kind]];
  }
  return undefined;
}

/** Leaves out the machines of a slow join. They would seem to fill their pool, although its pods are waiting for them. */
async function readPools(state: State): Promise<ZonePools | null> {
  const zone = await scheduleReadOnlyActivity['pools.look'](
    { zone: state.zone },
    { ...SHORT_ACTIVITY_OPTIONS, summary: 'reading the pools' },
  );
  const withoutJoining = (one: ScalingPool): ScalingPool =>
    state.memory.slowJoins.includes(one.pool) ? poolsBeforeJoin.get(one.pool)! : one;
  return zone && { ...zone, pools: zone.pools.map(withoutJoining) };
}

const pollDemand = (
  { zone, memory }: State,
  { pools }: ZonePools,
  known: string | undefined,
  limitMs: number,
): Promise<Demand> =>
  scheduleReadOnlyActivity['demand.watch'](
    { ...demandQuery(pools, memory, Date.now()), known, limitMs },
    {
      scheduleToStartTimeout: MINUTE,
      startToCloseTimeout: limitMs + MINUTE,
      cancellationType: ActivityCancellationType.ABANDON,
      retry: { maximumAttempts: 5 },
      summary: 'waiting for the demand to change',
    },
    zone,
  );

/** Returns when the decision's operation has ended, or is a join that has become slow. */
async function carryOut(state: State, zone: ZonePools, decision: ScalingDecision): Promise<undefined> {
  if (decision.cause === 'underused') return runDecision(state, zone, decision);
  const { pool } = decision;
  let hasEnded = false;
  void runDecision(state, zone, decision).then(() => {
    hasEnded = true;
    state.memory = { ...state.memory, slowJoins: state.memory.slowJoins.filter((one) => one !== pool) };
  });
  await condition(() => hasEnded, SLOW_JOIN_MS, { summary: 'delay before other pools may grow' });
  if (hasEnded) return undefined;
  poolsBeforeJoin.set(
    pool,
    zone.pools.find((one) => one.pool === pool)!,
  );
  state.memory = { ...state.memory, slowJoins: [...state.memory.slowJoins, pool] };
  return undefined;
}

/** Runs a decision as an operation, which records and notifies its own outcome. */
async function runDecision(state: State, zone: ZonePools, decision: ScalingDecision): Promise<undefined> {
  const { type, workflowId, input } = operationFor(state, zone, decision);
  const startedAt = Date.now();
  const options = { workflowId, args: [input], parentClosePolicy: ParentClosePolicy.ABANDON };
  const outcome = await executeChild(type, options).then(
    (result: unknown) => ({ result }),
    (error: unknown) => ({ error }),
  );
  const key = `${decision.pool} ${decision.cause} ${'error' in outcome ? 'failed' : 'done'}`;
  state.decisions = { ...state.decisions, [key]: (state.decisions[key] ?? 0) + 1 };
  if ('error' in outcome) {
    // Another operation has taken the lock first, which says nothing about the node.
    if (isLockRefusal(outcome.error)) await sleep(RETRY_MS, { summary: 'retry delay: the zone is locked' });
    else state.memory = withFailure(state.memory, decision, activityFailureReason(outcome.error), Date.now());
  } else if (decision.cause === 'underused') state.memory = withRemoved(state.memory, decision, Date.now());
  else {
    state.memory = withJoined(state.memory, decision, Date.now() - startedAt);
    await sleep(SCHEDULING_MS, { summary: 'waiting for the scheduler to use the new nodes' });
  }
}

function operationFor(
  { zone, memory }: State,
  { environment, bucket, blocksJoins }: ZonePools,
  decision: ScalingDecision,
) {
  const actor = zoneWatchInitiatorName(zone);
  const common = {
    zone,
    environment,
    bucket,
    actor,
    reason: decision.reason,
    onFailure: 'roll-back',
  } as const;
  if (decision.cause === 'underused') {
    const { machine, instanceId } = decision;
    const input: StartInput<'NodeRemove'> = {
      ...common,
      machine,
      instanceId,
      scaleDown: true,
      whenHeld: 'refuse',
    };
    return { type: 'NodeRemove', workflowId: `scale-down-${zone}-${machine}`, input };
  }
  const { pool, count, availabilityZones } = decision;
  const giveUpMs = joinTimeoutMs(memory, pool, blocksJoins !== undefined);
  const scaleUp = { count, availabilityZones: [...availabilityZones], giveUpMs };
  const input: StartInput<'NodeJoin'> = { ...common, role: 'worker', machine: `pool-${pool}`, pool, scaleUp };
  return { type: 'NodeJoin', workflowId: `scale-up-${zone}-pool-${pool}`, input };
}

function statusOf(
  { memory }: State,
  { pools }: ZonePools,
  demand: Demand,
  ...notes: string[]
): Partial<AutoscalingStatus> {
  const failures = [memory.failedJoins, memory.failedRemovals].flatMap((backoffs) =>
    activeBackoffs(backoffs, Date.now()).map((key) => backoffs[key]!.because),
  );
  const slow = pools
    .filter(({ pool }) => memory.slowJoins.includes(pool))
    .map((pool) => `${poolText(pool)} is waiting for its new nodes to become healthy`);
  return {
    pools: pools.map(({ pool, machines, min, max }) => ({ pool, nodes: machines.length, min, max })),
    unplaced: demand.unplaced,
    notes: [...notes, ...slow, ...failures, ...deadNodeNotes(pools, demand), ...demand.staying],
  };
}

/** Writes the memo without comparing it, so that a later release can reword the status and still replay this run. */
function publish({ zone, decisions }: State, fields: Partial<AutoscalingStatus>): void {
  const status: AutoscalingStatus = { zone, decisions, pools: [], unplaced: [], notes: [], ...fields };
  upsertMemo({ [POOL_WATCH_MEMO]: status });
  const lines = autoscalingStatusLines(status).map((line) => `- ${escapeMarkdown(line)}`);
  setCurrentDetails(lines.join('\n') || 'no pod waits for a node');
}
