/** The versions of runc and of the CNI plugins that the built-in recipe installs, for machines that boot their own kernel. */
import { rmSync } from 'node:fs';
import { machine } from 'node:os';
import { join } from 'node:path';
import { unpackDebianPackages } from '../debian-archive.ts';
import type { Tool, ToolPackage } from '../tool.ts';
import { developmentGoPackage } from './go-module.ts';

const runc = {
  name: 'official-runc',
  version: '1.4.3',
  seconds: 40,
  binaries: { runc: 'github.com/opencontainers/runc' },
  tags: ['seccomp', 'urfave_cli_no_docs', 'netgo', 'osusergo'],
};

/** runc is partly written in C. Like its release, it is linked statically, with libseccomp. */
const runcWithSeccomp: ToolPackage = {
  ...developmentGoPackage(runc),
  crossPlatform: false,
  make: async (folder, context, finalFolder) => {
    const root = join(folder, 'libraries');
    await unpackDebianPackages(['libseccomp-dev'], root, context);
    const cgo = {
      includes: join(root, 'usr/include'),
      libraries: [join(root, `usr/lib/${machine()}-linux-gnu/libseccomp.a`)],
    };
    await developmentGoPackage({ ...runc, cgo }).make(folder, context, finalFolder);
    rmSync(root, { recursive: true });
  },
};

export const officialRunc: Tool = {
  name: runc.name,
  version: runc.version,
  source: { kind: 'packages', packages: [runcWithSeccomp], file: 'runc' },
};

const PLUGINS = 'github.com/containernetworking/plugins';
const CNI_VERSION = '1.9.1';

/** The plugins that a worker node calls, and their Go packages. */
export const CNI_PLUGINS: Readonly<Record<string, string>> = {
  bridge: `${PLUGINS}/plugins/main/bridge`,
  loopback: `${PLUGINS}/plugins/main/loopback`,
  'host-local': `${PLUGINS}/plugins/ipam/host-local`,
  portmap: `${PLUGINS}/plugins/meta/portmap`,
};

const cniPlugins = developmentGoPackage({
  name: 'official-cni-plugins',
  version: CNI_VERSION,
  seconds: 20,
  binaries: CNI_PLUGINS,
  variables: { [`${PLUGINS}/pkg/utils/buildversion.BuildVersion`]: `v${CNI_VERSION}` },
});

/** `bridge`, with the other plugins in the same folder. */
export const officialCniPlugins: Tool = {
  name: cniPlugins.name,
  version: cniPlugins.version,
  source: { kind: 'packages', packages: [cniPlugins], file: 'bridge' },
};
