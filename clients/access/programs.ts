/** Finds the programs that access to a zone needs on the user's computer. */
import { ClientError, EXIT } from '../../connections/errors.ts';
import { executablesOnPath } from '../../toolchain/on-path.ts';
import type { ObtainOptions, Tool } from '../../toolchain/tool.ts';

const SSH_CLIENT: Tool = {
  name: 'ssh',
  version: 'installed',
  source: { kind: 'apt', packages: ['openssh-client'], file: '/usr/bin/ssh', seconds: 10 },
};

const isOnPath = (program: string): boolean => executablesOnPath(program).length > 0;

/** Installs Debian's OpenSSH client if the computer has none. Only the demo does this: it runs as root and installs packages anyway. */
export async function installSsh(options: ObtainOptions): Promise<void> {
  if (isOnPath('ssh')) return;
  const { obtainTool } = await import('../../toolchain/engine.ts');
  await obtainTool(SSH_CLIENT, () => undefined, options);
}

/** @throws {ClientError} when OpenSSH's client is not installed */
export function requireSsh(): void {
  if (isOnPath('ssh')) return;
  throw new ClientError(EXIT.usage, 'Cannot run "ssh": it is not on PATH', {
    expectation: 'the OpenSSH client, e.g. from "apt-get install openssh-client"',
  });
}

/** The program to run for a name. If that is `kubectl` and the user has none, the toolchain obtains the zone's version. */
export async function programFor(
  name: string,
  kubernetesVersion: string,
  say: (line: string) => void,
): Promise<string> {
  if (name !== 'kubectl' || isOnPath(name)) return name;
  const { obtain, outlook } = await import('../../toolchain/index.ts');
  return obtain('kubectl', {
    kubernetes: kubernetesVersion,
    onProgress: outlook((line) => say(`tools: ${line}`)),
  });
}
