/** Why an operation waits and how far it is. */
import { WorkflowNotFoundError, type Client, type WorkflowExecutionDescription } from '@temporalio/client';
import { DefaultFailureConverter, defaultPayloadConverter } from '@temporalio/common';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { canBeQueried, unpolledQueues } from '../../connections/pollers.ts';
import type { Explanation, Progress, Retry, StepView } from '../../domain/explain.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { describeWorkflow } from './describe.ts';
import { endOf, type OperationFailure } from './outcome.ts';
import { isFailing } from './retries.ts';

/** A query that takes longer than this has no worker to answer it. */
const ANSWER_MS = 3_000;
/** Of one that has ended a worker reads the whole history first. */
const REPLAY_MS = 12_000;

export interface Explained {
  readonly explanation: Explanation;
  /** `memo` when nobody answered and what it said last is shown instead; `record` when Temporal has forgotten it. */
  readonly from: 'operation' | 'memo' | 'record';
  /** Where its own worker polls. */
  readonly queue?: string;
  /** What it is at. */
  readonly steps?: readonly StepView[];
  /** What came of it, where it is done. */
  readonly result?: unknown;
  /** Queues of what it waits for that no worker polls: that moves only once one does. */
  readonly unpolled: readonly string[];
}

/** Why an operation (or one run of it) waits, also while no worker runs; of one that has ended, how it ended. */
export async function explainOperation(client: Client, name: string, run?: string): Promise<Explained> {
  const description = await describeWorkflow(client, name, run);
  const { workflowId: id, runId, taskQueue: queue } = description;
  const open = description.status.name === 'RUNNING';
  const isServed = await canBeQueried(client, description);
  const [answer, progress, unpolled] = await Promise.all([
    isServed ? ask<Explanation>(client, 'explain', id, runId, open ? ANSWER_MS : REPLAY_MS) : undefined,
    open && isServed ? progressOf(client, id, runId) : undefined,
    open ? unpolledQueues(client, description) : [],
  ]);
  const explanation = answer ?? lastSaid(description);
  if (explanation === undefined) {
    throw new ClientError(
      EXIT.failed,
      `Cannot explain "${name}": it has said nothing yet and no worker of "${unpolled[0] ?? queue}" answers`,
    );
  }
  const from = answer === undefined ? 'memo' : 'operation';
  if (open) {
    const steps = (progress?.steps ?? []).filter(({ state }) => state === 'running' || state === 'undoing');
    const all = await withParts(client, withActivities(explanation, description), description);
    return { explanation: all, from, queue, steps, unpolled };
  }
  const { failure, result } = await endOf(client, id, runId);
  return { explanation: asEnded(explanation, failure), from, queue, result, unpolled };
}

/** How an operation ended, from its memo and its last event. Needs no worker. Undefined if it ended before it wrote a memo. */
export async function explainEnded(
  client: Client,
  id: string,
  runId: string,
): Promise<Explanation | undefined> {
  const said = lastSaid(await describeWorkflow(client, id, runId));
  return said && asEnded(said, (await endOf(client, id, runId)).failure);
}

/** The explanation in an operation's memo. */
export const lastSaid = ({ memo }: Pick<WorkflowExecutionDescription, 'memo'>): Explanation | undefined =>
  memo?.['explain'] as Explanation | undefined;

/** One that was terminated had no time to say so itself. */
function asEnded(said: Explanation, failure: OperationFailure | undefined): Explanation {
  const { question: _question, paused: _paused, ...rest } = said;
  const ended = { ...rest, waits: [], youCan: [] };
  if (failure === undefined) return { ...ended, state: 'done', headline: 'done' };
  return { ...ended, state: failure.type === 'Aborted' ? 'aborted' : 'failed', headline: failure.message };
}

/** How an open operation stands, for one who looks again and again. */
export interface Look {
  /** What it said last; undefined as long as it has said nothing. */
  readonly explanation: Explanation | undefined;
  /** Its steps; undefined while no worker answers. */
  readonly progress: Progress | undefined;
  /** As in `Explained`. */
  readonly unpolled: readonly string[];
  /** Events that its history had. */
  readonly events: number;
  /** When the queues were looked at, milliseconds since the epoch. */
  readonly polledAt: number;
}

/** A poll lasts a minute: looking more often at who polls says nothing new. */
const POLLERS_MS = 30_000;

/**
 * Looks at an operation as cheaply as can be: what it says is on the server, and a worker is asked for the steps only
 * when something has happened since the last look.
 */
export async function lookAgain(client: Client, name: string, last?: Look, run?: string): Promise<Look> {
  const description = await describeWorkflow(client, name, run);
  const { historyLength: events, workflowId: id, runId } = description;
  const isQuiet = last?.progress !== undefined && last.events === events;
  // If the last query was answered, the next one is sent without checking for a worker first.
  const isServed = last?.progress !== undefined || (await canBeQueried(client, description));
  const progress = isQuiet || !isServed ? last?.progress : await progressOf(client, id, runId);
  const isFresh = last !== undefined && Date.now() - last.polledAt < POLLERS_MS;
  const said = lastSaid(description);
  return {
    explanation: said && (await withParts(client, withActivities(said, description), description)),
    progress,
    unpolled: isFresh ? last.unpolled : await unpolledQueues(client, description),
    events,
    polledAt: isFresh ? last.polledAt : Date.now(),
  };
}

/** The steps of an operation; undefined while no worker answers. */
export const progressOf = (client: Client, id: string, runId?: string): Promise<Progress | undefined> =>
  ask<Progress>(client, 'progress', id, runId);

/** The same of one that has ended. If the workers of its version are gone, its record has the steps. */
export async function lastProgressOf(
  client: Client,
  id: string,
  runId?: string,
): Promise<Progress | undefined> {
  const description = await client.workflow.getHandle(id, runId).describe();
  return (await canBeQueried(client, description))
    ? ask<Progress>(client, 'progress', id, runId, REPLAY_MS)
    : undefined;
}

async function ask<T>(
  client: Client,
  query: string,
  id: string,
  runId: string | undefined,
  patienceMs = ANSWER_MS,
): Promise<T | undefined> {
  try {
    return await client.withDeadline(Date.now() + patienceMs, () =>
      client.workflow.getHandle(id, runId).query<T>(query),
    );
  } catch (error) {
    if (error instanceof WorkflowNotFoundError) throw error;
    return undefined; // no worker, or one that is busy with something else
  }
}

// What operations say that are parts of another, for those who look at that one.

/** The explanation with what its open parts ask or wait for: an operation knows of them only that they have not ended. */
async function withParts(
  client: Client,
  said: Explanation,
  { raw }: Pick<WorkflowExecutionDescription, 'raw'>,
): Promise<Explanation> {
  const parts = await Promise.all(
    (raw.pendingChildren ?? []).map(async ({ workflowId }) => {
      const { memo } = await describeWorkflow(client, workflowId ?? '');
      return memo?.['explain'] as Explanation | undefined;
    }),
  );
  const lines = parts.flatMap((part) => (part === undefined ? [] : linesOf(part)));
  return lines.length === 0 ? said : { ...said, progress: [...(said.progress ?? []), ...lines] };
}

const linesOf = ({ operation, headline, question }: Explanation): string[] => [
  `${operation} ${headline}`,
  ...(question === undefined
    ? []
    : [`answer with: zonewright op decide ${operation} <${question.choices.join('|')}>`]),
];

// What the activities that an operation waits for say: how far they are, and what they fail of.

const failures = new DefaultFailureConverter();

type Description = Pick<WorkflowExecutionDescription, 'raw'>;
type Pending = NonNullable<Description['raw']['pendingActivities']>[number];
type Time = Pending['scheduledTime'];

/** The explanation with what only the server knows; an operation itself hears of an activity once it has ended. */
function withActivities(said: Explanation, { raw }: Description): Explanation {
  const pending = raw.pendingActivities ?? [];
  const progress = pending.flatMap(progressOfInPendingActivities);
  const retries = pending.flatMap(retryOf);
  const first = retries.find(isFailing);
  const isSilent = said.state === 'running' && first !== undefined;
  return {
    ...said,
    ...(isSilent ? { headline: `${first.activity} fails and is tried again` } : {}),
    ...(progress.length === 0 ? {} : { progress }),
    ...(retries.length === 0 ? {} : { retries }),
  };
}

/** Activities that take long say in their heartbeats how far they are: `{progress}`. */
function progressOfInPendingActivities({ heartbeatDetails }: Pending): string[] {
  const [details] = heartbeatDetails?.payloads ?? [];
  const said = details && defaultPayloadConverter.fromPayload<{ progress?: unknown } | null>(details);
  return typeof said?.progress === 'string' ? [said.progress] : [];
}

function retryOf(pending: Pending): Retry[] {
  const { activityType, activityOptions, attempt, lastFailure, expirationTime } = pending;
  if (!lastFailure) return [];
  const until = msOf(expirationTime);
  const next = msOf(pending.nextAttemptScheduleTime);
  // The server notes when the last attempt was scheduled, not when the first one was.
  const since = until - msOf(activityOptions?.scheduleToCloseTimeout);
  return [
    {
      activity: activityType?.name ?? 'an activity',
      attempt: attempt ?? 1,
      type: lastFailure.applicationFailureInfo?.type || 'Failed',
      error: reasonOf(failures.failureToError(lastFailure, defaultPayloadConverter)),
      ...(since > 0 ? { since: isoOf(since), until: isoOf(until) } : {}),
      ...(next > 0 ? { next: isoOf(next) } : {}),
    },
  ];
}

/** Milliseconds; 0 for none. */
const msOf = (time: Time): number => (time ? Number(time.seconds) * 1_000 + (time.nanos ?? 0) / 1e6 : 0);
const isoOf = (ms: number): string => new Date(ms).toISOString();
