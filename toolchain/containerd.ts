import { join } from 'node:path';
import { goPackage } from './go-module.ts';
import { DEBIAN_SUITE } from './debian-archive.ts';
import { definePrebuiltPackage } from './release.ts';
import type { ToolPackage, Tool } from './tool.ts';

/** Debian's containerd version. Debian only patches it for the life of a release. */
const VERSION = '1.6.20';

const fromBaseRoot: ToolPackage = {
  name: 'containerd',
  version: VERSION,
  seconds: 5,
  from: 'Debian',
  cacheKey: async () => [DEBIAN_SUITE],
  make: async (folder, context) => {
    const root = await context.obtainDependency('base-root');
    const out = ['-C', folder, '--strip-components=3'];
    await context.run('tar', ['-xf', root, ...out, './usr/bin/containerd', './usr/bin/ctr']);
    const output = await context.run(join(folder, 'containerd'), ['--version']);
    if (!output.includes(` ${VERSION}`))
      throw new Error(`base-root contains containerd "${output.trim()}", expected ${VERSION}`);
  },
};

/** The container runtime of sandbox machines. Extracted from base-root and checked against the tested version. */
export const containerd: Tool = {
  name: 'containerd',
  version: VERSION,
  source: { kind: 'packages', packages: [fromBaseRoot], file: 'containerd' },
};

const OFFICIAL = '2.3.4';
const PACKAGE = 'github.com/containerd/containerd/v2';
const BINARIES = ['containerd', 'containerd-shim-runc-v2', 'ctr'];

const SHA256: Readonly<Record<string, string>> = {
  amd64: '9d68969855fbf676cdb8ed758e420fb048d61f984f61de3e53eddfebe484d168',
  arm64: 'a985fbb7e18fc0362d31a055338f5d7b0e087a3e27f14c70d1c5965399a29f95',
};

const release = definePrebuiltPackage('official-containerd', OFFICIAL, ({ arch }) => {
  const file = `containerd-${OFFICIAL}-linux-${arch}.tar.gz`;
  const url = `https://github.com/containerd/containerd/releases/download/v${OFFICIAL}/${file}`;
  const members = Object.fromEntries(BINARIES.map((name) => [`bin/${name}`, name]));
  return [{ url, sha256: SHA256[arch] ?? { url: `${url}.sha256sum` }, to: { members } }];
});

const build = goPackage({
  name: 'official-containerd',
  version: OFFICIAL,
  seconds: 370,
  binaries: Object.fromEntries(BINARIES.map((name) => [name, `${PACKAGE}/cmd/${name}`])),
  variables: { [`${PACKAGE}/version.Version`]: `v${OFFICIAL}` },
  // Omit the snapshotters for file systems that zone machines do not use.
  tags: ['no_btrfs', 'no_devmapper', 'no_zfs'],
});

/** The container runtime for EC2 images, with its shim. Tests run it on machines that have their own kernel. */
export const officialContainerd: Tool = {
  name: 'official-containerd',
  version: OFFICIAL,
  source: { kind: 'packages', packages: [release, build], file: 'containerd' },
};
