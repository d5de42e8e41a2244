/** The order in which objects are restored. */
import { isCustomResource, kindOf, nameOf, type ClusterObject, type OwnerReference } from './object.ts';

const OTHER_BUILT_IN = '(other built-in kinds)';
const CUSTOM = '(custom resources)';

/** Each kind comes after those that it needs. Whatever can refuse other objects comes last. */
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

function rankOfKind(object: ClusterObject): number {
  const rank = ORDER.indexOf(kindOf(object));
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
