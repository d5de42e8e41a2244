import type { Tool } from './tool.ts';

const PACKAGES = [
  // On Ubuntu, mmdebstrap needs these two to verify Debian's archive.
  'debian-archive-keyring',
  'gpg',
  'e2fsprogs',
  'iproute2',
  'kmod',
  'mmdebstrap',
  'nftables',
  'procps',
  'systemd-container',
  'util-linux',
];

/** Packages that the host needs to create machines and networks. */
export const debianPackages = hostPackages('debian-packages', PACKAGES, '/usr/bin/systemd-nspawn');

export function hostPackages(name: string, names: readonly string[], file: string): Tool {
  return {
    name,
    version: 'installed',
    source: { kind: 'apt', packages: names, file, seconds: 15 },
  };
}
