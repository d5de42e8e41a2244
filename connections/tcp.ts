/** Tests whether a port accepts connections, and whether a port is free. */
import { once } from 'node:events';
import { connect, createServer, type ListenOptions, type NetConnectOpts, type Server } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { splitHostPort, type HostAndPort } from '../domain/network/host-port.ts';

const DEFAULT_TIMEOUT_MS = 2_000;

/** The address of a URL such as `https://10.0.0.1:2379`. */
export function addressOfEndpoint(url: string): HostAndPort {
  const { hostname, port } = new URL(url);
  return splitHostPort(`${hostname}:${port || 443}`);
}

export interface ConnectionTest {
  readonly timeoutMs?: number;
  /** Also completes a TLS handshake, without verifying the server's certificate. */
  readonly usesTls?: boolean;
}

/** Opens a connection and closes it again. @throws {Error} with the system's `code`, or without one after the timeout */
export async function testConnection(
  address: NetConnectOpts,
  { timeoutMs = DEFAULT_TIMEOUT_MS, usesTls = false }: ConnectionTest = {},
): Promise<void> {
  const socket = usesTls ? connectTls({ ...address, rejectUnauthorized: false }) : connect(address);
  const timer = setTimeout(
    () => socket.destroy(new Error(`no response within ${timeoutMs / 1_000} s`)),
    timeoutMs,
  );
  try {
    await once(socket, usesTls ? 'secureConnect' : 'connect');
  } finally {
    clearTimeout(timer);
    socket.destroy();
  }
}

/** A refusal shows that the host is up, and that nothing listens on the port. */
export const portState = (
  address: NetConnectOpts,
  timeoutMs = DEFAULT_TIMEOUT_MS,
): Promise<'open' | 'refused' | 'unreachable'> =>
  testConnection(address, { timeoutMs }).then(
    () => 'open',
    ({ code }: NodeJS.ErrnoException) => (code === 'ECONNREFUSED' ? 'refused' : 'unreachable'),
  );

export const acceptsConnections = async (address: NetConnectOpts, timeoutMs?: number): Promise<boolean> =>
  (await portState(address, timeoutMs)) === 'open';

/** Occupies an address with a server that closes every connection. Returns `undefined` if the address is in use. */
export async function tryListen(address: ListenOptions): Promise<Server | undefined> {
  const server = createServer((socket) => socket.destroy());
  try {
    await once(server.listen(address), 'listening');
    return server;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return undefined;
    throw error;
  }
}

/** @throws {Error} if the port cannot be bound for another reason than being in use, such as a lack of privileges */
export async function isPortFree(address: ListenOptions): Promise<boolean> {
  await using server = await tryListen(address);
  return server !== undefined;
}
