/** The Socket Mode endpoint of the Slack stand-in (https://docs.slack.dev/apis/events-api/using-socket-mode). */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import type { IncomingMessage, Server } from 'node:http';
import { createRequire } from 'node:module';
import type { Duplex } from 'node:stream';
import { deadlineMs } from '../../waiting.ts';

export interface Connection extends EventEmitter {
  readonly readyState: number;
  send(text: string): void;
  /** Starts the close handshake. */
  close(code: number): void;
  terminate(): void;
}
interface WebSocketServer {
  readonly clients: ReadonlySet<Connection>;
  handleUpgrade(
    request: IncomingMessage,
    socket: Duplex,
    head: Buffer,
    done: (one: Connection) => void,
  ): void;
}

/** Node has only a WebSocket client. The Kubernetes client depends on `ws`, which has a server but no types. */
const ws = createRequire(import.meta.resolve('@kubernetes/client-node'))('ws') as {
  readonly WebSocketServer: new (options: { readonly noServer: true }) => WebSocketServer;
};

const OPEN = 1;
const GOING_AWAY = 1001;
const MAX_CONNECTIONS = 10;

export class SocketModeEndpoint {
  readonly #sockets = new ws.WebSocketServer({ noServer: true });
  readonly #acknowledgements = new EventEmitter();
  /** Paths of the URLs that have been issued and not yet used. */
  readonly #tickets = new Set<string>();
  #deliveries = 0;

  constructor(server: Server) {
    server.on('upgrade', (request, socket, head) => {
      if (!this.#tickets.delete(request.url ?? ''))
        return void socket.end('HTTP/1.1 401 Unauthorized\r\n\r\n');
      // Slack leaves the TCP connection open after the close handshake (changelog of @slack/socket-mode 3.2.0).
      socket.end = () => socket;
      socket.on('end', () => socket.destroy());
      this.#sockets.handleUpgrade(request, socket, head, (connection) => this.#greet(connection));
    });
  }

  /** The connections on which Slack can send a request, oldest first. */
  get open(): Connection[] {
    return [...this.#sockets.clients].filter(({ readyState }) => readyState === OPEN);
  }

  get connections(): number {
    return this.open.length;
  }

  /** Returns a path that is valid for one connection. */
  issueTicket(): string {
    const path = `/link/?ticket=${randomUUID()}`;
    this.#tickets.add(path);
    return path;
  }

  /**
   * Sends a request in an envelope, and resolves when the bot acknowledges it. Slack may use any connection, also one whose
   * refresh it has announced, so they take turns.
   */
  async deliver(type: 'slash_commands' | 'interactive', payload: object): Promise<void> {
    const connection = this.open[this.#deliveries++ % this.connections];
    assert.ok(connection, 'the bot is not connected');
    const id = randomUUID();
    connection.send(JSON.stringify({ type, envelope_id: id, payload, accepts_response_payload: true }));
    await once(this.#acknowledgements, id, { signal: AbortSignal.timeout(deadlineMs(30)) });
  }

  /** Sends the warning that may come about 10 seconds before a refresh. */
  warn(connection: Connection): void {
    sendDisconnect(connection, 'warning');
  }

  /** Ends a connection for a refresh, as Slack does every few hours. */
  refresh(connection: Connection): void {
    disconnect(connection, 'refresh_requested');
  }

  /** Ends all connections, as Slack does when Socket Mode is turned off. */
  disable(): void {
    for (const connection of this.open) disconnect(connection, 'link_disabled');
  }

  /** Drops all connections without warning. */
  drop(): void {
    for (const connection of this.#sockets.clients) connection.terminate();
  }

  #greet(connection: Connection): void {
    if (this.connections > MAX_CONNECTIONS) return disconnect(connection, 'too_many_websockets');
    connection.on('message', (data: Buffer) => {
      const { envelope_id: id } = JSON.parse(data.toString()) as { readonly envelope_id: string };
      this.#acknowledgements.emit(id);
    });
    connection.send(JSON.stringify({ type: 'hello', num_connections: this.connections }));
  }
}

const sendDisconnect = (connection: Connection, reason: string): void =>
  connection.send(JSON.stringify({ type: 'disconnect', reason, debug_info: { host: 'wss-stand-in' } }));

function disconnect(connection: Connection, reason: string): void {
  sendDisconnect(connection, reason);
  connection.close(GOING_AWAY);
}
