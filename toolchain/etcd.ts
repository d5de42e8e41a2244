/** etcd and its two clients. conda-forge and Debian only have 3.4, which is too old for Kubernetes. */
import { goPackage, SANDBOX_GO_MODULE } from './go-module.ts';
import { platformName } from './platform.ts';
import { definePrebuiltPackage } from './release.ts';
import type { Tool } from './tool.ts';

const VERSION = '3.7.3';
const RELEASE = `https://github.com/etcd-io/etcd/releases/download/v${VERSION}`;
const SHA256: Readonly<Record<string, string>> = {
  'linux-amd64': '5dfa9cc3b3ce3b4b491fbcc2057d3daa166bcc6676f743fcd20f8e5760cb9775',
  'linux-arm64': 'ce4c08f5f43d99f0d1993552ce2906829c0366077a97e5e52529337f151a29fb',
};
const NAMES = ['etcd', 'etcdctl', 'etcdutl'];

const release = definePrebuiltPackage('etcd', VERSION, (platform) => {
  const folder = `etcd-v${VERSION}-${platformName(platform)}`;
  return [
    {
      url: `${RELEASE}/${folder}.${platform.os === 'linux' ? 'tar.gz' : 'zip'}`,
      sha256: SHA256[platformName(platform)] ?? { url: `${RELEASE}/SHA256SUMS` },
      to: { members: Object.fromEntries(NAMES.map((name) => [`${folder}/${name}`, name])) },
    },
  ];
});

const build = goPackage({
  name: 'etcd',
  version: VERSION,
  module: SANDBOX_GO_MODULE,
  seconds: 90,
  binaries: {
    etcd: 'go.etcd.io/etcd/server/v3',
    etcdctl: 'go.etcd.io/etcd/etcdctl/v3',
    etcdutl: 'go.etcd.io/etcd/etcdutl/v3',
  },
});

function binary(name: string, args: readonly string[]): Tool {
  return {
    name,
    version: VERSION,
    onPath: {
      command: name,
      args,
      pattern: new RegExp(`^${name} [Vv]ersion: (\\S+)`, 'm'),
      accepts: (version) => version.startsWith('3.7.'),
    },
    source: { kind: 'packages', packages: [release, build], file: name },
  };
}

export const etcd = binary('etcd', ['--version']);
export const etcdctl = binary('etcdctl', ['version']);
export const etcdutl = binary('etcdutl', ['version']);
