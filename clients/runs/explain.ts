/** Reads an operation's status and steps from its queries, its memo, and its pending activities and children. */
import { WorkflowNotFoundError, type Client, type WorkflowExecutionDescription } from '@temporalio/client';
import { ClientError } from '../../connections/errors.ts';
import {
  heartbeatOf,
  operationStatusFromMemo,
  readChildStatuses,
  withPendingWork,
} from '../../connections/pending-work.ts';
import { canOperationBeQueried, unpolledQueues } from '../../connections/pollers.ts';
import type { Explanation, OperationProgress, StepView } from '../../domain/explain.ts';
import { trafficReadingSchema, type TrafficReading } from '../../domain/services/health/traffic-reading.ts';
import { describeWorkflow } from '../../planning/runs/describe.ts';
import { unservedLines } from '../../domain/applications/unserved.ts';
import type { RollResult } from '../../domain/operations/services.ts';
import { waitForOperationEnd, type OperationResultOrFailure } from '../../planning/runs/outcome.ts';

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
    const all = await completed(client, explanation, description);
    return { explanation: all, from, queue, steps, unpolled };
  }
  const end = await waitForOperationEnd(client, id, runId);
  return { explanation: asEnded(explanation, end), from, queue, result: end.result, unpolled };
}

/** Returns how an operation ended, from its memo and last event, without a worker. Undefined if it wrote no memo. */
export async function explainEndedOperation(
  client: Client,
  id: string,
  runId: string,
): Promise<Explanation | undefined> {
  const reported = operationStatusFromMemo(await describeWorkflow(client, id, runId));
  return reported && asEnded(reported, await waitForOperationEnd(client, id, runId));
}

/** Explains an open operation from what the Temporal server has, without waiting for a worker. */
export async function explainWithoutQuery(
  client: Client,
  id: string,
  runId: string,
): Promise<Pick<OperationSnapshot, 'explanation' | 'unpolled'>> {
  const description = await describeWorkflow(client, id, runId);
  const reported = operationStatusFromMemo(description);
  return {
    explanation: reported && (await completed(client, reported, description)),
    unpolled: await unpolledQueues(client, description),
  };
}

/** Derives the final state from the workflow's outcome, because a terminated operation cannot update its memo. */
function asEnded(reported: Explanation, { failure, result }: OperationResultOrFailure): Explanation {
  const { question: _question, paused: _paused, ...rest } = reported;
  const ended = { ...rest, waits: [], youCan: [] };
  const { unserved } = (result ?? {}) as Pick<RollResult, 'unserved'>;
  if (failure === undefined)
    return { ...ended, state: 'done', headline: unservedLines(unserved).join('\n') || 'done' };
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
    explanation: reported && (await completed(client, reported, description)),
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

/** Adds what only Temporal knows to the status that an open operation reports. */
const completed = async (
  client: Client,
  reported: Explanation,
  description: Description,
): Promise<Explanation> =>
  withPendingWork(reported, description, await readChildStatuses(client, description));

type Description = Pick<WorkflowExecutionDescription, 'raw'>;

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
