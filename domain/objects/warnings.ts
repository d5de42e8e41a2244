/** What a user would not expect of a restored object. Each text completes a sentence that begins with the object's name. */
import { kindOf, replicasOf, type ClusterObject } from './object.ts';

export function deletionWarning(live: ClusterObject): string {
  const advice = kindOf(live).startsWith('PersistentVolume')
    ? 'to keep the data, give the volume the reclaim policy Retain now, and restore again once it is gone'
    : 'restore again once it is gone';
  return `is being deleted, which a restore cannot stop; ${advice}`;
}

/** @param whyCountStays why the workload keeps its live number of replicas, if it does */
export function overwriteWarning(
  live: ClusterObject,
  wanted: ClusterObject,
  whyCountStays: string | undefined,
): string | undefined {
  const now = replicasOf(live);
  const then = replicasOf(wanted);
  if (whyCountStays)
    return `keeps its ${now} replicas instead of the backup's ${then}, because ${whyCountStays}`;
  if (then < now) return `is scaled down from ${now} replicas to ${then}`;
  const { name, version, status } = wanted.metadata.labels ?? {};
  const isSuperseded = status === 'deployed' && live.metadata.labels?.['status'] === 'superseded';
  return wanted['type'] === 'helm.sh/release.v1' && isSuperseded
    ? `is not Helm's latest revision; "helm rollback ${name} ${version}" makes its history agree with the restored objects`
    : undefined;
}
