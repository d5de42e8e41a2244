/**
 * Maps operations to their Slack messages, with Slack as the only storage. Every message and thread reply carries
 * metadata that only the bot's app can read and write. After a restart, or a post with an unknown outcome, the bot
 * reads the channel and reuses its own messages.
 */
import type { webApi } from '@slack/bolt';

export const OPERATION_MESSAGE_EVENT_TYPE = 'zonewright_operation';
export const THREAD_REPLY_EVENT_TYPE = 'zonewright_line';

const PAGE_SIZE = 200;
const MAX_PAGES = 10;
const HISTORY_DAYS = 30;

export interface PostedMessage {
  readonly ts: string;
  /** Operation id, which stays the same across continue-as-new. */
  readonly operation: string;
  /** The operation's workflow id. */
  readonly id: string;
  readonly runId: string;
  readonly ended: boolean;
}

interface HistoryMessage {
  readonly ts?: string;
  readonly bot_id?: string;
  readonly metadata?: { readonly event_type?: string; readonly event_payload?: Record<string, unknown> };
}

/** Reads the bot's messages of the last 30 days, keyed by operation id. Of several, the oldest message is used. */
export async function readPostedMessages(
  slack: webApi.WebClient,
  channel: string,
  botId: string,
): Promise<Map<string, PostedMessage>> {
  const oldest = String(Math.floor(Date.now() / 1000) - HISTORY_DAYS * 86_400);
  const found = new Map<string, PostedMessage>();
  let cursor: string | undefined;
  for (let page = 0; page < MAX_PAGES; page++) {
    const { messages = [], response_metadata: more } = await slack.conversations.history({
      channel,
      oldest,
      limit: PAGE_SIZE,
      include_all_metadata: true,
      ...(cursor === undefined ? {} : { cursor }),
    });
    for (const message of messages as readonly HistoryMessage[]) {
      const one = operationOf(message, botId);
      const known = one && found.get(one.operation);
      if (one && (known === undefined || Number(one.ts) < Number(known.ts))) found.set(one.operation, one);
    }
    cursor = more?.next_cursor || undefined;
    if (cursor === undefined) break;
  }
  return found;
}

function operationOf({ ts, bot_id: by, metadata }: HistoryMessage, botId: string): PostedMessage | undefined {
  if (ts === undefined || by !== botId || metadata?.event_type !== OPERATION_MESSAGE_EVENT_TYPE)
    return undefined;
  const { operation, id, run, ended } = metadata.event_payload ?? {};
  if (typeof operation !== 'string' || typeof id !== 'string' || typeof run !== 'string') return undefined;
  return { ts, operation, id, runId: run, ended: ended === true };
}

/** Reads the deduplication keys of the replies that the bot has already posted in a thread. */
export async function readPostedReplyDedupKeys(
  slack: webApi.WebClient,
  channel: string,
  ts: string,
): Promise<Set<string>> {
  const keys = new Set<string>();
  let cursor: string | undefined;
  do {
    const { messages = [], response_metadata: more } = await slack.conversations.replies({
      channel,
      ts,
      limit: PAGE_SIZE,
      include_all_metadata: true,
      ...(cursor === undefined ? {} : { cursor }),
    });
    for (const { metadata } of messages as readonly HistoryMessage[]) {
      const key =
        metadata?.event_type === THREAD_REPLY_EVENT_TYPE ? metadata.event_payload?.['key'] : undefined;
      if (typeof key === 'string') keys.add(key);
    }
    cursor = more?.next_cursor || undefined;
  } while (cursor !== undefined);
  return keys;
}
