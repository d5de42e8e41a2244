import type { V1Pod, V1StatefulSet } from '@kubernetes/client-node';
import { NUMBER_LABEL, SERVICE_LABEL, WITHDRAWN_ANNOTATION } from '../../domain/discovery/values.ts';
import {
  GENERATION_LABEL,
  NAMESPACE,
  OPERATION_ANNOTATION,
  setName,
  VERSION_LABEL,
} from '../../domain/services/kubernetes/objects.ts';
import { NO_IMAGE, type PodSeen } from '../../domain/failures/pod.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { orNoObject } from '../cloud/kubernetes/errors.ts';
import type { PodName } from '../cloud/kubernetes/pods.ts';

/** A generation of a service as the API server has it. */
export interface StatefulSet {
  readonly name: string;
  readonly uid: string;
  readonly generation: number;
  readonly version: string;
  readonly first: number;
  readonly replicas: number;
  /** True for what operations made; anything else of this name is somebody's own. */
  readonly isOurs: boolean;
  readonly annotations: Readonly<Record<string, string>>;
  /** True when pods that it makes are never announced. */
  readonly isWithdrawn: boolean;
  readonly isLeaving: boolean;
  /** The controller knows it as it is here, and has begun to end whom it does not want. */
  readonly isObserved: boolean;
}

/**
 * What instances of a set are in, and for which operation: `annotations` on the StatefulSet, each with the number from
 * which on, for a generation may come and go in parts.
 */
export const RETURNING = 'zonewright.dev/returning';
export const SHRUNK = 'zonewright.dev/shrunk';
export const GROWN = 'zonewright.dev/grown';
export const WITHDRAWING = 'zonewright.dev/withdrawn-by';
const NOTES = [RETURNING, SHRUNK, GROWN, WITHDRAWING];

export const noteOf = (note: string, { first }: { readonly first: number }): string => `${note}-${first}`;

/** No undo finds its operation on the set any more. */
export const settledNotes = ({ annotations }: Pick<StatefulSet, 'annotations'>): Annotations =>
  Object.fromEntries(
    Object.keys(annotations)
      .filter((key) => NOTES.some((note) => key.startsWith(`${note}-`)))
      .map((key) => [key, null]),
  );

type Annotations = Readonly<Record<string, string | null>>;

export interface SetChange {
  readonly replicas?: number;
  readonly annotations?: Annotations;
  /** Operation for which new pods are born withdrawn; `null` for none. */
  readonly withdrawn?: string | null;
}

export type Cluster = ReturnType<typeof connectKubernetes>;
export const connectCluster = (access: KubernetesAccess, signal: AbortSignal): Cluster =>
  connectKubernetes(access, signal);

export async function readSet(
  cluster: Cluster,
  service: string,
  generation: number,
): Promise<StatefulSet | undefined> {
  const name = setName(service, generation);
  const found = await orNoObject(cluster.apps.readNamespacedStatefulSet({ name, namespace: NAMESPACE }));
  return found && setOf(found);
}

/** Generations of a service, the oldest first. */
export async function listSets(
  cluster: Cluster,
  service?: string,
): Promise<readonly (StatefulSet & { readonly service: string })[]> {
  const labelSelector = service === undefined ? SERVICE_LABEL : `${SERVICE_LABEL}=${service}`;
  const { items } = await cluster.apps.listNamespacedStatefulSet({ namespace: NAMESPACE, labelSelector });
  return items
    .map((item) => ({ ...setOf(item), service: item.metadata?.labels?.[SERVICE_LABEL] ?? '' }))
    .toSorted((a, b) => a.first - b.first);
}

function setOf({ metadata, spec, status }: V1StatefulSet): StatefulSet {
  const { labels = {}, annotations = {} } = metadata ?? {};
  return {
    name: metadata?.name ?? '',
    uid: metadata?.uid ?? '',
    generation: Number(labels[GENERATION_LABEL] ?? 0),
    version: labels[VERSION_LABEL] ?? '',
    first: spec?.ordinals?.start ?? 0,
    replicas: spec?.replicas ?? 0,
    isOurs: labels['app.kubernetes.io/managed-by'] === 'zonewright',
    annotations,
    isWithdrawn: spec?.template.metadata?.annotations?.[WITHDRAWN_ANNOTATION] !== undefined,
    isLeaving: metadata?.deletionTimestamp !== undefined,
    isObserved: (status?.observedGeneration ?? 0) >= (metadata?.generation ?? 0),
  };
}

export const madeBy = ({ annotations }: StatefulSet): string | undefined => annotations[OPERATION_ANNOTATION];

/** One patch, so that a crash leaves no half of it. */
export async function changeSet(
  { apps }: Cluster,
  name: string,
  { replicas, annotations, withdrawn }: SetChange,
): Promise<void> {
  const body = {
    ...(annotations === undefined ? {} : { metadata: { annotations } }),
    spec: {
      ...(replicas === undefined ? {} : { replicas }),
      ...(withdrawn === undefined
        ? {}
        : { template: { metadata: { annotations: { [WITHDRAWN_ANNOTATION]: withdrawn } } } }),
    },
  };
  await apps.patchNamespacedStatefulSet({ name, namespace: NAMESPACE, body, fieldManager: 'zonewright' });
}

/** An instance as the API server has it. */
export interface Pod extends PodName {
  readonly number: number;
  readonly generation: number;
  readonly node: string;
  readonly ip: string;
  readonly isLeaving: boolean;
  readonly isWithdrawn: boolean;
  /** Its containers run and pass their probe. */
  readonly isUp: boolean;
  /** True when a kubelet says that there is no such image for it. */
  readonly lacksImage: boolean;
  readonly restarts: number;
  /** What the cluster says of it, from which follows why it is not up. */
  readonly status: PodSeen;
}

/** Instances of a service, or of one of its generations, by their numbers. */
export async function listPods(
  { core }: Cluster,
  service: string,
  generation?: number,
): Promise<readonly Pod[]> {
  const ofGeneration = generation === undefined ? '' : `,${GENERATION_LABEL}=${generation}`;
  const labelSelector = `${SERVICE_LABEL}=${service}${ofGeneration}`;
  const { items } = await core.listNamespacedPod({ namespace: NAMESPACE, labelSelector });
  return items.map(podOf).toSorted((a, b) => a.number - b.number);
}

function podOf({ metadata, spec, status }: V1Pod): Pod {
  const labels = metadata?.labels ?? {};
  const statuses = status?.containerStatuses ?? [];
  const isUp =
    status?.conditions?.some((one) => one.type === 'ContainersReady' && one.status === 'True') === true;
  return {
    namespace: metadata?.namespace ?? '',
    name: metadata?.name ?? '',
    uid: metadata?.uid ?? '',
    number: Number(labels[NUMBER_LABEL] ?? metadata?.name?.split('-').at(-1)),
    generation: Number(labels[GENERATION_LABEL] ?? 0),
    node: spec?.nodeName ?? '',
    ip: status?.podIP ?? '',
    isLeaving: metadata?.deletionTimestamp !== undefined,
    isWithdrawn: metadata?.annotations?.[WITHDRAWN_ANNOTATION] !== undefined,
    isUp,
    lacksImage: statuses.some(({ state }) => NO_IMAGE.includes(state?.waiting?.reason ?? '')),
    restarts: Math.max(0, ...statuses.map(({ restartCount }) => restartCount)),
    status: status ?? {},
  };
}
