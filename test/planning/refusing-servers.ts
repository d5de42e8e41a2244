/** Servers for the probes that planning a zone makes, and that it can do without. They end with the process. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';

/** Starts a DNS server that refuses every query, and returns the `dns` section of a context that uses it. */
export async function startRefusingResolver(
  host = '127.0.0.1',
  listenPort = 0,
): Promise<{ readonly resolvers: string[] }> {
  const socket = createSocket('udp4', (query, { port, address }) => {
    // The header's flags: a response, with the code REFUSED.
    query.writeUInt16BE(0x8005, 2);
    socket.send(query, port, address);
  });
  await once(socket.bind(listenPort, host).unref(), 'listening');
  return { resolvers: [`${host}:${socket.address().port}`] };
}

/** Starts a TCP server that resets every connection, and returns its address. */
export async function startResettingServer(): Promise<string> {
  const server = createServer((socket) => socket.resetAndDestroy());
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}
