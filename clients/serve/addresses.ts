/** Parses, binds and probes the `host:port` addresses of the servers. */
import { once } from 'node:events';
import { createServer, type Server } from 'node:net';
import { ClientError } from '../../connections/errors.ts';
import { parseHostPort, type HostAndPort } from '../../domain/network/host-port.ts';
import { connect as connectHttp2 } from 'node:http2';

export interface ListenAddress {
  /** The flag or context key that sets the address. */
  readonly setting: string;
  readonly address: string;
}

/** @throws {ClientError} unless the address is `host:port` */
export function parseAddress({ setting, address }: ListenAddress): HostAndPort {
  const parsed = parseHostPort(address);
  if (parsed === undefined)
    throw new ClientError('usage', `Invalid ${setting} "${address}"`, {
      expectation: 'address:port, e.g. 127.0.0.1:9466',
    });
  return parsed.host === 'localhost' ? { ...parsed, host: '127.0.0.1' } : parsed;
}

/** @throws {ClientError} naming the setting, if the address cannot be bound */
export async function listenOn(server: Server, address: ListenAddress): Promise<void> {
  const { host, port } = parseAddress(address);
  try {
    await once(server.listen(port, host), 'listening');
  } catch (cause) {
    throw new ClientError('usage', `Cannot listen on "${address.address}" (${address.setting})`, {
      cause,
      expectation: 'an address of this machine with a free port',
    });
  }
}

/** Binds all addresses at once and releases them, which also finds two settings with the same port. */
export async function assertAddressesFree(addresses: readonly ListenAddress[]): Promise<void> {
  await using servers = new AsyncDisposableStack();
  for (const address of addresses) {
    const server = createServer((socket) => socket.destroy());
    await listenOn(server, address);
    servers.use(server);
  }
}

/** The kernel accepts connections even for a frozen process, but only the process sends its HTTP/2 settings. */
export function answersHttp2({
  host,
  port,
}: {
  readonly host: string;
  readonly port: number;
}): Promise<boolean> {
  const session = connectHttp2(`http://${host.includes(':') ? `[${host}]` : host}:${port}`).on(
    'error',
    () => undefined,
  );
  return once(session, 'remoteSettings', { signal: AbortSignal.timeout(10_000) })
    .then(
      () => true,
      () => false,
    )
    .finally(() => session.destroy());
}
