/** Installs Debian packages on the host. apt verifies them against the archive's signature. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { cacheRoot } from './cache-folder.ts';
import { withLock } from './lock.ts';
import { runCommand } from './run.ts';
import type { BuildContext } from './tool.ts';

const APT = ['-y', '--no-install-recommends', '-o', 'DPkg::Lock::Timeout=600', '-o', 'Acquire::Retries=3'];
const ENVIRONMENT = { DEBIAN_FRONTEND: 'noninteractive' };

export class DebianError extends Error {
  override readonly name = 'DebianError';
}

export async function missingPackages(packages: readonly string[]): Promise<readonly string[]> {
  if (!existsSync('/var/lib/dpkg/status')) return packages;
  // dpkg-query exits with an error if any name is unknown, but still lists the others.
  const list = await runCommand('sh', [
    '-c',
    `dpkg-query -W -f '\${db:Status-Status} \${Package}\\n' "$@" 2>/dev/null || true`,
    'sh',
    ...packages,
  ]);
  const installed = new Set(
    list
      .split('\n')
      .filter((line) => line.startsWith('installed '))
      .map((line) => line.slice('installed '.length)),
  );
  return packages.filter((name) => !installed.has(name));
}

/** Installs the missing packages. @throws {DebianError} if the host has no apt-get or the user is not root */
export async function installPackages(packages: readonly string[], context: BuildContext): Promise<void> {
  const missing = await missingPackages(packages);
  if (missing.length === 0) return;
  const names = missing.join(' ');
  if (!existsSync('/usr/bin/apt-get'))
    throw new DebianError(`this computer has no apt-get to install ${names}`);
  if (process.getuid?.() !== 0) throw new DebianError(`only root can install ${names}`);
  // apt waits for the dpkg lock but not for its list and download locks, so concurrent runs would fail.
  await withLock(
    join(cacheRoot(), 'apt.lock'),
    async () => install(await missingPackages(missing), context),
    {
      onWait: (pid) => context.report(`waiting for process ${pid}, which is installing packages`),
      signal: context.signal,
    },
  );
}

async function install(packages: readonly string[], context: BuildContext): Promise<void> {
  if (packages.length === 0) return;
  const apt = (message: string, ...args: readonly string[]) =>
    context.run('apt-get', args, { env: ENVIRONMENT, message, uninterruptible: true });
  const attempt = () =>
    apt(`installing Debian packages ${packages.join(' ')}`, 'install', ...APT, ...packages);
  try {
    await attempt();
  } catch (error) {
    if (context.signal?.aborted) throw error;
    // The package lists may be missing or out of date.
    await apt('reading Debian package lists', 'update', ...APT);
    await attempt();
  }
}
