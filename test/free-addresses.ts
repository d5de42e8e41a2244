import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';

/** Returns a different free loopback `address:port` for each name. */
export async function freeAddresses<Name extends string>(
  names: readonly Name[],
): Promise<Record<Name, string>> {
  const servers = names.map(() => createServer().listen(0, '127.0.0.1'));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  const entries = servers.map((server, at) => [
    names[at],
    `127.0.0.1:${(server.address() as AddressInfo).port}`,
  ]);
  await Promise.all(servers.map((server) => once(server.close(), 'close')));
  return Object.fromEntries(entries) as Record<Name, string>;
}
