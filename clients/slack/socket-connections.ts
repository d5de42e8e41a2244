/** The bot's connections in Socket Mode (https://docs.slack.dev/apis/events-api/using-socket-mode). */
import type { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Logger, ReceiverEvent, webApi } from '@slack/bolt';
import { SocketModeClient } from '@slack/socket-mode';
import type { Dispatcher } from 'undici';
import { proxyDispatcher } from '../../connections/proxy.ts';
import { slackRetryAfterSeconds } from './channel.ts';

const RECONNECT_MS = { first: 250, longest: 30_000 };
/** How long a replaced connection stays open at most. Slack closes it about 10 seconds after its warning. */
const REPLACED_OPEN_MS = 30_000;

export interface SocketOptions {
  readonly appToken: string;
  readonly clientOptions: webApi.WebClientOptions;
  readonly logger: Logger;
  /** Handles a command, click or form that has been acknowledged. */
  readonly onRequest: (body: ReceiverEvent['body']) => void;
}

interface Envelope {
  readonly body: ReceiverEvent['body'];
  ack(): Promise<void>;
}

/**
 * Keeps two connections open, because Slack can close one without a warning, and a click that finds no connection is lost.
 * Slack sends each request on any one of them.
 */
export class SocketConnections {
  readonly #options: SocketOptions;
  readonly #connections = new Set<Connection>();
  readonly #stop = new AbortController();

  constructor(options: SocketOptions) {
    this.#options = options;
  }

  get isConnected(): boolean {
    return [...this.#connections].some(({ websocket }) => websocket?.isActive());
  }

  /** Resolves once the first connection is open. Later failures are retried. */
  async start(): Promise<void> {
    const first = await this.#open();
    void this.#keepReplacing(first);
    void this.#openWithRetries().then((second) => this.#keepReplacing(second));
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await Promise.all([...this.#connections].map((connection) => connection.disconnect()));
  }

  async #keepReplacing(first: Connection | undefined): Promise<void> {
    let current = first;
    while (current !== undefined) {
      const old = current;
      // The pause prevents a busy loop if Slack closes every connection at once.
      await Promise.all([old.needsReplacement, this.#pause(RECONNECT_MS.first)]);
      current = await this.#openWithRetries();
      setTimeout(() => void old.disconnect(), REPLACED_OPEN_MS).unref();
    }
  }

  /** @returns undefined if the bot has stopped */
  async #openWithRetries(): Promise<Connection | undefined> {
    const { signal } = this.#stop;
    const { first, longest } = RECONNECT_MS;
    for (let delayMs = first; !signal.aborted; delayMs = Math.min(delayMs * 2, longest)) {
      try {
        return await this.#open();
      } catch (error) {
        // Slack's client has logged the cause.
        if (!signal.aborted) this.#options.logger.warn('Cannot reconnect to Slack; retrying');
        await this.#pause(Math.max(delayMs, (slackRetryAfterSeconds(error) ?? 0) * 1_000));
      }
    }
    return undefined;
  }

  async #open(): Promise<Connection> {
    const connection = new Connection(this.#options);
    this.#connections.add(connection);
    connection.once('disconnected', () => this.#connections.delete(connection));
    try {
      await connection.start();
      return connection;
    } catch (error) {
      this.#connections.delete(connection);
      throw error;
    }
  }

  #pause(ms: number): Promise<void> {
    return sleep(ms, undefined, { signal: this.#stop.signal }).catch(() => undefined);
  }
}

/**
 * One WebSocket. The reconnection in Slack's client is off: it waits five seconds after a connection has closed, and ends the
 * process with an unhandled rejection if the network is down.
 */
class Connection extends SocketModeClient {
  readonly #ending = Promise.withResolvers<void>();
  /** Resolves when Slack has announced the end of this connection, or it has closed. */
  readonly needsReplacement = this.#ending.promise;

  constructor({ appToken, clientOptions, logger, onRequest }: SocketOptions) {
    let proxied: Duplex | undefined;
    const dispatcher = reportingProxyDispatcher((socket) => (proxied = socket));
    super({
      appToken,
      clientOptions,
      logger,
      autoReconnectEnabled: false,
      ...(dispatcher && { dispatcher }),
    });
    this.once('disconnected', () => {
      // Slack leaves TCP open, which would keep the process alive. Slack's client closes only a socket that it has opened.
      proxied?.destroy();
      this.#ending.resolve();
    });
    this.on('slack_event', (envelope: Envelope) => {
      // Acknowledged at once, because Slack's next frame may close the connection. Slack's client logs a failure.
      envelope.ack().catch(() => undefined);
      onRequest(envelope.body);
    });
  }

  /** Slack's client would close the connection at the announcement of a refresh, and lose the requests that are on their way. */
  protected override async onWebSocketMessage(
    ...message: Parameters<SocketModeClient['onWebSocketMessage']>
  ): Promise<void> {
    if (announcesRefresh(message[0])) this.#ending.resolve();
    else await super.onWebSocketMessage(...message);
  }
}

/** The proxy's dispatcher, which also reports the socket of a WebSocket. Undefined without a proxy. */
function reportingProxyDispatcher(
  onSocket: (socket: Duplex) => void,
): Pick<Dispatcher, 'dispatch'> | undefined {
  const proxy = proxyDispatcher();
  if (proxy === undefined) return undefined;
  return {
    dispatch: (options, handler) =>
      proxy.dispatch(options, {
        ...handler,
        onRequestUpgrade(controller, status, headers, socket) {
          onSocket(socket);
          handler.onRequestUpgrade?.call(this, controller, status, headers, socket);
        },
      }),
  };
}

function announcesRefresh(data: string | ArrayBuffer): boolean {
  if (typeof data !== 'string') return false;
  try {
    const { type, reason } = JSON.parse(data) as { readonly type?: string; readonly reason?: string };
    return type === 'disconnect' && (reason === 'warning' || reason === 'refresh_requested');
  } catch {
    return false;
  }
}
