import { goParcel } from './go-module.ts';
import type { Download, Tool } from './tool.ts';

const VERSION = '7.15.6';
const PACKAGE = 'github.com/oauth2-proxy/oauth2-proxy/v7';

const release = (processor: string, sha256: string): readonly Download[] => {
  const folder = `oauth2-proxy-v${VERSION}.linux-${processor}`;
  const url = `https://github.com/oauth2-proxy/oauth2-proxy/releases/download/v${VERSION}/${folder}.tar.gz`;
  return [{ url, sha256, to: { members: { [`${folder}/oauth2-proxy`]: 'oauth2-proxy' } } }];
};

/** Signs people in, on borders of zones that want it. */
export const oauth2Proxy: Tool = {
  name: 'oauth2-proxy',
  version: VERSION,
  source: {
    kind: 'parcel',
    file: 'oauth2-proxy',
    parcel: goParcel({
      name: 'oauth2-proxy',
      version: VERSION,
      seconds: 60,
      downloads: {
        x64: release('amd64', '91b3e86d9c2de679a516e6696704e3fd1acf67e8b8f7be77b618f086f72fb1f0'),
        arm64: release('arm64', '3593e50daa517eaa8f8d0966b95786a61a4cdf491694dc9091b8cd32daa85d56'),
      }[process.arch as string],
      binaries: { 'oauth2-proxy': PACKAGE },
      variables: { [`${PACKAGE}/pkg/version.VERSION`]: `v${VERSION}` },
    }),
  },
  install: `go install ${PACKAGE}@v${VERSION}`,
};
