import { join } from 'node:path';
import { DEBIAN_SUITE, hostSourcesOfSuite, configuredDebianMirror } from './debian-archive.ts';
import type { ToolPackage, Tool, BuildContext } from './tool.ts';

/** Packages of the machines' base system. cloud-init stays unconfigured without python3-cffi-backend. */
export const BASE_PACKAGES = [
  'apparmor',
  'busybox-static',
  'ca-certificates',
  'chrony',
  'cloud-init',
  'conntrack',
  'containerd',
  'containernetworking-plugins',
  'curl',
  'dbus',
  'dnsmasq-base',
  'ethtool',
  'haproxy',
  'iproute2',
  'iptables',
  'jq',
  'kmod',
  'lego',
  'less',
  'libatomic1',
  'nftables',
  'openssh-server',
  'openssl',
  'procps',
  'python3-cffi-backend',
  'runc',
  'socat',
  'systemd',
  'systemd-sysv',
  'udev',
];

/** Writes `root.tar` into the folder. */
export async function bootstrapDebian(
  folder: string,
  packages: readonly string[],
  context: BuildContext,
  moreOptions: readonly string[] = [],
): Promise<void> {
  await context.obtainDependency('debian-packages');
  const options = ['--variant=minbase', `--include=${packages.join(',')}`, ...moreOptions];
  // Without sources, mmdebstrap uses Debian's default mirror.
  const sources = configuredDebianMirror() ?? hostSourcesOfSuite();
  const args = [options, DEBIAN_SUITE, join(folder, 'root.tar'), sources ?? []].flat();
  await context.run('mmdebstrap', args, { message: `building a Debian ${DEBIAN_SUITE} root file system` });
}

/** A clean Debian root file system with these packages. apt verifies them against the archive's signature. */
export function debianRootFilesystem(name: string, packages: readonly string[]): Tool {
  const root: ToolPackage = {
    name,
    version: DEBIAN_SUITE,
    seconds: 110,
    from: 'Debian',
    cacheKey: async () => packages,
    make: (folder, context) => bootstrapDebian(folder, packages, context),
  };
  return {
    name,
    version: DEBIAN_SUITE,
    source: { kind: 'packages', packages: [root], file: 'root.tar' },
  };
}

export const baseRootFilesystem = debianRootFilesystem('base-root', BASE_PACKAGES);
