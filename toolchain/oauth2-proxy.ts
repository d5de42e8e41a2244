import { goPackage } from './go-module.ts';
import { platformName } from './platform.ts';
import { definePrebuiltPackage } from './release.ts';
import type { Tool } from './tool.ts';

const VERSION = '7.15.6';
const MODULE = 'github.com/oauth2-proxy/oauth2-proxy/v7';
const SHA256: Readonly<Record<string, string>> = {
  'linux-amd64': '91b3e86d9c2de679a516e6696704e3fd1acf67e8b8f7be77b618f086f72fb1f0',
  'linux-arm64': '3593e50daa517eaa8f8d0966b95786a61a4cdf491694dc9091b8cd32daa85d56',
};

const release = definePrebuiltPackage('oauth2-proxy', VERSION, (platform) => {
  const folder = `oauth2-proxy-v${VERSION}.${platformName(platform)}`;
  const url = `https://github.com/oauth2-proxy/oauth2-proxy/releases/download/v${VERSION}/${folder}.tar.gz`;
  const sha256 = SHA256[platformName(platform)] ?? { url: `${url}-sha256sum.txt` };
  return [{ url, sha256, to: { members: { [`${folder}/oauth2-proxy`]: 'oauth2-proxy' } } }];
});

const build = goPackage({
  name: 'oauth2-proxy',
  version: VERSION,
  seconds: 60,
  binaries: { 'oauth2-proxy': MODULE },
  variables: { [`${MODULE}/pkg/version.VERSION`]: `v${VERSION}` },
});

/** The authenticating proxy that runs on the borders (edge nodes) of zones that configure `signIn`. */
export const oauth2Proxy: Tool = {
  name: 'oauth2-proxy',
  version: VERSION,
  source: { kind: 'packages', packages: [release, build], file: 'oauth2-proxy' },
};
