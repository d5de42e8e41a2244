/** Checks and installs the npm packages of a checkout. */
import { spawnSync } from 'node:child_process';
import { existsSync, lstatSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { LaunchError, ROOT } from './launcher.mjs';

const MODULES = join(ROOT, 'node_modules');
/** npm's record of what it installed. It is written last, so an interrupted install has none. */
const INSTALLED = join(MODULES, '.package-lock.json');

/**
 * @param {string} file
 * @returns {Record<string, { version?: string, dev?: boolean, optional?: boolean, devOptional?: boolean }>}
 */
function readLock(file) {
  return JSON.parse(readFileSync(file, 'utf8')).packages ?? {};
}

/** @returns {boolean} whether packages are installed at all, in whichever versions */
export function hasPackages() {
  return existsSync(join(MODULES, 'esbuild'));
}

/**
 * @param {{ dev: boolean }} options whether development dependencies count
 * @returns {boolean} whether npm has installed the versions that package-lock.json names
 */
export function matchesLockFile({ dev }) {
  if (!existsSync(INSTALLED)) return false;
  const installed = readLock(INSTALLED);
  return Object.entries(readLock(join(ROOT, 'package-lock.json'))).every(([path, locked]) => {
    if (path === '') return true;
    if (path in installed) return installed[path].version === locked.version;
    return Boolean(locked.optional || locked.devOptional || (locked.dev && !dev));
  });
}

/** Warns if the installed packages are outdated. @throws {LaunchError} if there are none */
export function requirePackages() {
  const remedy = `run "npm ci" in ${ROOT}`;
  if (!hasPackages()) throw new LaunchError(`Cannot start: the npm packages are not installed; ${remedy}`);
  if (!matchesLockFile({ dev: false }))
    process.stderr.write(`warning: node_modules does not match package-lock.json; ${remedy}\n`);
}

/** Runs `npm ci` in the checkout, and reports its start and end on stderr. */
export function installPackages() {
  // npm ci first empties node_modules, which through a symbolic link would delete another checkout's packages.
  if (lstatSync(MODULES, { throwIfNoEntry: false })?.isSymbolicLink()) {
    throw new LaunchError(
      `Cannot install npm packages: "${MODULES}" is a symbolic link; remove it, or run npm ci in the checkout it points to`,
    );
  }
  process.stderr.write('installing npm packages …\n');
  const began = Date.now();
  // Override settings inherited from the npm command that started this script, such as --global, --omit and --dry-run.
  const local = ['--global=false', '--location=project', '--dry-run=false', '--include=dev'];
  // No dependency needs its install script, and `prepare` only builds `dist/`, which a checkout does not run.
  const npm = spawnSync(
    'npm',
    ['ci', ...local, '--ignore-scripts', '--no-audit', '--no-fund', '--loglevel=error'],
    {
      cwd: ROOT,
      stdio: ['ignore', 2, 2],
    },
  );
  if (npm.error || npm.status !== 0) {
    const reason = npm.error?.message ?? `npm ended with ${npm.status}`;
    throw new LaunchError(`Cannot install npm packages (${reason}); run: npm ci`);
  }
  process.stderr.write(`npm packages installed (${Math.round((Date.now() - began) / 1000)} s)\n`);
}
