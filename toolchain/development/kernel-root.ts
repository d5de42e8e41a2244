import { BASE_PACKAGES, debianRootFilesystem } from '../base-root.ts';

/**
 * The packages of Debian 12's EC2 image that affect booting, disks, mounts and the network: see
 * `config_space/12/package_config` in Debian's debian-cloud-images.
 */
export const EC2_IMAGE_PACKAGES = [
  // Its udev rules give each EBS volume a second name, such as /dev/sdf.
  'amazon-ec2-utils',
  'cloud-guest-utils',
  'cloud-initramfs-growroot',
  'e2fsprogs',
  'fdisk',
  // Mounts /run with noexec.
  'initramfs-tools',
  'libnss-myhostname',
  'libpam-systemd',
  'linux-image-cloud-amd64',
  // Without locales, cloud-init reports every boot as failed.
  'locales',
  'netbase',
  'netplan.io',
  'polkitd',
  'sudo',
  'systemd-resolved',
  'unattended-upgrades',
  'zstd',
];

/** Like `base-root`, for machines that boot their own kernel. */
export const rootFilesystemWithKernel = debianRootFilesystem('kernel-root', [
  ...BASE_PACKAGES,
  ...EC2_IMAGE_PACKAGES,
]);
