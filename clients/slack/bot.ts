/** The Slack bot: handles commands and button clicks, and keeps the operation messages up to date. */
import { setTimeout as sleep } from 'node:timers/promises';
import { App, LogLevel, webApi, type Logger } from '@slack/bolt';
import { temporalUiLink } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { outboundFetch } from '../../connections/proxy.ts';
import type { TemporalSession } from '../../connections/session.ts';
import { tryReadOperationRecord } from '../runs/history.ts';
import type { OperationCommand, ReadCommand } from '../runs/operation-commands.ts';
import type { RequestDependencies } from '../../planning/sources.ts';
import { OperationBoard, type OperationBoardOptions } from './board.ts';
import { SlackChannel, slackRetryAfterSeconds } from './channel.ts';
import { registerSlackHandlers } from './handlers.ts';
import { OperationRequests } from './operation-requests.ts';
import { SlackPermissions } from './permissions.ts';
import type { SlackSettings } from './settings.ts';
import { SlackRequestHandler } from './start-requests.ts';
import { createTransport, type Transport } from './transport.ts';

export interface BotOptions {
  readonly session: TemporalSession;
  readonly settings: SlackSettings;
  /** The CLI's commands that work in Slack. */
  readonly commands: readonly (OperationCommand | ReadCommand)[];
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
/** Timeout for one call to Slack's API. Slack's client has none by default. */
const API_TIMEOUT_MS = 30_000;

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
  readonly #transport: Transport;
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
      timeout: API_TIMEOUT_MS,
      // No call is retried here: a repeated update could be stale, and a trigger id expires after 3 seconds.
      rejectRateLimitedCalls: true,
      retryConfig: { retries: 0 },
    };
    this.#transport = createTransport(settings.delivery, {
      clientOptions,
      logger: slackLogger(log),
      isHealthy: () => Date.now() - this.#refreshedAt < STALE_MS,
    });
    this.#options = options;
    this.#app = new App({
      token,
      receiver: this.#transport.receiver,
      clientOptions,
      logger: slackLogger(log),
      deferInitialization: true,
    });
    const permissions = new SlackPermissions(policy, this.#app.client, log);
    const requests = new SlackRequestHandler(session, permissions, policy, options.commands, options.tool);
    const operations = new OperationRequests(session, permissions, (run) => this.#link(run));
    registerSlackHandlers(this.#app, requests, operations, policy.channel);
    this.#app.error((error) => Promise.resolve(log(`error: ${error.message}`)));
  }

  /**
   * Resolves once the bot is listening and has verified its access to the channel.
   *
   * @returns the port it listens on; 0 in socket mode without a health check
   * @throws {ClientError} if Slack rejects the token or the bot cannot access the channel
   */
  async start(): Promise<number> {
    const { settings, session, log, spaceMs, stepsMs } = this.#options;
    const { policy } = settings;
    const slack = this.#app.client;
    const botId = await verifyChannelAccess(slack, policy.channel);
    await this.#app.init();
    const port = await this.#transport.start();
    const board = new OperationBoard({
      temporal: session.client,
      slack,
      channelId: policy.channel,
      botId,
      mention: policy.mention,
      channel: new SlackChannel(slack, policy.channel, this.#stop.signal, spaceMs),
      link: (run) => this.#link(run),
      recordedSteps: this.#options.recordedSteps ?? stepsInStore(session),
      onError: (what, error) =>
        log(`error: ${what}: ${error instanceof Error ? error.message : String(error)}`),
      ...(stepsMs === undefined ? {} : { stepsMs }),
    });
    this.#polling = this.#poll(board);
    return port;
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#polling;
    await this.#transport.stop();
  }

  #link(run: Parameters<OperationBoardOptions['link']>[0]): string | undefined {
    return temporalUiLink(this.#options.session.context, run);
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

/** Verifies that the channel is readable, and returns the bot's id. */
export async function verifyChannelAccess(slack: webApi.WebClient, channel: string): Promise<string> {
  try {
    const { bot_id: id = '' } = await slack.auth.test();
    await slack.conversations.history({ channel, limit: 1 });
    return id;
  } catch (error) {
    throw new ClientError('usage', `Cannot use Slack channel "${channel}"`, {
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
