/** Keeps a restore from scaling a workload down if that would delete data, or overrule its autoscaler. */
import {
  fieldsAt,
  kindOf,
  listAt,
  replicasOf,
  withSpec,
  type ClusterObject,
} from '../../domain/objects/object.ts';
import type { CollectionClient } from '../cloud/kubernetes/collections.ts';
import { valueAt } from '../../domain/unknown-values.ts';

/** Every Kubernetes serves this version. */
const AUTOSCALERS = {
  apiVersion: 'autoscaling/v1',
  kind: 'HorizontalPodAutoscaler',
  plural: 'horizontalpodautoscalers',
  namespaced: true,
};

const firstOrdinalOf = (set: ClusterObject): number => Number(valueAt(set, 'spec.ordinals.start') ?? 0);

function deletesClaims(live: ClusterObject, wanted: ClusterObject): boolean {
  const policy = valueAt(wanted, 'spec.persistentVolumeClaimRetentionPolicy.whenScaled');
  const hasClaims = kindOf(live) === 'StatefulSet' && listAt(live, 'spec', 'volumeClaimTemplates').length > 0;
  if (!hasClaims || policy !== 'Delete' || replicasOf(live) === 0) return false;
  const first = firstOrdinalOf(live);
  const wantedFirst = firstOrdinalOf(wanted);
  return wantedFirst > first || wantedFirst + replicasOf(wanted) < first + replicasOf(live);
}

async function isAutoscaled(api: CollectionClient, { kind, metadata }: ClusterObject): Promise<boolean> {
  for await (const autoscaler of api.list(AUTOSCALERS, metadata.namespace)) {
    const target = fieldsAt(autoscaler, 'spec', 'scaleTargetRef');
    if (target['kind'] === kind && target['name'] === metadata.name) return true;
  }
  return false;
}

export interface KeptReplicas {
  /** What to write over the live object. */
  readonly object: ClusterObject;
  /** Absent if the backup's count is written. */
  readonly reason?: string;
}

export async function keepingReplicas(
  api: CollectionClient,
  live: ClusterObject,
  wanted: ClusterObject,
): Promise<KeptReplicas> {
  const { replicas, ordinals } = fieldsAt(live, 'spec');
  if (deletesClaims(live, wanted))
    return {
      object: withSpec(wanted, { replicas, ordinals }),
      reason: 'Kubernetes would delete the volume claims of the pods that go',
    };
  // An autoscaler does not act on a workload without replicas.
  const shrinks = replicasOf(wanted) > 0 && replicasOf(wanted) < replicasOf(live);
  return shrinks && (await isAutoscaled(api, live))
    ? { object: withSpec(wanted, { replicas }), reason: 'an autoscaler sets that count' }
    : { object: wanted };
}
