import { goParcel, SANDBOX } from './go-module.ts';
import type { Tool } from './tool.ts';

const VERSION = '1.36.3';
const NAMES = [
  'kube-apiserver',
  'kube-controller-manager',
  'kube-scheduler',
  'kubelet',
  'kube-proxy',
  'kubectl',
] as const;

/** Of the official release, as kops and kubespray pin them too; Node's names of architectures. */
const SHA256: Readonly<Partial<Record<string, Readonly<Record<(typeof NAMES)[number], string>>>>> = {
  x64: {
    'kube-apiserver': '1f217d397234a6d065da663c6e086fdb02c0f0de97a0758ff3e6f3956f4ef8ab',
    'kube-controller-manager': '7edfe976d5a06c7a702d653e914095f4a732a04bb2139115b6a6eba6a9b781c7',
    'kube-scheduler': 'b8955d4518c902110b50a825364339b1fb673822518ce0ba081a69ed634f8eee',
    kubelet: '46707a53209f826ad0f0d62371ac69cd00e78fd9a8176cf5f6f87f18f7f8b718',
    'kube-proxy': 'f1b5eb4462df9d98751264c6256628d90fdc72ba8e9a8025d1f75674f078f254',
    kubectl: 'ebbd080e7c2e275093b55915722043257eb24004363e20acb3c4d71919f88336',
  },
  arm64: {
    'kube-apiserver': '16001b9d35d23634c361a1e2b7b0fc7abe186984af697ef7a869c8c8cded78b7',
    'kube-controller-manager': '27868a5c822824945b93f2d8a724a5dcd99affc68b47230ae766bff8795bbb84',
    'kube-scheduler': 'ca1c7cd0033942bf9ef7eac80e18375d91f6f29487244c3e685f11163b01a88d',
    kubelet: '57205a5daf5883873d87b4914e1e00bdd7707acd075714788cfb0fc1f60bc414',
    'kube-proxy': '5db204a2f79b26f676137052b45e391f6f8c93b85c85ef0a1f5d72647e3c7834',
    kubectl: '3d86f24401c41ae5a46ac50eef8865fe891d3647d324a0836f6c63757a126e62',
  },
};

const release = (name: string): string => {
  const architecture = process.arch === 'x64' ? 'amd64' : process.arch;
  return `https://dl.k8s.io/release/v${VERSION}/bin/linux/${architecture}/${name}`;
};

const version = (name: string): string => `k8s.io/component-base/version.${name}`;

/** One parcel: they share nearly everything that takes time to compile. */
const parcel = goParcel({
  name: 'kubernetes',
  version: VERSION,
  module: SANDBOX,
  seconds: 520,
  downloads: Object.entries(SHA256[process.arch] ?? {}).map(([name, sha256]) => ({
    ...{ url: release(name), sha256, to: name },
  })),
  binaries: Object.fromEntries(NAMES.map((name) => [name, `k8s.io/kubernetes/cmd/${name}`])),
  variables: {
    [version('gitVersion')]: `v${VERSION}`,
    [version('gitMajor')]: '1',
    [version('gitMinor')]: '36',
    [version('gitTreeState')]: 'clean',
  },
});

function binary(name: (typeof NAMES)[number]): Tool {
  return {
    name,
    version: VERSION,
    onPath: {
      command: name,
      args: name === 'kubectl' ? ['version', '--client'] : ['--version'],
      pattern: /^(?:Kubernetes|Client Version:) v(\S+)/m,
      accepts: (found) => found === VERSION,
    },
    source: { kind: 'parcel', parcel, file: name },
    install: `curl -fLO ${release(name)} && install ${name} /usr/local/bin/`,
  };
}

export const kubeApiserver = binary('kube-apiserver');
export const kubeControllerManager = binary('kube-controller-manager');
export const kubeScheduler = binary('kube-scheduler');
export const kubelet = binary('kubelet');
export const kubeProxy = binary('kube-proxy');
export const kubectl = binary('kubectl');
