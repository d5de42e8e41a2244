/**
 * Checks the version of Node and starts a module. The `.mjs` files in this folder are plain JavaScript, because an older Node
 * must be able to load them and print which version to install.
 */
import { existsSync } from 'node:fs';
import module from 'node:module';
import { homedir } from 'node:os';
import { dirname, isAbsolute, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

export const ROOT = join(dirname(fileURLToPath(import.meta.url)), '..');

/** True in a source checkout, which runs its TypeScript directly and ignores a possibly outdated `dist/`. */
export const IS_CHECKOUT = existsSync(join(ROOT, 'bin/installation.ts'));

const MINIMUM_NODE = 26;

/** A failure that is reported as one line, with exit code 2. */
export class LaunchError extends Error {}

/** @param {() => Promise<void>} main */
export async function runLauncher(main) {
  try {
    await main();
  } catch (error) {
    if (!(error instanceof LaunchError)) throw error;
    process.stderr.write(`error: ${error.message}\n`);
    process.exit(2);
  }
}

/**
 * Returns zonewright's cache folder. This duplicates `cacheRoot` in toolchain/cache-folder.ts, because importing
 * TypeScript before the code cache is enabled would slow every command. A test compares the two.
 *
 * @param {NodeJS.ProcessEnv} env
 * @param {string} platform
 * @returns {string}
 */
export function cacheRoot(env = process.env, platform = process.platform) {
  const { ZONEWRIGHT_CACHE: chosen, XDG_CACHE_HOME: xdg, HOME: home } = env;
  if (chosen) return chosen;
  if (xdg && isAbsolute(xdg)) return join(xdg, 'zonewright');
  return join(home || homedir(), platform === 'darwin' ? 'Library/Caches' : '.cache', 'zonewright');
}

/** @throws {LaunchError} if this Node cannot run zonewright */
export function requireSupportedNode() {
  const { node } = process.versions;
  const remedy = `install Node ${MINIMUM_NODE} or later from https://nodejs.org`;
  if (Number.parseInt(node) < MINIMUM_NODE) throw new LaunchError(`Cannot run on Node ${node}; ${remedy}`);
  // Some distributions build Node without type stripping.
  if (IS_CHECKOUT && !process.features.typescript)
    throw new LaunchError(`Cannot run a checkout on a Node without TypeScript support; ${remedy}`);
}

/**
 * Runs a module in this process, as if Node had been started with it.
 *
 * @param {string} source the module's path in the checkout
 * @param {string[]} args
 */
export async function launch(source, args) {
  const file = IS_CHECKOUT ? join(ROOT, source) : join(ROOT, 'dist', source.replace(/\.ts$/, '.js'));
  // V8's code cache halves the start-up time of a command. Child processes inherit the setting.
  process.env.NODE_COMPILE_CACHE ??= join(cacheRoot(), 'compiled');
  module.enableCompileCache(process.env.NODE_COMPILE_CACHE);
  process.argv.splice(1, Infinity, file, ...args);
  const bundle =
    source === 'clients/cli/main.ts' && !IS_CHECKOUT ? await import('./run-bundle.mjs') : undefined;
  if (bundle?.isBundled(args))
    await bundle.runBundle(
      join(ROOT, 'dist/cli-bundle'),
      process.env.NODE_COMPILE_CACHE || join(cacheRoot(), 'compiled'),
    );
  else await import(pathToFileURL(file).href);
}
