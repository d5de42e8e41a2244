/** The programs of clusters and stores that zonewright did not create. Only the release tests use them. */
import { condaPackage } from '../conda.ts';
import { SANDBOX_KUBERNETES } from '../kubernetes.ts';
import type { Tool, ToolPackage } from '../tool.ts';
import { developmentGoPackage } from './go-module.ts';

const toolFrom = (only: ToolPackage, file: string): Tool => ({
  name: only.name,
  version: only.version,
  source: { kind: 'packages', packages: [only], file },
});

const prebuilt = (name: string, version: string, from: string, program: string): Tool =>
  toolFrom(condaPackage({ name, version, packages: [from], programs: [program] }), program);

const builtEtcd = (name: string, version: string): Tool =>
  toolFrom(
    developmentGoPackage({ name, version, seconds: 70, binaries: { etcd: 'go.etcd.io/etcd/server/v3' } }),
    'etcd',
  );

export const kubeadm = prebuilt('kubeadm', SANDBOX_KUBERNETES, 'kubernetes-node', 'kubeadm');
export const etcd34 = prebuilt('etcd-3.4', '3.4.16', 'etcd', 'etcd');
export const etcd35 = builtEtcd('etcd-3.5', '3.5.21');
export const etcd36 = builtEtcd('etcd-3.6', '3.6.4');
/** A second S3 server, with TLS and Object Lock. */
export const minio = prebuilt('minio', '2025.01.20.14.49.07', 'minio-server', 'minio');
