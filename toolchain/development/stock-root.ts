/** Debian as its EC2 image has it, and a package repository from which a bake can install the rest without the internet. */
import { createHash } from 'node:crypto';
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { BASE_PACKAGES, bootstrapDebian } from '../base-root.ts';
import { EC2_IMAGE_PACKAGES } from './kernel-root.ts';
import type { BuildContext, Tool, ToolPackage } from '../tool.ts';
import { DEBIAN_SUITE } from '../debian-archive.ts';

/** The packages of `base-root` that Debian's EC2 image lacks. */
const ADDED_BY_RECIPES = [
  'busybox-static',
  'chrony',
  'conntrack',
  'containerd',
  'containernetworking-plugins',
  'dnsmasq-base',
  'haproxy',
  'jq',
  'lego',
  'libatomic1',
  'nftables',
  'runc',
];
const INSTALLED = [
  ...BASE_PACKAGES.filter((name) => !ADDED_BY_RECIPES.includes(name)),
  ...EC2_IMAGE_PACKAGES,
  'systemd-timesyncd',
];

const root: ToolPackage = {
  name: 'stock-root',
  version: DEBIAN_SUITE,
  seconds: 150,
  from: 'Debian',
  cacheKey: async () => [...INSTALLED, ...ADDED_BY_RECIPES],
  make: async (folder, context) => {
    const hooks = [
      'rm -f "$1"/var/cache/apt/archives/*.deb',
      `APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get install --download-only --yes ${ADDED_BY_RECIPES.join(' ')}`,
      `copy-out /var/cache/apt/archives '${folder}'`,
    ];
    await bootstrapDebian(
      folder,
      INSTALLED,
      context,
      hooks.map((hook) => `--customize-hook=${hook}`),
    );
    await writeIndex(join(folder, 'archives'), context);
  },
};

async function writeIndex(folder: string, context: BuildContext): Promise<void> {
  const entries: string[] = [];
  for (const name of globSync('*.deb', { cwd: folder })) {
    const control = await context.run('dpkg-deb', ['--field', join(folder, name)]);
    const bytes = readFileSync(join(folder, name));
    const sha256 = createHash('sha256').update(bytes).digest('hex');
    entries.push(`${control.trimEnd()}\nFilename: ${name}\nSize: ${bytes.length}\nSHA256: ${sha256}\n`);
  }
  writeFileSync(join(folder, 'Packages'), entries.join('\n'));
}

/** The repository is the folder `archives` beside this file. */
export const stockRootFilesystem: Tool = {
  name: 'stock-root',
  version: DEBIAN_SUITE,
  source: { kind: 'packages', packages: [root], file: 'root.tar' },
};
