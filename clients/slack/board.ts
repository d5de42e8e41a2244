/** Keeps one message for each operation at what the operation says. */
import type { webApi } from '@slack/bolt';
import type { Client } from '@temporalio/client';
import type { Explanation, Progress, StepView } from '../../domain/explain.ts';
import { explainEnded, lastSaid, lookAgain } from '../operations/explain.ts';
import type { Look } from '../operations/explain.ts';
import { UnknownOperation } from '../operations/describe.ts';
import { listOperations } from '../operations/operations.ts';
import type { OperationSummary } from '../operations/operations.ts';
import { messageOf } from './blocks.ts';
import { retryAfter } from './channel.ts';
import type { Channel } from './channel.ts';
import { recall, recallLines } from './memory.ts';
import type { Remembered } from './memory.ts';
import { threadOf } from './thread.ts';

export interface BoardOptions {
  readonly temporal: Client;
  /** For reading what the channel remembers. */
  readonly slack: webApi.WebClient;
  readonly channelId: string;
  readonly botId: string;
  readonly channel: Channel;
  /** Address of an operation in the Temporal UI. */
  readonly link: (operation: Pick<OperationSummary, 'id' | 'runId'>) => string | undefined;
  /** The steps in the record of an ended operation; undefined if it left none. */
  readonly recordedSteps: (operation: string) => Promise<readonly StepView[] | undefined>;
  readonly onError: (what: string, error: unknown) => void;
  /** How often an operation is looked at: while it works, and while it waits. */
  readonly stepsMs?: { readonly working: number; readonly waiting: number };
}

/** An operation as the list says it, or as a message remembers it. */
type Followed = Pick<OperationSummary, 'id' | 'runId' | 'operation' | 'startedAt' | 'said'> & {
  readonly endedAt?: string | undefined;
};

interface Shown {
  /** What was sent last. */
  message?: string;
  lines?: Set<string>;
  said?: string;
  look?: Look;
  progress?: Progress | undefined;
  /** When it was looked at. */
  askedAt: number;
}

interface Standing {
  readonly explanation: Explanation;
  readonly progress: Progress | undefined;
}

const MOST = 200;
const STEPS_MS = { working: 4_000, waiting: 30_000 };
/** A list may lag behind; what has ended is looked for so far back. */
const LAG_MS = 60_000;

export class Board {
  readonly #options: BoardOptions;
  readonly #shown = new Map<string, Shown>();
  #remembered: Map<string, Remembered> | undefined;
  #since: Date | undefined;

  constructor(options: BoardOptions) {
    this.#options = options;
  }

  /**
   * One look: reads the list, and brings the messages that differ to what it says. What cannot be sent is
   * left to the next look, which begins with what Slack has.
   */
  async look(): Promise<void> {
    const { temporal, onError } = this.#options;
    const remembered = await this.#recalled();
    const began = new Date();
    const since = (this.#since ??= lastSeen(remembered) ?? began);
    const listed = await listOperations(temporal, { since, limit: MOST });
    const known = new Set(listed.map(({ operation }) => operation));
    const vanished = [...remembered.values()].filter(
      ({ operation, ended }) => !ended && !known.has(operation),
    );
    let failed = 0;
    for (const one of [...listed.toReversed(), ...(await this.#described(vanished))]) {
      await this.#show(one).catch((error: unknown) => {
        this.#remembered = undefined; // it may have arrived all the same: Slack is asked what there is
        if (retryAfter(error) !== undefined || isAbort(error)) throw error;
        failed++;
        onError(`Cannot show "${one.id}"`, error);
      });
    }
    if (failed === 0) this.#since = new Date(began.getTime() - LAG_MS);
  }

  async #recalled(): Promise<Map<string, Remembered>> {
    const { slack, channelId, botId } = this.#options;
    return (this.#remembered ??= await recall(slack, channelId, botId));
  }

  /** Those whose message is not closed though they are not in the list: ended while nobody looked, or forgotten. */
  async #described(messages: readonly Remembered[]): Promise<Followed[]> {
    const { temporal } = this.#options;
    const all = messages.map(async ({ id, runId, operation }): Promise<Followed | undefined> => {
      const handle = temporal.workflow.getHandle(id, runId);
      const description = await handle.describe();
      const said = lastSaid(description);
      const startedAt = description.startTime.toISOString();
      return {
        id,
        runId,
        operation,
        startedAt,
        endedAt: description.closeTime?.toISOString(),
        ...(said && { said }),
      };
    });
    const settled = await Promise.allSettled(all);
    return settled.flatMap((one) => (one.status === 'fulfilled' && one.value ? [one.value] : []));
  }

  async #show(one: Followed): Promise<void> {
    const message = (await this.#recalled()).get(one.operation);
    if (message?.ended === true) return;
    const shown = this.#shown.get(one.operation) ?? { askedAt: 0 };
    this.#shown.set(one.operation, shown);
    const ended = one.endedAt !== undefined;
    const looked = ended ? await this.#readEnded(one, message, shown) : await this.#ask(one, shown);
    if (looked === undefined || isQuiet(looked.explanation, message)) {
      if (ended) this.#shown.delete(one.operation);
      return;
    }
    const { channel, slack, channelId, link } = this.#options;
    const about = { operation: one.operation, id: one.id, runId: one.runId, ended: false };
    const drawn = messageOf({ ...one, ...looked, link: link(one) });
    const text = JSON.stringify(drawn);
    const ts = message?.ts ?? (await channel.post(drawn, about));
    if (message === undefined) {
      (await this.#recalled()).set(one.operation, { ...about, ts });
      shown.lines = new Set();
    } else if (shown.message !== text && !ended) await channel.update(drawn, { ...about, ts });
    shown.message = text;
    shown.lines ??= await recallLines(slack, channelId, ts);
    for (const line of threadOf(looked.explanation, looked.progress, one.endedAt)) {
      if (shown.lines.has(line.key)) continue;
      await channel.line(ts, line.key, line.text);
      shown.lines.add(line.key);
    }
    if (!ended) return;
    // Last of all, so that nothing of it is missed by one that starts anew in between.
    await channel.update(drawn, { ...about, ts, ended });
    (await this.#recalled()).set(one.operation, { ...about, ts, ended });
    this.#shown.delete(one.operation);
  }

  /**
   * How it stands. What an open one says comes with the list; its steps, and what fails, are looked at when that has
   * changed, and now and then.
   */
  async #ask(one: Followed, shown: Shown): Promise<Standing | undefined> {
    const { temporal, stepsMs = STEPS_MS } = this.#options;
    if (one.said === undefined) return undefined; // it has not had its first task
    const said = JSON.stringify(one.said);
    const rests = one.said.state === 'waiting' || one.said.state === 'blocked';
    const due = shown.askedAt + (rests ? stepsMs.waiting : stepsMs.working) <= Date.now();
    if (due || said !== shown.said) {
      shown.askedAt = Date.now();
      shown.look = await lookAgain(temporal, one.id, shown.look, one.runId);
      shown.progress = shown.look.progress ?? shown.progress;
      shown.said = said;
    }
    return { explanation: shown.look?.explanation ?? one.said, progress: shown.progress };
  }

  /** Sends no query: the workers of its version may be gone, and each query would hold up the board until it times out. */
  async #readEnded(
    one: Followed,
    message: Remembered | undefined,
    shown: Shown,
  ): Promise<Standing | undefined> {
    const { temporal, recordedSteps, onError } = this.#options;
    const explanation = await explainEnded(temporal, one.id, one.runId).catch((error: unknown) => {
      if (error instanceof UnknownOperation) return undefined;
      throw error;
    });
    if (explanation === undefined || isQuiet(explanation, message)) return undefined;
    const steps = await recordedSteps(one.operation).catch((error: unknown) => {
      onError(`Cannot read the record of "${one.operation}"`, error);
      return undefined;
    });
    // A terminated operation has no record yet: it keeps the steps that were seen last.
    const progress = steps ? { state: explanation.state, startedAt: one.startedAt, steps } : shown.progress;
    return { explanation, progress };
  }
}

const isAbort = (error: unknown): boolean => error instanceof Error && error.name === 'AbortError';

/** What a schedule started is told of only when a person should know. */
const isQuiet = ({ actor, state }: Explanation, message: Remembered | undefined): boolean =>
  message === undefined && actor.startsWith('schedule:') && state !== 'blocked' && state !== 'failed';

/** When the channel was written to last: what has ended since then was not told. */
function lastSeen(messages: ReadonlyMap<string, Remembered>): Date | undefined {
  const last = Math.max(0, ...[...messages.values()].map(({ ts }) => Number(ts)));
  return last === 0 ? undefined : new Date(last * 1_000);
}
