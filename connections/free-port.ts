import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';

/** Finds a free local port, for a tunnel that only this process uses. */
export async function findFreeLocalPort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return port;
}
