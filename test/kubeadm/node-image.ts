/** The disk of a kubeadm node: Debian with kubeadm, the kubelet, containerd and the images of a control plane. */
import { createHash } from 'node:crypto';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { CODE_ROOT } from '../../bin/installation.ts';
import { SOURCE_IMAGE_LINKS } from '../../sandbox/machines/source-image-files.ts';
import { runHostCommand } from '../../sandbox/network/commands.ts';
import { obtainAllTools, SANDBOX_KUBERNETES, TOOLS } from '../../toolchain/index.ts';

const SERVERS = ['kube-apiserver', 'kube-controller-manager', 'kube-scheduler'] as const;
/** The cluster's etcd is older than zonewright's `etcdutl`, as most are. */
const ETCD = 'etcd-3.6';
export const NODE_TOOLS = [
  ...SERVERS,
  ETCD,
  'kube-proxy',
  'kubelet',
  'kubectl',
  'kubeadm',
  'coredns',
  'base-root',
] as const;

export const WORKER_IMAGES = ['pause', 'busybox', 'kube-proxy', 'coredns'];
export const CONTROL_PLANE_IMAGES = [...WORKER_IMAGES, 'etcd', ...SERVERS];

const SANDBOX_FILES = join(CODE_ROOT, 'sandbox/machines/container');
const profile = (name: string) => readFileSync(join(SANDBOX_FILES, 'etc/zonewright/profile.d', name), 'utf8');
/** conda-forge's programs need it, although ldd calls them static. */
const LOADER = '/lib64/ld-linux-x86-64.so.2';

/** kubeadm drops an empty `enforceNodeAllocatable`. No image can be pulled again, so none may be collected. */
export const KUBEADM_CONFIGURATION = `apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v${SANDBOX_KUBERNETES}
imageRepository: registry.test
etcd: { local: { imageTag: ${TOOLS[ETCD].version}-0 } }
dns: { imageTag: v1 }
networking: { podSubnet: 10.244.0.0/16 }
---
${profile('kubelet.yaml').replace('Allocatable: []', 'Allocatable: [none]')}imageGCHighThresholdPercent: 100
---
${profile('kube-proxy.yaml')}`;

/** As in Kubernetes' packages. */
const KUBELET_UNIT = `[Unit]
After=containerd.service
StartLimitIntervalSec=0
[Service]
EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
ExecStart=/usr/local/bin/kubelet --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf --config=/var/lib/kubelet/config.yaml $KUBELET_KUBEADM_ARGS
Restart=always
RestartSec=10
[Install]
WantedBy=multi-user.target
`;

export function writeBelow(root: string, path: string, content: string, mode = 0o644) {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  rmSync(join(root, path), { force: true });
  writeFileSync(join(root, path), content, { mode });
}

function linkBelow(root: string, path: string, target: string) {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  rmSync(join(root, path), { force: true });
  symlinkSync(target, join(root, path));
}

export async function buildNodeImage(root: string) {
  const tools = await obtainAllTools(NODE_TOOLS);
  mkdirSync(root);
  await runHostCommand('tar', ['-xf', tools['base-root'], '-C', root]);
  for (const path of ['usr/local/lib/zonewright-sandbox', 'etc/systemd/system'])
    cpSync(join(SANDBOX_FILES, path), join(root, path), { recursive: true });
  for (const [path, target] of Object.entries(SOURCE_IMAGE_LINKS)) linkBelow(root, path, target);
  for (const unit of ['haproxy', 'ssh', 'cloud-init-local', 'cloud-init', 'cloud-config', 'cloud-final'])
    linkBelow(root, `etc/systemd/system/${unit}.service`, '/dev/null');
  rmSync(join(root, 'etc/hostname'), { force: true });
  writeBelow(root, 'etc/cloud/cloud-init.disabled', '');
  writeBelow(root, 'etc/machine-id', '');
  writeBelow(root, 'etc/resolv.conf', 'nameserver 10.77.0.1\n');
  const runtime = `  sandbox_image = "registry.test/pause:3.10.1"
[plugins."io.containerd.grpc.v1.cri".cni]
  bin_dir = "/usr/lib/cni"
`;
  writeBelow(root, 'etc/containerd/config.toml', profile('containerd.toml') + runtime);
  writeBelow(root, 'etc/systemd/system/kubelet.service', KUBELET_UNIT);
  linkBelow(root, 'etc/systemd/system/multi-user.target.wants/kubelet.service', '../kubelet.service');
  for (const name of ['kubeadm', 'kubelet', 'kubectl'] as const)
    cpSync(tools[name], join(root, 'usr/local/bin', name), { dereference: true });
  await buildContainerImages(root, tools);
}

async function buildContainerImages(root: string, tools: Record<(typeof NODE_TOOLS)[number], string>) {
  const inRoot = (...command: string[]) => runHostCommand('chroot', [root, ...command]);
  const version = `v${SANDBOX_KUBERNETES}`;
  const busybox = join(root, 'usr/bin/busybox');
  for (const name of SERVERS) await writeImage(root, name, version, { program: tools[name] });
  await writeImage(root, 'etcd', `${TOOLS[ETCD].version}-0`, { program: tools[ETCD] });
  await writeImage(root, 'coredns', 'v1', { program: tools.coredns, entrypoint: ['coredns'] });
  const sleep = ['sh', '-c', 'trap exit TERM; sleep 2147483647 & wait'];
  const applets = (await inRoot('busybox', '--list'))
    .trim()
    .split('\n')
    .filter((name) => name !== 'busybox');
  const links = applets.map((name) => [`bin/${name}`, '/usr/local/bin/busybox'] as const);
  await writeImage(root, 'pause', '3.10.1', { program: busybox, as: 'busybox', links, entrypoint: sleep });
  await writeImage(root, 'busybox', '1', { program: busybox, links });
  const iptables = '/usr/sbin/xtables-nft-multi';
  const libraries = (await inRoot(LOADER, '--list', iptables)).match(/\/lib\S+/g) ?? [];
  await writeImage(root, 'kube-proxy', version, {
    program: tools['kube-proxy'],
    files: [iptables, '/usr/lib/x86_64-linux-gnu/xtables', '/lib/x86_64-linux-gnu/libm.so.6', ...libraries],
    links: ['iptables', 'ip6tables'].flatMap((name) =>
      ['', '-save', '-restore'].map((end) => [`usr/sbin/${name}${end}`, iptables] as const),
    ),
  });
}

interface ImageContent {
  readonly program: string;
  /** The program's name in the image. Default: the image's name. */
  readonly as?: string;
  /** Paths on the node. */
  readonly files?: readonly string[];
  readonly links?: readonly (readonly [path: string, target: string])[];
  readonly entrypoint?: readonly string[];
}

/** Writes an archive of one layer, as `docker save` would, to `/images` of the node. */
async function writeImage(
  root: string,
  name: string,
  tag: string,
  { program, as = name, files = [], links = [], entrypoint }: ImageContent,
) {
  const folder = mkdtempSync(join(root, 'image-'));
  const layer = join(folder, 'layer');
  mkdirSync(join(layer, 'tmp'), { recursive: true });
  cpSync(program, join(layer, 'usr/local/bin', as), { dereference: true });
  // Inside the node's root, where the libraries' links lead to the right files.
  await runHostCommand('chroot', [
    root,
    'cp',
    '-rL',
    '--parents',
    ...new Set([LOADER, ...files]),
    layer.slice(root.length),
  ]);
  for (const [path, target] of links) linkBelow(layer, path, target);
  await runHostCommand('tar', ['-cf', join(folder, 'layer.tar'), '-C', layer, '.']);
  const digest = createHash('sha256')
    .update(readFileSync(join(folder, 'layer.tar')))
    .digest('hex');
  const config = { Env: ['PATH=/usr/local/bin:/usr/sbin:/bin'], Entrypoint: entrypoint };
  const rootfs = { type: 'layers', diff_ids: [`sha256:${digest}`] };
  writeBelow(folder, 'config.json', JSON.stringify({ architecture: 'amd64', os: 'linux', config, rootfs }));
  const manifest = {
    Config: 'config.json',
    RepoTags: [`registry.test/${name}:${tag}`],
    Layers: ['layer.tar'],
  };
  writeBelow(folder, 'manifest.json', JSON.stringify([manifest]));
  mkdirSync(join(root, 'images'), { recursive: true });
  const archive = join(root, 'images', `${name}.tar`);
  await runHostCommand('tar', ['-cf', archive, '-C', folder, 'manifest.json', 'config.json', 'layer.tar']);
  rmSync(folder, { recursive: true });
}
