/**
 * Finds this installation's own files. A checkout runs TypeScript. An installed package runs `dist/`, which has the same
 * layout with every `.ts` file compiled to `.js` and every other file copied (see `build.mjs`). So a path to an asset that is
 * relative to `import.meta.dirname` works in both; a module that is started or read by name needs `modulePath`.
 */
import { existsSync, globSync, readFileSync, realpathSync } from 'node:fs';
import { dirname, extname, isAbsolute, join } from 'node:path';

/** The checkout, or the package's `dist/`. */
export const CODE_ROOT: string = join(import.meta.dirname, '..');

const EXTENSION = extname(import.meta.filename);

/** Returns the absolute path of a module, given its path in the checkout, such as `workers/main.ts`, or an absolute one. */
export function modulePath(source: string): string {
  return isAbsolute(source) ? source : join(CODE_ROOT, source.replace(/\.ts$/, EXTENSION));
}

/** All modules in the given top-level folders, sorted and relative to `CODE_ROOT`. */
export function listModulesIn(folders: readonly string[]): string[] {
  const patterns = folders.map((folder) => `${folder}/**/*${EXTENSION}`);
  return globSync(patterns, { cwd: CODE_ROOT }).toSorted();
}

interface PackageManifest {
  readonly name: string;
  readonly version: string;
  readonly dependencies?: Readonly<Record<string, string>>;
}

export function readManifest(folder: string): PackageManifest {
  return JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as PackageManifest;
}

/** The folder of the package that Node would load for `name` from the folder `from`. */
export function findPackage(name: string, from: string): string | undefined {
  const folder = join(from, 'node_modules', name);
  if (existsSync(join(folder, 'package.json'))) return realpathSync(folder);
  return dirname(from) === from ? undefined : findPackage(name, dirname(from));
}

/**
 * `name@version` of every direct and indirect runtime dependency as it is installed, sorted. Cache keys use this because an
 * installed package has no lock file.
 */
export function installedDependencies(): string[] {
  const folders = new Set([CODE_ROOT]);
  const versions = new Set<string>();
  for (const folder of folders) {
    const { name, version, dependencies = {} } = readManifest(folder);
    if (folder !== CODE_ROOT) versions.add(`${name}@${version}`);
    for (const dependency of Object.keys(dependencies)) {
      const found = findPackage(dependency, folder);
      if (found !== undefined) folders.add(found);
    }
  }
  return [...versions].toSorted();
}

/** Returns a file's name independent of the install location: `workflows/index.js`, or `zod@4.6.7/index.js`. */
export function portableModuleName(file: string): string {
  const own = file.startsWith(`${CODE_ROOT}/`) ? file.slice(CODE_ROOT.length + 1) : undefined;
  if (own !== undefined && !own.split('/').includes('node_modules')) return own;
  const [, folder, rest] = /^(.*\/node_modules\/(?:@[^/]+\/)?[^/]+)\/(.*)$/.exec(file) ?? [];
  if (folder === undefined) return file;
  const { name, version } = readManifest(folder);
  return `${name}@${version}/${rest}`;
}
