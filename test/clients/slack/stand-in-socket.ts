/** The Socket Mode endpoint of the Slack stand-in (https://docs.slack.dev/apis/events-api/using-socket-mode). */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import type { IncomingMessage, Server } from 'node:http';
import { createRequire } from 'node:module';
import type { Duplex } from 'node:stream';
import { deadlineMs } from '../../waiting.ts';

interface Connection extends EventEmitter {
  send(text: string): void;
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

export class SocketModeEndpoint {
  readonly #sockets = new ws.WebSocketServer({ noServer: true });
  readonly #acknowledgements = new EventEmitter();
  /** Paths of the URLs that have been issued and not yet used. */
  readonly #tickets = new Set<string>();

  constructor(server: Server) {
    server.on('upgrade', (request, socket, head) => {
      if (!this.#tickets.delete(request.url ?? ''))
        return void socket.end('HTTP/1.1 401 Unauthorized\r\n\r\n');
      this.#sockets.handleUpgrade(request, socket, head, (connection) => {
        connection.on('message', (data: Buffer) => {
          const { envelope_id: id } = JSON.parse(data.toString()) as { readonly envelope_id: string };
          this.#acknowledgements.emit(id);
        });
        connection.send(JSON.stringify({ type: 'hello', num_connections: this.connections }));
      });
    });
  }

  get connections(): number {
    return this.#sockets.clients.size;
  }

  /** Returns a path that is valid for one connection. */
  issueTicket(): string {
    const path = `/link/?ticket=${randomUUID()}`;
    this.#tickets.add(path);
    return path;
  }

  /** Sends a request in an envelope, and resolves when the bot acknowledges it. */
  async deliver(type: 'slash_commands' | 'interactive', payload: object): Promise<void> {
    const [connection] = this.#sockets.clients;
    assert.ok(connection, 'the bot is not connected');
    const id = randomUUID();
    connection.send(JSON.stringify({ type, envelope_id: id, payload, accepts_response_payload: true }));
    await once(this.#acknowledgements, id, { signal: AbortSignal.timeout(deadlineMs(30)) });
  }

  /** Asks the bot to reconnect, as Slack does every few hours. */
  requestRefresh(): void {
    for (const connection of this.#sockets.clients)
      connection.send(JSON.stringify({ type: 'disconnect', reason: 'refresh_requested' }));
  }

  /** Drops all connections without warning. */
  drop(): void {
    for (const connection of this.#sockets.clients) connection.terminate();
  }
}
