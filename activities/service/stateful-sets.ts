import type { V1StatefulSet } from '@kubernetes/client-node';
import {
  SERVICE_LABEL,
  DEREGISTERED_ANNOTATION,
  SERVING_PORT_ANNOTATION,
} from '../../domain/discovery/values.ts';
import {
  GENERATION_LABEL,
  OPERATION_ANNOTATION,
  statefulSetName,
  VERSION_LABEL,
} from '../../domain/services/kubernetes/objects.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { undefinedIf404 } from '../cloud/kubernetes/errors.ts';
import { type ApiServerConnection, namespaceOf } from './instance-pods.ts';
import { toleratePoolsOfPlacement } from '../cloud/kubernetes/tolerations.ts';

/** The StatefulSet of one generation of a service. */
export interface ServiceStatefulSet {
  readonly name: string;
  readonly namespace: string;
  readonly uid: string;
  readonly generation: number;
  readonly version: string;
  readonly first: number;
  readonly replicas: number;
  /** True if zonewright manages it. False for a user's own StatefulSet with the same name. */
  readonly isOurs: boolean;
  readonly annotations: Readonly<Record<string, string>>;
  /** True if its new pods start deregistered. */
  readonly isWithdrawn: boolean;
  readonly isFromManifests: boolean;
  readonly isLeaving: boolean;
  /** True once the controller has observed the current spec, and so has started deleting surplus pods. */
  readonly isObserved: boolean;
}

/**
 * StatefulSet annotations that record which operation is changing its instances. Each key gets the first affected
 * instance number as a suffix, because a generation can be scaled in batches.
 */
export const REREGISTERING_ANNOTATION = 'zonewright.dev/returning';
export const SCALED_DOWN_ANNOTATION = 'zonewright.dev/shrunk';
export const SCALED_UP_ANNOTATION = 'zonewright.dev/grown';
export const DEREGISTERING_ANNOTATION = 'zonewright.dev/withdrawn-by';
const UNDO_ANNOTATIONS = [
  REREGISTERING_ANNOTATION,
  SCALED_DOWN_ANNOTATION,
  SCALED_UP_ANNOTATION,
  DEREGISTERING_ANNOTATION,
];

export const batchAnnotationKey = (annotation: string, { first }: { readonly first: number }): string =>
  `${annotation}-${first}`;

/** Returns a patch that removes the annotations recording in-progress changes, so that they can no longer be undone. */
export const clearUndoAnnotations = ({ annotations }: Pick<ServiceStatefulSet, 'annotations'>): Annotations =>
  Object.fromEntries(
    Object.keys(annotations)
      .filter((key) => UNDO_ANNOTATIONS.some((annotation) => key.startsWith(`${annotation}-`)))
      .map((key) => [key, null]),
  );

type Annotations = Readonly<Record<string, string | null>>;

export interface StatefulSetPatch {
  readonly replicas?: number;
  readonly annotations?: Annotations;
  /** Id of an operation, to make new pods start deregistered on its behalf; `null` lets them register again. */
  readonly withdrawn?: string | null;
}

export type KubernetesClients = ReturnType<typeof connectKubernetes> & ApiServerConnection;
export const connectKubernetesClients = (
  access: KubernetesAccess,
  signal: AbortSignal,
): KubernetesClients => ({ ...connectKubernetes(access, signal), access, signal });

export async function readStatefulSet(
  cluster: KubernetesClients,
  service: string,
  generation: number,
): Promise<ServiceStatefulSet | undefined> {
  const name = statefulSetName(service, generation);
  const found = await undefinedIf404(
    cluster.apps.readNamespacedStatefulSet({ name, namespace: await namespaceOf(cluster, service) }),
  );
  return found && setOf(found);
}

/** Lists the StatefulSets of a service, oldest generation first. */
export async function listStatefulSets(
  cluster: KubernetesClients,
  service: string,
): Promise<readonly ServiceStatefulSet[]> {
  const labelSelector = `${SERVICE_LABEL}=${service}`;
  const { items } = await cluster.apps.listNamespacedStatefulSet({
    namespace: await namespaceOf(cluster, service),
    labelSelector,
  });
  return items.map(setOf).toSorted((a, b) => a.first - b.first);
}

function setOf({ metadata, spec, status }: V1StatefulSet): ServiceStatefulSet {
  const { labels = {}, annotations = {} } = metadata ?? {};
  return {
    name: metadata?.name ?? '',
    namespace: metadata?.namespace ?? '',
    uid: metadata?.uid ?? '',
    generation: Number(labels[GENERATION_LABEL] ?? 0),
    version: labels[VERSION_LABEL] ?? '',
    first: spec?.ordinals?.start ?? 0,
    replicas: spec?.replicas ?? 0,
    isOurs: labels['app.kubernetes.io/managed-by'] === 'zonewright',
    annotations,
    isWithdrawn: spec?.template.metadata?.annotations?.[DEREGISTERED_ANNOTATION] !== undefined,
    isFromManifests: spec?.template.metadata?.annotations?.[SERVING_PORT_ANNOTATION] !== undefined,
    isLeaving: metadata?.deletionTimestamp !== undefined,
    isObserved: (status?.observedGeneration ?? 0) >= (metadata?.generation ?? 0),
  };
}

export const creatorOperationId = ({ annotations }: ServiceStatefulSet): string | undefined =>
  annotations[OPERATION_ANNOTATION];

/** Updates a StatefulSet's replica count, annotations and pod template in one atomic patch. */
export async function patchStatefulSet(
  { apps, core }: KubernetesClients,
  { name, namespace, ...set }: ServiceStatefulSet,
  { replicas, annotations, withdrawn }: StatefulSetPatch,
): Promise<void> {
  if ((replicas ?? 0) > set.replicas && !set.isFromManifests)
    await toleratePoolsOfPlacement({ apps, core }, name.replace(/-g\d+$/, ''));
  const body = {
    ...(annotations === undefined ? {} : { metadata: { annotations } }),
    spec: {
      ...(replicas === undefined ? {} : { replicas }),
      ...(withdrawn === undefined
        ? {}
        : { template: { metadata: { annotations: { [DEREGISTERED_ANNOTATION]: withdrawn } } } }),
    },
  };
  await apps.patchNamespacedStatefulSet({
    name,
    namespace,
    body,
    fieldManager: 'zonewright',
  });
}
