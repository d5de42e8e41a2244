import { accessSync, constants, mkdirSync } from 'node:fs';
import { homedir } from 'node:os';
import { isAbsolute, join } from 'node:path';

/** Where tools, packed recipes and workflow bundles are cached: `ZONEWRIGHT_CACHE`, or the user's cache directory. */
export function cacheRoot(env: NodeJS.ProcessEnv = process.env, platform: string = process.platform): string {
  const { ZONEWRIGHT_CACHE: chosen, XDG_CACHE_HOME: xdg, HOME: home } = env;
  if (chosen) return chosen;
  if (xdg && isAbsolute(xdg)) return join(xdg, 'zonewright');
  return join(home || homedir(), platform === 'darwin' ? 'Library/Caches' : '.cache', 'zonewright');
}

export class CacheError extends Error {
  override readonly name = 'CacheError';
  readonly exitCode = 2;
}

/** Creates a folder of the cache and returns it. @throws {CacheError} if the user cannot write there */
export function writableCacheFolder(folder: string): string {
  try {
    mkdirSync(folder, { recursive: true });
    accessSync(folder, constants.W_OK);
    return folder;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new CacheError(
      `Cannot write to the cache "${folder}" (${code}); set ZONEWRIGHT_CACHE to a folder that you can write to`,
    );
  }
}
