/** Follows an operation until it ends, until `--wait` runs out, or until Ctrl-C detaches; it never aborts anything. */
import { WorkflowFailedError, type Client, type WorkflowHandle } from '@temporalio/client';
import { uiLink } from '../../connections/contexts.ts';
import type { Session } from '../../connections/session.ts';
import { isSilence } from '../../connections/silence.ts';
import { printable } from '../../domain/text/printable.ts';
import { setLongTimeout } from '../long-timeout.ts';
import { lastProgressOf, lookAgain, type Look } from '../operations/explain.ts';
import { failureOf } from '../operations/outcome.ts';
import type { FollowOptions, Outcome } from './conclude.ts';
import type { Presenter, Screen } from './presenter.ts';
import { openScreen } from './screen.ts';

const POLL_MS = 1_000;

/** Follows the operation and shows on stderr where it is found, and its steps. */
export async function follow<R>(
  { client, context }: Session,
  handle: WorkflowHandle,
  options: FollowOptions = {},
  presenter?: Presenter,
): Promise<Outcome<R>> {
  const operation = handle.workflowId;
  if (options.detach === true) return { operation, state: 'running' };
  const { runId, type } = await handle.describe();
  const ownScreen = presenter?.follow({ id: operation, type });
  if (ownScreen === undefined)
    process.stderr.write(
      `${printable(operation)}  ${uiLink(context, { id: operation, runId }) ?? ''}`.trimEnd() + '\n',
    );
  const stop = new AbortController();
  const interrupt = (): void => stop.abort();
  process.once('SIGINT', interrupt);
  const cancelTimer = options.wait === undefined ? undefined : setLongTimeout(interrupt, options.wait);
  const screen = ownScreen ?? openScreen(options.plain);
  const watching = watch(client, { id: operation, runId: options.runId }, screen, stop.signal);
  // A call that is under way when the connection closes would be tried again on a channel that is no more.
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

/** Nothing is shown any more once told to stop, however late the answers come. */
interface Followed {
  readonly id: string;
  readonly runId: string | undefined;
}

async function watch(
  client: Client,
  { id, runId }: Followed,
  screen: Screen,
  signal: AbortSignal,
): Promise<void> {
  let look: Look | undefined;
  while (!signal.aborted) {
    const last = look;
    look = await untilAnswered(signal, () =>
      client.withAbortSignal(signal, () => lookAgain(client, id, last, runId)),
    );
    if (!signal.aborted) screen.show(look);
    await pause(POLL_MS, signal);
  }
}

/** An operation goes on while Temporal is away for a while, and so does who follows it. */
async function untilAnswered<T>(signal: AbortSignal, ask: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await ask();
    } catch (error) {
      if (signal.aborted || !isSilence(error)) throw error;
      await pause(POLL_MS, signal);
    }
  }
}

async function drawEnd(client: Client, { id, runId }: Followed, screen: Screen): Promise<void> {
  const progress = await lastProgressOf(client, id, runId);
  screen.show({ progress, explanation: undefined, unpolled: [] });
}

const pause = (ms: number, signal: AbortSignal): Promise<void> =>
  new Promise((resolve) => {
    const timer = setTimeout(done, ms);
    function done(): void {
      clearTimeout(timer);
      signal.removeEventListener('abort', done);
      resolve();
    }
    signal.addEventListener('abort', done);
  });

/** Waits for the result; `running` when told to stop waiting. */
async function outcomeOf<R>(
  client: Client,
  handle: WorkflowHandle,
  signal: AbortSignal,
): Promise<Outcome<R>> {
  const operation = handle.workflowId;
  try {
    const result = await untilAnswered(signal, () =>
      client.withAbortSignal(signal, () => handle.result() as Promise<R>),
    );
    return { operation, state: 'done', result };
  } catch (error) {
    if (error instanceof WorkflowFailedError) return { operation, state: 'failed', error: failureOf(error) };
    if (signal.aborted) return { operation, state: 'running' };
    throw error;
  }
}
