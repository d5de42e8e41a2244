/** Opens a listening socket in another network namespace for this process to serve. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Server } from 'node:net';
import { text } from 'node:stream/consumers';
import { MachineError } from '../errors.ts';

/**
 * Runs inside the namespace: listens, passes the socket to the parent and exits. The socket stays in that namespace. The
 * script closes its own copy immediately, or it would accept connections and never respond. It stays until the parent
 * disconnects, because the parent could otherwise learn of its exit before it receives the socket.
 */
const LISTEN = `
const [address, port] = process.argv.slice(1);
process.once('disconnect', () => process.exit());
const server = require('node:net').createServer();
server.listen(Number(port), address, () => process.send('listening', server, () => server.close()));
`;

/** @throws {MachineError} if the address cannot be bound in the namespace */
export async function listenInNamespace(namespace: string, address: string, port: number): Promise<Server> {
  const args = [`--net=${namespace}`, process.execPath, '-e', LISTEN, address, String(port)];
  const child = spawn('nsenter', args, { stdio: ['ignore', 'ignore', 'pipe', 'ipc'] });
  const stderr = text(child.stderr!);
  const ended = once(child, 'exit');
  const message = once(child, 'message').then(([, handle]) => handle as Server);
  const server = await Promise.race([message, ended.then(() => undefined)]);
  if (server === undefined) {
    throw new MachineError(`Cannot listen on ${address}:${port} in "${namespace}": ${(await stderr).trim()}`);
  }
  child.disconnect();
  await ended;
  return server;
}
