import { condaPackage } from './conda.ts';
import { goPackage } from './go-module.ts';
import { platformName } from './platform.ts';
import { definePrebuiltPackage } from './release.ts';
import type { Tool } from './tool.ts';

const VERSION = '4.2.4';
const MODULE = 'helm.sh/helm/v4';
const SHA256: Readonly<Record<string, string>> = {
  'linux-amd64': 'c306b46f719b0a4da32d0f78ee21bf90ce8d602f15b22ab753f0674d1670a7f3',
};

const release = definePrebuiltPackage('helm', VERSION, (platform) => {
  const name = platformName(platform);
  const url = `https://get.helm.sh/helm-v${VERSION}-${name}.tar.gz`;
  return [
    {
      url,
      sha256: SHA256[name] ?? { url: `${url}.sha256sum` },
      to: { members: { [`${name}/helm`]: 'helm' } },
    },
  ];
});

const conda = condaPackage({
  name: 'helm',
  version: '4.2.0',
  packages: ['kubernetes-helm'],
  programs: ['helm'],
});

const build = goPackage({
  name: 'helm',
  version: VERSION,
  seconds: 240,
  binaries: { helm: `${MODULE}/cmd/helm` },
  variables: { [`${MODULE}/internal/version.version`]: `v${VERSION}` },
});

/** Renders the charts that a zone file names. */
export const helm: Tool = {
  name: 'helm',
  version: VERSION,
  source: { kind: 'packages', packages: [release, conda, build], file: 'helm' },
};
