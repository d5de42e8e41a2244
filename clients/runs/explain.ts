/** Reads an operation's status and steps from its queries, its memo, and its pending activities and children. */
import { WorkflowNotFoundError, type Client, type WorkflowExecutionDescription } from '@temporalio/client';
import { defaultPayloadConverter } from '@temporalio/common';
import { ClientError } from '../../connections/errors.ts';
import { failureConverter } from '../../connections/payloads/failure-converter.ts';
import { canOperationBeQueried, unpolledQueues } from '../../connections/pollers.ts';
import type { Explanation, OperationProgress, ActivityRetry, StepView } from '../../domain/explain.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { trafficReadingSchema, type TrafficReading } from '../../domain/services/health/traffic-reading.ts';
import { describeWorkflow } from '../../planning/runs/describe.ts';
import { waitForOperationEnd, type OperationFailure } from '../../planning/runs/outcome.ts';
import { isRetryCausedByError } from './retries.ts';

/** If a query takes longer than this, assume that no worker is available. */
const QUERY_TIMEOUT_MS = 3_000;
/** Timeout for a query on a closed workflow, which a worker can answer only after replaying the whole history. */
const REPLAY_TIMEOUT_MS = 12_000;

export interface OperationStatusWithSource {
  readonly explanation: Explanation;
  /** Source of the status: a live query (`operation`), the workflow's memo (`memo`) or the zone store (`record`). */
  readonly from: 'operation' | 'memo' | 'record';
  /** The workflow's task queue. */
  readonly queue?: string;
  /** The steps that are running or being undone. */
  readonly steps?: readonly StepView[];
  /** The result, if the operation succeeded. */
  readonly result?: unknown;
  /** Task queues that the operation is waiting on and that no worker polls. */
  readonly unpolled: readonly string[];
}

/** Explains why an operation is waiting, or how it ended. Works even if no worker is running. */
export async function explainOperation(
  client: Client,
  name: string,
  run?: string,
): Promise<OperationStatusWithSource> {
  const description = await describeWorkflow(client, name, run);
  const { workflowId: id, runId, taskQueue: queue } = description;
  const open = description.status.name === 'RUNNING';
  const isServed = await canOperationBeQueried(client, description);
  const [answer, progress, unpolled] = await Promise.all([
    isServed
      ? queryWorkflow<Explanation>(client, 'explain', id, runId, open ? QUERY_TIMEOUT_MS : REPLAY_TIMEOUT_MS)
      : undefined,
    open && isServed ? queryProgress(client, id, runId) : undefined,
    open ? unpolledQueues(client, description) : [],
  ]);
  const explanation = answer ?? operationStatusFromMemo(description);
  if (explanation === undefined) {
    throw new ClientError(
      'failed',
      `Cannot explain "${name}": it has not reported a status yet, and no Temporal worker on task queue "${unpolled[0] ?? queue}" is responding`,
    );
  }
  const from = answer === undefined ? 'memo' : 'operation';
  if (open) {
    const steps = (progress?.steps ?? []).filter(({ state }) => state === 'running' || state === 'undoing');
    const all = await withChildren(client, withActivities(explanation, description), description);
    return { explanation: all, from, queue, steps, unpolled };
  }
  const { failure, result } = await waitForOperationEnd(client, id, runId);
  return { explanation: asEnded(explanation, failure), from, queue, result, unpolled };
}

/** Returns how an operation ended, from its memo and last event, without a worker. Undefined if it wrote no memo. */
export async function explainEndedOperation(
  client: Client,
  id: string,
  runId: string,
): Promise<Explanation | undefined> {
  const reported = operationStatusFromMemo(await describeWorkflow(client, id, runId));
  return reported && asEnded(reported, (await waitForOperationEnd(client, id, runId)).failure);
}

/** Returns the status that an operation last wrote to its Temporal memo. */
export const operationStatusFromMemo = ({
  memo,
}: Pick<WorkflowExecutionDescription, 'memo'>): Explanation | undefined =>
  memo?.['explain'] as Explanation | undefined;

/** Derives the final state from the workflow's outcome, because a terminated operation cannot update its memo. */
function asEnded(reported: Explanation, failure: OperationFailure | undefined): Explanation {
  const { question: _question, paused: _paused, ...rest } = reported;
  const ended = { ...rest, waits: [], youCan: [] };
  if (failure === undefined) return { ...ended, state: 'done', headline: 'done' };
  return { ...ended, state: failure.type === 'Aborted' ? 'aborted' : 'failed', headline: failure.message };
}

/** The result of one poll of an open operation. */
export interface OperationSnapshot {
  /** The status from the memo; undefined until the operation has written one. */
  readonly explanation: Explanation | undefined;
  /** The steps; undefined while no worker responds. */
  readonly progress: OperationProgress | undefined;
  /** Task queues that the operation is waiting on and that no worker polls. */
  readonly unpolled: readonly string[];
  /** The traffic of the services that the operation is rolling. */
  readonly traffic?: readonly TrafficReading[];
  /** Length of the workflow history. */
  readonly events: number;
  /** When the task queues were last checked for pollers, in epoch milliseconds. */
  readonly polledAt: number;
}

/** How often to check that task queues have a worker. A worker's long poll lasts a minute, so this is often enough. */
const POLLER_CHECK_INTERVAL_MS = 30_000;

/**
 * Polls an operation cheaply. The status comes from the server, and a worker is queried for the steps only if the history
 * has grown since the previous poll.
 */
export async function pollOperation(
  client: Client,
  name: string,
  last?: OperationSnapshot,
  run?: string,
): Promise<OperationSnapshot> {
  const description = await describeWorkflow(client, name, run);
  const { historyLength: events, workflowId: id, runId } = description;
  const isUnchanged = last?.progress !== undefined && last.events === events;
  // If the last query was answered, the next one is sent without checking for a worker first.
  const isServed = last?.progress !== undefined || (await canOperationBeQueried(client, description));
  const progress = isUnchanged || !isServed ? last?.progress : await queryProgress(client, id, runId);
  const isFresh = last !== undefined && Date.now() - last.polledAt < POLLER_CHECK_INTERVAL_MS;
  const reported = operationStatusFromMemo(description);
  return {
    explanation: reported && (await withChildren(client, withActivities(reported, description), description)),
    progress,
    unpolled: isFresh ? last.unpolled : await unpolledQueues(client, description),
    traffic: trafficReadings(description),
    events,
    polledAt: isFresh ? last.polledAt : Date.now(),
  };
}

/** Queries an operation's steps; undefined if no worker responds. */
const queryProgress = (client: Client, id: string, runId?: string): Promise<OperationProgress | undefined> =>
  queryWorkflow<OperationProgress>(client, 'progress', id, runId);

/** Queries the steps of a finished operation. Returns undefined if no worker runs the operation's version any more. */
export async function queryFinalProgress(
  client: Client,
  id: string,
  runId?: string,
): Promise<OperationProgress | undefined> {
  const description = await client.workflow.getHandle(id, runId).describe();
  return (await canOperationBeQueried(client, description))
    ? queryWorkflow<OperationProgress>(client, 'progress', id, runId, REPLAY_TIMEOUT_MS)
    : undefined;
}

async function queryWorkflow<T>(
  client: Client,
  query: string,
  id: string,
  runId: string | undefined,
  timeoutMs = QUERY_TIMEOUT_MS,
): Promise<T | undefined> {
  try {
    return await client.withDeadline(Date.now() + timeoutMs, () =>
      client.workflow.getHandle(id, runId).query<T>(query),
    );
  } catch (error) {
    if (error instanceof WorkflowNotFoundError) throw error;
    return undefined; // No worker is running, or it is too busy.
  }
}

/** Adds the status and questions of open child operations. The parent workflow knows only that they are running. */
async function withChildren(
  client: Client,
  reported: Explanation,
  { raw }: Pick<WorkflowExecutionDescription, 'raw'>,
): Promise<Explanation> {
  const children = await Promise.all(
    (raw.pendingChildren ?? []).map(async ({ workflowId }) => {
      const { memo } = await describeWorkflow(client, workflowId ?? '');
      return memo?.['explain'] as Explanation | undefined;
    }),
  );
  const lines = children.flatMap((child) => (child === undefined ? [] : childLines(child)));
  return lines.length === 0 ? reported : { ...reported, progress: [...(reported.progress ?? []), ...lines] };
}

const childLines = ({ operation, headline, question }: Explanation): string[] => [
  `${operation} ${headline}`,
  ...(question === undefined
    ? []
    : [`answer with: zonewright op decide ${operation} <${question.choices.join('|')}>`]),
];

type Description = Pick<WorkflowExecutionDescription, 'raw'>;
type Pending = NonNullable<Description['raw']['pendingActivities']>[number];
type Time = Pending['scheduledTime'];

/** Adds the heartbeats and retries of pending activities to a status. The workflow itself cannot see them. */
function withActivities(reported: Explanation, { raw }: Description): Explanation {
  const pending = raw.pendingActivities ?? [];
  const progress = pending.flatMap(heartbeatProgress);
  const retries = pending.flatMap(retryOf);
  const first = retries.find(isRetryCausedByError);
  const isRetrying = reported.state === 'running' && first !== undefined;
  return {
    ...reported,
    ...(isRetrying ? { headline: `${first.activity} is failing and being retried` } : {}),
    ...(progress.length === 0 ? {} : { progress }),
    ...(retries.length === 0 ? {} : { retries }),
  };
}

/** Returns the progress text that a long-running activity reported in its heartbeat details, if any. */
function heartbeatProgress(pending: Pending): string[] {
  const { progress } = heartbeatOf(pending);
  return typeof progress === 'string' ? [progress] : [];
}

function heartbeatOf({ heartbeatDetails }: Pending): { progress?: unknown; traffic?: unknown } {
  const [details] = heartbeatDetails?.payloads ?? [];
  return (details && defaultPayloadConverter.fromPayload<object | null>(details)) ?? {};
}

/** Temporal keeps the last heartbeat details even if the border has died, or cannot read the routers' reports. */
const MAX_READING_AGE_MS = 15_000;

/** Returns the newest reading of each service, sorted by service. Missing, invalid and outdated readings are left out. */
export function trafficReadings({ raw }: Description): TrafficReading[] {
  const readings = (raw.pendingActivities ?? [])
    .flatMap((pending) => trafficReadingSchema.array().safeParse(heartbeatOf(pending).traffic).data ?? [])
    .filter(({ at }) => Date.now() - at < MAX_READING_AGE_MS)
    .toSorted((a, b) => a.service.localeCompare(b.service) || a.at - b.at);
  return [...new Map(readings.map((reading) => [reading.service, reading])).values()];
}

function retryOf(pending: Pending): ActivityRetry[] {
  const { activityType, activityOptions, attempt, lastFailure, expirationTime } = pending;
  if (!lastFailure) return [];
  const until = msOf(expirationTime);
  const next = msOf(pending.nextAttemptScheduleTime);
  // Compute when the first attempt was scheduled, because Temporal reports that time only for the latest attempt.
  const since = until - msOf(activityOptions?.scheduleToCloseTimeout);
  return [
    {
      activity: activityType?.name ?? 'an activity',
      attempt: attempt ?? 1,
      type: lastFailure.applicationFailureInfo?.type || 'Failed',
      error: reasonOf(failureConverter.failureToError(lastFailure, defaultPayloadConverter)),
      ...(since > 0 ? { since: isoOf(since), until: isoOf(until) } : {}),
      ...(next > 0 ? { next: isoOf(next) } : {}),
    },
  ];
}

/** Converts a protobuf timestamp or duration to milliseconds; 0 if absent. */
const msOf = (time: Time): number => (time ? Number(time.seconds) * 1_000 + (time.nanos ?? 0) / 1e6 : 0);
const isoOf = (ms: number): string => new Date(ms).toISOString();
