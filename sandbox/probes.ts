/** Readiness probes for the sandbox's services. */
import { connect } from 'node:net';
import { fetch } from 'undici';

/** Whether a GET of the URL returns a 2xx status. */
export async function isHttpReady(url: string): Promise<boolean> {
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(2_000) });
    await response.body?.cancel();
    return response.ok;
  } catch {
    return false; // The server is not listening yet.
  }
}

/** Whether `host:port` accepts TCP connections. */
export function isTcpReady(address: string): Promise<boolean> {
  const [host = '', port = ''] = address.split(':');
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const socket = connect({ host, port: Number(port), timeout: 2_000 });
  const settle = (open: boolean) => {
    socket.destroy();
    resolve(open);
  };
  socket
    .once('connect', () => settle(true))
    .once('error', () => settle(false))
    .once('timeout', () => settle(false));
  return promise;
}
