import { homedir } from 'node:os';
import { isAbsolute, join } from 'node:path';

/** Where tools, packed recipes and workflow bundles are cached: `ZONEWRIGHT_CACHE`, or the user's cache directory. */
export function cacheRoot(env: NodeJS.ProcessEnv = process.env, platform: string = process.platform): string {
  const { ZONEWRIGHT_CACHE: chosen, XDG_CACHE_HOME: xdg, HOME: home } = env;
  if (chosen) return chosen;
  if (xdg && isAbsolute(xdg)) return join(xdg, 'zonewright');
  return join(home || homedir(), platform === 'darwin' ? 'Library/Caches' : '.cache', 'zonewright');
}
