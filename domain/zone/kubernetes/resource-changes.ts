/** Changes to the `resources` of an existing zone, and which objects are deleted when an entry no longer has them. */
import { z } from 'zod';
import { chunksOf } from '../../pagination.ts';
import { objectRefOf, renderedResourcesSchema, type KubernetesObject } from './initial-resources.ts';
import { KEEP_ANNOTATION, isAnnotatedToKeep } from './resource-secrets.ts';
import {
  STAGE_OBJECTS,
  type RenderedManifestOrChart,
  type StagedManifestOrChart,
} from './resource-stages.ts';

/** What remains to be done in the cluster. The manifest holds it until an update has finished. */
export const pendingResourcesSchema = z.strictObject({
  /** The documents to apply, in order: new and changed entries, then the one that deletes obsolete objects. */
  apply: z.array(renderedResourcesSchema),
  /** The earlier renderings of changed and removed entries, whose objects may still exist. */
  former: z.array(renderedResourcesSchema),
  /** The entries that have never been applied completely. Their charts run install hooks, not upgrade hooks. */
  added: z.array(z.string()),
});
export type PendingResources = z.output<typeof pendingResourcesSchema>;

/** The name of the document that deletes obsolete objects. It is not a valid name for an entry. */
export const DELETIONS_NAME = 'the deletion of obsolete objects';

/** Kinds that are never deleted, because data or other objects would be deleted with them. */
const KEPT_KINDS = ['Namespace', 'CustomResourceDefinition', 'PersistentVolumeClaim', 'PersistentVolume'];

const NAMESPACED_KINDS =
  `ConfigMap CronJob DaemonSet Deployment EndpointSlice Endpoints HorizontalPodAutoscaler Ingress Job
  Lease LimitRange NetworkPolicy PersistentVolumeClaim Pod PodDisruptionBudget PodTemplate ReplicaSet ReplicationController
  ResourceQuota Role RoleBinding Secret Service ServiceAccount StatefulSet`.split(/\s+/);

/**
 * Identifies an object across API versions. The namespace counts only for kinds that are known to have one: a
 * cluster-scoped object stays the same object when the namespace of its entry changes.
 */
function identityOf({ apiVersion, kind, metadata }: KubernetesObject): string {
  const group = apiVersion.includes('/') ? (apiVersion.split('/')[0] ?? '') : '';
  const isBuiltIn = !group.includes('.') || group.endsWith('.k8s.io');
  const namespace = isBuiltIn && NAMESPACED_KINDS.includes(kind) ? metadata.namespace : '';
  return [group, kind, namespace, metadata.name].join('/');
}

/** The objects of a document, each with its namespace and with nothing else that deleting it does not need. */
const objectsOf = ({ namespace: fallback, objects }: RenderedManifestOrChart): KubernetesObject[] =>
  objects.map((object) => {
    const { apiVersion, kind, name, namespace } = objectRefOf(object, fallback);
    const annotations = isAnnotatedToKeep(object) ? { annotations: { [KEEP_ANNOTATION]: 'keep' } } : {};
    return { apiVersion, kind, metadata: { name, namespace, ...annotations } };
  });

export interface ObsoleteObjects {
  /** The objects to delete, in reverse order of their creation. */
  readonly deleted: readonly KubernetesObject[];
  readonly kept: readonly KubernetesObject[];
}

/** Finds the objects that earlier renderings had and that no entry has any more. */
export function findObsoleteObjects(
  former: readonly RenderedManifestOrChart[],
  wanted: readonly RenderedManifestOrChart[],
): ObsoleteObjects {
  const stay = new Set(wanted.flatMap(objectsOf).map(identityOf));
  const obsolete = former.flatMap(objectsOf).filter((object) => !stay.has(identityOf(object)));
  const byPath = new Map(obsolete.map((one) => [`${identityOf(one)}/${one.metadata.namespace}`, one]));
  const all = [...byPath.values()].toReversed();
  const isKept = (object: KubernetesObject) => KEPT_KINDS.includes(object.kind) || isAnnotatedToKeep(object);
  return { deleted: all.filter((object) => !isKept(object)), kept: all.filter(isKept) };
}

/** The document with which a border deletes the objects. */
export const documentThatDeletes = (objects: readonly KubernetesObject[]): StagedManifestOrChart => ({
  namespace: 'default',
  objects,
  origins: objects.map(() => 'no longer in "resources"'),
  stages: chunksOf([...objects.keys()], STAGE_OBJECTS).map((positions) => ({
    action: 'delete',
    objects: positions,
    awaited: [],
  })),
});
