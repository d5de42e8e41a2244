/** Tells the objects that users created from those that Kubernetes, a controller or zonewright creates. */
import { SERVICE_LABEL } from '../discovery/values.ts';
import {
  fieldsAt,
  isCustomResource,
  kindOf,
  listAt,
  managersOf,
  nameOf,
  type ClusterObject,
} from './object.ts';
import { FIELD_MANAGER } from '../applications/bundle.ts';
import { valueAt } from '../unknown-values.ts';

/** Kinds that describe a cluster's machines or its passing state. They are never read or restored. */
export const TRANSIENT_KINDS: ReadonlySet<string> = new Set([
  'CSINode',
  'CSIStorageCapacity',
  'CertificateSigningRequest',
  'Event',
  'IPAddress',
  'Lease',
  'LeaseCandidate',
  'Node',
  'PodCertificateRequest',
  'ResourceSlice',
  'ServiceCIDR',
  'StorageVersion',
  'VolumeAttachment',
]);

/** What the rules need to know about the other objects of the same cluster. */
export interface ClusterFacts {
  readonly terminatingNamespaces: ReadonlySet<string>;
  /** The service accounts in kube-system that the controller manager creates for its controllers. */
  readonly controllerAccounts: ReadonlySet<string>;
}

/** The kinds that `clusterFactsOf` needs. */
export const FACT_KINDS: readonly string[] = ['Namespace', 'ClusterRoleBinding'];

export const clusterFactsOf = (objects: readonly ClusterObject[]): ClusterFacts => ({
  terminatingNamespaces: new Set(
    objects
      .filter(({ kind, metadata }) => kind === 'Namespace' && metadata.deletionTimestamp !== undefined)
      .map(({ metadata }) => metadata.name),
  ),
  controllerAccounts: new Set(
    objects.flatMap(({ metadata }) => /^system:controller:(.+)$/.exec(metadata.name)?.[1] ?? []),
  ),
});

/** Says why an object is not worth restoring, or returns `undefined` if it is. */
export function whyNotRestorable(object: ClusterObject, facts: ClusterFacts): string | undefined {
  const { deletionTimestamp, namespace = '' } = object.metadata;
  if (deletionTimestamp !== undefined || facts.terminatingNamespaces.has(namespace))
    return 'they were being deleted';
  if (isCreatedByZonewright(object)) return 'zonewright manages them';
  if (isRecreatedByController(object)) return 'their controller creates them again';
  if (isCreatedByKubernetes(object, facts)) return 'Kubernetes creates them itself';
  return hasFinished(object) ? 'they had finished, and would run again' : undefined;
}

/** The objects of zonewright that have neither its label nor its name. */
const ZONEWRIGHT_OBJECTS: ReadonlySet<string> = new Set([
  'ConfigMap kube-system/coredns',
  'DaemonSet kube-system/coredns',
  'Service kube-system/kube-dns',
  'ServiceAccount kube-system/coredns',
]);

/** True for the objects of services, the bootstrap objects, and what operations create for their own use. */
export function isCreatedByZonewright(object: ClusterObject): boolean {
  const { name, labels = {} } = object.metadata;
  return (
    labels['app.kubernetes.io/managed-by'] === 'zonewright' ||
    (object.kind === 'Pod' && (SERVICE_LABEL in labels || labels['app'] === 'zonewright-check')) ||
    (object.kind === 'ResourceQuota' && name === 'zonewright-no-claims') ||
    /^zonewright:|\.zonewright\.dev$/.test(name) ||
    ZONEWRIGHT_OBJECTS.has(nameOf(object))
  );
}

/** True for an object of the zone file's `resources`, which zonewright writes under its own field manager. */
export const isFromZoneFile = (object: ClusterObject): boolean => managersOf(object).includes('zonewright');

/** True for an object from the Kubernetes manifests of a service, which a new zone gets with that service. */
export const isFromApplication = (object: ClusterObject): boolean =>
  managersOf(object).includes(FIELD_MANAGER);

function isRecreatedByController(object: ClusterObject): boolean {
  const controller = object.metadata.ownerReferences?.find((owner) => owner.controller);
  // The other objects cannot wait for their namespace.
  if (kindOf(object) === 'Namespace') return false;
  // A controller would generate a new password or id, which would not match the data on its volumes.
  if (['Secret', 'ConfigMap'].includes(kindOf(object))) return false;
  // A StatefulSet would create its claim again too, but not bind it to the same volume.
  return (
    controller !== undefined && (kindOf(object) !== 'PersistentVolumeClaim' || controller.kind === 'Pod')
  );
}

/** True for a ReplicaSet with pods. It is skipped, unless `needsItsReplicaSets` holds for its Deployment. */
export const isActiveReplicaSet = (object: ClusterObject): boolean =>
  kindOf(object) === 'ReplicaSet' &&
  object.metadata.deletionTimestamp === undefined &&
  valueAt(object, 'spec.replicas') !== 0;

/** A paused Deployment creates no ReplicaSet, and so no pods, but it adopts those that exist. */
export const needsItsReplicaSets = (object: ClusterObject): boolean =>
  kindOf(object) === 'Deployment' && valueAt(object, 'spec.paused') === true && !isFromZoneFile(object);

const KUBERNETES_MANAGER =
  /^(kube-(apiserver|controller-manager|scheduler)|kubelet|api-priority-and-fairness-.*)$/;

/** An object that was created with only a name has no field managers, and `kubectl patch` or `edit` adds none. */
export function isEmptyServiceAccount(object: ClusterObject): boolean {
  const { name, labels = {}, annotations = {} } = object.metadata;
  // Before 1.24, Kubernetes added a token to each account.
  const secrets = listAt(object, 'secrets').filter(
    (one) => !String(one['name']).startsWith(`${name}-token-`),
  );
  return (
    kindOf(object) === 'ServiceAccount' &&
    [
      managersOf(object),
      secrets,
      listAt(object, 'imagePullSecrets'),
      Object.keys({ ...labels, ...annotations }),
    ].flat().length === 0 &&
    object['automountServiceAccountToken'] === undefined
  );
}

function isCreatedByKubernetes(object: ClusterObject, { controllerAccounts }: ClusterFacts): boolean {
  const { name, namespace, labels = {} } = object.metadata;
  const kind = kindOf(object);
  const managers = managersOf(object);
  if (kind === 'PersistentVolume' || kind === 'PersistentVolumeClaim') return false;
  // These have no controller any more, as after `kubectl delete --cascade=orphan`.
  if (kind === 'ReplicaSet' || kind === 'Pod') return false;
  if (isEmptyServiceAccount(object))
    return name === 'default' || (namespace === 'kube-system' && controllerAccounts.has(name));
  return (
    (managers.length > 0 && managers.every((manager) => KUBERNETES_MANAGER.test(manager))) ||
    'kubernetes.io/bootstrapping' in labels ||
    'kube-aggregator.kubernetes.io/automanaged' in labels ||
    (kind === 'ConfigMap' && name === 'kube-root-ca.crt') ||
    nameOf(object) === 'Service default/kubernetes'
  );
}

const ONE_OFF_KIND = /(Restore|Backup|Job|Run|Workflow|Migration|Request)$/;
const FINAL_STATE = /^(succe(ss|ssful|eded)|completed?|finished|done|(partially)?failed|error)$/i;

/**
 * Custom resources have no standard for this. A database can be "failed" too, and must come back, so the kind's name or an
 * end time has to show that the object runs only once.
 */
function hasCustomResourceFinished(object: ClusterObject): boolean {
  const status = fieldsAt(object, 'status');
  const hasEndTime = ['completionTime', 'completionTimestamp', 'completedAt', 'finishedAt'].some(
    (field) => status[field],
  );
  const runsOnce = ONE_OFF_KIND.test(object.kind) && valueAt(object, 'spec.schedule') === undefined;
  const conditions = Array.isArray(status['conditions']) ? listAt(status, 'conditions') : [];
  const states = [
    status['phase'],
    status['state'],
    ...conditions.map((one) => one['status'] === 'True' && one['type']),
  ];
  const isFinal = states.some((state) => typeof state === 'string' && FINAL_STATE.test(state));
  // Restoring a database a second time would erase it, whatever its operator calls the state.
  const hasRestored = object.kind.endsWith('Restore') && Object.keys(status).length > 0;
  return runsOnce ? isFinal || hasEndTime || hasRestored : isFinal && hasEndTime;
}

function hasFinished(object: ClusterObject): boolean {
  if (isCustomResource(object)) return hasCustomResourceFinished(object);
  if (kindOf(object) === 'Pod')
    return ['Succeeded', 'Failed'].includes(valueAt(object, 'status.phase') as string);
  return (
    kindOf(object) === 'Job' &&
    listAt(object, 'status', 'conditions').some(
      ({ type, status }) =>
        status === 'True' &&
        ['Complete', 'Failed', 'SuccessCriteriaMet', 'FailureTarget'].includes(type as string),
    )
  );
}
