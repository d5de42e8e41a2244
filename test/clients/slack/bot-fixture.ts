/** Runs the bot between a Slack stand-in and a real Temporal server with toy operations. */
import { Argument } from 'commander';
import { CliCommand } from '../../../clients/cli/shared/command.ts';
import { withStartOptions } from '../../../clients/cli/shared/operation-options.ts';
import type { OperationCommand } from '../../../clients/runs/operation-commands.ts';
import type { OperationRequest } from '../../../planning/request.ts';
import { SlackBot } from '../../../clients/slack/bot.ts';
import { policySchema } from '../../../clients/slack/policy.ts';
import type { StepView } from '../../../domain/explain.ts';
import type { OperationType } from '../../../domain/operations.ts';
import { TASK_QUEUES } from '../../../domain/queues.ts';
import type { ToyCloud } from '../../workflows/toy-cloud.ts';
import { ToyRuntime, type Run } from '../../workflows/toy-runtime.ts';
import type { ToyInput } from '../../workflows/toys-row.ts';
import { CHANNEL, SlackStandIn, type Button, type PostedMessage, type Sender } from './stand-in.ts';
import { untilValue } from '../../waiting.ts';

export const ALICE = 'U0ALICE';
export const GROUP_MEMBER = 'U0BOB';
export const STARTER = 'U0CAROL';
export const STRANGER = 'U0MALLORY';
export const GROUP = 'S0PLATFORM';
/** The policy names this user group, but it has been deleted in Slack. */
const DELETED_GROUP = 'S0DELETED';

const policy = policySchema.parse({
  channel: CHANNEL,
  rules: [
    { groups: [DELETED_GROUP], decide: ['BakeAmi'] },
    { users: [ALICE], groups: [GROUP], start: ['*'], decide: ['*'] },
    { users: [STARTER], start: ['*'], decide: ['BakeAmi'] },
  ],
});

export class SlackBotFixture {
  readonly frame: ToyRuntime;
  readonly slack: SlackStandIn;
  readonly logged: string[] = [];
  /** Starts that reached Temporal, by workflow id. */
  readonly starts: string[] = [];
  /** The plan text of `toy make`. */
  plan = 'a toy zone';
  bot: SlackBot | undefined;
  /** The operation records in these clouds stand in for the zone store. */
  readonly #clouds: ToyCloud[] = [];

  private constructor(frame: ToyRuntime, slack: SlackStandIn) {
    this.frame = frame;
    this.slack = slack;
    slack.groups.set(GROUP, [GROUP_MEMBER]);
  }

  static async open(): Promise<SlackBotFixture> {
    const laboratory = new SlackBotFixture(await ToyRuntime.openReal(), await SlackStandIn.open());
    await laboratory.startBot();
    return laboratory;
  }

  async startBot(transport: 'http' | 'socket' = 'http', mention?: string): Promise<void> {
    const { slack, frame } = this;
    const context = {
      name: 'toy',
      temporal: {
        address: frame.env.address,
        namespace: frame.env.namespace ?? 'default',
        ui: 'https://temporal.example.com',
      },
      aws: { region: 'us-east-1' },
      store: { bucket: 'toy-store' },
      environment: { name: 'toy', domain: 'toy.example.com' },
    };
    this.bot = new SlackBot({
      session: { client: frame.env.client, context },
      settings: {
        botToken: slack.token,
        delivery:
          transport === 'http'
            ? { kind: 'http', port: 0, signingSecret: slack.signingSecret }
            : { kind: 'socket', port: 0, appToken: slack.appToken },
        policy: mention === undefined ? policy : policySchema.parse({ ...policy, mention }),
        apiUrl: `${slack.url}/api/`,
      },
      commands: [this.#command],
      tool: (name) => Promise.reject(new Error(`no toy needs "${name}"`)),
      log: (line) => this.logged.push(line),
      recordedSteps: (operation) => Promise.resolve(this.#recordedSteps(operation)),
      lookMs: 100,
      spaceMs: 5,
      stepsMs: { working: 100, waiting: 100 },
    });
    slack.botUrl = `http://127.0.0.1:${await this.bot.start()}`;
  }

  async stopBot(): Promise<void> {
    await this.bot?.stop();
    this.bot = undefined;
  }

  async close(): Promise<void> {
    await this.stopBot();
    await this.frame.close();
    await this.slack.close();
  }

  /** `/zonewright toy make <zone>` */
  get #command(): OperationCommand {
    const type = 'ToyZone' as OperationType;
    return {
      name: 'toy make',
      description: 'make a toy zone',
      types: [type],
      arguments: [new Argument('<zone>')],
      options: withStartOptions(new CliCommand()).options,
      isPlanOnly: false,
      prepare: (_, [zone]) => Promise.resolve([{ ...this.#request(String(zone)), type } as OperationRequest]),
    };
  }

  #request(zone: string) {
    const id = `make-${zone}`;
    const cloud = this.frame.cloudFor(id);
    this.#clouds.push(cloud);
    cloud.open();
    return {
      id,
      question: `Make ${zone}?`,
      plan: this.plan,
      hash: this.plan,
      start: (client, requester, requestId) => {
        this.starts.push(id);
        return client.workflow.start('ToyZone', {
          taskQueue: TASK_QUEUES.aws,
          workflowId: id,
          workflowIdConflictPolicy: 'FAIL',
          ...(requestId === undefined ? {} : { memo: { request: requestId } }),
          args: [{ ...requester, environment: 'toy', zone }],
        });
      },
    };
  }

  /** Starts a toy operation directly, not through Slack. */
  toy(input: Partial<ToyInput> = {}, prepare?: (cloud: ToyCloud) => void): Promise<Run> {
    return this.frame.start('ToyZone', input, (cloud) => {
      this.#clouds.push(cloud);
      prepare?.(cloud);
    });
  }

  #recordedSteps(operation: string): readonly StepView[] | undefined {
    const record = this.#clouds
      .flatMap(({ records }) => records)
      .findLast((one) => one.operation === operation);
    return record?.content['steps'] as readonly StepView[] | undefined;
  }

  /** Waits until the operation's message exists and satisfies `wanted`. */
  message(id: string, wanted: (message: PostedMessage) => boolean = () => true): Promise<PostedMessage> {
    const mine = (): PostedMessage | undefined =>
      this.slack.board.find(({ metadata }) => metadata?.event_payload['id'] === id);
    return untilValue(mine, (found) => found !== undefined && wanted(found)) as Promise<PostedMessage>;
  }

  /** Clicks a button, gives a reason in the modal, and returns the text of the bot's private reply. */
  async press(button: Button, reason: string, sender: Sender = {}): Promise<string> {
    await this.openModal(button, sender);
    return (await this.ephemeralReplyTo(() => this.slack.submit(reason, sender))).text;
  }

  async openModal(button: Button, sender: Sender = {}): Promise<void> {
    const before = this.slack.views.length;
    await this.slack.click(button, sender);
    await untilValue(
      () => this.slack.views.length,
      (count) => count > before,
    );
  }

  /** Sends a request, and returns the reply that the bot posts to its response URL. */
  async answerTo(request: () => Promise<number>): Promise<Record<string, unknown>> {
    const before = this.slack.responses.length;
    await request();
    await untilValue(
      () => this.slack.responses.length,
      (count) => count > before,
    );
    return this.slack.responses[before] ?? {};
  }

  /** Sends a request, and returns the ephemeral message that the bot sends to the user. */
  async ephemeralReplyTo(
    request: () => Promise<number>,
  ): Promise<{ readonly user: string; readonly text: string }> {
    const before = this.slack.ephemeral.length;
    await request();
    await untilValue(
      () => this.slack.ephemeral.length,
      (count) => count > before,
    );
    return this.slack.ephemeral[before] ?? { user: '', text: '' };
  }
}
