/** Runs `zonewright slack serve`, with its real commands, against the Slack stand-in, and acts as its users. */
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { unescapeSlackText } from '../../../clients/slack/text.ts';
import { until } from '../../waiting.ts';
import { startBot, type BotProcess } from './bot-process.ts';
import { buttonOf, CHANNEL, labelsOf, SlackStandIn, type PostedMessage } from './stand-in.ts';

export type Reply = Pick<PostedMessage, 'text' | 'blocks'>;

const WAIT_SECONDS = 90;

/** The text of a message's sections. */
export const sectionsText = ({ blocks }: Reply): string =>
  blocks
    .map((block) => unescapeSlackText((block as { text?: { text: string } }).text?.text ?? ''))
    .join('\n');

export class RealBot {
  readonly slack: SlackStandIn;
  readonly #process: BotProcess | undefined;

  /** @param process absent for a bot that runs on a machine */
  constructor(slack: SlackStandIn, process?: BotProcess) {
    this.slack = slack;
    this.#process = process;
  }

  /** @param policy the bot's policy file, without its channel */
  static async open(policy: object, env: Readonly<Record<string, string>>): Promise<RealBot> {
    const slack = await SlackStandIn.open();
    const folder = mkdtempSync(join(tmpdir(), 'zonewright-slack-policy-'));
    writeFileSync(join(folder, 'policy.json'), JSON.stringify({ channel: CHANNEL, ...policy }));
    const process = await startBot(slack, {
      ...env,
      SLACK_BOT_TOKEN: slack.token,
      SLACK_SIGNING_SECRET: slack.signingSecret,
      ZONEWRIGHT_SLACK_POLICY: join(folder, 'policy.json'),
    });
    rmSync(folder, { recursive: true });
    if (process.child.exitCode === null) return new RealBot(slack, process);
    await slack.close();
    throw new Error(`The bot did not start: ${process.output()}`);
  }

  /** Sends `/zonewright <text>`, and returns the bot's reply. */
  send(text: string, user = 'U0ALICE'): Promise<Reply> {
    return this.#replyTo(text, () => this.slack.command(text, { user }));
  }

  /** Clicks a button of a reply, and returns the message that replaces it. */
  click(reply: Reply, label: string, user = 'U0ALICE'): Promise<Reply> {
    if (!labelsOf(reply).includes(label))
      throw new Error(`No button "${label}" under:\n${sectionsText(reply)}`);
    return this.#replyTo(label, () => this.slack.click(buttonOf(reply, label), { user }));
  }

  /** Waits until an operation's message in the channel has a button, clicks it, gives a reason and returns the reply. */
  async answer(id: string, label: string, reason: string, user: string): Promise<string> {
    const { slack } = this;
    const message = await this.channelMessage(id, (one) => labelsOf(one).includes(label));
    const views = slack.views.length;
    const replies = slack.ephemeral.length;
    await slack.click(buttonOf(message, label), { user });
    await this.#until('the form', () => slack.views.length > views || slack.ephemeral.length > replies);
    if (slack.views.length > views) await slack.submit(reason, { user });
    await this.#until(`the reply to "${label}"`, () => slack.ephemeral.length > replies);
    return slack.ephemeral[replies]?.text ?? '';
  }

  /** Waits until the latest message of a workflow id satisfies `wanted`. */
  async channelMessage(id: string, wanted: (message: PostedMessage) => boolean): Promise<PostedMessage> {
    const latest = (): PostedMessage[] =>
      this.slack.board.filter(({ metadata }) => metadata?.event_payload['id'] === id).slice(-1);
    await this.#until(`the message of ${id}`, () => latest().some(wanted));
    return latest()[0] as PostedMessage;
  }

  async close(): Promise<void> {
    const child = this.#process?.child;
    if (child?.kill('SIGTERM')) await once(child, 'exit');
    await this.slack.close();
  }

  async #replyTo(what: string, request: () => Promise<number>): Promise<Reply> {
    const { responses } = this.slack;
    const before = responses.length;
    await request();
    await this.#until(`the reply to "${what}"`, () => responses.length > before);
    return responses[before] as unknown as Reply;
  }

  async #until(what: string, condition: () => boolean): Promise<void> {
    await until(what, WAIT_SECONDS, () => Promise.resolve(condition()), 50).catch((cause: unknown) => {
      const channel = this.slack.messages.map(({ text }) => text).join('\n');
      throw new Error(`Gave up on ${what}.\nchannel:\n${channel}\nlog:\n${this.#process?.output()}`, {
        cause,
      });
    });
  }
}
