import { condaPackage } from './conda.ts';
import { goPackage } from './go-module.ts';
import { versionAtLeast } from './on-path.ts';
import { platformName } from './platform.ts';
import { definePrebuiltPackage } from './release.ts';
import type { Tool } from './tool.ts';

/** The Temporal CLI version. It includes server 1.31.0 and UI 2.49.1. */
const VERSION = '1.7.0';
const RELEASE = `https://github.com/temporalio/cli/releases/download/v${VERSION}`;
const SHA256: Readonly<Record<string, string>> = {
  'linux-amd64': '8b5de72e622f4ae062d0d5d948ca398de6212d63b2f25766a1cb810a3dc2d0ed',
};

const release = definePrebuiltPackage('temporal', VERSION, (platform) => [
  {
    url: `${RELEASE}/temporal_cli_${VERSION}_${platform.os}_${platform.arch}.tar.gz`,
    sha256: SHA256[platformName(platform)] ?? { url: `${RELEASE}/checksums.txt` },
    to: { members: { temporal: 'temporal' } },
  },
]);

const conda = condaPackage({
  name: 'temporal',
  version: VERSION,
  packages: ['temporalio-cli'],
  programs: ['temporal'],
});

/** The CLI version built from source (server 1.29.1). Newer tags have local replacements in go.mod, so cannot be. */
const BUILT_VERSION = '1.5.1';
const build = goPackage({
  name: 'temporal',
  version: BUILT_VERSION,
  seconds: 300,
  binaries: { temporal: 'github.com/temporalio/cli/cmd/temporal' },
  variables: { 'github.com/temporalio/cli/temporalcli.Version': BUILT_VERSION },
});

/** The Temporal CLI, with the development server and the UI. */
export const temporal: Tool = {
  name: 'temporal',
  version: VERSION,
  // Check the server version: it is the one that matters, and conda-forge's build reports no other.
  onPath: {
    command: 'temporal',
    args: ['--version'],
    pattern: /\(Server (\d+\.\d+\.\d+)/,
    accepts: versionAtLeast('1.29.1'),
  },
  source: { kind: 'packages', packages: [release, conda, build], file: 'temporal' },
};
