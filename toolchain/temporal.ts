import { goParcel } from './go-module.ts';
import type { Download, Tool } from './tool.ts';

/** Newer tags have local replaces in their go.mod. Brings server 1.29.1 and UI 2.42.1. */
const VERSION = '1.5.1';
const PACKAGE = 'github.com/temporalio/cli/cmd/temporal';

const release = (processor: string, sha256: string): readonly Download[] => [
  {
    url: `https://github.com/temporalio/cli/releases/download/v${VERSION}/temporal_cli_${VERSION}_linux_${processor}.tar.gz`,
    sha256,
    to: { members: { temporal: 'temporal' } },
  },
];

export const temporal: Tool = {
  name: 'temporal',
  version: VERSION,
  onPath: {
    command: 'temporal',
    args: ['--version'],
    pattern: /^temporal version (\S+)/m,
    accepts: (version) => version === VERSION,
  },
  source: {
    kind: 'parcel',
    file: 'temporal',
    parcel: goParcel({
      name: 'temporal',
      version: VERSION,
      binaries: { temporal: PACKAGE },
      seconds: 300,
      downloads: {
        x64: release('amd64', 'ddc95e08b0b076efd4ea9733a3f488eb7d2be875f8834e616cd2a37358b4852d'),
        arm64: release('arm64', 'bd1b0db9f18b051026de8bf6cc1505f2510f14bbb7a8b9a4a91fff46c77454f5'),
      }[process.arch as string],
      variables: { 'github.com/temporalio/cli/temporalcli.Version': VERSION },
    }),
  },
  install: `go install ${PACKAGE}@v${VERSION}`,
};
