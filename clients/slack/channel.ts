/** Writes to the Slack channel, one request at a time and within Slack's rate limit. */
import { setTimeout as sleep } from 'node:timers/promises';
import { webApi } from '@slack/bolt';
import { NO_AUTO_LINKS } from '../mrkdwn.ts';
import {
  THREAD_REPLY_EVENT_TYPE,
  OPERATION_MESSAGE_EVENT_TYPE,
  type PostedMessage,
} from './posted-messages.ts';

/** Slack allows about one message per second per channel. */
const MIN_INTERVAL_MS = 1_100;

export interface SlackMessage {
  readonly text: string;
  readonly blocks: object[];
}

export class SlackChannel {
  readonly #slack: webApi.WebClient;
  readonly #channel: string;
  readonly #signal: AbortSignal;
  readonly #spaceMs: number;
  #freeAt = 0;

  /** @param slack must reject rate-limited calls instead of retrying them, because a retried update may be stale */
  constructor(slack: webApi.WebClient, channel: string, signal: AbortSignal, spaceMs = MIN_INTERVAL_MS) {
    this.#slack = slack;
    this.#channel = channel;
    this.#signal = signal;
    this.#spaceMs = spaceMs;
  }

  /** Posts a new message and returns its Slack timestamp (`ts`), which identifies the message. */
  async post({ text, blocks }: SlackMessage, about: Omit<PostedMessage, 'ts'>): Promise<string> {
    const { ts = '' } = await this.#send(() =>
      this.#slack.chat.postMessage({
        ...this.#common,
        text,
        blocks: blocks as never,
        metadata: metadataOf(about),
      }),
    );
    return ts;
  }

  async update({ text, blocks }: SlackMessage, about: PostedMessage): Promise<void> {
    await this.#send(() =>
      this.#slack.chat.update({
        channel: this.#channel,
        ts: about.ts,
        ...NO_AUTO_LINKS,
        text,
        blocks: blocks as never,
        metadata: metadataOf(about),
      }),
    );
  }

  /** Posts a reply in a message's thread. With `broadcast`, Slack shows it in the channel too. */
  async line(ts: string, key: string, text: string, broadcast = false): Promise<void> {
    const metadata = { event_type: THREAD_REPLY_EVENT_TYPE, event_payload: { key } };
    const reply = { ...this.#common, thread_ts: ts, text, metadata };
    await this.#send(() =>
      this.#slack.chat.postMessage(broadcast ? { ...reply, reply_broadcast: true } : reply),
    );
  }

  get #common() {
    return { channel: this.#channel, unfurl_links: false, unfurl_media: false, ...NO_AUTO_LINKS };
  }

  async #send<T>(request: () => Promise<T>): Promise<T> {
    await sleep(Math.max(0, this.#freeAt - Date.now()), undefined, { signal: this.#signal });
    this.#freeAt = Date.now() + this.#spaceMs;
    try {
      return await request();
    } catch (error) {
      const seconds = slackRetryAfterSeconds(error);
      if (seconds !== undefined) this.#freeAt = Date.now() + seconds * 1_000;
      throw error;
    }
  }
}

const metadataOf = ({ operation, id, runId, ended }: Omit<PostedMessage, 'ts'>) => ({
  event_type: OPERATION_MESSAGE_EVENT_TYPE,
  event_payload: { operation, id, run: runId, ended },
});

/** The Retry-After seconds of a Slack rate-limit error; undefined for any other error. */
export function slackRetryAfterSeconds(error: unknown): number | undefined {
  if (!(error instanceof Error) || !('code' in error) || error.code !== webApi.ErrorCode.RateLimitedError)
    return undefined;
  return 'retryAfter' in error ? Number(error.retryAfter) : 1;
}
