/**
 * Builds the container images that `examples/services` uses from Debian packages, because tests have no registry. The result
 * is one archive in `docker save` format.
 */
import { chmodSync, copyFileSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { wrapperScript, copyProgramWithLibraries } from '../debian-program.ts';
import { unpackDebianPackages, DEBIAN_SUITE } from '../debian-archive.ts';
import { writeContainerImagesTar } from './save-images.ts';
import type { BuildContext, ToolPackage, Tool } from '../tool.ts';

const PACKAGES = ['busybox-static', 'caddy', 'docker-registry', 'redis-server'];
const PROGRAMS = ['usr/bin/caddy', 'usr/bin/docker-registry', 'usr/bin/redis-server'];
const APPLETS = ['cat', 'dirname', 'readlink', 'sh'];

/** Matches the official registry image's default configuration, including its data folder. */
const REGISTRY = `version: 0.1
storage: { filesystem: { rootdirectory: /var/lib/registry } }
http: { addr: ':5000' }
`;
const REGISTRY_CONFIG = '/etc/docker/registry/config.yml';

/** Image name → container configuration. */
const IMAGES = {
  'caddy:2': { Cmd: ['caddy', 'run'] },
  'redis:7': { Cmd: ['redis-server'] },
  'registry:2': { Entrypoint: ['docker-registry', 'serve'], Cmd: [REGISTRY_CONFIG] },
} as const;

async function makeRoot(folder: string, context: BuildContext): Promise<string> {
  const debian = join(folder, 'debian');
  const root = join(folder, 'root');
  await unpackDebianPackages(PACKAGES, debian, context);
  const bin = join(root, 'bin');
  for (const program of PROGRAMS) {
    await copyProgramWithLibraries(debian, program, join(bin, 'lib'), context);
    const name = program.slice('usr/bin/'.length);
    writeFileSync(join(bin, name), wrapperScript(name));
    chmodSync(join(bin, name), 0o755);
  }
  copyFileSync(join(debian, 'bin/busybox'), join(bin, 'busybox'));
  for (const applet of APPLETS) symlinkSync('busybox', join(bin, applet));
  mkdirSync(join(root, 'etc/docker/registry'), { recursive: true });
  writeFileSync(join(root, REGISTRY_CONFIG), REGISTRY);
  mkdirSync(join(root, 'tmp'));
  chmodSync(join(root, 'tmp'), 0o1777);
  rmSync(debian, { recursive: true });
  return root;
}

const archive: ToolPackage = {
  name: 'example-images',
  version: DEBIAN_SUITE,
  seconds: 25,
  from: 'Debian',
  cacheKey: async () => [...PACKAGES, ...PROGRAMS, ...APPLETS, REGISTRY, JSON.stringify(IMAGES)],
  make: async (folder, context) =>
    writeContainerImagesTar(folder, await makeRoot(folder, context), IMAGES, context),
};

export const exampleImages: Tool = {
  name: 'example-images',
  version: DEBIAN_SUITE,
  source: { kind: 'packages', packages: [archive], file: 'images.tar' },
};
