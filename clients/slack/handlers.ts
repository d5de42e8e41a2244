/** Handlers for slash commands, button clicks and modal submissions. */
import { setTimeout as sleep } from 'node:timers/promises';
import type {
  App,
  BlockAction,
  ButtonAction,
  SlackActionMiddlewareArgs,
  SlackCommandMiddlewareArgs,
  SlackViewMiddlewareArgs,
  ViewSubmitAction,
} from '@slack/bolt';
import { ClientError } from '../../connections/errors.ts';
import { outboundFetch } from '../../connections/proxy.ts';
import { escapeMrkdwn, NO_AUTO_LINKS } from '../mrkdwn.ts';
import { CONTROL_ACTION_ID_PREFIX, controlActionSchema } from './buttons.ts';
import type { SlackMessage } from './channel.ts';
import {
  parseModalMetadata,
  REASON_MODAL_CALLBACK_ID,
  reasonModal,
  submittedReason,
  type ModalMetadata,
} from './modal.ts';
import type { OperationRequests } from './operation-requests.ts';
import { splitSlashCommand } from './parse-command.ts';
import {
  CANCEL_BUTTON_ACTION_ID,
  plainSlackMessage,
  slackErrorText,
  START_BUTTON_ACTION_ID,
} from './replies.ts';
import { slackIdempotencyKey, type SlackRequestHandler, type SlackSender } from './start-requests.ts';

/** How long a request is remembered for deduplication. */
const DEDUPLICATION_MS = 600_000;
/** How long a click waits for its permission check. Its trigger id opens a modal only within 3 seconds. */
const PERMISSION_WAIT_MS = 1_000;
const RESPONSE_TIMEOUT_MS = 10_000;

/** Runs each request once. A redelivery waits for the result of the first delivery. */
class Deduplicator {
  readonly #done = new Map<string, { readonly at: number; readonly work: Promise<void> }>();

  do(request: string, body: () => Promise<void>): Promise<void> {
    const now = Date.now();
    for (const [key, { at }] of this.#done) if (at < now - DEDUPLICATION_MS) this.#done.delete(key);
    const known = this.#done.get(request);
    if (known !== undefined) return known.work;
    const work = body();
    this.#done.set(request, { at: now, work });
    // A failed request may be retried.
    work.catch(() => this.#done.delete(request));
    return work;
  }
}

export const SLASH_COMMAND = '/zonewright';

type Click = SlackActionMiddlewareArgs<BlockAction<ButtonAction>>;

/** Registers the bot's handlers. @param channel where to reply if a request does not name a channel */
export function registerSlackHandlers(
  app: App,
  requests: SlackRequestHandler,
  operations: OperationRequests,
  channel: string,
): void {
  const handlers = new Handlers(app, requests, operations, channel);
  app.command(SLASH_COMMAND, (args) => handlers.command(args));
  app.action<BlockAction<ButtonAction>>(START_BUTTON_ACTION_ID, (args) => handlers.start(args));
  app.action<BlockAction<ButtonAction>>(CANCEL_BUTTON_ACTION_ID, async ({ ack, body }) => {
    await ack();
    await postResponse(body.response_url, { delete_original: true });
  });
  app.action<BlockAction<ButtonAction>>(new RegExp(`^${CONTROL_ACTION_ID_PREFIX}`), (args) =>
    handlers.control(args),
  );
  app.view<ViewSubmitAction>(REASON_MODAL_CALLBACK_ID, (args) => handlers.reason(args));
}

/** Handles Slack requests. Each is acknowledged first and answered later, because Slack times out after 3 seconds. */
class Handlers {
  readonly #app: App;
  readonly #requests: SlackRequestHandler;
  readonly #operations: OperationRequests;
  readonly #channel: string;
  readonly #once = new Deduplicator();

  constructor(app: App, requests: SlackRequestHandler, operations: OperationRequests, channel: string) {
    this.#app = app;
    this.#requests = requests;
    this.#operations = operations;
    this.#channel = channel;
  }

  async command({ ack, body }: SlackCommandMiddlewareArgs): Promise<void> {
    await ack();
    const sender = { user: body.user_id, name: body.user_name, trigger: body.trigger_id };
    await this.#once.do(sender.trigger, async () => {
      await respond(body.response_url, await this.#answer(body.text, sender).catch(errorReply));
    });
  }

  async start({ ack, body, action }: Click): Promise<void> {
    await ack();
    const { user, trigger_id: trigger } = body;
    const sender = { user: user.id, name: nameOf(user), trigger };
    // Deduplicate by the button's value, so that a double click starts the operation only once.
    await this.#once.do(`${user.id} ${action.value ?? ''}`, async () => {
      const answer = await this.#requests.approved(action.value ?? '', sender).catch(errorReply);
      await respond(body.response_url, answer, { replacesOriginal: true });
    });
  }

  async control({ ack, body, action }: Click): Promise<void> {
    await ack();
    const { user, trigger_id: trigger, response_url: responseUrl, channel } = body;
    await this.#once.do(trigger, async () => {
      try {
        const controlAction = controlActionSchema.parse(JSON.parse(action.value ?? ''));
        // This check only saves the user from filling in the modal in vain. The submission is checked again.
        await Promise.race([
          this.#operations.mayControl(controlAction.type, user.id),
          sleep(PERMISSION_WAIT_MS, undefined, { ref: false }),
        ]);
        const request = slackIdempotencyKey(trigger);
        await this.#openModal(trigger, {
          ...controlAction,
          channel: channel?.id ?? '',
          responseUrl,
          request,
        });
      } catch (error) {
        await respond(responseUrl, errorReply(error));
      }
    });
  }

  async reason({ ack, body, view }: SlackViewMiddlewareArgs<ViewSubmitAction>): Promise<void> {
    await ack();
    const metadata = parseModalMetadata(view);
    const { user } = body;
    await this.#once.do(`${user.id} ${view.id}`, async () => {
      const answer = await this.#operations
        .control(metadata, submittedReason(view.state), { user: user.id, name: nameOf(user) })
        .then((reply) => plainSlackMessage(escapeMrkdwn(reply)), errorReply);
      await this.#answerSubmission(metadata, user.id, answer);
    });
  }

  async #answer(text: string, sender: SlackSender): Promise<SlackMessage> {
    const words = splitSlashCommand(text);
    const [verb, id] = words;
    if (verb !== 'list' && verb !== 'explain') return this.#requests.command(text, sender);
    if (words.length !== (verb === 'list' ? 1 : 2) || words.includes('--help')) {
      throw new ClientError('usage', `Cannot run "${verb}" with these arguments`, {
        expectation: `${SLASH_COMMAND} ${verb === 'list' ? 'list' : 'explain <operation>'}`,
      });
    }
    return id === undefined ? this.#operations.list(sender.user) : this.#operations.explain(id, sender.user);
  }

  async #openModal(trigger: string, metadata: ModalMetadata): Promise<void> {
    try {
      await this.#app.client.views.open({ trigger_id: trigger, view: reasonModal(metadata) as never });
    } catch (error) {
      throw new ClientError('failed', 'Cannot open the form for your reason; click the button again', {
        cause: error,
      });
    }
  }

  /**
   * Prefers the click's response URL, which works in any conversation but expires after 30 minutes. The bot can post
   * by itself only in channels that it is a member of.
   */
  async #answerSubmission(
    { responseUrl, channel }: ModalMetadata,
    user: string,
    answer: SlackMessage,
  ): Promise<void> {
    const post = async (to: string): Promise<void> => {
      await this.#app.client.chat.postEphemeral({ channel: to, user, text: answer.text, ...NO_AUTO_LINKS });
    };
    const postInChannel = (): Promise<void> =>
      post(channel || this.#channel).catch(() => post(this.#channel));
    await respond(responseUrl, answer).catch(postInChannel);
  }
}

/** Sends an answer that only the requesting user sees. */
const respond = (url: string, answer: SlackMessage, { replacesOriginal = false } = {}): Promise<void> =>
  postResponse(url, {
    response_type: 'ephemeral',
    replace_original: replacesOriginal,
    ...NO_AUTO_LINKS,
    ...answer,
  });

async function postResponse(url: string, body: object): Promise<void> {
  const response = await outboundFetch(url, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(RESPONSE_TIMEOUT_MS),
  });
  const text = await response.text();
  if (!response.ok)
    throw new Error(`Slack refused a reply with HTTP ${response.status}: ${text.slice(0, 200)}`);
}

const nameOf = ({
  id,
  ...user
}: {
  readonly id: string;
  readonly name?: string;
  readonly username?: string;
}): string => user.name ?? user.username ?? id;

const errorReply = (error: unknown): SlackMessage => plainSlackMessage(slackErrorText(error));
