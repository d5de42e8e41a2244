import { BASE_PACKAGES, debianRoot } from './base-root.ts';

/** What Debian's image for EC2 has beside them, as far as a zone's machine meets it. */
const OF_EC2 = [
  'cloud-guest-utils',
  'e2fsprogs',
  'fdisk',
  'initramfs-tools',
  'libnss-myhostname',
  'libnss-resolve',
  'libpam-systemd',
  'linux-image-cloud-amd64',
  // Without it cloud-init calls every boot a failure.
  'locales',
  'netplan.io',
  'sudo',
  'systemd-resolved',
  'unattended-upgrades',
];

/** As `base-root`, for a machine with a kernel of its own. */
export const kernelRoot = debianRoot('kernel-root', [...BASE_PACKAGES, ...OF_EC2]);
