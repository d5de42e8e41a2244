import {
  WorkflowNotFoundError,
  type Client,
  type WorkflowExecutionDescription,
  type WorkflowHandle,
} from '@temporalio/client';
import proto from '@temporalio/proto';
import type { LockRequest, LockHolder, OperationLiveness } from '../../domain/lock/leases.ts';
import { operationIdOf } from '../../domain/operations/operation-id.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';

/** Workflow statuses that mean an operation waited for its activities to finish before it closed. */
const ORDERLY_ENDINGS: readonly string[] = ['COMPLETED', 'FAILED', 'CANCELLED'];

type Known = LockHolder & Partial<Pick<LockRequest, 'under'>>;

/**
 * Asks Temporal whether each operation is running, has ended, or was lost (closed without waiting for its activities).
 * An operation whose workflow id, run id or parent differs from its lock request counts as ended.
 */
export async function getOperationLiveness(
  temporal: Client,
  operations: readonly Known[],
): Promise<ReadonlyMap<string, OperationLiveness>> {
  const lives = operations.map(async (one) => [one.operation, await livenessOf(temporal, one)] as const);
  return new Map(await Promise.all(lives));
}

async function livenessOf(
  temporal: Client,
  { operation, workflowId, firstRunId, under }: Known,
): Promise<OperationLiveness> {
  if (operation !== operationIdOf(workflowId, firstRunId)) return 'ended';
  const describe = (runId?: string) => temporal.workflow.getHandle(workflowId, runId).describe();
  try {
    const first = await describe(firstRunId);
    const parent = first.raw.workflowExecutionInfo?.parentExecution?.workflowId;
    if (under !== undefined && under !== parent) return 'ended';
    if (first.status.name === 'RUNNING') return 'at work';
    if (!wasReset(first) && first.status.name !== 'CONTINUED_AS_NEW') return endOf(first);
    const latest = await describe();
    const isSame = latest.raw.workflowExecutionInfo?.firstRunId === firstRunId;
    if (isSame && latest.status.name === 'RUNNING') return 'at work';
    const runs = await Promise.all((await runsFrom(temporal, workflowId, firstRunId)).map(describe));
    return runs.some(wasReset) ? 'lost' : endOf(runs.at(-1) ?? first);
  } catch (error) {
    // Temporal has deleted the history or was restored from a backup, so requests may still be in flight.
    if (error instanceof WorkflowNotFoundError) return 'lost';
    throw error;
  }
}

const endOf = ({ status }: WorkflowExecutionDescription): OperationLiveness =>
  ORDERLY_ENDINGS.includes(status.name) ? 'ended' : 'lost';

const wasReset = ({ raw }: WorkflowExecutionDescription): boolean =>
  Boolean(raw.workflowExtendedInfo?.resetRunId);

/** Marks operations as lost if they ended normally but abandoned an activity whose requests may still take effect. */
export async function markOperationsLostIfWorkAbandoned(
  temporal: Client,
  holders: readonly LockHolder[],
  lives: ReadonlyMap<string, OperationLiveness>,
  quietMs: number,
): Promise<ReadonlyMap<string, OperationLiveness>> {
  const ended = holders.filter(({ operation }) => lives.get(operation) === 'ended');
  const lost = ended.map(
    async ({ operation, workflowId, firstRunId }): Promise<[string, OperationLiveness][]> => {
      const runs = await runsFrom(temporal, workflowId, firstRunId);
      const histories = runs.map((run) => temporal.workflow.getHandle(workflowId, run).fetchHistory());
      const events = (await Promise.all(histories)).map((history) => history.events ?? []);
      return mayHaveRequestsInFlight(events, quietMs) ? [[operation, 'lost']] : [];
    },
  );
  return new Map([...lives, ...(await Promise.all(lost)).flat()]);
}

type Event = NonNullable<Awaited<ReturnType<WorkflowHandle['fetchHistory']>>['events']>[number];
type Span = NonNullable<Event['eventTime']>;

const msOf = (span: Span | null | undefined): number =>
  Number(span?.seconds ?? 0) * 1_000 + (span?.nanos ?? 0) / 1_000_000;

/**
 * Returns true if requests of a closed operation can still take effect. When an activity times out, its worker may
 * only be disconnected, and can keep sending requests until the attempt's start-to-close timeout has passed.
 *
 * @param runs the history events of each run of the operation
 * @param quietMs maximum duration of a request plus the fence check before it
 */
function mayHaveRequestsInFlight(runs: readonly (readonly Event[])[], quietMs: number): boolean {
  const closedAtMs = msOf(runs.at(-1)?.at(-1)?.eventTime);
  return runs.some((events) => hasUnfinishedActivity(events, closedAtMs - quietMs));
}

/**
 * True if a workflow history has an activity that might still be running: one that is still open, or that timed out.
 *
 * @param sinceMs attempts whose timeout expired before this time can have no further effect
 */
function hasUnfinishedActivity(events: readonly Event[], sinceMs: number): boolean {
  const open = new Map<string, number>();
  for (const event of events) {
    const scheduled = event.activityTaskScheduledEventAttributes;
    // Lock requests change nothing in the zone.
    if (scheduled && scheduled.taskQueue?.name !== TASK_QUEUES.keeper)
      open.set(String(event.eventId), msOf(scheduled.startToCloseTimeout));
    const started = event.activityTaskStartedEventAttributes;
    const timedOut = event.activityTaskTimedOutEventAttributes;
    const abandoned = started?.lastFailure?.timeoutFailureInfo ? started : timedOut;
    const attemptMs = open.get(String(abandoned?.scheduledEventId));
    if (attemptMs !== undefined && msOf(event.eventTime) + attemptMs > sinceMs) return true;
    const closed =
      timedOut ??
      event.activityTaskCompletedEventAttributes ??
      event.activityTaskFailedEventAttributes ??
      event.activityTaskCanceledEventAttributes;
    if (closed) open.delete(String(closed.scheduledEventId));
  }
  // Activities that were still open when the operation closed may still be running.
  return open.size > 0;
}

const { HISTORY_EVENT_FILTER_TYPE_CLOSE_EVENT } = proto.temporal.api.enums.v1.HistoryEventFilterType;

/** Returns the id of a run and the ids of all its continue-as-new successors. */
async function runsFrom(temporal: Client, workflowId: string, runId: string): Promise<string[]> {
  const { history } = await temporal.workflowService.getWorkflowExecutionHistory({
    namespace: temporal.options.namespace,
    execution: { workflowId, runId },
    historyEventFilterType: HISTORY_EVENT_FILTER_TYPE_CLOSE_EVENT,
  });
  const next = history?.events?.at(-1)?.workflowExecutionContinuedAsNewEventAttributes?.newExecutionRunId;
  return next ? [runId, ...(await runsFrom(temporal, workflowId, next))] : [runId];
}
