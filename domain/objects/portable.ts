/** Removes from an object what its cluster assigned to it, so that any cluster accepts it. */
import { valueAt } from '../unknown-values.ts';
import {
  fieldsAt,
  kindOf,
  listAt,
  withMetadata,
  withoutKeys,
  withSpec,
  type ClusterObject,
  type Fields,
  type Labels,
} from './object.ts';

/** Names the operation that wrote an object, so that a repeated attempt recognizes its own work. */
export const RESTORED_BY_ANNOTATION = 'zonewright.dev/restored-by';

/** Not `zonewright`, which marks the objects of the zone file. */
export const RESTORE_FIELD_MANAGER = 'zonewright-restore';

const ASSIGNED_ANNOTATIONS = new RegExp(
  `^(${[
    RESTORED_BY_ANNOTATION,
    'deployment.kubernetes.io/revision',
    'deprecated.daemonset.template.generation',
    'kubernetes.io/service-account.uid',
    'pv.kubernetes.io/(bind-completed|bound-by-controller)',
    'volume.(beta.)?kubernetes.io/(selected-node|storage-provisioner)',
  ].join('|')})$`.replaceAll('.', String.raw`\.`),
);

/** Returns what a user would write to create the object. Two objects are the same if their portable forms are equal. */
export function portableFormOf(object: ClusterObject): ClusterObject {
  const { metadata, status: _status, ...content } = object;
  const { name, namespace, labels, annotations } = metadata;
  const portable = {
    ...content,
    metadata: { name, namespace, labels, annotations: withoutKeys(annotations, ASSIGNED_ANNOTATIONS) },
  };
  return BY_KIND[kindOf(object)]?.(portable, object) ?? portable;
}

export const isServiceAccountToken = (object: ClusterObject): boolean =>
  kindOf(object) === 'Secret' && object['type'] === 'kubernetes.io/service-account-token';

type Rule = (portable: ClusterObject, original: ClusterObject) => ClusterObject;

const BY_KIND: Readonly<Record<string, Rule>> = {
  // The controller manager fills in the rules of an aggregated role.
  ClusterRole: (role) => (role['aggregationRule'] === undefined ? role : { ...role, rules: undefined }),
  Job: withoutGeneratedSelector,
  PersistentVolume: (volume) =>
    withSpec(volume, {
      claimRef: withoutKeys(fieldsAt(volume, 'spec', 'claimRef'), /^(uid|resourceVersion)$/),
    }),
  Pod: withoutPlacement,
  // A token is signed for the uid of its service account. The controller manager issues a new one.
  Secret: (secret) => (isServiceAccountToken(secret) ? { ...secret, data: undefined } : secret),
  Service: withoutAllocations,
};

function withoutAllocations(service: ClusterObject, { metadata }: ClusterObject): ClusterObject {
  const spec = fieldsAt(service, 'spec');
  // No field manager owns a port that the API server chose.
  const owners = (metadata.managedFields ?? []).map(({ fieldsV1 }) => fieldsAt(fieldsV1, 'f:spec'));
  const ifChosen = (value: unknown, ...path: readonly string[]): unknown =>
    owners.some((owned) => valueAt(owned, path) !== undefined) ? value : undefined;
  const ports = listAt(spec, 'ports').map((port) => {
    const key = `k:${JSON.stringify({ port: port['port'], protocol: port['protocol'] })}`;
    return { ...port, nodePort: ifChosen(port['nodePort'], 'f:ports', key, 'f:nodePort') };
  });
  return withSpec(service, {
    ...(spec['clusterIP'] === 'None' ? {} : { clusterIP: undefined, clusterIPs: undefined }),
    healthCheckNodePort: ifChosen(spec['healthCheckNodePort'], 'f:healthCheckNodePort'),
    ports: ports.length === 0 ? undefined : ports,
  });
}

const JOB_UID_LABELS = /^(batch\.kubernetes\.io\/)?controller-uid$/;

function withoutGeneratedSelector(job: ClusterObject): ClusterObject {
  if (valueAt(job, 'spec.manualSelector') === true) return job;
  const template = fieldsAt(job, 'spec', 'template');
  const metadata = fieldsAt(template, 'metadata');
  const labels = withoutKeys(metadata['labels'] as Labels | undefined, JOB_UID_LABELS);
  return withSpec(withMetadata(job, { labels: withoutKeys(job.metadata.labels, JOB_UID_LABELS) }), {
    selector: undefined,
    template: { ...template, metadata: { ...metadata, labels } },
  });
}

const withoutTokenVolume = (volumes: readonly Fields[]): Fields[] =>
  volumes.filter(({ name }) => !(name as string).startsWith('kube-api-access-'));

/** Removes what the scheduler and the admission plugins added to a pod. */
function withoutPlacement(pod: ClusterObject): ClusterObject {
  const containers = (field: string): Fields[] =>
    listAt(pod, 'spec', field).map((container) => ({
      ...container,
      volumeMounts: withoutTokenVolume(listAt(container, 'volumeMounts')),
    }));
  return withSpec(pod, {
    nodeName: undefined,
    priority: undefined,
    ephemeralContainers: undefined,
    volumes: withoutTokenVolume(listAt(pod, 'spec', 'volumes')),
    containers: containers('containers'),
    initContainers: containers('initContainers'),
  });
}

/** Returns `wanted` as an update of `live`, which keeps its identity, owners, finalizers, status and generated content. */
export function asUpdateOf(live: ClusterObject, wanted: ClusterObject): ClusterObject {
  const { uid, resourceVersion, finalizers, ownerReferences, annotations = {} } = live.metadata;
  const assigned = Object.entries(annotations).filter(([key]) => ASSIGNED_ANNOTATIONS.test(key));
  return {
    ...withMetadata(wanted, {
      uid,
      resourceVersion,
      finalizers,
      ownerReferences,
      annotations: { ...Object.fromEntries(assigned), ...wanted.metadata.annotations },
    }),
    // An update replaces the status of a custom resource whose definition has no status subresource.
    status: live['status'],
    ...(wanted['aggregationRule'] === undefined ? {} : { rules: live['rules'] }),
  };
}
