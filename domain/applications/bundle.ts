/** The objects of an application, as they are sealed in the zone store and delivered to a border. */
import type { KubernetesObject } from '../zone/kubernetes/initial-resources.ts';
import { mapAt } from './references.ts';

export interface BundledObject {
  readonly content: KubernetesObject;
  /** Ignored for a cluster-scoped kind. */
  readonly namespace: string;
  /** A keyed hash if the object may contain a secret. */
  readonly digest: string;
  /** `deployment`: a service's Deployment. `copy`: a versioned copy of a ConfigMap or Secret, which the service's pods read. */
  readonly role?: 'deployment' | 'copy' | undefined;
}

export interface PackedBundle {
  /** The `BundledObject`s in the order in which they are applied, as gzipped JSON in Base64. */
  readonly packed: string;
  /** Keeps the bundle's digest from confirming a guessed Secret. */
  readonly salt?: string | undefined;
}

/** The server-side apply field manager for the objects of all applications. */
export const FIELD_MANAGER = 'zonewright-services';

/** "false" turns off versioned copies: of the annotated ConfigMap or Secret, or of all that the annotated Deployment uses. */
export const VERSIONED_COPY_ANNOTATION = 'zonewright.dev/versioned-copy';

/** Applied in this order, before the workloads. */
const APPLIED_FIRST = [
  'Namespace',
  'CustomResourceDefinition',
  'PriorityClass',
  'ServiceAccount',
  'Secret',
  'ConfigMap',
  'PersistentVolume',
  'PersistentVolumeClaim',
  'ClusterRole',
  'Role',
  'ClusterRoleBinding',
  'RoleBinding',
  'Service',
];

/** Objects of the same rank do not depend on each other. */
export const applyRank = ({ kind }: Pick<KubernetesObject, 'kind'>): number =>
  APPLIED_FIRST.includes(kind) ? APPLIED_FIRST.indexOf(kind) : APPLIED_FIRST.length;

/** The other kinds may need a running pod of the application, such as that of its admission webhook. */
export const isAppliedBeforePods = ({ kind }: Pick<KubernetesObject, 'kind'>): boolean =>
  APPLIED_FIRST.includes(kind);

export const isConfiguration = ({ apiVersion, kind }: KubernetesObject): boolean =>
  apiVersion === 'v1' && ['ConfigMap', 'Secret'].includes(kind);

/** A ConfigMap or Secret without data is filled at run time, by the application or a controller. */
export const hasFixedData = (object: KubernetesObject): boolean =>
  object['type'] !== 'kubernetes.io/service-account-token' &&
  Object.values({ ...mapAt(object, 'data'), ...mapAt(object, 'binaryData') }).some((value) => value !== '');

export const isFilledAtRunTime = (object: KubernetesObject): boolean =>
  isConfiguration(object) && !hasFixedData(object);

export const isBuiltIn = ({ apiVersion }: Pick<KubernetesObject, 'apiVersion'>): boolean =>
  /^(v1$|(apps|autoscaling|batch|policy|(admissionregistration|apiregistration|(gateway\.)?networking|rbac\.authorization|scheduling)\.k8s\.io)\/)/.test(
    apiVersion,
  );

/** True for an object that may hold data, or that Helm would keep too. */
export const isNeverDeleted = (object: KubernetesObject): boolean =>
  !isBuiltIn(object) ||
  /^(Namespace|PersistentVolume(Claim)?|StatefulSet)$/.test(object.kind) ||
  isFilledAtRunTime(object) ||
  isMarkedToKeep(object);

export const isMarkedToKeep = (object: KubernetesObject): boolean =>
  mapAt(object, 'metadata.annotations')['helm.sh/resource-policy'] === 'keep';

export const isJob = ({ apiVersion, kind }: Pick<KubernetesObject, 'apiVersion' | 'kind'>): boolean =>
  kind === 'Job' && apiVersion.startsWith('batch/');
