import { chmodSync, cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { unpackDebianPackages } from '../debian-archive.ts';
import { goModuleCacheFolder } from '../go-module.ts';
import type { BuildContext, Tool } from '../tool.ts';
import { developmentGoPackage } from './go-module.ts';

/** The version of the image in docker-compose.yml. */
const VERSION = '2.42.1';
const MODULE = 'github.com/temporalio/ui-server/v2';

const server = developmentGoPackage({
  name: 'temporal-ui',
  version: VERSION,
  seconds: 60,
  binaries: { 'ui-server': `${MODULE}/cmd/server` },
});

async function make(folder: string, context: BuildContext, finalFolder: string): Promise<void> {
  await server.make(folder, context, finalFolder);
  const source = join(goModuleCacheFolder(), `${MODULE}@v${VERSION}`);
  cpSync(join(source, 'config/docker.yaml'), join(folder, 'config/docker.yaml'));
  cpSync(join(source, 'docker/start-ui-server.sh'), join(folder, 'start-ui-server.sh'));
  chmodSync(join(folder, 'start-ui-server.sh'), 0o755);
  const unpacked = join(folder, 'unpacked');
  await unpackDebianPackages(['busybox-static'], unpacked, context);
  cpSync(join(unpacked, 'bin/busybox'), join(folder, 'wget'));
  rmSync(unpacked, { recursive: true });
}

/** The server of the image `temporalio/ui`. Beside it are the image's start script and configuration, and BusyBox's `wget`. */
export const temporalUi: Tool = {
  name: 'temporal-ui',
  version: VERSION,
  source: { kind: 'packages', packages: [{ ...server, make }], file: 'ui-server' },
};
