/** The Slack bot: handles commands and button clicks, and keeps the operation messages up to date. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  App,
  HTTPReceiver,
  LogLevel,
  SocketModeReceiver,
  webApi,
  type Logger,
  type Receiver,
} from '@slack/bolt';
import { temporalUiLink } from '../../connections/contexts.ts';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { outboundFetch, proxyDispatcher } from '../../connections/proxy.ts';
import type { TemporalSession } from '../../connections/session.ts';
import { tryReadOperationRecord } from '../operations/history.ts';
import type { OperationCommand } from '../requests/operation-commands.ts';
import type { RequestDependencies } from '../requests/sources.ts';
import { OperationBoard, type OperationBoardOptions } from './board.ts';
import { SlackChannel, slackRetryAfterSeconds } from './channel.ts';
import { registerSlackHandlers } from './handlers.ts';
import { SlackPermissions } from './permissions.ts';
import type { SlackTransport, SlackSettings } from './settings.ts';
import { SlackRequestHandler } from './start-requests.ts';

export interface BotOptions {
  readonly session: TemporalSession;
  readonly settings: SlackSettings;
  /** The CLI's commands that start or plan operations. */
  readonly commands: readonly OperationCommand[];
  /** Resolves the tools that recipes reference. */
  readonly tool: RequestDependencies['tool'];
  /** Logs a warning or error. Lines never contain secrets. */
  readonly log: (line: string) => void;
  /** Interval for polling Temporal's list of operations, in milliseconds. */
  readonly lookMs?: number;
  /** Minimum interval between two messages to the channel. */
  readonly spaceMs?: number;
  readonly stepsMs?: OperationBoardOptions['stepsMs'];
  /** Reads the steps of an ended operation. By default, they are read from its record in the zone store. */
  readonly recordedSteps?: OperationBoardOptions['recordedSteps'];
}

const POLL_MS = 2_000;
/** The health check fails if the messages have not been refreshed for this long. */
const STALE_MS = 120_000;
export const SLACK_EVENTS_PATH = '/slack/events';

const stepsInStore =
  (session: TemporalSession): OperationBoardOptions['recordedSteps'] =>
  async (operation) => {
    const record = await tryReadOperationRecord(session, operation);
    if (record instanceof Error) throw record;
    return record?.steps;
  };

export class SlackBot {
  readonly #options: BotOptions;
  readonly #app: App;
  readonly #stop = new AbortController();
  #polling: Promise<void> = Promise.resolve();
  #refreshedAt = Date.now();

  constructor(options: BotOptions) {
    const { session, settings, log } = options;
    const { botToken: token, policy, apiUrl } = settings;
    const clientOptions = {
      fetch: outboundFetch,
      ...(apiUrl === undefined ? {} : { slackApiUrl: apiUrl }),
      logger: slackLogger(log),
    };
    const receiver = receiverOf(settings.delivery, log, () => Date.now() - this.#refreshedAt < STALE_MS);
    this.#options = options;
    this.#app = new App({
      token,
      receiver,
      clientOptions,
      logger: slackLogger(log),
      deferInitialization: true,
    });
    const permissions = new SlackPermissions(policy, this.#app.client);
    const requests = new SlackRequestHandler(session, permissions, policy, options.commands, options.tool);
    registerSlackHandlers(this.#app, requests, policy.channel);
    this.#app.error((error) => Promise.resolve(log(`error: ${error.message}`)));
  }

  /**
   * Resolves once the bot is listening and has verified its access to the channel.
   *
   * @returns the port it listens on; 0 in socket mode
   * @throws {ClientError} if Slack rejects the token or the bot cannot access the channel
   */
  async start(): Promise<number> {
    const { settings, session, log, spaceMs, stepsMs } = this.#options;
    const { botToken, apiUrl, policy, delivery } = settings;
    const slack = new webApi.WebClient(botToken, {
      ...(apiUrl === undefined ? {} : { slackApiUrl: apiUrl }),
      fetch: outboundFetch,
      rejectRateLimitedCalls: true,
      retryConfig: { retries: 0 },
      logger: slackLogger(log),
    });
    const botId = await verifyChannelAccess(slack, policy.channel);
    await this.#app.init();
    const server = await (delivery.kind === 'http' ? this.#app.start(delivery.port) : this.#app.start());
    const board = new OperationBoard({
      temporal: session.client,
      slack,
      channelId: policy.channel,
      botId,
      channel: new SlackChannel(slack, policy.channel, this.#stop.signal, spaceMs),
      link: (run) => temporalUiLink(session.context, run, policy.temporalUi),
      recordedSteps: this.#options.recordedSteps ?? stepsInStore(session),
      onError: (what, error) =>
        log(`error: ${what}: ${error instanceof Error ? error.message : String(error)}`),
      ...(stepsMs === undefined ? {} : { stepsMs }),
    });
    this.#polling = this.#poll(board);
    const address = server && 'address' in server ? server.address() : null;
    return typeof address === 'object' && address !== null ? address.port : 0;
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#polling;
    await this.#app.stop();
  }

  async #poll(board: OperationBoard): Promise<void> {
    const { signal } = this.#stop;
    const { lookMs = POLL_MS, log } = this.#options;
    while (!signal.aborted) {
      const delayMs = await board.refresh().then(
        () => {
          this.#refreshedAt = Date.now();
          return lookMs;
        },
        (error: unknown) => {
          if (signal.aborted) return 0;
          log(
            `error: Cannot update the Slack messages: ${error instanceof Error ? error.message : String(error)}`,
          );
          return Math.max(lookMs, (slackRetryAfterSeconds(error) ?? 0) * 1_000);
        },
      );
      await sleep(delayMs, undefined, { signal }).catch(() => undefined);
    }
  }
}

function receiverOf(delivery: SlackTransport, log: BotOptions['log'], isHealthy: () => boolean): Receiver {
  const logger = slackLogger(log);
  if (delivery.kind === 'socket') {
    const dispatcher = proxyDispatcher();
    return new SocketModeReceiver({ appToken: delivery.appToken, logger, ...(dispatcher && { dispatcher }) });
  }
  return new HTTPReceiver({
    signingSecret: delivery.signingSecret,
    endpoints: SLACK_EVENTS_PATH,
    logger,
    logLevel: LogLevel.WARN,
    customRoutes: [
      {
        path: '/healthz',
        method: 'GET',
        handler: (_, response) => void response.writeHead(isHealthy() ? 200 : 503).end(),
      },
    ],
  });
}

/** Verifies that the channel is readable, and returns the bot's id. */
async function verifyChannelAccess(slack: webApi.WebClient, channel: string): Promise<string> {
  try {
    const { bot_id: id = '' } = await slack.auth.test();
    await slack.conversations.history({ channel, limit: 1 });
    return id;
  } catch (error) {
    throw new ClientError(EXIT.usage, `Cannot use Slack channel "${channel}"`, {
      cause: error,
      expectation: 'a valid bot token, and a channel that the bot was invited to',
    });
  }
}

const TOKENS = /\bx(?:ox[a-z]|app)-[\w-]+/g;

/** Logs warnings and errors of Bolt and the Web API. Drops debug and info output, which can contain user text. */
function slackLogger(log: (line: string) => void): Logger {
  const write = (level: string, args: readonly unknown[]): void =>
    log(`${level}: ${args.map(String).join(' ').replaceAll(TOKENS, 'xox…')}`);
  const noop = (): void => undefined;
  return {
    debug: noop,
    info: noop,
    warn: (...args) => write('warning', args),
    error: (...args) => write('error', args),
    setLevel: noop,
    getLevel: () => LogLevel.WARN,
    setName: noop,
  };
}
