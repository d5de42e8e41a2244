/** A runnable checkout of an earlier release in the tool cache, and the variables that give it today's tools. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { cacheRoot } from '../../toolchain/cache-folder.ts';
import { ensureCacheFolder, cacheFolderOfPackage } from '../../toolchain/cache.ts';
import { envVariableForToolPath } from '../../toolchain/engine.ts';
import { obtainAllTools } from '../../toolchain/index.ts';
import { runCommand } from '../../toolchain/run.ts';
import { RELEASE_COMMITS } from '../releases/commits.ts';

const ROOT = join(import.meta.dirname, '../..');

/** The Kubernetes version of each release's example zone. It is the only one that 0.1.0 and 0.2.0 can run. */
const KUBERNETES = {
  '0.1.0': '1.36.3',
  '0.2.0': '1.36.3',
  '0.3.0': '1.34.3',
  '0.4.0': '1.34.3',
  '0.5.0': '1.34.3',
  '0.6.0': '1.34.3',
  '0.7.0': '1.34.3',
} as const;

export type Release = keyof typeof KUBERNETES;

const SANDBOX_TOOLS = ['debian-packages', 'base-root', 'temporal', 'moto', 'versitygw', 'unbound'] as const;
const IMAGE_TOOLS = [
  'coredns',
  'etcd',
  'etcdctl',
  'etcdutl',
  'kube-apiserver',
  'kube-controller-manager',
  'kube-proxy',
  'kube-scheduler',
  'kubectl',
  'kubelet',
  'node',
] as const;

/**
 * Unpacks the release from git, once, and installs the npm packages of its own lock file.
 *
 * @returns the root of the checkout
 */
export async function obtainCheckout(release: Release): Promise<string> {
  const folder = cacheFolderOfPackage('zonewright', release, [RELEASE_COMMITS[release]]);
  const make = async (partial: string): Promise<void> => {
    await unpack(release, partial);
    const flags = ['--include=dev', '--ignore-scripts', '--no-audit', '--no-fund'];
    await runCommand('npm', ['ci', ...flags], { cwd: join(partial, 'checkout') });
  };
  await ensureCacheFolder(folder, { make, onWait: () => {}, signal: undefined });
  return join(folder, 'checkout');
}

async function unpack(release: Release, folder: string): Promise<void> {
  const commit = RELEASE_COMMITS[release];
  const archive = join(folder, 'checkout.tar');
  try {
    await runCommand('git', ['archive', '--prefix=checkout/', '--output', archive, commit], { cwd: ROOT });
  } catch (cause) {
    throw new Error(
      `Cannot unpack release ${release}: expected a git clone that has commit ${commit}; in a shallow clone, run "git fetch --unshallow"`,
      { cause },
    );
  }
  await runCommand('tar', ['-xf', archive, '-C', folder]);
  rmSync(archive);
}

/** The `ZONEWRIGHT_<TOOL>` variables, so that the release builds no tool itself, and a cache folder of its own. */
export async function toolVariables(release: Release): Promise<Record<string, string>> {
  const paths = {
    ...(await obtainAllTools(SANDBOX_TOOLS)),
    ...(await obtainAllTools(IMAGE_TOOLS, {
      pinned: true,
      kubernetes: KUBERNETES[release],
    })),
  };
  return {
    ...Object.fromEntries(Object.entries(paths).map(([tool, path]) => [envVariableForToolPath(tool), path])),
    ZONEWRIGHT_CACHE: join(cacheRoot(), 'releases', release),
  };
}
