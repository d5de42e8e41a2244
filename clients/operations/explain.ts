/** Why an operation waits and how far it is. */
import { WorkflowNotFoundError } from '@temporalio/client';
import type { Client, WorkflowExecutionDescription } from '@temporalio/client';
import type { Explanation, Progress, StepView } from '../../domain/explain.ts';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { canBeQueried, unpolledQueues } from '../../connections/pollers.ts';
import { describeWorkflow } from './describe.ts';
import { endOf } from './outcome.ts';
import type { OperationFailure } from './outcome.ts';
import { withParts } from './parts.ts';
import { withActivities } from './pending-activities.ts';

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
