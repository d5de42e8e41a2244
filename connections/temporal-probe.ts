/** Tells whether anything listens at Temporal's address, without loading a Temporal client. */
import type { ZonewrightContext } from './contexts.ts';
import { splitHostPort } from '../domain/network/host-port.ts';
import { testConnection } from './tcp.ts';

/** Timeout for the TCP connection. */
const CONNECT_TIMEOUT_MS = 5_000;

/** Opens a TCP connection to fail at once if the port is closed. gRPC alone would keep retrying until its timeout. */
export const probe = (address: string): Promise<void> =>
  testConnection(splitHostPort(address), { timeoutMs: CONNECT_TIMEOUT_MS });

/** True unless the context's embedded Temporal is known to be stopped. */
export const mayTemporalBeUp = async ({
  temporal: { embedded, address },
}: ZonewrightContext): Promise<boolean> =>
  embedded !== true ||
  probe(address).then(
    () => true,
    () => false,
  );
