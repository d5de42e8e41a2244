/** The zone's image on a disk of its own, baked by the product's own program in the root of a Debian for EC2. */
import { copyFileSync, globSync, mkdirSync, rmSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parse } from 'yaml';
import { bundleAgents } from '../../../clients/recipes/bundle-agents.ts';
import { packRecipe } from '../../../clients/recipes/pack.ts';
import { uploadRecipe } from '../../../clients/recipes/upload.ts';
import { bakeResultKey } from '../../../domain/archive.ts';
import { bakeResultSchema } from '../../../domain/bake-result.ts';
import { bakeUserData } from '../../../machine/bake-user-data.ts';
import { run } from '../../../sandbox/network/commands.ts';
import { obtain, SANDBOX_KUBERNETES, type ToolName } from '../../../toolchain/index.ts';
import { BUCKET, REGION } from '../../machine/stand-ins.ts';
import type { Surroundings } from './surroundings.ts';

const RECIPE = join(import.meta.dirname, '../../../examples/images/zone');

/** What Debian's image for EC2 has, and no package brings. */
const AS_ON_EC2: Readonly<Record<string, string>> = {
  'etc/fstab': 'LABEL=root / ext4 rw,discard,errors=remount-ro,x-systemd.growfs 0 1\n',
  'etc/netplan/90-default.yaml': `network:
  version: 2
  ethernets:
    all-en: { match: { name: en* }, dhcp4: true, dhcp4-overrides: { use-domains: true } }
`,
  'etc/cloud/cloud.cfg.d/01_debian_cloud.cfg': `manage_etc_hosts: true
system_info:
  default_user: { name: admin, sudo: ['ALL=(ALL) NOPASSWD:ALL'], shell: /bin/bash, lock_passwd: True }
`,
};

export interface Disk {
  readonly root: string;
  readonly image: string;
  readonly kernel: string;
  readonly initrd: string;
}

export async function makeDisk(folder: string, surroundings: Surroundings): Promise<Disk> {
  const root = join(folder, 'root');
  mkdirSync(root);
  await run('tar', [
    '-xf',
    await obtain('kernel-root'),
    '-C',
    root,
    '--numeric-owner',
    '--xattrs',
    '--xattrs-include=*',
  ]);
  await bake(root, surroundings);
  await putContainerRuntime(root);
  const environment = Object.entries(surroundings.environment).map(([name, value]) => `${name}=${value}\n`);
  const files = { ...AS_ON_EC2, 'etc/environment': environment.join('') };
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text, { mode: 0o600 });
  }
  await run('chmod', ['644', join(root, 'etc/environment'), join(root, 'etc/fstab')]);
  rmSync(join(root, 'etc/resolv.conf'), { force: true });
  symlinkSync('../run/systemd/resolve/stub-resolv.conf', join(root, 'etc/resolv.conf'));
  const [kernel, initrd] = ['vmlinuz', 'initrd.img'].map((name) => {
    const [found = ''] = globSync(join(root, `boot/${name}-*`));
    copyFileSync(found, join(folder, name));
    return join(folder, name);
  }) as [string, string];
  return { root, kernel, initrd, image: await partitioned(folder, root) };
}

/** Eight gigabytes, of which the machine finds three in use, as in an image that is smaller than its disk. */
async function partitioned(folder: string, root: string): Promise<string> {
  const image = join(folder, 'disk');
  writeFileSync(image, '');
  truncateSync(image, 8 * 2 ** 30);
  const size = 3 * 2 ** 30;
  const type = '4F68BCE3-E8CD-4DB1-96E7-FBCAF984B709';
  await run('sfdisk', ['-q', image], {
    input: `label: gpt\nstart=2048, size=${size / 512}, type=${type}, name=root\n`,
  });
  const options = ['-q', '-F', '-L', 'root', '-E', 'offset=1048576,lazy_itable_init=1'];
  await run('mkfs.ext4', [...options, '-d', root, image, `${size / 1024}k`]);
  return image;
}

/** What the recipe takes from official releases on EC2, and cannot download here. */
async function putContainerRuntime(root: string): Promise<void> {
  const folder = dirname(await obtain('official-containerd'));
  for (const name of ['containerd', 'containerd-shim-runc-v2', 'ctr'])
    copyFileSync(join(folder, name), join(root, 'usr/bin', name));
}

async function bake(root: string, { store }: Surroundings): Promise<void> {
  // No release can be reached from here: see `putContainerRuntime`.
  const profile = join(root, 'etc/zonewright/profile.d');
  mkdirSync(profile, { recursive: true });
  writeFileSync(join(profile, 'container-runtime'), 'debian\n');
  const resolveTool = async (name: string) =>
    name === 'zonewright-agents' ? bundleAgents() : obtain(name as ToolName, { pinned: true });
  const packed = await packRecipe(RECIPE, { resolveTool, kubernetes: SANDBOX_KUBERNETES });
  await uploadRecipe(store.client, BUCKET, packed);
  const [bakeId, attempt] = ['a'.repeat(64), 'kernel'];
  const userData = bakeUserData({ ...packed, bakeId, attempt, region: REGION, bucket: BUCKET });
  const { write_files: files } = parse(userData) as { write_files: { path: string; content: string }[] };
  const program = ['.py', '.json'].map((ending) => {
    const path = `/var/tmp/bake${ending}`;
    writeFileSync(join(root, path), files.find((file) => file.path.endsWith(ending))?.content ?? '');
    return path;
  });
  // Nothing runs in there: systemd only enables, and there is no machine to power off.
  const environment = [
    'PATH=/usr/sbin:/usr/bin:/sbin:/bin',
    'SYSTEMD_OFFLINE=1',
    'ZONEWRIGHT_POWER_OFF=true',
  ];
  const command = ['env', '-i', ...environment, `AWS_ENDPOINT_URL=${store.endpoint}`, 'python3', ...program];
  const said = await run('chroot', [root, ...command]);
  const result = bakeResultSchema.parse(JSON.parse(await store.get(bakeResultKey(bakeId, attempt))));
  if (!result.ok) throw new Error(`Cannot bake: ${result.error}\n${said.slice(-4000)}`);
  // In memory on a machine that runs.
  for (const path of [...program, '/run/zonewright']) rmSync(join(root, path), { recursive: true });
}
