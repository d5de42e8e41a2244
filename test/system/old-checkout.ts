/** A runnable checkout of a release in the tool cache. Tests run the previous release, and a benchmark its baseline. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { ensureCacheFolder, cacheFolderOfPackage } from '../../toolchain/cache.ts';
import { runCommand } from '../../toolchain/run.ts';
import { RELEASE_COMMITS } from '../releases/commits.ts';

const ROOT = join(import.meta.dirname, '../..');

type Release = keyof typeof RELEASE_COMMITS;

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
