/** Handlers for slash commands, button clicks and modal submissions. */
import type {
  App,
  BlockAction,
  ButtonAction,
  SlackActionMiddlewareArgs,
  SlackCommandMiddlewareArgs,
  SlackViewMiddlewareArgs,
  ViewSubmitAction,
} from '@slack/bolt';
import { NO_AUTO_LINKS } from '../mrkdwn.ts';
import { CONTROL_ACTION_ID_PREFIX, controlActionSchema } from './buttons.ts';
import { parseModalMetadata, REASON_MODAL_CALLBACK_ID, reasonModal, submittedReason } from './modal.ts';
import { CANCEL_BUTTON_ACTION_ID, slackErrorText, START_BUTTON_ACTION_ID } from './replies.ts';
import { sectionBlock } from './text.ts';
import { slackIdempotencyKey, type SlackRequestHandler } from './start-requests.ts';

/** How long a request is remembered for deduplication. */
const DEDUPLICATION_MS = 600_000;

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
export function registerSlackHandlers(app: App, requests: SlackRequestHandler, channel: string): void {
  const handlers = new Handlers(app, requests, channel);
  app.command(SLASH_COMMAND, (args) => handlers.command(args));
  app.action<BlockAction<ButtonAction>>(START_BUTTON_ACTION_ID, (args) => handlers.start(args));
  app.action<BlockAction<ButtonAction>>(CANCEL_BUTTON_ACTION_ID, async ({ ack, respond }) => {
    await ack();
    await respond({ delete_original: true });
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
  readonly #channel: string;
  readonly #once = new Deduplicator();

  constructor(app: App, requests: SlackRequestHandler, channel: string) {
    this.#app = app;
    this.#requests = requests;
    this.#channel = channel;
  }

  async command({ ack, body, respond }: SlackCommandMiddlewareArgs): Promise<void> {
    await ack();
    const sender = { user: body.user_id, name: body.user_name, trigger: body.trigger_id };
    await this.#once.do(sender.trigger, async () => {
      const answer = await this.#requests.command(body.text, sender).catch(errorReply);
      await respond({ response_type: 'ephemeral', ...answer } as Parameters<typeof respond>[0]);
    });
  }

  async start({ ack, body, action, respond }: Click): Promise<void> {
    await ack();
    const { user, trigger_id: trigger } = body;
    const sender = { user: user.id, name: nameOf(user), trigger };
    // Deduplicate by the button's value, so that a double click starts the operation only once.
    await this.#once.do(`${user.id} ${action.value ?? ''}`, async () => {
      const answer = await this.#requests.approved(action.value ?? '', sender).catch(errorReply);
      await respond({ replace_original: true, ...answer } as Parameters<typeof respond>[0]);
    });
  }

  async control({ ack, body, action, respond }: Click): Promise<void> {
    await ack();
    const { user, trigger_id: trigger, channel } = body;
    await this.#once.do(trigger, async () => {
      try {
        const controlAction = controlActionSchema.parse(JSON.parse(action.value ?? ''));
        await this.#requests.mayControl(controlAction.operation, { user: user.id });
        const form = { ...controlAction, channel: channel?.id ?? '', request: slackIdempotencyKey(trigger) };
        await this.#app.client.views.open({ trigger_id: trigger, view: reasonModal(form) as never });
      } catch (error) {
        const answer = errorReply(error);
        await respond({ response_type: 'ephemeral', replace_original: false, ...answer } as Parameters<
          typeof respond
        >[0]);
      }
    });
  }

  async reason({ ack, body, view }: SlackViewMiddlewareArgs<ViewSubmitAction>): Promise<void> {
    await ack();
    const controlAction = parseModalMetadata(view);
    const { user } = body;
    await this.#once.do(`${user.id} ${view.id}`, async () => {
      const sender = { user: user.id, name: nameOf(user) };
      const answer = await this.#requests
        .control(controlAction, submittedReason(view.state), sender)
        .then((text) => ({ text, blocks: [] }), errorReply);
      await this.#app.client.chat.postEphemeral({
        channel: controlAction.channel || this.#channel,
        user: user.id,
        text: answer.text,
        ...NO_AUTO_LINKS,
      });
    });
  }
}

const nameOf = ({
  id,
  ...user
}: {
  readonly id: string;
  readonly name?: string;
  readonly username?: string;
}): string => user.name ?? user.username ?? id;

const errorReply = (error: unknown) => {
  const text = slackErrorText(error);
  return { text, blocks: [sectionBlock(text)] };
};
