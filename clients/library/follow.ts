/** Follows an operation until it ends or the caller stops waiting. Never aborts the operation. */
import { setTimeout as sleep } from 'node:timers/promises';
import { NamespaceNotFoundError, WorkflowFailedError, type Client } from '@temporalio/client';
import { isTemporalUnavailable } from '../../connections/temporal-unavailable.ts';
import { describeWorkflow } from '../../planning/runs/describe.ts';
import { pollOperation, queryFinalProgress, type OperationSnapshot } from '../runs/explain.ts';
import { toOperationFailure } from '../../planning/runs/outcome.ts';
import type { FollowOutcome } from '../terminal/conclude.ts';
import type { ScreenState } from '../terminal/presenter.ts';

const POLL_MS = 1_000;
/** Temporal also reports a namespace as not found if its database is too slow to look it up. */
const MAX_NAMESPACE_MISSES = 120;

/** The Temporal run that an operation's name selected. */
export interface OperationRun {
  readonly workflowId: string;
  readonly runId: string;
  /** The operation id with its run suffix. It keeps selecting this operation when the workflow id is used again. */
  readonly operation: string;
  readonly type: string;
  readonly isOpen: boolean;
}

export interface FollowRunOptions {
  /** Stops following. The outcome is then `running`. */
  readonly signal?: AbortSignal | undefined;
  /** Called about once a second, and once more with the final steps. The next poll waits for it. */
  readonly onState?: ((state: ScreenState) => void | Promise<void>) | undefined;
}

export async function followRun<R>(
  client: Client,
  run: OperationRun,
  { signal, onState }: FollowRunOptions,
): Promise<FollowOutcome<R>> {
  const finished = new AbortController();
  const stop = signal === undefined ? finished.signal : AbortSignal.any([signal, finished.signal]);
  const watching = onState === undefined ? undefined : watch(client, run, onState, stop);
  const ended = outcomeOf<R>(client, run, stop);
  try {
    await Promise.race(watching === undefined ? [ended] : [ended, watching]);
  } finally {
    // Waits for the last calls. A call still in flight would be retried on a closed gRPC channel.
    finished.abort();
    await Promise.allSettled([ended, watching]);
  }
  await watching;
  const outcome = await ended;
  if (outcome.state !== 'running' && onState !== undefined) await onState(await finalState(client, run));
  return outcome;
}

/** Polls the operation until the signal aborts. Responses that arrive after the abort are dropped. */
async function watch(
  client: Client,
  { workflowId, runId, operation, isOpen }: OperationRun,
  onState: NonNullable<FollowRunOptions['onState']>,
  signal: AbortSignal,
): Promise<void> {
  // Do not pin the run id of an open operation: Temporal's Continue-As-New would give it a new one.
  const poll = (last?: OperationSnapshot): Promise<OperationSnapshot> =>
    isOpen ? pollOperation(client, operation, last) : pollOperation(client, workflowId, last, runId);
  let snapshot: OperationSnapshot | undefined;
  while (!signal.aborted) {
    const last = snapshot;
    try {
      snapshot = await retryWhileUnreachable(client, signal, () => poll(last));
    } catch (error) {
      if (signal.aborted) return;
      throw error;
    }
    if (!signal.aborted) await onState(snapshot);
    await pause(POLL_MS, signal);
  }
}

/** Omits the steps if Temporal is unavailable, so that an outage does not hide an outcome that is already known. */
async function finalState(client: Client, run: OperationRun): Promise<ScreenState> {
  let progress: ScreenState['progress'];
  try {
    const { runId } = run.isOpen ? await describeWorkflow(client, run.operation) : run;
    progress = await queryFinalProgress(client, run.workflowId, runId);
  } catch (error) {
    if (!isTemporalUnavailable(error) && !(error instanceof NamespaceNotFoundError)) throw error;
  }
  return { progress, explanation: undefined, unpolled: [] };
}

/** Waits for the operation's result. Returns `running` if the signal aborts first. */
async function outcomeOf<R>(
  client: Client,
  { workflowId: operation, runId }: OperationRun,
  signal: AbortSignal,
): Promise<FollowOutcome<R>> {
  if (signal.aborted) return { operation, state: 'running' };
  const handle = client.workflow.getHandle(operation, runId);
  try {
    const result = await retryWhileUnreachable(client, signal, () => handle.result() as Promise<R>);
    return { operation, state: 'done', result };
  } catch (error) {
    if (error instanceof WorkflowFailedError)
      return { operation, state: 'failed', error: toOperationFailure(error) };
    if (signal.aborted) return { operation, state: 'running' };
    throw error;
  }
}

/** Retries while Temporal is unreachable. The operation survives such an outage, so the client keeps following it. */
async function retryWhileUnreachable<T>(
  client: Client,
  signal: AbortSignal,
  call: () => Promise<T>,
): Promise<T> {
  for (let namespaceMisses = 0; ;) {
    try {
      return await client.withAbortSignal(signal, call);
    } catch (error) {
      const mayPass =
        error instanceof NamespaceNotFoundError
          ? ++namespaceMisses <= MAX_NAMESPACE_MISSES
          : isTemporalUnavailable(error);
      if (signal.aborted || !mayPass) throw error;
      await pause(POLL_MS, signal);
      if (signal.aborted) throw error;
    }
  }
}

/** Sleeps for `ms`. Resolves early, without an error, if the signal aborts. */
const pause = (ms: number, signal: AbortSignal): Promise<void> =>
  sleep(ms, undefined, { signal }).catch(() => undefined);
