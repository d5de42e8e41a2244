import { goParcel } from './go-module.ts';
import type { Tool } from './tool.ts';

const VERSION = '4.2.4';
const MODULE = 'helm.sh/helm/v4';
const RELEASE = {
  url: `https://get.helm.sh/helm-v${VERSION}-linux-amd64.tar.gz`,
  sha256: 'c306b46f719b0a4da32d0f78ee21bf90ce8d602f15b22ab753f0674d1670a7f3',
  to: { members: { 'linux-amd64/helm': 'helm' } },
};

/** Renders the charts that a zone's file names. */
export const helm: Tool = {
  name: 'helm',
  version: VERSION,
  source: {
    kind: 'parcel',
    file: 'helm',
    parcel: goParcel({
      name: 'helm',
      version: VERSION,
      seconds: 240,
      downloads: process.arch === 'x64' ? [RELEASE] : undefined,
      binaries: { helm: `${MODULE}/cmd/helm` },
      variables: { [`${MODULE}/internal/version.version`]: `v${VERSION}` },
    }),
  },
  install: `go install ${MODULE}/cmd/helm@v${VERSION}`,
};
