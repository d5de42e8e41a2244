/** Copies this installation of zonewright for the control plane's image, so that the machine needs no package registry. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { cp, mkdtemp, rename, rm } from 'node:fs/promises';
import { basename, dirname, join, relative } from 'node:path';
import { promisify } from 'node:util';
import {
  CODE_ROOT,
  findPackage,
  installedDependencies,
  modulePath,
  readManifest,
} from '../../bin/installation.ts';
import { sha256Hex } from '../../domain/hash.ts';
import { bundleAgents } from '../../planning/recipes/bundle-agents.ts';
import { cacheRoot, writableCacheFolder } from '../../toolchain/cache-folder.ts';

const CODE = [
  'activities',
  'agents',
  'bin',
  'clients',
  'connections',
  'domain',
  'examples',
  'machine',
  'planning',
  'sandbox',
  'schema',
  'toolchain',
  'workers',
  'workflows',
  'package.json',
];

/** Types, source maps, and the sources and other platforms' builds of Temporal's native module. */
const NOT_NEEDED =
  /^(node_modules|dist-types|sdk-core|releases\/(?!x86_64-unknown-linux-gnu)[^/]+)$|\.(map|[cm]?ts)$/;

/**
 * Copies the code into `folder`. The bundles are built here and go along as a cache, because the bundlers' native
 * packages are installed for this computer only.
 */
export async function copyServerCode(folder: string): Promise<void> {
  const filter = (path: string): boolean => !/^(\.|__pycache__$|node_modules$)/.test(basename(path));
  for (const name of CODE)
    await cp(join(CODE_ROOT, name), join(folder, name), { recursive: true, dereference: true, filter });
  const { stdout } = await promisify(execFile)(process.execPath, [modulePath('workers/bundle.ts')], {
    cwd: CODE_ROOT,
  });
  for (const bundle of [stdout.trim(), await bundleAgents()])
    await cp(bundle, join(folder, 'cache', relative(cacheRoot(), bundle)), { recursive: true });
}

/** Returns a cached `node_modules` with the installed versions of the runtime dependencies. */
export async function serverPackages(): Promise<string> {
  const cache = writableCacheFolder(join(cacheRoot(), 'server-packages'));
  const folder = join(cache, sha256Hex([NOT_NEEDED.source, ...installedDependencies()].join()).slice(0, 16));
  if (!existsSync(folder)) {
    const draft = await mkdtemp(`${folder}.`);
    try {
      for (const [place, source] of packageLayout())
        await cp(source, join(draft, place), {
          recursive: true,
          dereference: true,
          filter: (path) => !NOT_NEEDED.test(relative(source, path)),
        });
      await rename(draft, folder);
    } catch (error) {
      await rm(draft, { recursive: true, force: true });
      // Another command may have finished first.
      if (!existsSync(folder)) throw error;
    }
  }
  return join(folder, 'node_modules');
}

/**
 * Maps each package's place in the copy to its installed folder, whichever way a package manager has arranged those. A
 * package goes to the top, unless another version of it would be found first.
 */
function packageLayout(): Map<string, string> {
  const layout = new Map([['.', CODE_ROOT]]);
  const visibleFrom = (place: string, name: string): string | undefined =>
    layout.get(join(place, 'node_modules', name)) ??
    (place === '.' ? undefined : visibleFrom(dirname(place), name));
  for (const [place, source] of layout) {
    for (const name of Object.keys(readManifest(source).dependencies ?? {})) {
      const installed = findPackage(name, source);
      const visible = visibleFrom(place, name);
      if (installed !== undefined && installed !== visible)
        layout.set(join(visible === undefined ? '.' : place, 'node_modules', name), installed);
    }
  }
  layout.delete('.');
  return layout;
}
