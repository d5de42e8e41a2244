/**
 * Tells Kubernetes clusters apart by the UID of their `kube-system` namespace. etcd's cluster id cannot: it changes in a
 * restore, and stays the same if a member starts on an empty disk.
 */
import { isAttachedClusterName } from '../attached-cluster.ts';

export const KUBE_SYSTEM_KEY = '/registry/namespaces/kube-system';

export interface ExpectedCluster {
  readonly name: string;
  /** Absent if the API server encrypts namespaces. */
  readonly uid?: string | undefined;
}

/** The UID precedes labels and annotations in protobuf and in JSON. An encrypted namespace shows no UID. */
export const uidOfStoredNamespace = (value: string): string | undefined =>
  value.startsWith('k8s:enc:') ? undefined : /[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/.exec(value)?.[0];

/** Returns milliseconds since the epoch. @param value as Latin-1 */
export function creationTimeOfStoredNamespace(value: string): number | undefined {
  const uid = uidOfStoredNamespace(value);
  if (uid === undefined) return undefined;
  if (value.startsWith('{'))
    return Date.parse(/"creationTimestamp":"(.*?)"/.exec(value)?.[1] ?? '') || undefined;
  // In protobuf, the UID is followed by an empty resource version, the generation, and the seconds as a varint.
  const [, varint] = /[\da-f]{12}2.8.B..([\x80-\xff]{4}.)/s.exec(value) ?? [];
  if (varint === undefined) return undefined;
  return (
    1_000 * varint.split('').reduceRight((seconds, byte) => seconds * 128 + (byte.charCodeAt(0) % 128), 0)
  );
}

/** @param kubeSystem the value of `KUBE_SYSTEM_KEY`, if etcd has that key */
export function whyOtherCluster(
  { uid }: ExpectedCluster,
  kubeSystem: string | undefined,
): string | undefined {
  if (kubeSystem === undefined) return 'etcd has been emptied: it has no namespace kube-system';
  const found = uidOfStoredNamespace(kubeSystem);
  return uid === undefined || found === undefined || found === uid
    ? undefined
    : `etcd holds another cluster: the UID of kube-system is ${found}, expected ${uid}`;
}

export const otherClusterRemedy = (name: string): string =>
  isAttachedClusterName(name)
    ? `restore it with "zonewright etcd restore ${name} latest --whole-cluster", or detach ${name} and attach it again to back up the new cluster`
    : `restore it with "zonewright etcd restore ${name} latest"`;
