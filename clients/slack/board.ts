/** Maintains one Slack message per operation and keeps it in sync with the operation's status. */
import type { webApi } from '@slack/bolt';
import type { Client } from '@temporalio/client';
import pMap from 'p-map';
import { operationStatusFromMemo } from '../../connections/pending-work.ts';
import type { Explanation, OperationProgress, StepView } from '../../domain/explain.ts';
import { isStartedBySchedule } from '../../domain/operations/definition.ts';
import { UnknownOperation } from '../../planning/runs/describe.ts';
import { explainEndedOperation, pollOperation, type OperationSnapshot } from '../runs/explain.ts';
import { listOperations, type OperationSummary } from '../../planning/runs/operations.ts';
import { waitForOperationEnd } from '../../planning/runs/outcome.ts';
import { renderOperationMessage } from './blocks.ts';
import { slackRetryAfterSeconds, type SlackChannel } from './channel.ts';
import { readPostedMessages, readPostedReplyDedupKeys, type PostedMessage } from './posted-messages.ts';
import { threadReplies, type ThreadReply } from './thread.ts';

export interface OperationBoardOptions {
  readonly temporal: Client;
  /** The Slack client for reading the bot's earlier messages from the channel. */
  readonly slack: webApi.WebClient;
  readonly channelId: string;
  readonly botId: string;
  readonly channel: SlackChannel;
  /** The id of the user group that urgent replies mention. */
  readonly mention?: string | undefined;
  /** Returns the URL of an operation in the Temporal UI. */
  readonly link: (operation: Pick<TrackedOperation, 'id' | 'runId' | 'endedAt'>) => string | undefined;
  /** Reads the steps from the stored record of an ended operation. Returns undefined if it has no record. */
  readonly recordedSteps: (operation: string) => Promise<readonly StepView[] | undefined>;
  readonly onError: (what: string, error: unknown) => void;
  /** Intervals for polling an operation's steps, in milliseconds: while it is running, and while it is waiting. */
  readonly stepsMs?: { readonly working: number; readonly waiting: number };
}

/** An operation found in Temporal's list or through an existing Slack message. */
type TrackedOperation = Pick<
  OperationSummary,
  'id' | 'runId' | 'operation' | 'type' | 'actor' | 'startedAt' | 'said'
> & {
  readonly endedAt?: string | undefined;
};

interface MessageState {
  /** The last message sent, as JSON. */
  message?: string;
  lines?: Set<string>;
  said?: string;
  lastPoll?: OperationSnapshot;
  progress?: OperationProgress | undefined;
  /** Time of the last poll. */
  polledAt: number;
}

interface CurrentStatus {
  readonly explanation: Explanation;
  readonly progress: OperationProgress | undefined;
  readonly unpolled?: readonly string[] | undefined;
}

const MAX_OPERATIONS = 200;
const STEPS_MS = { working: 4_000, waiting: 30_000 };
/** Temporal's visibility list can lag, so each poll includes operations that ended up to this long ago. */
const LAG_MS = 60_000;
/** Each ended operation takes several seconds to post, so a backlog must not hold up a new question. */
const ENDED_PER_REFRESH = 3;
const CONCURRENT_POLLS = 10;

export class OperationBoard {
  readonly #options: OperationBoardOptions;
  readonly #shown = new Map<string, MessageState>();
  /** Ended operations that turned out to need no message. */
  #skipped = new Set<string>();
  #posted: Map<string, PostedMessage> | undefined;
  #since: Date | undefined;

  constructor(options: OperationBoardOptions) {
    this.#options = options;
  }

  /**
   * Lists the operations once and updates the messages that are out of date. A failed update is retried by the next
   * poll, which first rereads the messages from Slack.
   */
  async refresh(): Promise<void> {
    const { temporal } = this.#options;
    const remembered = await this.#postedMessages();
    const began = new Date();
    const since = (this.#since ??= newestMessageTime(remembered) ?? began);
    const listed = await listOperations(temporal, { since, limit: MAX_OPERATIONS });
    const known = new Set(listed.map(({ operation }) => operation));
    const vanished = [...remembered.values()].filter(
      ({ operation, ended }) => !ended && !known.has(operation) && !this.#skipped.has(operation),
    );
    const wanted = listed.filter(
      (one) =>
        !this.#skipped.has(one.operation) && !(remembered.get(one.operation)?.ended ?? isQuietInList(one)),
    );
    const all = [...wanted.toReversed(), ...(await this.#describeUnlisted(vanished))];
    this.#skipped = new Set(
      [...this.#skipped].filter((operation) => known.has(operation) || remembered.has(operation)),
    );
    const isOpenShown = await this.#showOpen(all.filter(({ endedAt }) => endedAt === undefined));
    const isEndedShown = await this.#showEnded(all.filter(({ endedAt }) => endedAt !== undefined));
    if (isOpenShown && isEndedShown) this.#since = new Date(began.getTime() - LAG_MS);
  }

  /** Polls concurrently, since an operation whose worker has died answers only with a timeout. Questions are posted first. */
  async #showOpen(open: readonly TrackedOperation[]): Promise<boolean> {
    const polled = await pMap(
      open.toSorted((a, b) => Number(b.said?.state === 'blocked') - Number(a.said?.state === 'blocked')),
      async (tracked) => {
        const status = this.#pollOpen(tracked, this.#stateOf(tracked));
        await Promise.allSettled([status]);
        return { tracked, status };
      },
      { concurrency: CONCURRENT_POLLS },
    );
    let isComplete = true;
    for (const { tracked, status } of polled)
      if (!(await this.#tryToShow(tracked, status))) isComplete = false;
    return isComplete;
  }

  /** Returns false if some operations are left for the next refresh. */
  async #showEnded(ended: readonly TrackedOperation[]): Promise<boolean> {
    let shown = 0;
    for (const tracked of ended) {
      if (shown === ENDED_PER_REFRESH) break;
      if (await this.#tryToShow(tracked, this.#readEnded(tracked))) shown++;
    }
    return shown === ended.length;
  }

  /** Returns false after logging a failure. Throws if Slack's rate limit is reached or the bot is stopping. */
  async #tryToShow(tracked: TrackedOperation, status: Promise<CurrentStatus | undefined>): Promise<boolean> {
    try {
      await this.#show(tracked, await status);
      return true;
    } catch (error) {
      this.#posted = undefined; // the message may have been delivered anyway, so reread the channel
      if (slackRetryAfterSeconds(error) !== undefined || isAbort(error)) throw error;
      this.#options.onError(`Cannot show "${tracked.id}"`, error);
      return false;
    }
  }

  #stateOf({ operation }: TrackedOperation): MessageState {
    return this.#shown.getOrInsert(operation, { polledAt: 0 });
  }

  async #postedMessages(): Promise<Map<string, PostedMessage>> {
    const { slack, channelId, botId } = this.#options;
    return (this.#posted ??= await readPostedMessages(slack, channelId, botId));
  }

  /** Describes operations that have an open message but are no longer listed, e.g. ended while the bot was down. */
  async #describeUnlisted(messages: readonly PostedMessage[]): Promise<TrackedOperation[]> {
    const { temporal } = this.#options;
    const all = messages.map(async ({ id, runId, operation }): Promise<TrackedOperation | undefined> => {
      const handle = temporal.workflow.getHandle(id, runId);
      const description = await handle.describe();
      const summary = operationStatusFromMemo(description);
      const startedAt = description.startTime.toISOString();
      return {
        id,
        runId,
        operation,
        type: description.type,
        startedAt,
        endedAt: description.closeTime?.toISOString(),
        ...(summary && { said: summary }),
      };
    });
    const settled = await Promise.allSettled(all);
    return settled.flatMap((tracked) =>
      tracked.status === 'fulfilled' && tracked.value ? [tracked.value] : [],
    );
  }

  async #show(tracked: TrackedOperation, status: CurrentStatus | undefined): Promise<void> {
    const message = (await this.#postedMessages()).get(tracked.operation);
    const shown = this.#stateOf(tracked);
    const ended = tracked.endedAt !== undefined;
    if (status === undefined || message?.ended === true || isQuiet(status.explanation, message)) {
      if (!ended) return;
      this.#shown.delete(tracked.operation);
      this.#skipped.add(tracked.operation);
      return;
    }
    const { channel, slack, channelId, link } = this.#options;
    const metadata = { operation: tracked.operation, id: tracked.id, runId: tracked.runId, ended: false };
    const rendered = renderOperationMessage({ ...tracked, ...status, link: link(tracked) });
    const text = JSON.stringify(rendered);
    const ts = message?.ts ?? (await channel.post(rendered, metadata));
    if (message === undefined) {
      (await this.#postedMessages()).set(tracked.operation, { ...metadata, ts });
      shown.lines = new Set();
    } else if (shown.message !== text && !ended) await channel.update(rendered, { ...metadata, ts });
    shown.message = text;
    shown.lines ??= await readPostedReplyDedupKeys(slack, channelId, ts);
    const replies = threadReplies(status.explanation, status.progress, tracked.endedAt, status.unpolled);
    await this.#reply(ts, replies, shown.lines);
    if (!ended) return;
    // Mark the message as ended last, so that a restarted bot still posts any missing thread replies.
    await channel.update(rendered, { ...metadata, ts, ended });
    (await this.#postedMessages()).set(tracked.operation, { ...metadata, ts, ended });
    this.#shown.delete(tracked.operation);
  }

  /** Posts the new replies. Slack shows a thread only to its followers, so the newest urgent reply also goes to the channel. */
  async #reply(ts: string, replies: readonly ThreadReply[], posted: Set<string>): Promise<void> {
    const { channel, mention } = this.#options;
    const urgent = replies.findLast(({ key, isUrgent }) => isUrgent && !posted.has(key));
    for (const { key, text } of replies) {
      if (posted.has(key)) continue;
      const broadcast = key === urgent?.key;
      const prefix = broadcast && mention !== undefined ? `<!subteam^${mention}> ` : '';
      await channel.line(ts, key, prefix + text, broadcast);
      posted.add(key);
    }
  }

  /**
   * Returns the status of an open operation. The summary comes from the list. Steps and failures are queried when the
   * summary changes, and periodically.
   */
  async #pollOpen(tracked: TrackedOperation, shown: MessageState): Promise<CurrentStatus | undefined> {
    const { temporal, stepsMs = STEPS_MS } = this.#options;
    if (tracked.said === undefined) return undefined; // its first workflow task has not run yet
    const summary = JSON.stringify(tracked.said);
    const isIdle = tracked.said.state === 'waiting' || tracked.said.state === 'blocked';
    const due = shown.polledAt + (isIdle ? stepsMs.waiting : stepsMs.working) <= Date.now();
    if (due || summary !== shown.said) {
      shown.polledAt = Date.now();
      shown.lastPoll = await pollOperation(temporal, tracked.id, shown.lastPoll, tracked.runId);
      shown.progress = shown.lastPoll.progress ?? shown.progress;
      shown.said = summary;
    }
    const { explanation = tracked.said, unpolled } = shown.lastPoll ?? {};
    return { explanation, progress: shown.progress, unpolled };
  }

  /**
   * Reads the final status of an ended operation without a Temporal query. Its worker version might have no workers
   * left, and a query would then block all message updates until it timed out.
   */
  async #readEnded(tracked: TrackedOperation): Promise<CurrentStatus | undefined> {
    const { temporal, recordedSteps, onError } = this.#options;
    const explanation = await explainEndedOperation(temporal, tracked.id, tracked.runId)
      .then((reported) => reported ?? explainEarlyFailure(temporal, tracked))
      .catch((error: unknown) => {
        if (error instanceof UnknownOperation) return undefined;
        throw error;
      });
    if (explanation === undefined) return undefined;
    const steps = await recordedSteps(tracked.operation).catch((error: unknown) => {
      onError(`Cannot read the record of "${tracked.operation}"`, error);
      return undefined;
    });
    // A terminated operation has no record yet, so keep the steps from the last poll.
    const progress = steps
      ? { state: explanation.state, startedAt: tracked.startedAt, steps }
      : this.#stateOf(tracked).progress;
    return { explanation, progress };
  }
}

/** Explains an operation that failed before it reported a status, for example because its input was refused. */
async function explainEarlyFailure(
  temporal: Client,
  { id, runId, type, actor = 'an unknown user', startedAt }: TrackedOperation,
): Promise<Explanation | undefined> {
  const { failure } = await waitForOperationEnd(temporal, id, runId);
  if (failure === undefined) return undefined;
  return {
    operation: id,
    type,
    actor,
    reason: '',
    startedAt,
    state: 'failed',
    headline: failure.message,
    waits: [],
    youCan: [],
    decisions: [],
  };
}

const isAbort = (error: unknown): boolean => error instanceof Error && error.name === 'AbortError';

/** Whether to post nothing about an operation. Scheduled ones get a message only if they are blocked or failed. */
const isQuiet = ({ actor, state }: Explanation, message: PostedMessage | undefined): boolean =>
  message === undefined && isStartedBySchedule(actor) && state !== 'blocked' && state !== 'failed';

/** The same from Temporal's list alone, so that routine scheduled operations cost no further request. */
const isQuietInList = ({ actor = '', state }: OperationSummary): boolean =>
  isStartedBySchedule(actor) && ['running', 'waiting', 'undoing', 'done', 'aborted'].includes(state);

/** Returns the time of the bot's newest message. Operations that ended after that time have not been reported. */
function newestMessageTime(messages: ReadonlyMap<string, PostedMessage>): Date | undefined {
  const last = Math.max(0, ...[...messages.values()].map(({ ts }) => Number(ts)));
  return last === 0 ? undefined : new Date(last * 1_000);
}
