/** The order in which objects are restored. */
import { quantityValue } from '../quantities.ts';
import {
  fieldsAt,
  isCustomResource,
  kindOf,
  nameOf,
  type ClusterObject,
  type OwnerReference,
} from './object.ts';

const POD_QUOTA = '(quotas that limit pods)';
const OTHER_BUILT_IN = '(other built-in kinds)';
const CUSTOM = '(custom resources)';

/** Each kind comes after those that it needs. Whatever can refuse other objects comes last, unless a controller's pods need it. */
const ORDER: readonly string[] = [
  'CustomResourceDefinition',
  'Namespace',
  'PriorityClass',
  'RuntimeClass',
  'StorageClass',
  'ServiceAccount',
  'ClusterRole',
  'Role',
  'ClusterRoleBinding',
  'RoleBinding',
  'Secret',
  'ConfigMap',
  'PersistentVolume',
  'PersistentVolumeClaim',
  'LimitRange',
  'NetworkPolicy',
  'Service',
  'Pod',
  POD_QUOTA,
  OTHER_BUILT_IN,
  CUSTOM,
  'ResourceQuota',
  'APIService',
  'ValidatingAdmissionPolicy',
  'ValidatingAdmissionPolicyBinding',
  'MutatingAdmissionPolicy',
  'MutatingAdmissionPolicyBinding',
  'ValidatingWebhookConfiguration',
  'MutatingWebhookConfiguration',
];

const POD_RESOURCE =
  /^((count\/)?pods|cpu|memory|ephemeral-storage|(hugepages-|limits\.|requests\.(?!storage$)).+)$/;
/** The counts of objects that are restored after the quotas of pods. */
const LATER_COUNT = /^(replicationcontrollers|count\/.+\..+|count\/replicationcontrollers)$/;
const WORKLOAD_COUNT = /^((count\/)?replicationcontrollers|count\/\w+\.(apps|batch))$/;

/**
 * True for a quota that must be in force before controllers create pods, and that refuses none of the later objects. It would
 * refuse workloads that were over their count already, and a custom kind until its controller has discovered that kind.
 */
export function isPodQuota(object: ClusterObject): boolean {
  if (kindOf(object) !== 'ResourceQuota') return false;
  const hard = fieldsAt(object, 'spec', 'hard');
  const used = fieldsAt(object, 'status', 'used');
  const names = Object.keys(hard);
  const hasRoom = (name: string): boolean =>
    quantityValue(String(used[name] ?? 0)) <= quantityValue(String(hard[name]));
  return (
    names.some((name) => POD_RESOURCE.test(name)) &&
    names.filter((name) => LATER_COUNT.test(name)).every((name) => WORKLOAD_COUNT.test(name) && hasRoom(name))
  );
}

function rankOfKind(object: ClusterObject): number {
  const rank = ORDER.indexOf(isPodQuota(object) ? POD_QUOTA : kindOf(object));
  return rank >= 0 ? rank : ORDER.indexOf(isCustomResource(object) ? CUSTOM : OTHER_BUILT_IN);
}

/**
 * The owners that a restored object refers to again. A claim cannot wait for its StatefulSet, which would create an
 * empty one first. The StatefulSet's controller adopts it.
 */
export const ownersToRestore = ({ metadata }: ClusterObject): readonly OwnerReference[] =>
  metadata.ownerReferences?.filter(({ controller }) => controller !== true) ?? [];

/**
 * Groups objects into batches, in the order of their restore. The objects of one batch do not depend on each other. An
 * object comes after its owners, because it refers to their new uids.
 */
export function inRestoreOrder(objects: readonly ClusterObject[]): ClusterObject[][] {
  const byUid = new Map(objects.map((object) => [object.metadata.uid, object]));
  const ranks = new Map<ClusterObject, number>();
  const rankOf = (object: ClusterObject): number => {
    if (!ranks.has(object)) {
      // Set first, so that owners that form a cycle end the recursion.
      ranks.set(object, rankOfKind(object));
      const owners = ownersToRestore(object).flatMap(({ uid }) => byUid.get(uid) ?? []);
      ranks.set(object, Math.max(rankOfKind(object), ...owners.map((owner) => rankOf(owner) + 1 / 64)));
    }
    return ranks.get(object) ?? 0;
  };
  const byName = objects.toSorted((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1));
  return [...Map.groupBy(byName, rankOf)].toSorted(([a], [b]) => a - b).map(([, batch]) => batch);
}
