/** Proves a backup on this node, and reads from its temporary etcd how the cluster was set up. */
import { join } from 'node:path';
import type { Etcd3 } from 'etcd3';
import { requireDiskSpace } from '../../activities/etcd/disk-space.ts';
import { readRestoredState } from '../../activities/etcd/restored-state.ts';
import { SnapshotRejected, withRestoredEtcd } from '../../activities/etcd/scratch.ts';
import { Message } from '../../agents/protobuf.ts';
import { withAws } from '../../connections/aws.ts';
import { downloadBackup } from '../../connections/backups/download.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { plainSnapshotBytes, type SnapshotRecord } from '../../domain/etcd/backup.ts';
import { KUBE_SYSTEM_KEY, uidOfStoredNamespace } from '../../domain/etcd/identity.ts';
import {
  checkRestoredSnapshot,
  failedChecksText,
  proofVerdict,
  skippedChecksText,
} from '../../domain/etcd/proof.ts';
import {
  CONTROL_PLANE_ROLE,
  inheritableSettings,
  type BackedUpCluster,
  type BackedUpControlPlaneNode,
} from '../../domain/kubeadm/backed-up-cluster.ts';
import {
  COMPONENTS,
  versionOfImage,
  type StaticPod,
  type StaticPods,
} from '../../domain/kubeadm/static-pods.ts';
import { progressBar } from '../../domain/transfers.ts';
import { createProgressEstimator, obtainAllTools } from '../../toolchain/index.ts';
import { readUsedKeys, type UsedKey } from './encryption-keys.ts';

/** etcd allocates its write-ahead log in files of 64 MB. */
export const WAL_BYTES = 128 * 1024 * 1024;

interface BackupToProve {
  readonly context: ZonewrightContext;
  readonly record: SnapshotRecord;
  readonly keyFile: string | undefined;
  readonly workDir: string;
  readonly report: (line: string) => void;
  readonly signal: AbortSignal;
}

export interface ProvenBackup {
  /** The plain snapshot, in the scratch folder. */
  readonly file: string;
  readonly cluster: BackedUpCluster;
  readonly usedKeys: readonly UsedKey[];
  readonly warnings: readonly string[];
}

/** @throws {ClientError} if the snapshot does not hold what its record says */
export async function proveOnNode(backup: BackupToProve): Promise<ProvenBackup> {
  const { context, record, keyFile, workDir, report, signal } = backup;
  const onProgress = createProgressEstimator((line) => report(`tools: ${line}`));
  const tools = await obtainAllTools(['etcd', 'etcdutl'], { signal, onProgress });
  await requireDiskSpace(workDir, 2 * plainSnapshotBytes(record) + WAL_BYTES, { isForRestore: true });
  const file = join(workDir, 'snapshot.db');
  const download = { bucket: context.store.bucket, record, file, keyFile };
  report(`proving ${record.backup}`);
  await withAws(context, ({ s3 }) =>
    downloadBackup(s3, { ...download, onBytes: progressBar('downloading', report) }, signal),
  );
  const refusal = (why: string): Error =>
    new ClientError('refused', `Backup "${record.backup}" is not proven: ${why}`);
  return withRestoredEtcd({ ...tools, folder: workDir }, workDir, file, signal, async (etcd) => {
    const restored = await readRestoredState(etcd, record);
    // The download has compared the object with its record.
    const checks = checkRestoredSnapshot(record, { object: record, restored });
    if (proofVerdict(checks) === 'not proven') throw refusal(failedChecksText(checks));
    const skipped = skippedChecksText(checks);
    return {
      file,
      cluster: {
        ...(await readCluster(etcd)),
        revision: restored.revision,
        etcdVersion: record.source.version,
      },
      usedKeys: await readUsedKeys(etcd, signal),
      warnings: skipped === '' ? [] : [`the backup is only partly proven: ${skipped}`],
    };
  }).catch((error: unknown) =>
    Promise.reject(error instanceof SnapshotRejected ? refusal(error.message) : error),
  );
}

const NODES = '/registry/minions/';

/** These two also answer without a quorum. */
export const readNodeNames = async (etcd: Etcd3): Promise<string[]> =>
  (await etcd.getAll().prefix(NODES).serializable(true).keys()).map((key) => key.slice(NODES.length));

export const readClusterUid = async (etcd: Etcd3): Promise<string | undefined> =>
  uidOfStoredNamespace((await etcd.get(KUBE_SYSTEM_KEY).serializable(true).string('latin1')) ?? '');

/** The field numbers below are those of `k8s.io/api/core/v1/generated.proto`. */
async function readObject(etcd: Etcd3, key: string): Promise<Message | undefined> {
  const value = await etcd.get(`/registry/${key}`).buffer();
  return value?.toString('latin1', 0, 4) === 'k8s\0' ? new Message(value.subarray(4)).message(2) : undefined;
}

async function readCluster(etcd: Etcd3): Promise<Omit<BackedUpCluster, 'revision' | 'etcdVersion'>> {
  const setting = async (configMap: string, key: string): Promise<string | undefined> =>
    (await readObject(etcd, `configmaps/${configMap}`))?.map(2)[key];
  const nodes = await readNodeNames(etcd);
  const controlPlane = [] as BackedUpControlPlaneNode[];
  for (const name of nodes) controlPlane.push(...(await readIfControlPlane(etcd, name)));
  const clusterConfiguration = await setting('kube-system/kubeadm-config', 'ClusterConfiguration');
  return {
    uid: await readClusterUid(etcd),
    isKubeadm: await etcd.get('/registry/configmaps/kube-system/kubeadm-config').exists(),
    kubernetesVersion:
      versionOfImage(controlPlane[0]?.pods['kube-apiserver']) ??
      /kubernetesVersion: v(\S+)/.exec(clusterConfiguration ?? '')?.[1],
    caBundle: await setting('kube-system/kube-root-ca.crt', 'ca.crt'),
    clusterConfiguration,
    kubeletConfiguration: await setting('kube-system/kubelet-config', 'kubelet'),
    server: /server: (\S+)/.exec((await setting('kube-public/cluster-info', 'kubeconfig')) ?? '')?.[1],
    nodes,
    controlPlane,
  };
}

async function readIfControlPlane(etcd: Etcd3, name: string): Promise<BackedUpControlPlaneNode[]> {
  const node = await readObject(etcd, `minions/${name}`);
  const labels = node?.message(1).map(11) ?? {};
  if (node === undefined || !(CONTROL_PLANE_ROLE in labels)) return [];
  const pods: StaticPods = {};
  for (const component of COMPONENTS) {
    const mirror = await readObject(etcd, `pods/kube-system/${component}-${name}`);
    if (mirror) pods[component] = staticPodOf(mirror.message(2));
  }
  const taints = node
    .message(2)
    .messages(5)
    .map((one) => ({ key: one.text(1), value: one.text(2), effect: one.text(3) }));
  const settings = inheritableSettings({ labels, annotations: node.message(1).map(12), taints });
  return [{ name, pods, settings }];
}

function staticPodOf(spec: Message): StaticPod {
  const container = spec.message(2);
  const hostPaths = new Map(spec.messages(1).map((one) => [one.text(1), one.message(2).message(1)]));
  const mounts = container.messages(9).flatMap((mount) => {
    const name = mount.text(1);
    const source = hostPaths.get(mount.text(1));
    if (!source?.text(1)) return [];
    const readOnly = mount.number(2) === 1;
    return { name, hostPath: source.text(1), type: source.text(2), mountPath: mount.text(3), readOnly };
  });
  return { image: container.text(2), command: [...container.texts(3), ...container.texts(4)], mounts };
}
