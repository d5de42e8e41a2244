/** Tells whether anything listens at Temporal's address, without loading a Temporal client. */
import { connect } from 'node:net';
import type { ZonewrightContext } from './contexts.ts';
import { splitHostPort } from '../domain/network/host-port.ts';

/** Timeout for the TCP connection. */
const CONNECT_TIMEOUT_MS = 5_000;

/** Opens a TCP connection to fail at once if the port is closed. gRPC alone would keep retrying until its timeout. */
export function probe(address: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const socket = connect({ ...splitHostPort(address), timeout: CONNECT_TIMEOUT_MS });
    socket.once('connect', () => resolve());
    socket.once('timeout', () => reject(new Error(`no answer within ${CONNECT_TIMEOUT_MS / 1000} s`)));
    socket.once('error', reject);
    socket.once('connect', () => socket.destroy());
    socket.once('timeout', () => socket.destroy());
  });
}

/** True unless the context's embedded Temporal is known to be stopped. */
export const mayTemporalBeUp = async ({
  temporal: { embedded, address },
}: ZonewrightContext): Promise<boolean> =>
  embedded !== true ||
  probe(address).then(
    () => true,
    () => false,
  );
