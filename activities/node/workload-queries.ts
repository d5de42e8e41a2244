/** Compares the health of the cluster's workloads before and after nodes are drained. */
import type { V1Pod } from '@kubernetes/client-node';
import { ApplicationFailure, Context } from '@temporalio/activity';
import { formatDuration, MINUTE } from '../../domain/durations.ts';
import { NotYet } from '../../domain/errors.ts';
import { sha256Hex } from '../../domain/hash.ts';
import type { WorkloadBaseline } from '../../domain/zone/kubernetes/workload-baseline.ts';
import { isExpendable } from '../autoscaling/removal-checks.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { listRawAs } from '../cloud/kubernetes/raw-lists.ts';
import { workloadName, workloadNameOfPod, type WorkloadRef } from '../cloud/kubernetes/workloads.ts';
import { temporalNow } from '../runtime/clock.ts';
import { asActivity } from '../runtime/failures.ts';
import { lastHeartbeatDetails, sendHeartbeat } from '../runtime/heartbeat.ts';
import { assertNewPodsFindNodes, type ScaleDownOptions } from './scale-down-guard.ts';
import {
  newestVersion,
  readNodeLeases,
  readOwner,
  readWorkloads,
  type Workload,
} from './workload-readings.ts';

export interface WorkloadCheck extends WorkloadBaseline, ScaleDownOptions {
  /** How long the workloads must be healthy without a break. Default: one reading is enough. */
  readonly steadyMs?: number | undefined;
}

/** Together they keep a baseline below Temporal's payload limit. */
const MAX_EXEMPT = 1_000;
const MAX_CUSTOM = 60;
const MAX_NAMED = 5;
const POLL_MS = 2_000;
/** A longer break between two readings is no time of health. */
const UNWATCHED_MS = 90_000;

export const workloadQueries = (access: KubernetesAccess) => ({
  /** Notes which workloads have all their pods ready. */
  'workloads.look': asActivity('list the workloads', async (_input: object): Promise<WorkloadBaseline> =>
    baselineOf(await readWorkloads(access, Context.current().cancellationSignal)),
  ),

  /** Waits until every workload is as healthy as it was, or has been deleted. Says so if a node may have died unnoticed. */
  'workloads.healthy': asActivity('check the workloads', async (check: WorkloadCheck) => {
    await requireHealthyWorkloads(access, check);
    return check.steadyMs === 0 ? 'unconfirmed' : undefined;
  }),
});

export function baselineOf(all: readonly Workload[]): WorkloadBaseline {
  const unhealthy = all.filter(isUnhealthy);
  const custom = all
    .flatMap(({ custom: owner, ready }) => (owner && ready > 0 ? [{ ...owner, ready }] : []))
    .toSorted((a, b) => b.ready - a.ready)
    .slice(0, MAX_CUSTOM);
  return {
    newestMs: all.reduce((newest, { createdMs }) => Math.max(newest, createdMs), 0),
    unhealthy: Object.fromEntries(
      unhealthy.slice(0, MAX_EXEMPT).map((one) => [keyOf(one), [one.ready, one.wanted] as const]),
    ),
    unhealthyText: describeWorkloads(unhealthy),
    ...(custom.length > 0 && { custom }),
  };
}

/** Passed from one attempt to the next in the heartbeat details. */
interface HealthyPeriod {
  readonly since?: number;
  readonly readAt?: number;
  /** The newest resource version of a node's Lease when the period began. */
  readonly leaseVersion?: string;
}

/**
 * @param alsoRequire another check that must pass throughout the period
 * @returns the last reading
 * @throws {NotYet} until the workloads have been healthy for the period, and the nodes of their pods have reported during it
 */
export async function requireHealthyWorkloads(
  access: KubernetesAccess,
  check: WorkloadCheck,
  alsoRequire?: () => Promise<void>,
): Promise<Workload[]> {
  const { steadyMs = 0 } = check;
  const signal = Context.current().cancellationSignal;
  const saved = (lastHeartbeatDetails() ?? {}) as HealthyPeriod;
  const before = temporalNow() - (saved.readAt ?? 0) < UNWATCHED_MS ? saved : {};
  const { workflowExecution, activityId } = Context.current().info;
  const id = `${workflowExecution?.runId} ${activityId} ${before.since}`;
  const readings = Promise.all([readHealthyWorkloads(access, check, readyAtStart.get(id)), alsoRequire?.()]);
  const [workloads] = await readings.catch((error: unknown) => {
    sendHeartbeat({});
    throw error;
  });
  if (steadyMs === 0) return workloads;
  const leases = await readNodeLeases(access, signal);
  const { since = temporalNow(), leaseVersion = String(newestVersion(leases)) } = before;
  sendHeartbeat({ since, leaseVersion, readAt: temporalNow() });
  if (before.since === undefined)
    rememberStart(`${workflowExecution?.runId} ${activityId} ${since}`, workloads);
  const leftMs = since + steadyMs - temporalNow();
  if (leftMs > 0)
    throw readAgainIn(
      Math.min(leftMs, Math.max(POLL_MS, Math.min(steadyMs, 10 * MINUTE) / 30)),
      `the workloads are healthy, and must stay so for ${formatDuration(steadyMs)}`,
    );
  const isSilent = (node: string): boolean => (leases.get(node) ?? Infinity) <= BigInt(leaseVersion);
  const [silent] = workloads.flatMap(({ nodes }) => nodes.filter(isSilent));
  if (silent === undefined) return workloads;
  throw readAgainIn(
    1_000,
    `waiting for node "${silent}" to report, because the status of its pods may be stale`,
  );
}

/**
 * By period, the ready pods of each workload at its start. A workload that only grows then breaks no period. They are too many for a
 * heartbeat, and a process that lacks them is only stricter.
 */
const readyAtStart = new Map<string, ReadonlyMap<string, number>>();
const REMEMBERED_PERIODS = 3;

function rememberStart(id: string, workloads: readonly Workload[]): void {
  readyAtStart.set(id, new Map(workloads.map(({ name, ready }) => [name, ready])));
  for (const old of [...readyAtStart.keys()].slice(0, -REMEMBERED_PERIODS)) readyAtStart.delete(old);
}

/** Unlike `NotYet`, its delay does not grow with the activity's age, which would break the period. */
const readAgainIn = (nextRetryDelay: number, message: string): ApplicationFailure =>
  ApplicationFailure.create({ type: 'NotYet', message, nextRetryDelay, category: 'BENIGN' });

async function readHealthyWorkloads(
  access: KubernetesAccess,
  check: WorkloadCheck,
  atStart?: ReadonlyMap<string, number>,
): Promise<Workload[]> {
  const { newestMs, unhealthy, scaleDownSince } = check;
  const signal = Context.current().cancellationSignal;
  if (scaleDownSince) await assertNewPodsFindNodes(connectKubernetes(access, signal), scaleDownSince);
  const expendable = scaleDownSince ? await listExpendableWorkloads(access, signal) : [];
  const all = await withEarlierSizes(access, await readWorkloads(access, signal), check);
  // An operator's workload is as old as its pods. If the baseline lacks it for want of room, its age says nothing.
  const isOld = ({ createdMs, custom }: Workload): boolean =>
    createdMs <= newestMs || (custom !== undefined && check.custom?.length === MAX_CUSTOM);
  const broken = all
    .filter((one) => isOld(one) && !expendable.includes(one.name))
    .filter((one) => isUnhealthy(one) && isWorse(one, unhealthy[keyOf(one)]))
    .filter(({ name, ready }) => ready < (atStart?.get(name) ?? Infinity));
  if (broken.length > 0) throw new NotYet(describeWorkloads(broken), POLL_MS);
  return all;
}

/** An operator's workload wants the ready pods that it had, because an evicted pod may not have been created again. */
async function withEarlierSizes(
  access: KubernetesAccess,
  all: readonly Workload[],
  { custom = [] }: WorkloadBaseline,
): Promise<Workload[]> {
  const byName = new Map(all.map((one) => [one.name, one]));
  for (const { ready: had, ...owner } of custom) {
    const name = workloadName(owner);
    const now = byName.get(name) ?? { name, ready: 0, wanted: 0, nodes: [], custom: owner };
    const wanted = now.wanted < had ? Math.min(had, await wantedByOwner(access, owner)) : 0;
    byName.set(name, { ...now, createdMs: 0, wanted: Math.max(now.wanted, wanted) });
  }
  return [...byName.values()];
}

/** Infinite if the object does not say, or may not be read. */
async function wantedByOwner(access: KubernetesAccess, owner: WorkloadRef): Promise<number> {
  const found = await readOwner(access, Context.current().cancellationSignal, owner);
  if (found === 'deleted') return 0;
  const { replicas, instances } = (found === 'forbidden' ? {} : (found.spec ?? {})) as Record<
    string,
    unknown
  >;
  const declared = replicas ?? instances;
  return typeof declared === 'number' ? declared : Infinity;
}

/** The workloads whose pending pods get no node, so that a pool may shrink without a place for them. */
const listExpendableWorkloads = (access: KubernetesAccess, signal: AbortSignal): Promise<string[]> =>
  listRawAs(access, '/api/v1/pods?fieldSelector=spec.nodeName=', signal, (pod: V1Pod) =>
    isExpendable(pod) ? [workloadNameOfPod(pod) ?? ''] : [],
  );

const isUnhealthy = ({ ready, wanted }: Workload): boolean => ready < wanted;
/**
 * An unhealthy workload must not get worse. Otherwise a repeated update would evict the remaining pods of the workload that
 * stopped the first update.
 */
const isWorse = ({ ready, wanted }: Workload, before?: readonly [ready: number, wanted: number]): boolean =>
  before === undefined || (ready < before[0] && wanted - ready > before[1] - before[0]);
const keyOf = ({ name }: Workload): string => sha256Hex(name).slice(0, 8);

const describeWorkloads = (all: readonly Workload[]): string =>
  [
    ...all
      .slice(0, MAX_NAMED)
      .map(({ name, ready, wanted }) => `${name} has ${ready} of ${wanted} pods ready`),
    ...(all.length > MAX_NAMED ? [`and ${all.length - MAX_NAMED} more`] : []),
  ].join(', ');
