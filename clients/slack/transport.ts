/** Receives Slack's requests, over HTTP or in Socket Mode, and serves the health check. */
import { once } from 'node:events';
import { createServer, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { HTTPReceiver, LogLevel, type App, type Logger, type Receiver, type webApi } from '@slack/bolt';
import { ClientError } from '../../connections/errors.ts';
import type { SlackTransport } from './settings.ts';
import { SocketConnections } from './socket-connections.ts';

export const SLACK_EVENTS_PATH = '/slack/events';
const HEALTH_PATH = '/healthz';

export interface Transport {
  readonly receiver: Receiver;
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

class SocketModeTransport implements Transport {
  readonly receiver: Receiver;
  readonly #port: number | undefined;
  readonly #health: Server;

  constructor(
    { appToken, port }: Extract<SlackTransport, { kind: 'socket' }>,
    { clientOptions, logger, isHealthy }: TransportOptions,
  ) {
    let app: App | undefined;
    const connections = new SocketConnections({
      appToken,
      clientOptions,
      logger,
      // The connection has acknowledged the request, so a handler cannot answer in its acknowledgement.
      onRequest: (body) =>
        void app?.processEvent({ body, ack: () => Promise.resolve() }).catch((error) => logger.error(error)),
    });
    this.receiver = {
      init: (given) => void (app = given),
      start: () => connections.start(),
      stop: () => connections.stop(),
    };
    this.#port = port;
    this.#health = createServer((request, response) => {
      if (request.url?.split('?')[0] === HEALTH_PATH)
        answerHealth(response, connections.isConnected && isHealthy());
      else response.writeHead(404).end();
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
}
