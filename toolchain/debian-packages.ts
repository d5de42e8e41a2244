import type { Tool } from './tool.ts';

const PACKAGES = [
  'e2fsprogs',
  'iproute2',
  'kmod',
  'mmdebstrap',
  'nftables',
  'procps',
  'systemd-container',
  'util-linux',
];

/** Programs that tests hold what was made up to, or run as machines do. */
const FOR_TESTS = ['curl', 'openssl', 'python3', 'systemd'];

/** What the computer itself needs to make machines and networks. */
export const debianPackages = packages('debian-packages', PACKAGES, '/usr/bin/systemd-nspawn');
export const testPackages = packages('test-packages', FOR_TESTS, '/usr/bin/curl');
/** Boots machines with a kernel of their own. */
export const qemu = packages('qemu', ['fdisk', 'qemu-system-x86'], '/usr/bin/qemu-system-x86_64');

function packages(name: string, names: readonly string[], file: string): Tool {
  return {
    name,
    version: 'installed',
    source: { kind: 'apt', packages: names, file, seconds: 15 },
  };
}
