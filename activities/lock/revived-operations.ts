/**
 * Detects operations that a restore of Temporal's database may have revived after a user terminated them. A terminated
 * operation writes no record, so the lock remembers the zone's latest termination instead. If Temporal no longer knows
 * that termination, it was restored to an earlier time, and may have lost any other that happened before it.
 */
import { log } from '@temporalio/activity';
import { WorkflowNotFoundError, type Client } from '@temporalio/client';
import type { LockRequest, LockState } from '../../domain/lock/leases.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';

type Termination = NonNullable<LockState['terminated']>;

/** Names a workflow's run, or without `runId` its latest run. */
interface Run {
  readonly workflowId: string;
  readonly runId?: string;
}

/** Returns the lock state with the latest termination among the runs, or the same object if none is newer. */
export async function withTerminations(
  temporal: Client,
  holding: LockState,
  runs: readonly Run[],
): Promise<LockState> {
  const found = await Promise.all(runs.map((run) => terminationOf(temporal, run)));
  const [terminated] = found
    .flatMap((one) => (typeof one === 'object' && one.at > (holding.terminated?.at ?? '') ? one : []))
    .toSorted((a, b) => b.at.localeCompare(a.at));
  if (terminated === undefined) return holding;
  return { ...holding, terminated, revivedBefore: await revivedBefore(temporal, holding) };
}

/** Lists the zone's run that was terminated last, which the lock manager does not see if it is far back in the queue. */
export async function listLatestTerminated(
  temporal: Client,
  { zone, terminated }: LockState,
): Promise<Run[]> {
  const query = `${SEARCH_ATTRIBUTES.zone} = ${JSON.stringify(zone)} AND ExecutionStatus = "Terminated"`;
  try {
    // Temporal lists closed runs by descending close time.
    for await (const { workflowId, runId, closeTime } of temporal.workflow.list({ query, pageSize: 1 }))
      return (closeTime?.toISOString() ?? '') > (terminated?.at ?? '') ? [{ workflowId, runId }] : [];
  } catch (error) {
    // The lock must keep working without Temporal's visibility store.
    log.warn('Cannot list the terminated operations', { zone, error });
  }
  return [];
}

/** Returns the granted operations that must ask the user before they continue. */
export async function findRevived(
  temporal: Client,
  holding: LockState,
  granted: readonly LockRequest[],
): Promise<string[]> {
  const startedBefore = (time = '') =>
    granted
      // Skip the children of a lock holder: the user's answer to the parent covers them.
      .filter(({ under }) => !holding.holders.some(({ workflowId }) => workflowId === under))
      .filter(({ startedAt, askedAt }) => (startedAt ?? askedAt) < time)
      .map(({ operation }) => operation);
  if (startedBefore(holding.terminated?.at).length === 0) return [];
  return startedBefore(await revivedBefore(temporal, holding));
}

async function revivedBefore(temporal: Client, holding: LockState): Promise<string | undefined> {
  const { terminated } = holding;
  if (terminated === undefined) return holding.revivedBefore;
  const found = await terminationOf(temporal, terminated);
  const isLost =
    found === 'unknown'
      ? !(await isPastRetention(temporal, terminated.at))
      : found === 'not terminated' || found.at !== terminated.at;
  return isLost ? terminated.at : holding.revivedBefore;
}

async function terminationOf(
  temporal: Client,
  { workflowId, runId }: Run,
): Promise<Termination | 'not terminated' | 'unknown'> {
  try {
    const run = await temporal.workflow.getHandle(workflowId, runId).describe();
    if (run.status.name !== 'TERMINATED' || run.closeTime === undefined) return 'not terminated';
    return { workflowId, runId: run.runId, at: run.closeTime.toISOString() };
  } catch (error) {
    if (error instanceof WorkflowNotFoundError) return 'unknown';
    throw error;
  }
}

/** True if Temporal may have deleted a run that closed at this time. */
async function isPastRetention({ workflowService, options }: Client, closedAt: string): Promise<boolean> {
  const { config } = await workflowService.describeNamespace({ namespace: options.namespace });
  return (
    Date.parse(closedAt) + Number(config?.workflowExecutionRetentionTtl?.seconds ?? 0) * 1_000 <= Date.now()
  );
}
