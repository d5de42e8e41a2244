import { join } from 'node:path';
import { goParcel } from './go-module.ts';
import { SUITE } from './mmdebstrap.ts';
import type { Download, Parcel, Tool } from './tool.ts';

/** Debian keeps a version for the life of a suite and only mends it. */
const VERSION = '1.6.20';

const parcel: Parcel = {
  name: 'containerd',
  version: VERSION,
  seconds: 5,
  downloads: [],
  ingredients: async () => [SUITE],
  make: async (folder, kitchen) => {
    const root = await kitchen.need('base-root');
    const out = ['-C', folder, '--strip-components=3'];
    await kitchen.run('tar', ['-xf', root, ...out, './usr/bin/containerd', './usr/bin/ctr']);
    const said = await kitchen.run(join(folder, 'containerd'), ['--version']);
    if (!said.includes(` ${VERSION}`))
      throw new Error(`base-root brings containerd "${said.trim()}", expected ${VERSION}`);
  },
};

/** The machines' container runtime: the one that base-root brings, checked to be the one that was tried. */
export const containerd: Tool = {
  name: 'containerd',
  version: VERSION,
  source: { kind: 'parcel', parcel, file: 'containerd' },
  install: 'apt-get install containerd',
};

const OFFICIAL = '2.3.4';
const PACKAGE = 'github.com/containerd/containerd/v2';
const BINARIES = ['containerd', 'containerd-shim-runc-v2', 'ctr'];

const release = (processor: string, sha256: string): readonly Download[] => [
  {
    url: `https://github.com/containerd/containerd/releases/download/v${OFFICIAL}/containerd-${OFFICIAL}-linux-${processor}.tar.gz`,
    sha256,
    to: { members: Object.fromEntries(BINARIES.map((name) => [`bin/${name}`, name])) },
  },
];

/** The container runtime that images for EC2 take, with its shim beside it: for machines with a kernel of their own. */
export const officialContainerd: Tool = {
  name: 'official-containerd',
  version: OFFICIAL,
  source: {
    kind: 'parcel',
    file: 'containerd',
    parcel: goParcel({
      name: 'official-containerd',
      version: OFFICIAL,
      seconds: 370,
      downloads: {
        x64: release('amd64', '9d68969855fbf676cdb8ed758e420fb048d61f984f61de3e53eddfebe484d168'),
        arm64: release('arm64', 'a985fbb7e18fc0362d31a055338f5d7b0e087a3e27f14c70d1c5965399a29f95'),
      }[process.arch as string],
      binaries: Object.fromEntries(BINARIES.map((name) => [name, `${PACKAGE}/cmd/${name}`])),
      variables: { [`${PACKAGE}/version.Version`]: `v${OFFICIAL}` },
      // Snapshots on file systems that no machine of a zone has.
      tags: ['no_btrfs', 'no_devmapper', 'no_zfs'],
    }),
  },
  install: `go install ${PACKAGE}/cmd/...@v${OFFICIAL}`,
};
