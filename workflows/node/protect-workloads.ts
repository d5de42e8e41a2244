/** Protects the cluster's workloads while an update replaces worker nodes: taints the old nodes, and checks health. */
import { MINUTE } from '../../domain/durations.ts';
import type { InputOf } from '../../domain/operations.ts';
import type { WorkloadBaseline } from '../../domain/zone/kubernetes/workload-baseline.ts';
import { scheduleReadOnlyActivity } from '../runtime/activities.ts';
import type { Operation } from '../runtime/operation.ts';
import { SHORT_ACTIVITY_OPTIONS } from '../runtime/retries.ts';
import { steadily, waitForSteadyWorkloads } from '../shared/steady-workloads.ts';
import { unlessFailing } from './drain.ts';

/** Notes which workloads are healthy. */
export async function readWorkloadBaseline(operation: Operation, zone: string): Promise<WorkloadBaseline> {
  const summary = 'noting which workloads are healthy';
  await operation.waitIfPaused();
  const baseline = await operation.askOnFailure(summary, () =>
    scheduleReadOnlyActivity['workloads.look']({}, { ...SHORT_ACTIVITY_OPTIONS, summary }, zone),
  );
  if (baseline.unhealthyText !== '')
    operation.status.step('unchecked workloads', {
      state: 'done',
      summary: `already unhealthy: ${baseline.unhealthyText}`,
    });
  return baseline;
}

const HEALTH_TIMEOUT_MS = 10 * MINUTE;
/** Most pods are ready within this time. */
const FIRST_WAIT_MS = MINUTE;

const waiting = (zone: string, giveUpMs: number) => ({
  what: 'the workloads to be healthy again',
  giveUpMs,
  cancelsAtOnce: true as const,
  zone,
});

/** Waits a short time, and asks nothing. */
export async function areWorkloadsHealthySoon(
  operation: Operation,
  { zone, healthTimeoutMs = HEALTH_TIMEOUT_MS }: InputOf<'UpdateZone'>,
  baseline: WorkloadBaseline,
): Promise<boolean> {
  const options = {
    ...waiting(zone, Math.min(healthTimeoutMs, FIRST_WAIT_MS)),
    then: 'it goes on waiting without the zone lock, so that pools can grow',
  };
  const healthy = operation.waitOrThrow['workloads.healthy'](
    steadily(baseline, healthTimeoutMs),
    options,
  ).then((result) => result !== 'unconfirmed');
  return (await unlessFailing(healthy)) ?? false;
}

/** Waits until the workloads that were healthy are healthy again. The failure names those that are not. */
export async function waitForWorkloads(
  operation: Operation,
  { zone, healthTimeoutMs = HEALTH_TIMEOUT_MS }: InputOf<'UpdateZone'>,
  baseline: WorkloadBaseline,
): Promise<void> {
  await waitForSteadyWorkloads(operation, baseline, waiting(zone, healthTimeoutMs));
}

/** Taints the nodes that will be removed, so that an evicted pod goes to a node that stays. */
export const taintOutdatedNodes = (
  operation: Operation,
  zone: string,
  machines: readonly string[],
): Promise<void> => operation.mutate['nodes.outdated']({ machines }, 'tainting the outdated nodes', zone);

/** Gives up soon, because a restore may be waiting for the lock, and the taint keeps no pod from running. */
export const untaintNodes = (operation: Operation, zone: string): Promise<void> =>
  operation.mutateNonCancellable['nodes.outdated']({ machines: [] }, 'untainting the outdated nodes', {
    zone,
    giveUpMs: MINUTE,
  });
