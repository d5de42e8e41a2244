/** Follows an operation until it ends, `--wait` expires or the user presses Ctrl-C. Never aborts the operation. */
import { setTimeout as sleep } from 'node:timers/promises';
import { WorkflowFailedError, type Client, type WorkflowHandle } from '@temporalio/client';
import { temporalUiLink } from '../../connections/contexts.ts';
import type { TemporalSession } from '../../connections/session.ts';
import { isTemporalUnavailable } from '../../connections/temporal-unavailable.ts';
import { printable } from '../../domain/text/printable.ts';
import { setLongTimeout } from '../long-timeout.ts';
import { queryFinalProgress, pollOperation, type OperationSnapshot } from '../operations/explain.ts';
import { toOperationFailure } from '../operations/outcome.ts';
import type { FollowOptions, FollowOutcome } from './conclude.ts';
import type { OperationPresenter, ProgressScreen } from './presenter.ts';
import { openProgressScreen } from './screen.ts';

const POLL_MS = 1_000;

/** Follows the operation, and prints its Temporal UI link and its steps on stderr. */
export async function followOperation<R>(
  { client, context }: TemporalSession,
  handle: WorkflowHandle,
  options: FollowOptions = {},
  presenter?: OperationPresenter,
): Promise<FollowOutcome<R>> {
  const operation = handle.workflowId;
  if (options.detach === true) return { operation, state: 'running' };
  const { runId, type } = await handle.describe();
  const ownScreen = presenter?.follow({ id: operation, type });
  if (ownScreen === undefined)
    process.stderr.write(
      `${printable(operation)}  ${temporalUiLink(context, { id: operation, runId }) ?? ''}`.trimEnd() + '\n',
    );
  const stop = new AbortController();
  const interrupt = (): void => stop.abort();
  process.once('SIGINT', interrupt);
  const cancelTimer = options.wait === undefined ? undefined : setLongTimeout(interrupt, options.wait);
  const screen = ownScreen ?? openProgressScreen(options.plain);
  const watching = watch(client, { id: operation, runId: options.runId }, screen, stop.signal);
  // Stops polling and waits for the last call. A call still in flight would be retried on a closed gRPC channel.
  const stopWatching = async (): Promise<void> => {
    stop.abort();
    await watching.catch(() => undefined);
  };
  try {
    const ended = outcomeOf<R>(client, handle, stop.signal);
    await Promise.race([ended, watching]);
    const outcome = await ended;
    await stopWatching();
    if (outcome.state !== 'running') await drawEnd(client, { id: operation, runId: options.runId }, screen);
    return outcome;
  } finally {
    await stopWatching();
    cancelTimer?.();
    process.off('SIGINT', interrupt);
    screen.end();
  }
}

interface Followed {
  readonly id: string;
  readonly runId: string | undefined;
}

/** Polls the operation and updates the screen. Responses that arrive after the abort are dropped. */
async function watch(
  client: Client,
  { id, runId }: Followed,
  screen: ProgressScreen,
  signal: AbortSignal,
): Promise<void> {
  let snapshot: OperationSnapshot | undefined;
  while (!signal.aborted) {
    const last = snapshot;
    snapshot = await retryWhileUnreachable(signal, () =>
      client.withAbortSignal(signal, () => pollOperation(client, id, last, runId)),
    );
    if (!signal.aborted) screen.show(snapshot);
    await pause(POLL_MS, signal);
  }
}

/** Retries while Temporal is unreachable. The operation survives such an outage, so the command keeps following it. */
async function retryWhileUnreachable<T>(signal: AbortSignal, call: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (signal.aborted || !isTemporalUnavailable(error)) throw error;
      await pause(POLL_MS, signal);
    }
  }
}

async function drawEnd(client: Client, { id, runId }: Followed, screen: ProgressScreen): Promise<void> {
  const progress = await queryFinalProgress(client, id, runId);
  screen.show({ progress, explanation: undefined, unpolled: [] });
}

/** Sleeps for `ms`. Resolves early, without an error, if the signal aborts. */
const pause = (ms: number, signal: AbortSignal): Promise<void> =>
  sleep(ms, undefined, { signal }).catch(() => undefined);

/** Waits for the operation's result. Returns `running` if the signal aborts first. */
async function outcomeOf<R>(
  client: Client,
  handle: WorkflowHandle,
  signal: AbortSignal,
): Promise<FollowOutcome<R>> {
  const operation = handle.workflowId;
  try {
    const result = await retryWhileUnreachable(signal, () =>
      client.withAbortSignal(signal, () => handle.result() as Promise<R>),
    );
    return { operation, state: 'done', result };
  } catch (error) {
    if (error instanceof WorkflowFailedError)
      return { operation, state: 'failed', error: toOperationFailure(error) };
    if (signal.aborted) return { operation, state: 'running' };
    throw error;
  }
}
