import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClientError } from '../../connections/errors.ts';
import { acceptsConnections } from '../../connections/tcp.ts';
import { waitForExit } from './foreground.ts';
import { apiTunnelPort, addZoneToKubeconfig, writeKubeconfig } from './kubeconfig.ts';
import type { SshAccess } from './ssh.ts';

const POLL_MS = 100;

/**
 * Forwards a local port to a machine's port, or to the API server through the border's proxy.
 *
 * @param remotePort the machine's port. Default: the API server.
 * @returns the open tunnel; `env` sets KUBECONFIG for programs that use it
 * @throws {ClientError} if the local port is in use or ssh fails; ssh prints the reason to stderr
 */
export async function openTunnel(
  access: SshAccess,
  remotePort: number | undefined,
  localPort = apiTunnelPort(access.manifest),
) {
  const { machine, sshArgs, folder, manifest, entry } = access;
  const local = { host: '127.0.0.1', port: localPort };
  if (await acceptsConnections(local))
    throw new ClientError('refused', `Cannot open a tunnel at port ${localPort}: the port is in use`, {
      expectation: 'a free port; choose one with "--port"',
    });
  const target = remotePort === undefined ? '127.0.0.1:6443' : `${machine.privateIp}:${remotePort}`;
  const forward = ['-N', '-o', 'ExitOnForwardFailure=yes', '-L', `127.0.0.1:${localPort}:${target}`];
  const child = spawn('ssh', [...sshArgs, ...forward, machine.machine], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const state = { isOver: false };
  const ended = waitForExit(child).finally(() => (state.isOver = true));
  while (!state.isOver && !(await acceptsConnections(local))) await Promise.race([ended, sleep(POLL_MS)]);
  if (state.isOver) throw new ClientError('failed', `Cannot open a tunnel to "${machine.machine}"`);
  const file = join(folder, 'kubeconfig');
  writeKubeconfig(
    file,
    addZoneToKubeconfig({}, manifest.domain, { server: `https://127.0.0.1:${localPort}` }, entry),
  );
  const env = { ...process.env, KUBECONFIG: file };
  return { address: `127.0.0.1:${localPort}`, env, ended, close: () => child.kill() };
}
