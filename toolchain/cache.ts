/** The content-addressed cache: `<root>/tools/<name>/<version>-<hash of the cache key>/`. */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { identityOf, isAlive } from './process-identity.ts';
import { cacheRoot } from './cache-folder.ts';
import { withLock } from './lock.ts';

export function cacheFolderOfPackage(name: string, version: string, key: readonly string[]): string {
  const hash = createHash('sha256');
  for (const part of key) hash.update(`${part.length}:${part}`);
  return join(cacheRoot(), 'tools', name, `${version}-${hash.digest('hex').slice(0, 12)}`);
}

export interface CacheFolderOptions {
  readonly make: (folder: string) => Promise<void>;
  readonly onWait: (pid: number) => void;
  readonly signal: AbortSignal | undefined;
}

/** Builds the folder unless it exists. The build is atomic: the folder is either complete or absent. */
export async function ensureCacheFolder(
  folder: string,
  { make, onWait, signal }: CacheFolderOptions,
): Promise<void> {
  if (existsSync(folder)) return;
  await withLock(
    `${folder}.lock`,
    async () => {
      if (existsSync(folder)) return;
      removeLeftovers(folder);
      const me = identityOf(process.pid);
      const partial = `${folder}.${me?.pid}-${me?.startTicks}.partial`;
      mkdirSync(partial, { recursive: true });
      try {
        await make(partial);
        moveIntoPlace(partial, folder);
      } finally {
        rmSync(partial, { recursive: true, force: true });
      }
    },
    { onWait, signal },
  );
}

function moveIntoPlace(partial: string, folder: string): void {
  try {
    renameSync(partial, folder);
  } catch (error) {
    if (!['ENOTEMPTY', 'EEXIST'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
  }
}

/** Deletes the partial folders of builds that were killed. */
function removeLeftovers(folder: string): void {
  for (const entry of readdirSync(dirname(folder))) {
    const match = /\.(\d+)-(\d+)\.partial$/.exec(entry);
    if (!match || !entry.startsWith(basename(folder))) continue;
    const [, pid, ticks] = match;
    if (pid && ticks && isAlive({ pid: Number(pid), startTicks: ticks })) continue;
    rmSync(join(dirname(folder), entry), { recursive: true, force: true });
  }
}
