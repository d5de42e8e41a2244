/** Receives Slack's requests, over HTTP or in Socket Mode, and serves the health check. */
import { once } from 'node:events';
import { createServer, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { HTTPReceiver, LogLevel, SocketModeReceiver, type Logger, type webApi } from '@slack/bolt';
import { ClientError } from '../../connections/errors.ts';
import { proxyDispatcher } from '../../connections/proxy.ts';
import type { SlackTransport } from './settings.ts';

export const SLACK_EVENTS_PATH = '/slack/events';
const HEALTH_PATH = '/healthz';
const RECONNECT_MS = { first: 250, longest: 30_000 };

export interface Transport {
  readonly receiver: HTTPReceiver | SocketModeReceiver;
  /** @returns the port that it listens on, or 0 if it has none */
  start(): Promise<number>;
  stop(): Promise<void>;
}

export interface TransportOptions {
  readonly clientOptions: webApi.WebClientOptions;
  readonly logger: Logger;
  readonly isHealthy: () => boolean;
}

export const createTransport = (settings: SlackTransport, options: TransportOptions): Transport =>
  settings.kind === 'http' ? httpTransport(settings, options) : new SocketModeTransport(settings, options);

const answerHealth = (response: ServerResponse, isHealthy: boolean): void =>
  void response.writeHead(isHealthy ? 200 : 503).end();

async function listeningPort(port: number, listening: Promise<Server>): Promise<number> {
  try {
    return ((await listening).address() as AddressInfo).port;
  } catch (error) {
    throw new ClientError('usage', `Cannot listen on port ${port}`, {
      cause: error,
      expectation: 'a free port in ZONEWRIGHT_SLACK_PORT',
    });
  }
}

function httpTransport(
  { port, signingSecret }: Extract<SlackTransport, { kind: 'http' }>,
  { logger, isHealthy }: TransportOptions,
): Transport {
  const receiver = new HTTPReceiver({
    signingSecret,
    endpoints: SLACK_EVENTS_PATH,
    logger,
    logLevel: LogLevel.WARN,
    customRoutes: [
      { path: HEALTH_PATH, method: 'GET', handler: (_, response) => answerHealth(response, isHealthy()) },
    ],
  });
  return { receiver, start: () => listeningPort(port, receiver.start(port)), stop: () => receiver.stop() };
}

/**
 * Reconnects by itself. Slack's client would wait five seconds each time that Slack refreshes the connection, and would
 * end the process with an unhandled rejection if a reconnection failed.
 */
class SocketModeTransport implements Transport {
  readonly receiver: SocketModeReceiver;
  readonly #port: number | undefined;
  readonly #logger: Logger;
  readonly #health: Server;
  readonly #stop = new AbortController();
  #isConnected = false;

  constructor(
    { appToken, port }: Extract<SlackTransport, { kind: 'socket' }>,
    { clientOptions, logger, isHealthy }: TransportOptions,
  ) {
    const dispatcher = proxyDispatcher();
    this.receiver = new SocketModeReceiver({
      appToken,
      logger,
      autoReconnectEnabled: false,
      // Bolt passes these options to the client that calls apps.connections.open.
      installerOptions: { clientOptions },
      ...(dispatcher && { dispatcher }),
    });
    this.#port = port;
    this.#logger = logger;
    this.#health = createServer((request, response) => {
      if (request.url?.split('?')[0] === HEALTH_PATH)
        answerHealth(response, this.#isConnected && isHealthy());
      else response.writeHead(404).end();
    });
    this.receiver.client.on('connected', () => (this.#isConnected = true));
    this.receiver.client.on('disconnected', () => {
      if (!this.#isConnected) return;
      this.#isConnected = false;
      void this.#reconnect();
    });
  }

  async start(): Promise<number> {
    const port = this.#port === undefined ? 0 : await this.#serveHealth(this.#port);
    try {
      await this.receiver.start();
    } catch (error) {
      await this.stop();
      throw new ClientError('usage', 'Cannot connect to Slack in Socket Mode', {
        cause: error,
        expectation:
          'an app-level token (xapp-…) with the scope connections:write in SLACK_APP_TOKEN, of an app that has Socket Mode enabled',
      });
    }
    return port;
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    this.#health.close();
    await this.receiver.stop();
  }

  #serveHealth(port: number): Promise<number> {
    const server = this.#health.listen(port);
    return listeningPort(
      port,
      once(server, 'listening').then(() => server),
    );
  }

  async #reconnect(): Promise<void> {
    const { signal } = this.#stop;
    for (
      let delayMs = RECONNECT_MS.first;
      !signal.aborted;
      delayMs = Math.min(delayMs * 2, RECONNECT_MS.longest)
    ) {
      try {
        await sleep(delayMs, undefined, { signal });
        await this.receiver.start();
        if (signal.aborted) await this.receiver.stop();
        return;
      } catch {
        // Slack's client has logged the cause.
        if (!signal.aborted) this.#logger.warn('Cannot reconnect to Slack; retrying');
      }
    }
  }
}
