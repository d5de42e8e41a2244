/** Finds the local programs that zone access needs: ssh and kubectl. */
import { ClientError } from '../../connections/errors.ts';
import { executablesOnPath } from '../../toolchain/on-path.ts';
import type { ObtainOptions, Tool } from '../../toolchain/tool.ts';

const SSH_CLIENT: Tool = {
  name: 'ssh',
  version: 'installed',
  source: { kind: 'apt', packages: ['openssh-client'], file: '/usr/bin/ssh', seconds: 10 },
};

const isOnPath = (program: string): boolean => executablesOnPath(program).length > 0;

/** Installs Debian's OpenSSH client if it is missing. Only for the demo, which already installs packages as root. */
export async function installSsh(options: ObtainOptions): Promise<void> {
  if (isOnPath('ssh')) return;
  const { obtainTool } = await import('../../toolchain/engine.ts');
  await obtainTool(SSH_CLIENT, () => undefined, options);
}

/** @throws {ClientError} when OpenSSH's client is not installed */
export function requireSsh(): void {
  if (isOnPath('ssh')) return;
  throw new ClientError('usage', 'Cannot run "ssh": it is not on PATH', {
    expectation: 'the OpenSSH client, e.g. from "apt-get install openssh-client"',
  });
}

/** Returns the executable to run for a program. If `kubectl` is not on PATH, installs the zone's version of it. */
export async function resolveExecutable(
  name: string,
  kubernetesVersion: string,
  report: (line: string) => void,
): Promise<string> {
  if (name !== 'kubectl' || isOnPath(name)) return name;
  const { obtainToolByName, createProgressEstimator } = await import('../../toolchain/index.ts');
  return obtainToolByName('kubectl', {
    kubernetes: kubernetesVersion,
    onProgress: createProgressEstimator((line) => report(`tools: ${line}`)),
  });
}
