/** The zone proxy's connections to Temporal. */
import { Client } from '@grpc/grpc-js';
import type { Connection } from '@temporalio/client';

/**
 * The most calls in flight on one connection. A load balancer limits the streams of an HTTP/2 connection, typically to
 * 100 or 128, and further calls wait. Long polls would fill those streams, and hold up the borders' results.
 */
const MAX_CALLS_PER_CONNECTION = 64;

type ConnectionSettings = Pick<Connection['options'], 'address' | 'credentials' | 'channelArgs'>;

/** A pool that opens another connection when the others are full. gRPC closes a connection that stays idle. */
export class TemporalConnectionPool {
  readonly #options: ConnectionSettings;
  readonly #connections: { readonly client: Client; calls: number }[] = [];

  constructor(options: ConnectionSettings) {
    this.#options = options;
  }

  /** Runs one call on a connection that has a free stream. */
  async use<T>(call: (client: Client) => Promise<T>): Promise<T> {
    const connection = this.#connections.find(({ calls }) => calls < MAX_CALLS_PER_CONNECTION) ?? this.#add();
    connection.calls += 1;
    try {
      return await call(connection.client);
    } finally {
      connection.calls -= 1;
    }
  }

  #add() {
    const { address, credentials, channelArgs } = this.#options;
    // By default, gRPC clients with equal settings share one connection.
    const client = new Client(address, credentials, { ...channelArgs, 'grpc.use_local_subchannel_pool': 1 });
    const connection = { client, calls: 0 };
    this.#connections.push(connection);
    return connection;
  }
}
