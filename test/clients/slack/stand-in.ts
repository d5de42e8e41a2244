/**
 * A local stand-in for Slack, with the app of examples/slack-app installed. It stores messages, checks the bot's tokens
 * and scopes, and delivers requests over signed HTTP or Socket Mode. It refuses what exceeds Slack's limits, and
 * `close()` fails the test if it had to. Simulated clicks use the buttons in the stored messages.
 */
import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text as readText } from 'node:stream/consumers';
import {
  ACKNOWLEDGE_WITHIN_MS,
  messageRefusal,
  modalRefusal,
  RESPONSE_URL_LIFETIME_MS,
  RESPONSE_URL_USES,
  responseRefusal,
  TRIGGER_LIFETIME_MS,
  type Refusal,
} from './limits.ts';
import { METHOD_SCOPES, readManifest } from './manifests.ts';
import { SocketModeEndpoint } from './stand-in-socket.ts';

export interface Button {
  readonly action_id: string;
  readonly value?: string;
  readonly text: { readonly text: string };
}

export interface PostedMessage {
  readonly channel: string;
  readonly ts: string;
  readonly thread_ts?: string;
  /** Set on a reply that the channel shows too. */
  readonly subtype?: 'thread_broadcast';
  text: string;
  blocks: ReadonlyArray<{ readonly type: string; readonly elements?: readonly Button[] }>;
  metadata?: { readonly event_type: string; readonly event_payload: Record<string, unknown> };
  updates: number;
}

interface View {
  readonly id: string;
  readonly callback_id: string;
  readonly private_metadata: string;
  readonly blocks: readonly unknown[];
}

type Args = Record<string, string | undefined>;

/** A command or click that was sent to the bot. It has a trigger id and a response URL. */
interface Interaction {
  readonly user: string;
  readonly at: number;
  responses: number;
  hasOpenedModal: boolean;
}

/** The only channel that the bot is a member of. */
export const CHANNEL = 'C0OPERATIONS';
const TEAM = 'T0STANDIN';
const BOT = 'B0ZONEWRIGHT';

export class SlackStandIn {
  readonly token = 'xoxb-stand-in-token';
  readonly appToken = 'xapp-stand-in-token';
  readonly signingSecret = 'stand-in-signing-secret';
  /** Messages of the channel and of its threads, in order. */
  readonly messages: PostedMessage[] = [];
  /** Messages that only one user sees, sent through a response URL or `chat.postEphemeral`. */
  readonly ephemeral: { readonly user: string; readonly text: string }[] = [];
  /** Replies that the bot posted to response URLs, in order. */
  readonly responses: Array<Record<string, unknown>> = [];
  readonly views: View[] = [];
  /** Every call of the Web API, by method, in order. */
  readonly calls: string[] = [];
  readonly groups = new Map<string, readonly string[]>();
  /** Methods whose next call is rate limited, with the Retry-After in seconds. */
  readonly limits = new Map<string, number>();
  /** Methods whose next call takes effect but loses its response. */
  readonly lost = new Set<string>();
  /** Methods that fail with this error code for as long as they are listed. */
  readonly errors = new Map<string, string>();
  /** Methods that answer only when this promise resolves. */
  readonly delays = new Map<string, Promise<void>>();
  /** Requests of the bot that broke one of Slack's rules. A test that expects one must remove it. */
  readonly violations: string[] = [];
  readonly socket: SocketModeEndpoint;
  /** Where requests are delivered, unless the bot is connected in Socket Mode. */
  botUrl = '';
  isInChannel = true;
  /** Added to the clock, to make triggers and response URLs expire. */
  skippedMs = 0;
  readonly #manifest = readManifest('http');
  /** By trigger id. */
  readonly #interactions = new Map<string, Interaction>();
  readonly #server: Server;
  readonly #publicUrl: string | undefined;
  #count = 0;

  private constructor(server: Server, publicUrl?: string) {
    this.#publicUrl = publicUrl;
    this.#server = server;
    this.socket = new SocketModeEndpoint(server);
  }

  /** @param publicUrl where a proxy in front of the stand-in answers */
  static async open(host = '127.0.0.1', publicUrl?: string): Promise<SlackStandIn> {
    const server = createServer();
    const slack = new SlackStandIn(server, publicUrl);
    server.on('request', (request, response) => void slack.#answer(request, response));
    server.listen(0, host);
    await once(server, 'listening');
    return slack;
  }

  get address(): string {
    const { address, port } = this.#server.address() as AddressInfo;
    return `${address}:${port}`;
  }

  get url(): string {
    return this.#publicUrl ?? `http://${this.address}`;
  }

  async close(): Promise<void> {
    this.socket.drop();
    this.#server.closeAllConnections();
    this.#server.close();
    await once(this.#server, 'close');
    assert.deepEqual(this.violations, [], "the bot broke Slack's rules");
  }

  /** The top-level messages, without thread replies. */
  get board(): PostedMessage[] {
    return this.messages.filter(({ thread_ts: thread }) => thread === undefined);
  }

  threadOf({ ts }: PostedMessage): PostedMessage[] {
    return this.messages.filter(({ thread_ts: thread }) => thread === ts);
  }

  // User actions.

  /** Types `/zonewright <text>`. */
  command(
    text: string,
    {
      user = 'U0ALICE',
      channel = CHANNEL,
      trigger = this.#next('trigger'),
      ...how
    }: DeliveryOptions & Sender = {},
  ) {
    const form = {
      command: this.#manifest.features.slash_commands[0]?.command ?? '',
      text,
      user_id: user,
      user_name: user.slice(2).toLowerCase(),
      channel_id: channel,
      team_id: TEAM,
      trigger_id: trigger,
      response_url: this.#responseUrl(trigger, user),
      is_enterprise_install: 'false',
    };
    return this.#deliver('slash_commands', form, how);
  }

  /** Clicks a button. */
  click(
    button: Button,
    {
      user = 'U0ALICE',
      channel = CHANNEL,
      trigger = this.#next('trigger'),
      ...how
    }: DeliveryOptions & Sender = {},
  ) {
    return this.#interact(
      {
        type: 'block_actions',
        user: { id: user, username: user.slice(2).toLowerCase(), team_id: TEAM },
        trigger_id: trigger,
        channel: { id: channel, name: 'operations' },
        response_url: this.#responseUrl(trigger, user),
        actions: [{ ...button, type: 'button', block_id: 'b', action_ts: '1.1' }],
      },
      how,
    );
  }

  /** Fills in and submits a modal, by default the most recently opened one. */
  submit(
    reason: string,
    { user = 'U0ALICE', ...how }: DeliveryOptions & Sender = {},
    view = this.views.at(-1),
  ) {
    assert.ok(view, 'no form was opened');
    return this.#interact(
      {
        type: 'view_submission',
        user: {
          id: user,
          username: user.slice(2).toLowerCase(),
          name: user.slice(2).toLowerCase(),
          team_id: TEAM,
        },
        view: {
          ...view,
          type: 'modal',
          state: { values: { reason: { text: { type: 'plain_text_input', value: reason } } } },
        },
      },
      how,
    );
  }

  #interact(payload: object, how: DeliveryOptions) {
    const whole = {
      ...payload,
      team: { id: TEAM, domain: 'stand-in' },
      api_app_id: 'A0',
      token: 'unused',
      is_enterprise_install: false,
    };
    return this.#deliver('interactive', whole, how);
  }

  /** Issues the response URL of a trigger. A redelivered request has the same one. */
  #responseUrl(trigger: string, user: string): string {
    if (!this.#interactions.has(trigger))
      this.#interactions.set(trigger, { user, at: this.#now, responses: 0, hasOpenedModal: false });
    return `${this.url}/response/${trigger}`;
  }

  /** Returns the HTTP status of the bot's acknowledgement; 200 in Socket Mode. */
  async #deliver(
    type: 'slash_commands' | 'interactive',
    payload: object,
    how: DeliveryOptions,
  ): Promise<number> {
    const began = Date.now();
    const form = type === 'interactive' ? { payload: JSON.stringify(payload) } : { ...payload };
    const status =
      this.socket.connections > 0
        ? await this.socket.deliver(type, payload).then(() => 200)
        : await this.send(new URLSearchParams(form).toString(), how);
    const ms = Date.now() - began;
    if (ms > ACKNOWLEDGE_WITHIN_MS)
      this.#refuse({ error: 'operation_timeout', detail: `acknowledged after ${ms} ms` });
    return status;
  }

  /** Delivers a body to the bot, signed as Slack signs it. */
  async send(
    body: string,
    { secret = this.signingSecret, ageSeconds = 0, signature, retry }: DeliveryOptions = {},
  ) {
    const timestamp = String(Math.floor(Date.now() / 1000) - ageSeconds);
    const signed = createHmac('sha256', secret).update(`v0:${timestamp}:${body}`).digest('hex');
    const response = await fetch(`${this.botUrl}/slack/events`, {
      method: 'POST',
      body,
      headers: {
        'content-type': 'application/x-www-form-urlencoded',
        'x-slack-request-timestamp': timestamp,
        ...(signature === null ? {} : { 'x-slack-signature': signature ?? `v0=${signed}` }),
        ...(retry === undefined
          ? {}
          : { 'x-slack-retry-num': String(retry), 'x-slack-retry-reason': 'http_timeout' }),
      },
    });
    await response.text();
    return response.status;
  }

  // The Web API.

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await readText(request);
    const { pathname } = new URL(request.url ?? '/', this.url);
    const send = (status: number, document: object, headers: Record<string, string> = {}): void =>
      void response
        .writeHead(status, { 'content-type': 'application/json', ...headers })
        .end(JSON.stringify(document));
    if (pathname.startsWith('/response/')) {
      const refusal = this.#respond(pathname.slice('/response/'.length), body);
      if (refusal === undefined) return send(200, { ok: true });
      return send(refusal.error.endsWith('_url') ? 404 : 400, this.#refuse(refusal));
    }
    const method = pathname.replace('/api/', '');
    this.calls.push(method);
    const form = Object.fromEntries(new URLSearchParams(body)) as Args;
    const token = method === 'apps.connections.open' ? this.appToken : this.token;
    const error =
      request.headers.authorization === `Bearer ${token}` ? this.errors.get(method) : 'invalid_auth';
    if (error !== undefined) return send(200, { ok: false, error });
    await this.delays.get(method);
    const wait = this.limits.get(method);
    if (wait !== undefined) {
      this.limits.delete(method);
      return send(429, { ok: false, error: 'ratelimited' }, { 'retry-after': String(wait) });
    }
    const answer = this.#call(method, form);
    if (this.lost.delete(method)) return void response.destroy();
    send(200, answer);
  }

  /** Records a violation, and returns Slack's answer to it. */
  #refuse({ error, detail }: Refusal): object {
    this.violations.push(`${error}: ${detail}`);
    // Printed at once, because the test is likely to time out while it waits for the refused message.
    console.error(`Slack refuses a request with ${error}: ${detail}`);
    return { ok: false, error, response_metadata: { messages: [`[ERROR] ${detail}`] } };
  }

  #respond(trigger: string, body: string): Refusal | undefined {
    const interaction = this.#interactions.get(trigger);
    if (interaction === undefined || this.#now - interaction.at > RESPONSE_URL_LIFETIME_MS)
      return { error: 'expired_url', detail: trigger };
    if (++interaction.responses > RESPONSE_URL_USES) return { error: 'used_url', detail: trigger };
    const message = JSON.parse(body) as Record<string, unknown> & { readonly text?: string };
    if (message['delete_original'] !== true) {
      const refusal = responseRefusal(message);
      if (refusal !== undefined) return refusal;
      if (message['response_type'] !== 'in_channel')
        this.ephemeral.push({ user: interaction.user, text: message.text ?? '' });
    }
    this.responses.push(message);
    return undefined;
  }

  #call(method: string, form: Args): object {
    const missing = METHOD_SCOPES[method]?.find(
      (scope) => !this.#manifest.oauth_config.scopes.bot.includes(scope),
    );
    if (missing !== undefined)
      return this.#refuse({ error: 'missing_scope', detail: `${method} needs ${missing}` });
    const refusal = method.startsWith('chat.') ? messageRefusal(contentOf(form)) : undefined;
    if (refusal !== undefined) return this.#refuse(refusal);
    switch (method) {
      case 'apps.connections.open':
        return { ok: true, url: `${this.url.replace('http', 'ws')}${this.socket.issueTicket()}` };
      case 'auth.test':
        return { ok: true, user_id: 'U0BOT', bot_id: BOT, team_id: TEAM, team: 'stand-in', url: this.url };
      case 'chat.postMessage':
        return this.#post(form);
      case 'chat.update':
        return this.#update(form);
      case 'chat.postEphemeral':
        if (form['channel'] !== CHANNEL) return { ok: false, error: 'channel_not_found' };
        this.ephemeral.push({ user: form['user'] ?? '', text: form['text'] ?? '' });
        return { ok: true, message_ts: this.#next('') };
      case 'views.open':
        return this.#open(form);
      case 'conversations.join':
        if (form['channel'] !== CHANNEL) return { ok: false, error: 'channel_not_found' };
        this.isInChannel = true;
        return { ok: true, channel: { id: CHANNEL } };
      case 'conversations.history':
        return this.isInChannel ? this.#history(form) : { ok: false, error: 'not_in_channel' };
      case 'conversations.replies':
        return {
          ok: true,
          messages: this.messages.filter((one) => [one.ts, one.thread_ts].includes(form['ts'])).map(shown),
        };
      case 'usergroups.users.list': {
        const users = this.groups.get(form['usergroup'] ?? '');
        return users === undefined ? { ok: false, error: 'no_such_subteam' } : { ok: true, users };
      }
      default:
        return this.#refuse({ error: 'unknown_method', detail: method });
    }
  }

  #post(form: Args): object {
    if (form['channel'] !== CHANNEL) return { ok: false, error: 'channel_not_found' };
    const ts = `${Math.floor(Date.now() / 1000)}.${String(++this.#count).padStart(6, '0')}`;
    const thread = form['thread_ts'];
    this.messages.push({
      channel: CHANNEL,
      ts,
      ...(thread === undefined ? {} : { thread_ts: thread }),
      ...(form['reply_broadcast'] === 'true' ? { subtype: 'thread_broadcast' as const } : {}),
      ...contentOf(form),
      updates: 0,
    });
    return { ok: true, ts, channel: CHANNEL };
  }

  #update(form: Args): object {
    const message = this.messages.find(({ ts }) => ts === form['ts']);
    if (message === undefined) return { ok: false, error: 'message_not_found' };
    Object.assign(message, contentOf(form));
    message.updates++;
    return { ok: true, ts: message.ts, channel: CHANNEL };
  }

  #open(form: Args): object {
    const trigger = form['trigger_id'] ?? '';
    const interaction = this.#interactions.get(trigger);
    if (interaction === undefined) return this.#refuse({ error: 'invalid_trigger_id', detail: trigger });
    // A restarted bot cannot know that a redelivered click has been handled, so this is not a violation.
    if (interaction.hasOpenedModal) return { ok: false, error: 'exchanged_trigger_id' };
    const ageMs = this.#now - interaction.at;
    if (ageMs > TRIGGER_LIFETIME_MS)
      return this.#refuse({ error: 'expired_trigger_id', detail: `used after ${ageMs} ms` });
    const view = JSON.parse(form['view'] ?? '{}') as Omit<View, 'id'>;
    const refusal = modalRefusal(view);
    if (refusal !== undefined) return this.#refuse(refusal);
    interaction.hasOpenedModal = true;
    this.views.push({ ...view, id: this.#next('V') });
    return { ok: true, view: this.views.at(-1) };
  }

  /** Returns the channel's messages in pages, newest first. Metadata is included only on request. */
  #history(form: Args): object {
    if (form['channel'] !== CHANNEL) return { ok: false, error: 'channel_not_found' };
    const inChannel = this.messages.filter(
      ({ thread_ts: thread, subtype }) => thread === undefined || subtype,
    );
    const all = inChannel.filter(({ ts }) => Number(ts) >= Number(form['oldest'] ?? 0)).toReversed();
    const from = Number(form['cursor'] ?? 0);
    const to = from + Number(form['limit'] ?? 100);
    const page = all.slice(from, to).map(shown);
    const messages =
      form['include_all_metadata'] === 'true' ? page : page.map(({ metadata: _metadata, ...one }) => one);
    return { ok: true, messages, response_metadata: { next_cursor: to < all.length ? String(to) : '' } };
  }

  get #now(): number {
    return Date.now() + this.skippedMs;
  }

  #next(kind: string): string {
    return `${kind}${Date.now()}.${++this.#count}`;
  }
}

export interface Sender {
  readonly user?: string;
  readonly channel?: string;
  readonly trigger?: string;
}
export interface DeliveryOptions {
  readonly secret?: string;
  readonly ageSeconds?: number;
  /** Overrides the correct signature; null omits the header. */
  readonly signature?: string | null;
  /** Number of the retry. */
  readonly retry?: number;
}

const shown = ({ updates: _updates, ...message }: PostedMessage) => ({
  ...message,
  type: 'message',
  bot_id: BOT,
});

function contentOf(form: Args) {
  const blocks = JSON.parse(form['blocks'] ?? '[]') as PostedMessage['blocks'];
  const metadata = form['metadata'];
  return {
    text: form['text'] ?? '',
    blocks,
    ...(metadata === undefined
      ? {}
      : { metadata: JSON.parse(metadata) as NonNullable<PostedMessage['metadata']> }),
  };
}

/** Returns the message's button with this label. */
export function buttonOf({ blocks }: Pick<PostedMessage, 'blocks'>, label: string): Button {
  const all = blocks.flatMap(({ type, elements = [] }) => (type === 'actions' ? elements : []));
  const found = all.find(({ text }) => text.text === label);
  assert.ok(found, `no button "${label}" among ${all.map(({ text }) => text.text).join(', ')}`);
  return found;
}
export const labelsOf = ({ blocks }: Pick<PostedMessage, 'blocks'>): string[] =>
  blocks.flatMap(({ type, elements = [] }) =>
    type === 'actions' ? elements.map(({ text }) => text.text) : [],
  );
