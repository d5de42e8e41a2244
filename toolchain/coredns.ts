import { goPackage, SANDBOX_GO_MODULE } from './go-module.ts';
import { platformName } from './platform.ts';
import { definePrebuiltPackage } from './release.ts';
import type { Tool } from './tool.ts';

const VERSION = '1.15.0';
const SHA256: Readonly<Record<string, string>> = {
  'linux-amd64': '2495c5b8f3fab6d0a336c397f1227b75406d86e6ec7125744a29df9e936ab8cd',
  'linux-arm64': '73a5bf107c9791d57741ccd59ad138ab00bcd5bb3f62e2e28c999f5c047334a4',
};

const release = definePrebuiltPackage('coredns', VERSION, (platform) => {
  const file = `coredns_${VERSION}_${platform.os}_${platform.arch}.tgz`;
  const url = `https://github.com/coredns/coredns/releases/download/v${VERSION}/${file}`;
  const sha256 = SHA256[platformName(platform)] ?? { url: `${url}.sha256` };
  return [{ url, sha256, to: { members: { coredns: 'coredns' } } }];
});

/** CoreDNS built from source, with only the plugins that `go/sandbox/coredns` lists. */
const build = goPackage({
  name: 'coredns',
  version: VERSION,
  seconds: 100,
  module: SANDBOX_GO_MODULE,
  binaries: { coredns: './coredns' },
  // Generated clients for every Kubernetes API, of which CoreDNS watches three. No DNS query runs them.
  unoptimized: [
    'k8s.io/api/...',
    'k8s.io/client-go/applyconfigurations/...',
    'k8s.io/client-go/kubernetes/...',
  ],
});

/** The DNS server of pods, and of the sandbox's hosted zones. conda-forge's is from 2021, too old to put into an image. */
export const coredns: Tool = {
  name: 'coredns',
  version: VERSION,
  onPath: {
    command: 'coredns',
    args: ['-version'],
    pattern: /^CoreDNS-(\S+)/m,
    accepts: (version) => version === VERSION,
  },
  source: { kind: 'packages', packages: [release, build], file: 'coredns' },
};
