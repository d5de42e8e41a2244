/** Finds ports for programs that are started later, and so cannot ask the kernel for any free port themselves. */
import { randomInt } from 'node:crypto';
import { isPortFree, tryListen } from './tcp.ts';

/**
 * The kernel could give a port of its ephemeral range to an outgoing connection before the program listens on it. These
 * ports are below that range and those of sandboxes, and above those of Kubernetes' components.
 */
const FIRST_PORT = 11_000;
const END_PORT = 20_000;
const ATTEMPTS = 200;
/** Long enough for any program to start. */
const RESERVED_MS = 10 * 60_000;

/** Finds a free local port. On Linux, no zonewright process gets the same port for the next ten minutes. */
export async function findFreeLocalPort(): Promise<number> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const port = randomInt(FIRST_PORT, END_PORT);
    if ((await reserve(port)) && (await isPortFree({ host: '127.0.0.1', port }))) return port;
  }
  throw new Error(`Cannot find a free local port from ${FIRST_PORT} to ${END_PORT - 1}`);
}

/** Holds a name in Linux's abstract socket namespace, which the kernel releases when this process ends. */
async function reserve(port: number): Promise<boolean> {
  if (process.platform !== 'linux') return true;
  const reservation = await tryListen({ path: `\0zonewright-port-${port}` });
  if (reservation === undefined) return false;
  reservation.unref();
  setTimeout(() => reservation.close(), RESERVED_MS).unref();
  return true;
}

/** Returns a /16 of loopback addresses that no other zonewright process gets while this process runs. Linux only. */
export async function reserveLoopbackRange(): Promise<string> {
  for (let octet = 19; octet < 50; octet++) {
    const reservation = await tryListen({ path: `\0zonewright-range-${octet}` });
    if (reservation?.unref()) return `127.${octet}.0.0/16`;
  }
  throw new Error('Cannot reserve a loopback range: all from 127.19.0.0/16 to 127.49.0.0/16 are in use');
}
