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

/** Programs that tests use to validate generated files, or to run commands as a machine would. */
const FOR_TESTS = ['curl', 'openssl', 'python3', 'systemd'];

/** Packages that the host needs to create machines and networks. */
export const debianPackages = packages('debian-packages', PACKAGES, '/usr/bin/systemd-nspawn');
export const debianPackagesForTests = packages('test-packages', FOR_TESTS, '/usr/bin/curl');
/** QEMU, with which tests boot machines that have their own kernel. */
export const qemu = packages('qemu', ['fdisk', 'qemu-system-x86'], '/usr/bin/qemu-system-x86_64');

function packages(name: string, names: readonly string[], file: string): Tool {
  return {
    name,
    version: 'installed',
    source: { kind: 'apt', packages: names, file, seconds: 15 },
  };
}
