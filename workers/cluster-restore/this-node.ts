/** Finds out what kind of machine this is, and refuses one on which a backup would not bring the cluster back. */
import { createHash, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { dirname } from 'node:path';
import { connect } from 'node:tls';
import { hostOfEndpoint } from '../../connections/backups/etcd-check.ts';
import { ClientError } from '../../connections/errors.ts';
import type { BackedUpCluster } from '../../domain/kubeadm/backed-up-cluster.ts';
import {
  controlPlaneAddresses,
  neededFiles,
  planBlankMachine,
  type BlankMachine,
  type BlankMachinePlan,
} from '../../domain/kubeadm/blank-machine.ts';
import {
  flagOf,
  hostPathOf,
  initialMembersOf,
  memberOfPod,
  versionOfImage,
  type EtcdMember,
  type StaticPods,
} from '../../domain/kubeadm/static-pods.ts';
import { minorVersionOf } from '../../domain/zone/spec/versions.ts';
import { executablesOnPath } from '../../toolchain/on-path.ts';
import { KUBELET_FILES, localAddressTowards } from './blank-machine.ts';
import { runProgram } from './programs.ts';
import { competingManifests, KUBERNETES, MANIFESTS, readStaticPods } from './surviving-node.ts';

const OTHER_DISTRIBUTIONS: Readonly<Record<string, string>> = {
  '/var/lib/rancher/k3s': 'k3s',
  '/var/lib/rancher/rke2': 'RKE2',
  '/var/lib/k0s': 'k0s',
  '/var/snap/microk8s': 'MicroK8s',
};

export const refusal = (why: string, expectation: string): ClientError =>
  new ClientError('refused', `Cannot restore the whole cluster here: ${why}`, { expectation });

const unsupported = (why: string, cluster: string): ClientError =>
  refusal(
    why,
    `kubeadm with etcd as a static pod. For any other cluster, run "zonewright etcd download ${cluster} latest snapshot.db", and restore that file as its manual says`,
  );

export interface SurvivingNode {
  readonly pods: StaticPods;
  /** Its own member, followed by those that its manifest names. */
  readonly members: readonly [EtcdMember, ...EtcdMember[]];
  readonly dataDir: string;
  readonly pkiFolder: string;
}

const pkiFolderOf = (pods: StaticPods): string =>
  dirname(flagOf(pods['kube-apiserver'], 'service-account-key-file') ?? `${KUBERNETES}/pki/sa.pub`);

/** Returns `undefined` for a blank machine. */
export function readSurvivingNode(cluster: string): SurvivingNode | undefined {
  const pods = readStaticPods();
  if (!KUBELET_FILES.some((file) => existsSync(file))) {
    const other = Object.entries(OTHER_DISTRIBUTIONS).find(([folder]) => existsSync(folder));
    if (other) throw unsupported(`this machine has ${other[1]} in ${other[0]}`, cluster);
    if (executablesOnPath('kubeadm').length === 0) throw unsupported('kubeadm is not on PATH', cluster);
    return undefined;
  }
  if (pods['kube-apiserver'] === undefined)
    throw refusal(
      `this node has no kube-apiserver in ${MANIFESTS}`,
      'a control-plane node of kubeadm with its manifests in place, or a blank machine. For other distributions, see "zonewright etcd download"',
    );
  const competing = competingManifests();
  if (competing.length > 0)
    throw refusal(
      `several manifests define the same static pod: ${competing.join(', ')}`,
      'one for each pod; move the copies to another folder',
    );
  const { etcd } = pods;
  const member = memberOfPod(pods.etcd);
  if (etcd === undefined || member === undefined)
    throw unsupported(`its etcd is external: ${flagOf(pods['kube-apiserver'], 'etcd-servers')}`, cluster);
  const dataDir = hostPathOf(etcd, flagOf(etcd, 'data-dir') ?? '');
  if (dataDir === undefined || flagOf(etcd, 'wal-dir') !== undefined)
    throw unsupported("etcd's data is not in one --data-dir on the node's disk", cluster);
  return { pods, members: [member, ...initialMembersOf(etcd)], dataDir, pkiFolder: pkiFolderOf(pods) };
}

/** The keys, because a CA's certificate can be renewed. */
const publicKeysIn = (pem: string): string[] =>
  (pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? []).map((one) =>
    createHash('sha256')
      .update(new X509Certificate(one).publicKey.export({ type: 'spki', format: 'der' }))
      .digest('hex'),
  );

/** Returns warnings. With another CA, every node and every token of the backup would be rejected. */
export function checkAuthority(pkiFolder: string, { caBundle }: BackedUpCluster, cluster: string): string[] {
  const file = `${pkiFolder}/ca.crt`;
  if (caBundle === undefined) return [`the backup's CA cannot be read, so it was not compared with ${file}`];
  const backedUp = publicKeysIn(caBundle);
  if (publicKeysIn(readFileSync(file, 'utf8')).some((key) => backedUp.includes(key))) return [];
  throw refusal(
    `${file} is not the CA of the backup, so this is another cluster`,
    `a node of ${cluster}, or its saved CAs. To move objects into this cluster, see "zonewright etcd open --export"`,
  );
}

/** Returns warnings. Both programs read only their own minor version's data, and that of the one before. */
export function checkVersions({ pods }: SurvivingNode, backup: BackedUpCluster): string[] {
  const versions = [
    ['Kubernetes', backup.kubernetesVersion, versionOfImage(pods['kube-apiserver'])],
    ['etcd', backup.etcdVersion, versionOfImage(pods.etcd)],
  ] as const;
  return versions.flatMap(([program, backedUp, present]) => {
    if (backedUp === undefined || present === undefined)
      return `the version of ${program} is unknown, so this node's was not compared with the backup's`;
    const minorsAhead = minorVersionOf(present) - minorVersionOf(backedUp);
    if (minorsAhead === 0) return [];
    const difference = `the backup is of ${program} ${backedUp}, and this node runs ${present}`;
    if (minorsAhead === 1)
      return `${difference}. The add-ons and kubeadm's settings go back to before the upgrade`;
    throw refusal(difference, 'a backup of the same minor version, or of the one before');
  });
}

export function assertKubeadmBackup({ isKubeadm }: BackedUpCluster, cluster: string): void {
  if (!isKubeadm) throw unsupported('the backup has no ConfigMap kube-system/kubeadm-config', cluster);
}

export async function planForBlankMachine(
  backup: BackedUpCluster,
  cluster: string,
): Promise<BlankMachinePlan> {
  const { clusterConfiguration, kubeletConfiguration, kubernetesVersion = '' } = backup;
  const [formerAddress] = controlPlaneAddresses(backup);
  if (clusterConfiguration === undefined || kubeletConfiguration === undefined || formerAddress === undefined)
    throw unsupported("kubeadm's settings and static pods are encrypted in the backup, or missing", cluster);
  const address = await localAddressTowards(formerAddress).catch(() => {
    throw refusal(
      `this machine has no route to ${formerAddress}`,
      "a default route, or one to the cluster's network",
    );
  });
  const settings = { ...backup, clusterConfiguration, kubeletConfiguration };
  const plan = planBlankMachine(settings, hostname().toLowerCase(), address);
  if (plan === undefined) throw unsupported('the cluster has an external etcd', cluster);
  const missing = neededFiles(plan.machine).filter((file) => !existsSync(file));
  if (missing.length > 0)
    throw refusal(
      `this blank machine lacks ${missing.join(', ')}`,
      "the files that you have saved from the cluster's control plane",
    );
  const [installed = ''] =
    /\d+\.\d+\.\d+/.exec(await runProgram('kubeadm', 'version', '--output=short')) ?? [];
  if (minorVersionOf(installed) !== minorVersionOf(kubernetesVersion))
    throw refusal(
      `this machine has kubeadm ${installed}`,
      `kubeadm and the kubelet of Kubernetes ${kubernetesVersion}`,
    );
  return plan;
}

/** The control-plane nodes can have been replaced since the backup. A load balancer alone completes no handshake. */
export async function assertNoApiServer({ formerServer, pkiFolder }: BlankMachine): Promise<void> {
  const host = hostOfEndpoint(formerServer);
  const port = Number(new URL(formerServer).port || 443);
  const socket = connect({ host, port, ca: readFileSync(`${pkiFolder}/ca.crt`) });
  const answers = await once(socket, 'secureConnect', { signal: AbortSignal.timeout(3_000) }).then(
    () => true,
    () => false,
  );
  socket.on('error', () => undefined).destroy();
  if (answers)
    throw refusal(
      `the cluster's API still answers at ${formerServer}`,
      'the command on its control-plane nodes, or those nodes to be switched off',
    );
}
