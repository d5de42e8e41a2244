import { Etcd3 } from 'etcd3';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

/** Connection settings for the discovery etcd. The client certificate identifies the etcd user. */
export interface DiscoveryAccess {
  /** `https://<address>:2389` for every address that is reserved for a director, whether or not it is in use. */
  readonly endpoints: readonly string[];
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

const PROBE_MS = 3_000;
const RETRY_MS = 400;
const CALL_MS = 5_000;
const MAX_RESPONSE_BYTES = 256 * 2 ** 20;

/**
 * Connects to the first discovery etcd member that completes a quorum read. The caller must close the client. Each call
 * rereads the certificate files, so renewal needs no restart.
 *
 * @param key any key that the user may read
 * @throws {Error} if the read fails on every member
 */
export async function connectToDiscoveryEtcd(access: DiscoveryAccess, key: string): Promise<Etcd3> {
  const clients = access.endpoints.map((endpoint) => connect(access, endpoint));
  let chosen: Etcd3 | undefined;
  const deadline = Date.now() + PROBE_MS;
  let silent = clients.length;
  const read = (client: Etcd3): Promise<Etcd3> =>
    client
      .get(key)
      .options({ deadline })
      .exec()
      .then(() => client);
  // An unused address stays silent until the deadline. Meanwhile a member that refused may have become ready.
  const retry = async (client: Etcd3, error: unknown): Promise<Etcd3> => {
    if (silent > 0) await sleep(RETRY_MS);
    if (silent === 0 || chosen || Date.now() + RETRY_MS > deadline) throw error;
    return read(client).catch(() => retry(client, error));
  };
  try {
    chosen = await Promise.any(
      clients.map((client) =>
        read(client)
          .finally(() => (silent -= 1))
          .catch((error: unknown) => retry(client, error)),
      ),
    );
    return chosen;
  } catch (error) {
    const reasons = (error as AggregateError).errors.map((each) =>
      (each as Error).message.replace(/^4 DEADLINE_EXCEEDED.*/s, 'no answer in time'),
    );
    throw new Error(
      `cannot read from any etcd member at ${access.endpoints.join(', ')}: ${[...new Set(reasons)].join('; ')}`,
    );
  } finally {
    for (const client of clients) if (client !== chosen) client.close();
  }
}

function connect({ caFile, certFile, keyFile }: DiscoveryAccess, endpoint: string): Etcd3 {
  return new Etcd3({
    hosts: [endpoint],
    credentials: {
      rootCertificate: readFileSync(caFile),
      certChain: readFileSync(certFile),
      privateKey: readFileSync(keyFile),
    },
    grpcOptions: {
      'grpc.enable_http_proxy': 0,
      // Member certificates include this name as well as their IP addresses, which the client cannot verify.
      'grpc.ssl_target_name_override': 'localhost',
      // A snapshot has about 500 bytes for each service instance. The default limit is 4 MiB.
      'grpc.max_receive_message_length': MAX_RESPONSE_BYTES,
      // Keepalives detect a member whose machine has vanished. etcd rejects intervals below 5 s.
      'grpc.keepalive_time_ms': 10_000,
      'grpc.keepalive_timeout_ms': 3_000,
      'grpc.keepalive_permit_without_calls': 1,
    },
    dialTimeout: PROBE_MS,
    defaultCallOptions: ({ isStream }) => (isStream ? {} : { deadline: Date.now() + CALL_MS }),
  });
}
