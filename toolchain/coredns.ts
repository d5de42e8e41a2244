import { goParcel, SANDBOX } from './go-module.ts';
import type { Download, Tool } from './tool.ts';

const VERSION = '1.15.0';
const PROJECT = 'github.com/coredns/coredns';

const release = (processor: string, sha256: string): readonly Download[] => [
  {
    url: `https://${PROJECT}/releases/download/v${VERSION}/coredns_${VERSION}_linux_${processor}.tgz`,
    sha256,
    to: { members: { coredns: 'coredns' } },
  },
];

/** The name server of the sandbox's hosted zones, and of pods. Built, it has the plugins of `go/sandbox/coredns` only. */
export const coredns: Tool = {
  name: 'coredns',
  version: VERSION,
  onPath: {
    command: 'coredns',
    args: ['-version'],
    pattern: /^CoreDNS-(\S+)/m,
    accepts: (version) => version === VERSION,
  },
  source: {
    kind: 'parcel',
    file: 'coredns',
    parcel: goParcel({
      name: 'coredns',
      version: VERSION,
      seconds: 100,
      downloads: {
        x64: release('amd64', '2495c5b8f3fab6d0a336c397f1227b75406d86e6ec7125744a29df9e936ab8cd'),
        arm64: release('arm64', '73a5bf107c9791d57741ccd59ad138ab00bcd5bb3f62e2e28c999f5c047334a4'),
      }[process.arch as string],
      module: SANDBOX,
      binaries: { coredns: './coredns' },
    }),
  },
  install: `go install ${PROJECT}@v${VERSION}`,
};
