import { goParcel, SANDBOX } from './go-module.ts';
import type { Download, Tool } from './tool.ts';

const VERSION = '3.7.3';
const RELEASE = `https://github.com/etcd-io/etcd/releases/download/v${VERSION}`;
const FOLDER = `etcd-v${VERSION}-linux-${process.arch === 'x64' ? 'amd64' : process.arch}`;
/** Of the official release, as others pin them too; Node's names of architectures. */
const SHA256: Readonly<Partial<Record<string, string>>> = {
  x64: '5dfa9cc3b3ce3b4b491fbcc2057d3daa166bcc6676f743fcd20f8e5760cb9775',
  arm64: 'ce4c08f5f43d99f0d1993552ce2906829c0366077a97e5e52529337f151a29fb',
};
const NAMES = ['etcd', 'etcdctl', 'etcdutl'];

const release = (sha256: string): Download => ({
  ...{ url: `${RELEASE}/${FOLDER}.tar.gz`, sha256 },
  to: { members: Object.fromEntries(NAMES.map((name) => [`${FOLDER}/${name}`, name])) },
});

const parcel = goParcel({
  name: 'etcd',
  version: VERSION,
  module: SANDBOX,
  seconds: 90,
  downloads: [SHA256[process.arch] ?? []].flat().map(release),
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
      accepts: (version) => version === VERSION,
    },
    source: { kind: 'parcel', parcel, file: name },
    install: `curl -fL ${RELEASE}/${FOLDER}.tar.gz | tar -xz -C /usr/local/bin --strip-components=1 ${FOLDER}/${name}`,
  };
}

export const etcd = binary('etcd', ['--version']);
export const etcdctl = binary('etcdctl', ['version']);
export const etcdutl = binary('etcdutl', ['version']);
