import type { CoreV1Api, V1ObjectMeta, V1PersistentVolume, V1Pod } from '@kubernetes/client-node';
import { RECREATABLE_ANNOTATION, shortenNames } from '../../../domain/zone/kubernetes/cluster-resources.ts';
import { isDataPath, nodeDataAt, type NodeData } from '../../../domain/zone/state/node-data.ts';

const isDeclared = (metadata?: V1ObjectMeta): boolean =>
  metadata?.annotations?.[RECREATABLE_ANNOTATION] === 'true';

/** Namespace and name of the claim that a volume is bound to. */
export const boundPvcName = ({ spec }: V1PersistentVolume): string | undefined =>
  spec?.claimRef && `${spec.claimRef.namespace}/${spec.claimRef.name}`;

/** Lists the volumes whose data is annotated as recreatable, on the volume itself or on its claim. */
export async function listVolumesWithRecreatableData(core: CoreV1Api): Promise<V1PersistentVolume[]> {
  const [volumes, claims] = await Promise.all([
    core.listPersistentVolume(),
    core.listPersistentVolumeClaimForAllNamespaces(),
  ]);
  const declared = new Set(
    claims.items
      .filter(({ metadata }) => isDeclared(metadata))
      .map(({ metadata }) => `${metadata?.namespace}/${metadata?.name}`),
  );
  return volumes.items.filter(
    (volume) => isDeclared(volume.metadata) || declared.has(boundPvcName(volume) ?? ''),
  );
}

/** Labels by which provisioners tie a volume to one node, such as `kubernetes.io/hostname` or `topology.topolvm.io/node`. */
const NODE_LABEL = /(^metadata\.name|\/(hostname|node|nodename|nodeid))$/i;

/** The nodes that a volume is tied to. */
const nodesOf = ({ spec }: V1PersistentVolume): string[] =>
  (spec?.nodeAffinity?.required?.nodeSelectorTerms ?? [])
    .flatMap(({ matchExpressions = [], matchFields = [] }) => [...matchExpressions, ...matchFields])
    .flatMap(({ key, operator, values = [] }) => (operator === 'In' && NODE_LABEL.test(key) ? values : []));

/** Whether a volume's data is on a node's own disks, and so is lost with the machine. */
export const isLocalVolume = (volume: V1PersistentVolume): boolean =>
  (volume.spec?.local ?? volume.spec?.hostPath) !== undefined || nodesOf(volume).length > 0;

const localVolumesOf = (node: string, volumes: readonly V1PersistentVolume[]): NodeData[] =>
  volumes
    // A host path without a node affinity has data on every node that has ever mounted it.
    .filter((one) => isLocalVolume(one) && (nodesOf(one).length === 0 || nodesOf(one).includes(node)))
    .map((one) =>
      nodeDataAt(
        `PersistentVolume ${[one.metadata?.name, boundPvcName(one) ?? []].flat().join(' of ')}`,
        (one.spec?.local ?? one.spec?.hostPath)?.path,
      ),
    );

export interface WrittenHostPath extends NodeData {
  readonly volume: string;
  readonly path: string;
}

export function writtenHostPaths({ metadata, spec }: V1Pod): WrittenHostPath[] {
  const containers = [...(spec?.initContainers ?? []), ...(spec?.containers ?? [])];
  const mounts = containers.flatMap(({ volumeMounts = [] }) => volumeMounts);
  return (spec?.volumes ?? [])
    .filter(({ name }) => mounts.some((mount) => mount.name === name && !mount.readOnly))
    .flatMap(({ name, hostPath }) => (hostPath ? [{ volume: name, path: hostPath.path }] : []))
    .filter(({ path }) => !/^\/(usr|lib\w*|run|var\/run|proc|sys|dev)(\/|$)/.test(path))
    .map((one) => ({
      ...one,
      ...nodeDataAt(`host path ${one.path} of ${metadata?.namespace}/${metadata?.name}`, one.path),
    }));
}

/** Describes the PersistentVolumes and writable host paths whose data is on a node. */
export const dataStoredOnNode = (
  node: string,
  pods: readonly V1Pod[],
  volumes: readonly V1PersistentVolume[],
): string[] =>
  shortenNames([...localVolumesOf(node, volumes), ...pods.flatMap(writtenHostPaths)].map(({ what }) => what));

/** Charts already set these annotations for Kubernetes' Cluster Autoscaler. */
export const SAFE_TO_EVICT = 'cluster-autoscaler.kubernetes.io/safe-to-evict';
const SAFE_TO_EVICT_VOLUMES = 'cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes';

/** True if the pod's annotations say that the content of this volume may be lost. */
export function isDisposable({ metadata }: V1Pod, volume: string): boolean {
  const { [SAFE_TO_EVICT]: all, [SAFE_TO_EVICT_VOLUMES]: some = '' } = metadata?.annotations ?? {};
  return all === 'true' || some.split(',').some((one) => one.trim() === volume);
}

/** The data that keeps every watch from deleting a node. */
export function dataHeldByNode(
  node: string,
  pods: readonly V1Pod[],
  volumes: readonly V1PersistentVolume[],
): NodeData[] {
  const paths = pods.flatMap((pod) => {
    const isDaemon = pod.metadata?.ownerReferences?.some(
      ({ kind }) => kind === 'DaemonSet' || kind === 'Node',
    );
    return writtenHostPaths(pod)
      .filter(({ volume, path }) => !isDisposable(pod, volume) && isDataPath(path, isDaemon === true))
      .map(({ what, path }) => nodeDataAt(what, path));
  });
  return shortenNodeData([...localVolumesOf(node, volumes), ...paths]);
}

const MAX_LISTED_DATA = 20;

/** What a data volume would not hold comes first. */
export const shortenNodeData = (data: readonly NodeData[]): NodeData[] =>
  data
    .toSorted((a, b) => Number(a.isOnDataVolume ?? false) - Number(b.isOnDataVolume ?? false))
    .slice(0, MAX_LISTED_DATA);

/** The bound PersistentVolumes, by the namespace and name of their claims. */
export type VolumesByClaim = ReadonlyMap<string | undefined, V1PersistentVolume>;

export const volumesByClaim = (volumes: readonly V1PersistentVolume[]): VolumesByClaim =>
  new Map(volumes.map((volume) => [boundPvcName(volume), volume]));

export const volumeClaimsOf = ({ metadata, spec }: Pick<V1Pod, 'metadata' | 'spec'>): string[] =>
  (spec?.volumes ?? []).flatMap(({ persistentVolumeClaim: claim }) =>
    claim ? [`${metadata?.namespace}/${claim.claimName}`] : [],
  );
