import { spawn } from 'node:child_process';
import { connect } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { endOf } from './foreground.ts';
import { apiPort, withZone, writeKubeconfig } from './kubeconfig.ts';
import type { Way } from './ssh.ts';

const LOOK_MS = 100;

/**
 * Opens a port of this computer to one of a machine, or to the API server through the border's own proxy.
 *
 * @param there port of the machine; without it the API server is meant
 * @returns once it is open; `env` is what a program needs to find the zone by kubectl's rules
 * @throws {ClientError} when the port is taken or the way is shut; ssh has said why
 */
export async function openTunnel(way: Way, there: number | undefined, here = apiPort(way.manifest)) {
  const { machine, sshArgs, folder, manifest, entry } = way;
  if (await isOpen(here))
    throw new ClientError(EXIT.refused, `Cannot open a tunnel at port ${here}: something listens there`, {
      expectation: 'another one, by "--port"',
    });
  const target = there === undefined ? '127.0.0.1:6443' : `${machine.privateIp}:${there}`;
  const forward = ['-N', '-o', 'ExitOnForwardFailure=yes', '-L', `127.0.0.1:${here}:${target}`];
  const child = spawn('ssh', [...sshArgs, ...forward, machine.machine], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const state = { isOver: false };
  const ended = endOf(child).finally(() => (state.isOver = true));
  while (!state.isOver && !(await isOpen(here))) await Promise.race([ended, sleep(LOOK_MS)]);
  if (state.isOver) throw new ClientError(EXIT.failed, `Cannot open a tunnel to "${machine.machine}"`);
  const file = join(folder, 'kubeconfig');
  writeKubeconfig(file, withZone({}, manifest.domain, `https://127.0.0.1:${here}`, entry));
  const env = { ...process.env, KUBECONFIG: file };
  return { address: `127.0.0.1:${here}`, env, ended, close: () => child.kill() };
}

function isOpen(port: number): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const socket = connect({ host: '127.0.0.1', port });
  socket.once('connect', () => resolve(true)).once('error', () => resolve(false));
  return promise.finally(() => socket.destroy());
}
