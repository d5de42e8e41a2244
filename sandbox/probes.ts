/** Readiness probes for the sandbox's services. */
import { fetch } from 'undici';
import { acceptsConnections } from '../connections/tcp.ts';
import { splitHostPort } from '../domain/network/host-port.ts';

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
export const isTcpReady = (address: string): Promise<boolean> => acceptsConnections(splitHostPort(address));
