/** Kubernetes objects of any kind, as an API server returns them. */
import { BUILT_IN_APIS } from '../zone/kubernetes/apis.ts';
import { valueAt } from '../unknown-values.ts';

export type Fields = Readonly<Record<string, unknown>>;
export type Labels = Readonly<Record<string, string>>;

export interface OwnerReference {
  readonly apiVersion: string;
  readonly kind: string;
  readonly name: string;
  readonly uid: string;
  readonly controller?: boolean;
}

export interface ManagedFields {
  readonly manager?: string;
  readonly apiVersion?: string;
  readonly operation?: string;
  readonly subresource?: string;
  readonly fieldsV1?: Fields;
}

export interface Metadata {
  readonly name: string;
  readonly namespace?: string | undefined;
  readonly uid?: string | undefined;
  readonly resourceVersion?: string | undefined;
  readonly deletionTimestamp?: string | undefined;
  readonly labels?: Labels | undefined;
  readonly annotations?: Labels | undefined;
  readonly finalizers?: readonly string[] | undefined;
  readonly ownerReferences?: readonly OwnerReference[] | undefined;
  readonly managedFields?: readonly ManagedFields[] | undefined;
}

/** Enough to find an object. */
export interface ObjectIdentity {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: Pick<Metadata, 'name' | 'namespace'>;
}

export interface ClusterObject extends ObjectIdentity {
  readonly metadata: Metadata;
  readonly [field: string]: unknown;
}

type Typed = Pick<ObjectIdentity, 'apiVersion' | 'kind'>;

export const apiGroupOf = ({ apiVersion }: Pick<Typed, 'apiVersion'>): string =>
  apiVersion.includes('/') ? (apiVersion.split('/')[0] ?? '') : '';

const BUILT_IN_GROUPS = new Set([
  '',
  'internal.apiserver.k8s.io',
  'storagemigration.k8s.io',
  ...BUILT_IN_APIS.filter((api) => !api.startsWith('v1')).map((apiVersion) => apiGroupOf({ apiVersion })),
]);

export const isCustomResource = (object: Typed): boolean => !BUILT_IN_GROUPS.has(apiGroupOf(object));

/** The kind of a built-in object, such as `Service`. A custom one includes its group: `Service.serving.knative.dev`. */
export const kindOf = (object: Typed): string =>
  isCustomResource(object) ? `${object.kind}.${apiGroupOf(object)}` : object.kind;

/** Names an object uniquely, whatever its API version: `ConfigMap shop/prices`. */
export function nameOf(object: ObjectIdentity): string {
  const { namespace, name } = object.metadata;
  return `${kindOf(object)} ${namespace === undefined ? '' : `${namespace}/`}${name}`;
}

/** Returns the object at a path of fields, or an empty one. */
export const fieldsAt = (value: unknown, ...path: readonly string[]): Fields =>
  (valueAt(value, path) ?? {}) as Fields;

/** Returns the list at a path of fields, or an empty one. */
export const listAt = (value: unknown, ...path: readonly string[]): readonly Fields[] =>
  (valueAt(value, path) ?? []) as readonly Fields[];

/** Returns a copy without the fields that match, or `undefined` if no field is left. */
export function withoutKeys<T>(
  fields: Readonly<Record<string, T>> | undefined,
  unwanted: RegExp,
): Record<string, T> | undefined {
  const kept = Object.entries(fields ?? {}).filter(([key]) => !unwanted.test(key));
  return kept.length === 0 ? undefined : Object.fromEntries(kept);
}

/** Returns a copy with these fields of `spec` set. A field that is set to `undefined` is not sent. */
export const withSpec = (object: ClusterObject, fields: Fields): ClusterObject => ({
  ...object,
  spec: { ...fieldsAt(object, 'spec'), ...fields },
});

export const withMetadata = (object: ClusterObject, fields: Partial<Metadata>): ClusterObject => ({
  ...object,
  metadata: { ...object.metadata, ...fields },
});

export const withAnnotations = (object: ClusterObject, annotations: Labels): ClusterObject =>
  withMetadata(object, { annotations: { ...object.metadata.annotations, ...annotations } });

/** The programs that have set fields of an object, not counting its status. */
export const managersOf = ({ metadata }: ClusterObject): string[] =>
  (metadata.managedFields ?? []).flatMap(({ manager = '', subresource }) =>
    subresource === 'status' ? [] : [manager],
  );

/** `NaN` for an object without a count, so that it is neither more nor less than another. */
export const replicasOf = (object: ClusterObject): number => Number(valueAt(object, 'spec.replicas'));

const POD_SPEC_PATHS: Readonly<Record<string, readonly string[]>> = {
  Pod: ['spec'],
  CronJob: ['spec', 'jobTemplate', 'spec', 'template', 'spec'],
  ...Object.fromEntries(
    ['DaemonSet', 'Deployment', 'Job', 'ReplicaSet', 'ReplicationController', 'StatefulSet'].map((kind) => [
      kind,
      ['spec', 'template', 'spec'],
    ]),
  ),
};

/** The spec of the pods that a workload starts. `undefined` for any other object. */
export function podSpecOf(object: ClusterObject): Fields | undefined {
  const path = POD_SPEC_PATHS[kindOf(object)];
  return path && fieldsAt(object, ...path);
}
