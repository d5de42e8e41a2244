/** A disk like Debian's image for EC2, and an empty data volume. */
import {
  copyFileSync,
  globSync,
  mkdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { runHostCommand } from '../../../sandbox/network/commands.ts';
import { CNI_PLUGINS } from '../../../toolchain/development/container-runtime.ts';
import { obtainToolByName } from '../../../toolchain/index.ts';
import type { SimulatedVpc } from './simulated-vpc.ts';

export const GIB = 2 ** 30;
export const SERIALS = { root: 'vol0123456789abcdef0', data: 'vol0da7ada7ada7ada7a' } as const;

/** Files of Debian's EC2 image that no package installs. */
const EC2_IMAGE_FILES: Readonly<Record<string, string>> = {
  'etc/default/locale': 'LANG=C.UTF-8\n',
  'etc/machine-id': '',
  'etc/fstab': 'LABEL=root / ext4 rw,discard,errors=remount-ro,x-systemd.growfs 0 1\n',
  'etc/cloud/cloud.cfg.d/01_debian_cloud.cfg': `manage_etc_hosts: true
system_info:
  default_user: { name: admin, sudo: ['ALL=(ALL) NOPASSWD:ALL'], shell: /bin/bash, lock_passwd: True }
`,
};

export interface Disk {
  readonly root: string;
  readonly image: string;
  readonly volume: string;
  readonly kernel: string;
  readonly initrd: string;
}

export async function createDisk(folder: string, surroundings: SimulatedVpc): Promise<Disk> {
  const environment = Object.entries(surroundings.environment).map(([name, value]) => `${name}=${value}\n`);
  const disk = await unpackDebian(folder, 'kernel-root', { 'etc/environment': environment.join('') });
  await installContainerRuntime(disk.root);
  return { ...disk, image: await createPartitionedImage(folder, disk.root) };
}

/** A disk with the layers that bakes in containers have added to `stock-root`, top layer first. */
export async function createDiskFromLayers(
  folder: string,
  layers: readonly string[],
  files: Files,
): Promise<Disk> {
  const disk = await unpackDebian(folder, 'stock-root', files);
  const merged = join(folder, 'merged');
  mkdirSync(merged);
  await runHostCommand('mount', [
    '-t',
    'overlay',
    'overlay',
    '-o',
    `lowerdir=${[...layers, disk.root].join(':')}`,
    merged,
  ]);
  const image = await createPartitionedImage(folder, merged).finally(() =>
    runHostCommand('umount', ['--lazy', merged]),
  );
  truncateSync(image, 12 * GIB);
  return { ...disk, image };
}

type Files = Readonly<Record<string, string>>;

async function unpackDebian(
  folder: string,
  tool: 'kernel-root' | 'stock-root',
  moreFiles: Files,
): Promise<Omit<Disk, 'image'>> {
  const root = join(folder, 'root');
  mkdirSync(root);
  await runHostCommand('tar', [
    '-xf',
    await obtainToolByName(tool),
    '-C',
    root,
    '--numeric-owner',
    '--xattrs',
    '--xattrs-include=*',
  ]);
  imitateEbs(root);
  await runHostCommand('chroot', [root, 'systemctl', 'enable', 'systemd-networkd.service']);
  const files = {
    ...EC2_IMAGE_FILES,
    ...moreFiles,
    // Generating an RSA key is slow without acceleration.
    'etc/cloud/cloud.cfg.d/90-test.cfg': 'ssh_genkeytypes: [ed25519]\n',
  };
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  rmSync(join(root, 'etc/resolv.conf'), { force: true });
  symlinkSync('../run/systemd/resolve/stub-resolv.conf', join(root, 'etc/resolv.conf'));
  const [kernel, initrd] = ['vmlinuz', 'initrd.img'].map((name) => {
    const [found = ''] = globSync(join(root, `boot/${name}-*`));
    copyFileSync(found, join(folder, name));
    return join(folder, name);
  }) as [string, string];
  const volume = join(folder, 'volume');
  writeFileSync(volume, '');
  truncateSync(volume, GIB);
  return { root, kernel, initrd, volume };
}

/** Creates a 4 GiB disk with a 3 GiB root partition, like an AMI on a volume that is larger than the image. */
async function createPartitionedImage(folder: string, root: string): Promise<string> {
  const image = join(folder, 'disk');
  writeFileSync(image, '');
  truncateSync(image, 4 * GIB);
  const size = 3 * GIB;
  const type = '4F68BCE3-E8CD-4DB1-96E7-FBCAF984B709';
  await runHostCommand('sfdisk', ['-q', image], {
    input: `label: gpt\nstart=2048, size=${size / 512}, type=${type}, name=root\n`,
  });
  const options = ['-q', '-F', '-L', 'root', '-E', 'offset=1048576,lazy_itable_init=1'];
  await runHostCommand('mkfs.ext4', [...options, '-d', root, image, `${size / 1024}k`]);
  return image;
}

/** Installs the versions that the recipe downloads from their official releases on EC2, but cannot download here. */
async function installContainerRuntime(root: string): Promise<void> {
  const profile = join(root, 'etc/zonewright/profile.d');
  mkdirSync(profile, { recursive: true });
  writeFileSync(join(profile, 'container-runtime'), 'debian\n');
  const folder = dirname(await obtainToolByName('official-containerd'));
  for (const name of ['containerd', 'containerd-shim-runc-v2', 'ctr'])
    copyFileSync(join(folder, name), join(root, 'usr/bin', name));
  copyFileSync(await obtainToolByName('official-runc'), join(root, 'usr/sbin/runc'));
  const plugins = dirname(await obtainToolByName('official-cni-plugins'));
  // Without Debian's plugins, a pod cannot start if it needs another one.
  rmSync(join(root, 'usr/lib/cni'), { recursive: true });
  mkdirSync(join(root, 'usr/lib/cni'));
  for (const name of Object.keys(CNI_PLUGINS))
    copyFileSync(join(plugins, name), join(root, 'usr/lib/cni', name));
}

/**
 * Makes the udev rules of amazon-ec2-utils apply to QEMU's NVMe controller. The controller has a different model name than
 * EBS and does not report the attachment's device name, so a stub `ebsnvme-id` derives it from the serial number.
 */
function imitateEbs(root: string): void {
  const rules = 'udev/rules.d/70-ec2-nvme-devices.rules';
  const text = readFileSync(join(root, 'usr/lib', rules), 'utf8');
  writeFileSync(join(root, 'etc', rules), text.replaceAll('Amazon Elastic Block Store', 'QEMU NVMe Ctrl'));
  const program = `#!/bin/sh
if grep -qs ${SERIALS.data} "/sys/class/block/\${2#/dev/}/device/serial"; then echo sdf; else echo xvda; fi
`;
  writeFileSync(join(root, 'usr/sbin/ebsnvme-id'), program);
}
