/**
 * A pod or a machine for the tests of NetworkPolicies, in a network namespace of its own. It answers on a few ports,
 * and tries the connections that its parent process asks for.
 */
import { createSocket } from 'node:dgram';
import { connect, createServer } from 'node:net';

export interface Attempt {
  readonly id: number;
  readonly from?: string;
  readonly to: string;
  /** Such as `80` or `53/udp`. */
  readonly port: string;
}

const TIMEOUT_MS = 700;

export function serve(): void {
  for (const port of [80, 81, 90, 1053])
    createServer((socket) => socket.on('error', () => {}).end())
      .listen(port)
      .unref();
  for (const own of [80, 1053]) {
    const udp = createSocket('udp4', (message, { port, address }) => udp.send(message, port, address));
    udp.bind(own).unref();
  }
}

/** Resolves to false if the packets are dropped. Rejects for any other failure, which means a fault in the test. */
export function attempt({ from, to, port }: Attempt): Promise<boolean> {
  const { promise, resolve, reject } = Promise.withResolvers<boolean>();
  const timer = setTimeout(resolve, TIMEOUT_MS, false);
  if (port.endsWith('/udp')) {
    const socket = createSocket('udp4', () => resolve(true)).on('error', reject);
    socket.bind(0, from, () => socket.send('?', Number.parseInt(port), to));
    return promise.finally(() => (clearTimeout(timer), socket.close()));
  }
  const socket = connect({ host: to, port: Number(port), localAddress: from }, () => resolve(true));
  socket.on('error', reject);
  return promise.finally(() => (clearTimeout(timer), socket.destroy()));
}

if (import.meta.main) {
  serve();
  process.on('message', async (asked: Attempt) =>
    process.send?.({ id: asked.id, isOpen: await attempt(asked).catch(String) }),
  );
  process.send?.({ id: 0 });
}
