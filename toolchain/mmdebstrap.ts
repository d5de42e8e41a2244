/** Builds folders and archives from Debian packages, independently of the host's release. apt verifies signatures. */
import { existsSync, readFileSync } from 'node:fs';
import type { BuildContext } from './tool.ts';

export const DEBIAN_SUITE = 'bookworm';

/** Puts the packages and their dependencies into `to`: installed on a minimal system (`minbase`) or only unpacked. */
export async function debootstrap(
  variant: 'minbase' | 'extract',
  packages: readonly string[],
  to: string,
  context: BuildContext,
): Promise<void> {
  await context.obtainDependency('debian-packages');
  const args = [`--variant=${variant}`, `--include=${packages.join(',')}`, DEBIAN_SUITE, to, ...archives()];
  const message =
    variant === 'minbase'
      ? `building a Debian ${DEBIAN_SUITE} root file system`
      : `unpacking ${packages.join(', ')}`;
  await context.run('mmdebstrap', args, { message });
}

/** Uses the host's apt sources if it runs the same Debian suite, or else mmdebstrap's default mirror. */
function archives(): string[] {
  const sources = '/etc/apt/sources.list.d/debian.sources';
  const same = readFileSync('/etc/os-release', 'utf8').includes(`VERSION_CODENAME=${DEBIAN_SUITE}`);
  return same && existsSync(sources) ? [sources] : [];
}
