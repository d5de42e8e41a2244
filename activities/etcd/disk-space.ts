/** Keeps scratch files from filling a disk. */
import { mkdir, stat, statfs } from 'node:fs/promises';
import { isDiskFull } from '../../connections/backups/download.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { formatMegabytes } from './progress.ts';

/** One of these exists on a node of kubeadm, k3s, RKE2, k0s or a zone, and on a machine that runs only etcd. */
const SIGNS_OF_NODE = ['etcd/member', 'kubelet/pods', 'rancher/k3s', 'rancher/rke2', 'k0s'];
/** The kubelet also watches the disk of its container runtime. A laptop with Docker has these too. */
const RUNTIME_FOLDERS = ['containerd', 'containers'];
/** By default, the kubelet evicts pods when less than this share of its image disk is free. */
const NODE_RESERVE = 0.15;

/** The devices of those folders below `/var/lib` that exist. */
const disksOf = async (folders: readonly string[]): Promise<number[]> =>
  (
    await Promise.all(
      folders.map((name) =>
        stat(`/var/lib/${name}`).then(
          ({ dev }) => [dev],
          () => [],
        ),
      ),
    )
  ).flat();

/** A pod cannot see the node's folders, but its volumes are on the kubelet's disk. */
async function isDiskOfNode(folder: string): Promise<boolean> {
  if (process.env['KUBERNETES_SERVICE_HOST']) return true;
  const [{ dev }, signs, runtimes] = await Promise.all([
    stat(folder),
    disksOf(SIGNS_OF_NODE),
    disksOf(RUNTIME_FOLDERS),
  ]);
  return signs.length > 0 && [...signs, ...runtimes].includes(dev);
}

/**
 * @param options `isForRestore` uses the space that etcd and the kubelet need too, because the cluster depends on the restore
 * @throws {ZonewrightError} `GateFailed` unless `bytes` fit on the disk, and leave that space free
 */
export async function requireDiskSpace(
  folder: string,
  bytes: number,
  { isForRestore = false } = {},
): Promise<void> {
  await mkdir(folder, { recursive: true, mode: 0o700 });
  const { bavail, blocks, bsize } = await statfs(folder);
  const reserve = !isForRestore && (await isDiskOfNode(folder)) ? NODE_RESERVE * blocks * bsize : 0;
  if (bavail * bsize >= bytes + reserve) return;
  const kept =
    reserve === 0 ? '' : `, and ${formatMegabytes(reserve)} must stay free for etcd and the kubelet`;
  throw new ZonewrightError(
    'GateFailed',
    `Cannot write to "${folder}": ${bytes} bytes of disk space are needed, ${bavail * bsize} are free${kept}`,
  );
}

/** Awaits work in a scratch folder. @throws {ZonewrightError} `GateFailed` if the disk fills up all the same */
export const withDiskFullExplained = <T>(folder: string, work: Promise<T>): Promise<T> =>
  work.catch((cause: unknown) => {
    if (!isDiskFull(cause)) throw cause;
    throw new ZonewrightError('GateFailed', `Cannot write to "${folder}": the disk is full`, { cause });
  });
