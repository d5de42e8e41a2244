/** Defines the Kubernetes binaries (kube-apiserver, kubelet, kubectl and others) as tools, for a given version. */
import { readFileSync, rmSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { condaPackage } from './conda.ts';
import {
  buildGo,
  type GoBuild,
  goPackage,
  goModuleCacheFolder,
  runGo,
  SANDBOX_GO_MODULE,
} from './go-module.ts';
import { platformName } from './platform.ts';
import { definePrebuiltPackage } from './release.ts';
import type { BuildContext, ToolPackage, Tool } from './tool.ts';

/** The version that the sandbox and the tests run: the newest that conda-forge has prebuilt. */
export const SANDBOX_KUBERNETES = '1.34.3';

const NAMES = [
  'kube-apiserver',
  'kube-controller-manager',
  'kube-scheduler',
  'kubelet',
  'kube-proxy',
  'kubectl',
] as const;
type Name = (typeof NAMES)[number];

/** The version whose Go modules are pinned in `go/sandbox`. */
const PINNED = '1.36.3';

/** Checksums of the official binaries of the sandbox's version, and of the version that `init` writes. */
const SHA256: Readonly<Record<string, Readonly<Record<Name, string>>>> = {
  '1.34.3 linux-amd64': {
    'kube-apiserver': '3f676e71f2c933bc7cabb771f7c8d1c07803fcf1475affc9844587d780baee24',
    'kube-controller-manager': '17fcb41d1dd2217b104d3069aeec173475a2cf06c26e69582ea3971093114df8',
    'kube-scheduler': '0432f37ce0e55367dc291f6da8d5a81d0d8cdb0047d20dfefb8d795911852acd',
    kubelet: '0e759f40bbc717c05227ae3994b77786f58f59ffa0137a34958c6b26fa5bcbbd',
    'kube-proxy': 'ed3f8752b6183e6ee257bc5dd41b83685673bd3effe72cfef48723402634ad87',
    kubectl: 'ab60ca5f0fd60c1eb81b52909e67060e3ba0bd27e55a8ac147cbc2172ff14212',
  },
  '1.34.3 linux-arm64': {
    'kube-apiserver': 'b414b6554f1d20d778f0f68011d99a2d20045f850dd495fe86e82c131a104bbf',
    'kube-controller-manager': '5883f9ee65d3a33a6fd80fcade70dd76cd8ff36bd964bd5d5d5b448f431517b1',
    'kube-scheduler': '7ffeea8f78c52470a4e12f5a70298155fe1f5bb285180053fa5b426e26213e66',
    kubelet: '765b740e3ad9c590852652a2623424ec60e2dddce2c6280d7f042f56c8c98619',
    'kube-proxy': '5772da5c909080b42bad6a94203d9568b683329165d6d7759f9f814c04a61472',
    kubectl: '46913a7aa0327f6cc2e1cc2775d53c4a2af5e52f7fd8dacbfbfd098e757f19e9',
  },
  '1.36.3 linux-amd64': {
    'kube-apiserver': '1f217d397234a6d065da663c6e086fdb02c0f0de97a0758ff3e6f3956f4ef8ab',
    'kube-controller-manager': '7edfe976d5a06c7a702d653e914095f4a732a04bb2139115b6a6eba6a9b781c7',
    'kube-scheduler': 'b8955d4518c902110b50a825364339b1fb673822518ce0ba081a69ed634f8eee',
    kubelet: '46707a53209f826ad0f0d62371ac69cd00e78fd9a8176cf5f6f87f18f7f8b718',
    'kube-proxy': 'f1b5eb4462df9d98751264c6256628d90fdc72ba8e9a8025d1f75674f078f254',
    kubectl: 'ebbd080e7c2e275093b55915722043257eb24004363e20acb3c4d71919f88336',
  },
  '1.36.3 linux-arm64': {
    'kube-apiserver': '16001b9d35d23634c361a1e2b7b0fc7abe186984af697ef7a869c8c8cded78b7',
    'kube-controller-manager': '27868a5c822824945b93f2d8a724a5dcd99affc68b47230ae766bff8795bbb84',
    'kube-scheduler': 'ca1c7cd0033942bf9ef7eac80e18375d91f6f29487244c3e685f11163b01a88d',
    kubelet: '57205a5daf5883873d87b4914e1e00bdd7707acd075714788cfb0fc1f60bc414',
    'kube-proxy': '5db204a2f79b26f676137052b45e391f6f8c93b85c85ef0a1f5d72647e3c7834',
    kubectl: '3d86f24401c41ae5a46ac50eef8865fe891d3647d324a0836f6c63757a126e62',
  },
};

const BUILD_SECONDS = 520;

/** The official Kubernetes release binaries. Only kubectl is released for platforms other than Linux. */
const release = (version: string): ToolPackage =>
  definePrebuiltPackage('kubernetes', version, (platform) =>
    NAMES.filter((name) => platform.os === 'linux' || name === 'kubectl').map((name) => {
      const url = `https://dl.k8s.io/release/v${version}/bin/${platform.os}/${platform.arch}/${name}`;
      const pinned = SHA256[`${version} ${platformName(platform)}`]?.[name];
      return { url, sha256: pinned ?? { url: `${url}.sha256` }, to: name };
    }),
  );

const conda = (version: string): ToolPackage =>
  condaPackage({
    name: 'kubernetes',
    version,
    packages: ['kubernetes-server', 'kubernetes-node', 'kubernetes-client'],
    programs: NAMES,
  });

/** Builds all Kubernetes binaries from source in one run, because they share nearly all their dependencies. */
function build(version: string): ToolPackage {
  const [major = '', minor = ''] = version.split('.');
  const prefix = 'k8s.io/component-base/version';
  const programs: GoBuild = {
    binaries: Object.fromEntries(NAMES.map((name) => [name, `k8s.io/kubernetes/cmd/${name}`])),
    variables: {
      [`${prefix}.gitVersion`]: `v${version}`,
      [`${prefix}.gitMajor`]: major,
      [`${prefix}.gitMinor`]: minor,
      [`${prefix}.gitTreeState`]: 'clean',
    },
  };
  if (version === PINNED)
    return goPackage({
      name: 'kubernetes',
      version,
      module: SANDBOX_GO_MODULE,
      seconds: BUILD_SECONDS,
      ...programs,
    });
  return {
    name: 'kubernetes',
    version,
    from: 'Go build',
    seconds: BUILD_SECONDS,
    crossPlatform: true,
    cacheKey: async () => [JSON.stringify(programs)],
    make: async (folder, context) => {
      const module = join(folder, 'module');
      await writeKubernetesGoModule(version, Object.values(programs.binaries), module, context);
      await buildGo(programs, module, folder, context);
      rmSync(module, { recursive: true });
    },
  };
}

/**
 * Writes a Go module that can build Kubernetes. `go install` cannot, because the upstream go.mod points at staging
 * folders that the published module lacks. This module uses their published copies, verified by Go's checksum database.
 */
export async function writeKubernetesGoModule(
  version: string,
  packages: readonly string[],
  module: string,
  context: BuildContext,
): Promise<void> {
  const message = 'downloading Go modules';
  mkdirSync(module, { recursive: true });
  await runGo(['mod', 'download', `k8s.io/kubernetes@v${version}`], module, context, message);
  const upstream = readFileSync(
    join(goModuleCacheFolder(), `k8s.io/kubernetes@v${version}`, 'go.mod'),
    'utf8',
  );
  const staged = Array.from(upstream.matchAll(/^\s*(\S+) => \.\/staging\//gm), ([, name]) => name);
  const lines = [
    'module zonewright.local/kubernetes',
    ...(upstream.match(/^go \S+$/m) ?? []),
    ...(upstream.match(/^godebug \S+=\S+$/gm) ?? []),
    `require k8s.io/kubernetes v${version}`,
    ...staged.map((name) => `replace ${name} => ${name} v${version.replace(/^1/, '0')}`),
  ];
  writeFileSync(join(module, 'go.mod'), `${lines.join('\n')}\n`);
  await runGo(['list', '-mod=mod', '-deps', '-f', '{{""}}', ...packages], module, context, message);
}

export function kubernetesTools(version: string): Record<Name, Tool> {
  const packages = [release(version), conda(version), build(version)];
  const tool = (name: Name): Tool => ({
    name,
    version,
    onPath: {
      command: name,
      args: name === 'kubectl' ? ['version', '--client'] : ['--version'],
      pattern: /^(?:Kubernetes|Client Version:) v(\S+)/m,
      accepts: (found) => found === version,
    },
    source: { kind: 'packages', packages, file: name },
  });
  return Object.fromEntries(NAMES.map((name) => [name, tool(name)])) as Record<Name, Tool>;
}
