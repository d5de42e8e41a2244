import {
  WorkflowNotFoundError,
  type Client,
  type WorkflowExecutionDescription,
  type WorkflowHandle,
} from '@temporalio/client';
import proto from '@temporalio/proto';
import type { AdmissionRequest, Holder, Life } from '../../domain/lock/leases.ts';
import { operationIdOf } from '../../domain/operations/operation-id.ts';
import { QUEUES } from '../../domain/queues.ts';

/** How operations end that have waited for what they had begun. */
const BY_ITSELF: readonly string[] = ['COMPLETED', 'FAILED', 'CANCELLED'];

type Known = Holder & Partial<Pick<AdmissionRequest, 'under'>>;

/** What Temporal knows of operations now, by operation. One that is not what its request says is as good as ended. */
export async function livesOf(
  temporal: Client,
  operations: readonly Known[],
): Promise<ReadonlyMap<string, Life>> {
  const lives = operations.map(async (one) => [one.operation, await lifeOf(temporal, one)] as const);
  return new Map(await Promise.all(lives));
}

async function lifeOf(temporal: Client, { operation, workflowId, firstRunId, under }: Known): Promise<Life> {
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
    // A server that has forgotten it, or was restored, knows nothing of what it left under way.
    if (error instanceof WorkflowNotFoundError) return 'lost';
    throw error;
  }
}

const endOf = ({ status }: WorkflowExecutionDescription): Life =>
  BY_ITSELF.includes(status.name) ? 'ended' : 'lost';

const wasReset = ({ raw }: WorkflowExecutionDescription): boolean =>
  Boolean(raw.workflowExtendedInfo?.resetRunId);

/** Those that ended by themselves, but gave up something whose requests may still take effect: they are lost, too. */
export async function withGivenUp(
  temporal: Client,
  holders: readonly Holder[],
  lives: ReadonlyMap<string, Life>,
  quietMs: number,
): Promise<ReadonlyMap<string, Life>> {
  const ended = holders.filter(({ operation }) => lives.get(operation) === 'ended');
  const lost = ended.map(async ({ operation, workflowId, firstRunId }): Promise<[string, Life][]> => {
    const runs = await runsFrom(temporal, workflowId, firstRunId);
    const histories = runs.map((run) => temporal.workflow.getHandle(workflowId, run).fetchHistory());
    const events = (await Promise.all(histories)).map((history) => history.events ?? []);
    return mayStillAct(events, quietMs) ? [[operation, 'lost']] : [];
  });
  return new Map([...lives, ...(await Promise.all(lost)).flat()]);
}

type Event = NonNullable<Awaited<ReturnType<WorkflowHandle['fetchHistory']>>['events']>[number];
type Span = NonNullable<Event['eventTime']>;

const msOf = (span: Span | null | undefined): number =>
  Number(span?.seconds ?? 0) * 1_000 + (span?.nanos ?? 0) / 1_000_000;

/**
 * True when requests of a closed operation may take effect after its end, however it ended: the worker of an activity
 * that timed out may be cut off and act all the same, until that attempt has had its time.
 *
 * @param runs events of each run of the operation
 * @param quietMs how long a request may take, and the look at the fence that it rests on
 */
function mayStillAct(runs: readonly (readonly Event[])[], quietMs: number): boolean {
  const closedAtMs = msOf(runs.at(-1)?.at(-1)?.eventTime);
  return runs.some((events) => leavesSomething(events, closedAtMs - quietMs));
}

/** @param sinceMs an attempt whose time was over by then has done what it will ever do */
function leavesSomething(events: readonly Event[], sinceMs: number): boolean {
  const open = new Map<string, number>();
  for (const event of events) {
    const scheduled = event.activityTaskScheduledEventAttributes;
    // Who asks for admission changes nothing.
    if (scheduled && scheduled.taskQueue?.name !== QUEUES.keeper)
      open.set(String(event.eventId), msOf(scheduled.startToCloseTimeout));
    const started = event.activityTaskStartedEventAttributes;
    const timedOut = event.activityTaskTimedOutEventAttributes;
    const givenUp = started?.lastFailure?.timeoutFailureInfo ? started : timedOut;
    const attemptMs = open.get(String(givenUp?.scheduledEventId));
    if (attemptMs !== undefined && msOf(event.eventTime) + attemptMs > sinceMs) return true;
    const closed =
      timedOut ??
      event.activityTaskCompletedEventAttributes ??
      event.activityTaskFailedEventAttributes ??
      event.activityTaskCanceledEventAttributes;
    if (closed) open.delete(String(closed.scheduledEventId));
  }
  // What nobody waited for when the operation closed is at work still.
  return open.size > 0;
}

const { HISTORY_EVENT_FILTER_TYPE_CLOSE_EVENT } = proto.temporal.api.enums.v1.HistoryEventFilterType;

/** Ids of a run and of those that followed it, each when the one before went on as a new run. */
async function runsFrom(temporal: Client, workflowId: string, runId: string): Promise<string[]> {
  const { history } = await temporal.workflowService.getWorkflowExecutionHistory({
    namespace: temporal.options.namespace,
    execution: { workflowId, runId },
    historyEventFilterType: HISTORY_EVENT_FILTER_TYPE_CLOSE_EVENT,
  });
  const next = history?.events?.at(-1)?.workflowExecutionContinuedAsNewEventAttributes?.newExecutionRunId;
  return next ? [runId, ...(await runsFrom(temporal, workflowId, next))] : [runId];
}
