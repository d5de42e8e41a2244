import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { goPackage, SANDBOX_GO_MODULE } from './go-module.ts';
import { platformName } from './platform.ts';
import { definePrebuiltPackage } from './release.ts';
import type { Tool } from './tool.ts';

const VERSION = '1.8.0';
const RELEASE = `https://github.com/versity/versitygw/releases/download/v${VERSION}`;
const SHA256: Readonly<Record<string, string>> = {
  'linux-amd64': '2ba2c734d10d2c4e651d03182cb4b246656bc735a2f282db7b0b73fba6073467',
  'linux-arm64': 'b34051d33f5a9c457f790896acb7bd7d7e15ad8d92efb70616b924f37e401910',
};

const release = definePrebuiltPackage('versitygw', VERSION, (platform) => {
  const system = platform.os === 'darwin' ? 'Darwin' : 'Linux';
  const folder = `versitygw_v${VERSION}_${system}_${platform.arch === 'amd64' ? 'x86_64' : platform.arch}`;
  return [
    {
      url: `${RELEASE}/${folder}.tar.gz`,
      sha256: SHA256[platformName(platform)] ?? { url: `${RELEASE}/checksums.txt` },
      to: { members: { [`${folder}/versitygw`]: 'versitygw' } },
    },
  ];
});

/** versitygw built from source, with only the options that zonewright uses. */
const build = goPackage({
  name: 'versitygw',
  version: VERSION,
  seconds: 80,
  module: SANDBOX_GO_MODULE,
  binaries: { versitygw: './versitygw' },
  // Clients for account stores and event queues that the sandbox does not use.
  unoptimized: ['aws', 'hashicorp', 'nats-io', 'rabbitmq', 'segmentio'].map(
    (owner) => `github.com/${owner}/...`,
  ),
  variables: { 'main.version': `v${VERSION}` },
});

/** The sandbox's S3 server, which keeps objects on disk. */
export const versitygw: Tool = {
  name: 'versitygw',
  version: VERSION,
  onPath: {
    command: 'versitygw',
    args: ['--version'],
    pattern: /^Version\s*:\s*v?(\S+)/m,
    accepts: (version) => version === VERSION,
  },
  source: { kind: 'packages', packages: [release, build], file: 'versitygw' },
};

/**
 * Creates the folders for an S3 server's objects and object versions in `home`.
 *
 * @param largeObjects allows objects above 2 GB. By default the server stores object metadata in extended attributes, which
 *   ext4 limits to 4 KiB, or about 400 part sizes. Sidecar files have no such limit, but the server fails to remove them for
 *   deleted versions, so a key that has existed once is never treated as new again.
 */
export function createS3StoreFolders(home: string, largeObjects = false): void {
  const folders = ['s3', 's3-versions', ...(largeObjects ? [SIDECAR_FOLDER] : [])];
  for (const folder of folders) mkdirSync(join(home, folder), { recursive: true });
}

const SIDECAR_FOLDER = 'objects-about';

/** The backend arguments that follow versitygw's global options, for the store in `home`. */
export function versitygwStoreArguments(home: string): readonly string[] {
  const sidecar = join(home, SIDECAR_FOLDER);
  return [
    'posix',
    '--versioning-dir',
    join(home, 's3-versions'),
    ...(existsSync(sidecar) ? ['--sidecar', sidecar] : []),
    join(home, 's3'),
  ];
}
