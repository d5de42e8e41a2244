/**
 * Chooses the Node that runs zonewright and starts a module on it. The `.mjs` files in this folder are plain JavaScript
 * because they run on Node 20, and in a fresh clone before any package is installed.
 */
import { spawn, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import module from 'node:module';
import { constants, homedir } from 'node:os';
import { delimiter, dirname, isAbsolute, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

export const ROOT = join(dirname(fileURLToPath(import.meta.url)), '..');

/** True in a source checkout, which runs its TypeScript directly and ignores a possibly outdated `dist/`. */
export const IS_CHECKOUT = existsSync(join(ROOT, 'bin/installation.ts'));

const SUPPORTED = 'Node 26 or later';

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
 * Returns zonewright's cache folder. This duplicates `cacheRoot` in toolchain/cache-folder.ts, which Node 20 cannot
 * import. A test compares the two.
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

/**
 * True if zonewright runs on this Node version. It is made for Node 26, but installations of earlier releases on Node 22
 * and 24 must keep working after an upgrade. Node 23, 24.0 and 24.1 are excluded: they lack `import.meta.main`.
 *
 * @param {string} version such as `v24.21.0`
 * @returns {boolean}
 */
export function isSupported(version) {
  const [major, minor] = version.replace(/^v/, '').split('.').map(Number);
  return major > 24 || (major === 24 && minor >= 2) || (major === 22 && minor >= 19);
}

/**
 * @param {string} source a module's path in the checkout
 * @returns {string} the file to run for it
 */
function moduleFile(source) {
  return IS_CHECKOUT ? join(ROOT, source) : join(ROOT, 'dist', source.replace(/\.ts$/, '.js'));
}

/**
 * @param {string} node
 * @returns {string} what `--version` prints; empty if the program does not run
 */
function versionOf(node) {
  const { status, stdout } = spawnSync(node, ['--version'], { encoding: 'utf8' });
  return status === 0 ? stdout.trim() : '';
}

/** @returns {Promise<string>} ZONEWRIGHT_NODE, else the running Node if it is supported, else a Node in the cache */
export async function findNode() {
  const chosen = process.env.ZONEWRIGHT_NODE;
  if (chosen) {
    const version = versionOf(chosen);
    if (isSupported(version)) return chosen;
    const found = version === '' ? 'it does not run' : `it is ${version}`;
    throw new LaunchError(`Cannot use ZONEWRIGHT_NODE "${chosen}": ${found}; expected ${SUPPORTED}`);
  }
  // Some distributions build Node without type stripping, which only a checkout needs.
  if (isSupported(process.version) && (!IS_CHECKOUT || process.features.typescript)) return process.execPath;
  return cachedNode();
}

/** @returns {Promise<string>} the path of a supported Node in the cache, which is installed there on first use */
async function cachedNode() {
  const record = join(cacheRoot(), `launcher-node-${process.platform}-${process.arch}`);
  const remembered = existsSync(record) ? readFileSync(record, 'utf8').trim() : '';
  if (remembered !== '' && isSupported(versionOf(remembered))) return remembered;
  process.stderr.write(`zonewright does not run on Node ${process.versions.node}; obtaining Node 26 …\n`);
  try {
    if (IS_CHECKOUT) module.register('./typescript-hooks.mjs', import.meta.url);
    const { obtainNodeJsExecutable } = await import(
      pathToFileURL(moduleFile('toolchain/runtime-node.ts')).href
    );
    const node = await obtainNodeJsExecutable();
    if (!isSupported(versionOf(node)))
      throw new Error(`"${node}" does not run; on Linux, it needs the library libatomic`);
    mkdirSync(dirname(record), { recursive: true });
    writeFileSync(record, `${node}\n`);
    return node;
  } catch (error) {
    throw new LaunchError(
      [
        'Cannot obtain Node 26',
        `  expected: ${SUPPORTED}, on PATH or in ZONEWRIGHT_NODE`,
        `  because: ${error.message}`,
      ].join('\n'),
    );
  }
}

/**
 * Prepends the given Node's folder to PATH for child processes. If `node` already resolves to it, PATH is left alone,
 * so that other programs in that folder do not shadow the user's.
 *
 * @param {string} node
 */
function putOnPath(node) {
  if (!isAbsolute(node)) return;
  const folders = process.env.PATH?.split(delimiter) ?? [];
  const current = folders.map((folder) => join(folder, 'node')).find((file) => existsSync(file));
  if (current !== undefined && realpathSync(current) === realpathSync(node)) return;
  process.env.PATH = [dirname(node), ...folders].join(delimiter);
}

/**
 * Runs a module in a child process, and passes on signals and the exit code.
 *
 * @param {string} node
 * @param {string} file
 * @param {string[]} args
 */
function runInChild(node, file, args) {
  const child = spawn(node, [file, ...args], { stdio: 'inherit' });
  // A terminal sends these signals to the child too, so forwarding them would deliver them twice.
  const fromTerminal = process.stdin.isTTY ? ['SIGINT', 'SIGQUIT'] : [];
  for (const signal of ['SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGHUP']) {
    process.on(signal, () => fromTerminal.includes(signal) || child.kill(signal));
  }
  child.on('error', (error) => {
    process.stderr.write(`error: Cannot run "${node}": ${error.message}\n`);
    process.exit(2);
  });
  child.on('close', (code, signal) => {
    process.exitCode = code ?? 128 + (constants.signals[signal] ?? 0);
  });
}

/**
 * Runs a module on the given Node: in this process if it already runs on that Node, otherwise in a child process.
 *
 * @param {string} node
 * @param {string} source the module's path in the checkout
 * @param {string[]} args
 */
export async function launch(node, source, args) {
  const file = moduleFile(source);
  putOnPath(node);
  // V8's code cache halves the start-up time of a command. Child processes inherit the setting.
  process.env.NODE_COMPILE_CACHE ??= join(cacheRoot(), 'compiled');
  if (!isAbsolute(node) || realpathSync(node) !== realpathSync(process.execPath)) {
    return runInChild(node, file, args);
  }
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
