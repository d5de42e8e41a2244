/** Creates, reads and deletes the StatefulSets of surge pods: see `domain/services/kubernetes/surge-pods.ts`. */
import type { V1Pod, V1PodTemplateSpec, V1StatefulSet } from '@kubernetes/client-node';
import {
  INSTANCE_NUMBER_LABEL,
  SERVICE_LABEL,
  SERVING_PORT_ANNOTATION,
} from '../../domain/discovery/values.ts';
import { markedNamespace, NAMESPACE_LABEL } from '../../domain/services/kubernetes/namespace-marker.ts';
import {
  GENERATION_LABEL,
  MANAGED_BY_LABEL,
  SERVICES_NAMESPACE,
} from '../../domain/services/kubernetes/objects.ts';
import {
  isSurgePod,
  SURGE_POD_LABEL,
  surgePodIdentity,
  surgePodNeed,
  type SurgePodNeed,
} from '../../domain/services/kubernetes/surge-pods.ts';
import type { DisruptionBudgetView } from '../../domain/zone/kubernetes/disruption-budgets.ts';
import { isPodServing } from '../../domain/zone/kubernetes/pods.ts';
import { httpStatusOfKubernetesError, undefinedIf404 } from '../cloud/kubernetes/errors.ts';
import {
  listServicePods,
  podNameOf,
  summarizePod,
  type KubernetesApis,
  type PodName,
} from '../cloud/kubernetes/pods.ts';

/** Annotations of a surge pod's StatefulSet. */
const NODE = 'zonewright.dev/drained-node';
const NEED = 'zonewright.dev/need';
const RENEWED_AT_ANNOTATION = 'zonewright.dev/renewed-at';

/** A surge pod, named by its StatefulSet. */
export interface SurgePod extends PodName {
  readonly service: string;
  /** The node whose drain started it. */
  readonly node: string;
  readonly isOptional: boolean;
  /** True if it could not start. Its empty StatefulSet keeps the drain from trying again. */
  readonly isGivenUp: boolean;
  readonly createdAt: number;
  readonly renewedAt: number;
  readonly pod: V1Pod | undefined;
  readonly originalName: string;
  /** The pod of the instance that is being moved, on the drained node or already on its new node. */
  readonly original: V1Pod | undefined;
  /** True if the service has been scaled down, so that the original does not return. */
  readonly isSurplus: boolean;
}

export interface SurgePodCandidate {
  readonly pod: V1Pod;
  readonly service: string;
  readonly set: V1StatefulSet;
  readonly need: SurgePodNeed;
}

export const instanceNumberOf = ({ metadata }: V1Pod): number =>
  Number(metadata?.labels?.[INSTANCE_NUMBER_LABEL]);
export const serves = (pod: V1Pod | undefined): boolean =>
  pod !== undefined && isPodServing(summarizePod(pod));

async function listSets(
  { apps }: KubernetesApis,
  namespaces: readonly string[],
  labelSelector: string,
): Promise<V1StatefulSet[]> {
  const lists = [...new Set(namespaces)].map((namespace) =>
    apps.listNamespacedStatefulSet({ namespace, labelSelector }).catch((error: unknown) => {
      // The border loses its role in a namespace that is being deleted.
      if (httpStatusOfKubernetesError(error) !== 403) throw error;
      return { items: [] };
    }),
  );
  return (await Promise.all(lists)).flatMap(({ items }) => items);
}

/** Selects the pods that should get a surge pod before their eviction. */
export async function findSurgePodCandidates(
  cluster: KubernetesApis,
  pods: readonly V1Pod[],
  budgets: readonly DisruptionBudgetView[],
  isUrgent = false,
): Promise<SurgePodCandidate[]> {
  const instances = pods.filter((pod) => {
    const view = summarizePod(pod);
    return view.service !== undefined && isPodServing(view) && !isSurgePod(view) && !writesToDataVolume(pod);
  });
  const sets = await listSets(
    cluster,
    instances.map((pod) => podNameOf(pod).namespace),
    SERVICE_LABEL,
  );
  return instances.flatMap((pod) => {
    const view = summarizePod(pod);
    const { service = '' } = view;
    const [set, ...others] = sets.filter(
      ({ metadata, spec }) => metadata?.labels?.[SERVICE_LABEL] === service && spec?.replicas !== 0,
    );
    // A service in an unfinished roll gets no surge pod.
    if (!set?.spec || others.length > 0 || set.spec.template.spec?.nodeName) return [];
    const need = surgePodNeed(view, set.spec.replicas ?? 0, budgets, isUrgent);
    return need === undefined ? [] : [{ pod, service, set, need }];
  });
}

/** The data volume, what is in it, and its parent. */
const DATA_PATHS = /^\/srv(\/?$|\/data(\/|$))/;

/** A surge pod for such a pod would serve without its data. */
const writesToDataVolume = ({ spec }: V1Pod): boolean =>
  (spec?.containers ?? [])
    .flatMap(({ volumeMounts = [] }) => volumeMounts.filter(({ readOnly }) => readOnly !== true))
    .some(({ name }) =>
      spec?.volumes?.some((one) => one.name === name && DATA_PATHS.test(one.hostPath?.path ?? '')),
    );

/** The StatefulSet has no service label, so it does not count as a generation. It is deleted with its generation. */
export async function createSurgePod(
  { apps }: KubernetesApis,
  { pod, service, set, need }: SurgePodCandidate,
): Promise<void> {
  const { name, number } = surgePodIdentity(service, instanceNumberOf(pod));
  const { namespace, name: original } = podNameOf(pod);
  const matchLabels = { [SURGE_POD_LABEL]: original };
  const owner = { name: set.metadata?.name ?? '', uid: set.metadata?.uid ?? '' };
  const body: V1StatefulSet = {
    metadata: {
      name,
      labels: { ...matchLabels, ...MANAGED_BY_LABEL },
      annotations: {
        [NODE]: pod.spec?.nodeName ?? '',
        [NEED]: need,
        [RENEWED_AT_ANNOTATION]: new Date().toISOString(),
      },
      ownerReferences: [{ apiVersion: 'apps/v1', kind: 'StatefulSet', ...owner }],
    },
    spec: {
      serviceName: set.spec?.serviceName ?? service,
      podManagementPolicy: 'Parallel',
      replicas: 1,
      ordinals: { start: number },
      selector: { matchLabels },
      template: templateOf(set.spec?.template ?? {}, matchLabels),
    },
  };
  await apps
    .createNamespacedStatefulSet({ namespace, body, fieldManager: 'zonewright' })
    .catch((error: unknown) => {
      if (httpStatusOfKubernetesError(error) !== 409) throw error;
    });
}

function templateOf(
  original: V1PodTemplateSpec,
  labels: Readonly<Record<string, string>>,
): V1PodTemplateSpec {
  const template = structuredClone(original);
  const { metadata, spec } = template;
  // With `one_per_node`, the surge pod would keep the original off the only free node.
  if (metadata?.annotations?.[SERVING_PORT_ANNOTATION] === undefined) delete spec?.affinity?.podAntiAffinity;
  if (metadata) metadata.labels = { ...metadata.labels, ...labels, [GENERATION_LABEL]: '0' };
  return template;
}

/** Lists the surge pods that the drain of `node` has started (default: all). */
export async function listSurgePods(cluster: KubernetesApis, node?: string): Promise<SurgePod[]> {
  const markers = await cluster.core.listNamespacedService({
    namespace: SERVICES_NAMESPACE,
    labelSelector: NAMESPACE_LABEL,
  });
  const all = await listSurgePodsIn(cluster, [SERVICES_NAMESPACE, ...markers.items.map(markedNamespace)]);
  return all.filter((one) => node === undefined || one.node === node);
}

export async function listSurgePodsIn(
  cluster: KubernetesApis,
  namespaces: readonly string[],
): Promise<SurgePod[]> {
  const sets = await listSets(cluster, namespaces, SURGE_POD_LABEL);
  if (sets.length === 0) return [];
  const names = sets.flatMap((set) => [originalNameOf(set), ...podNamesOf(set)]);
  const [pods, generations] = await Promise.all([
    listServicePods(cluster, `statefulset.kubernetes.io/pod-name in (${names.join(',')})`),
    listSets(
      cluster,
      sets.map(({ metadata }) => metadata?.namespace ?? ''),
      SERVICE_LABEL,
    ),
  ]);
  const wanted = new Set(generations.flatMap(podNamesOf));
  return sets.map((set) => surgePodOf(set, pods, wanted));
}

const originalNameOf = ({ metadata }: V1StatefulSet): string => metadata?.labels?.[SURGE_POD_LABEL] ?? '';
const podNamesOf = ({ metadata, spec }: V1StatefulSet): string[] =>
  Array.from(
    { length: spec?.replicas ?? 0 },
    (_, at) => `${metadata?.name}-${(spec?.ordinals?.start ?? 0) + at}`,
  );

function surgePodOf(set: V1StatefulSet, pods: readonly V1Pod[], wanted: ReadonlySet<string>): SurgePod {
  const { name = '', namespace = '', uid = '', annotations = {}, creationTimestamp } = set.metadata ?? {};
  const originalName = originalNameOf(set);
  return {
    name,
    namespace,
    uid,
    originalName,
    service: set.spec?.template.metadata?.labels?.[SERVICE_LABEL] ?? '',
    node: annotations[NODE] ?? '',
    isOptional: annotations[NEED] === 'optional',
    isGivenUp: set.spec?.replicas === 0,
    createdAt: Number(creationTimestamp),
    renewedAt: Date.parse(annotations[RENEWED_AT_ANNOTATION] ?? '') || 0,
    pod: pods.find(({ metadata }) => metadata?.ownerReferences?.some((owner) => owner.uid === uid)),
    original: pods.find(
      ({ metadata }) => metadata?.namespace === namespace && metadata.name === originalName,
    ),
    isSurplus: !wanted.has(originalName),
  };
}

async function patch({ apps }: KubernetesApis, { name, namespace }: SurgePod, body: object): Promise<void> {
  await undefinedIf404(
    apps.patchNamespacedStatefulSet({ name, namespace, body, fieldManager: 'zonewright' }),
  );
}

/** Shows the borders that the surge pod is not abandoned. */
export const renewSurgePod = (cluster: KubernetesApis, surgePod: SurgePod): Promise<void> =>
  patch(cluster, surgePod, {
    metadata: { annotations: { [RENEWED_AT_ANNOTATION]: new Date().toISOString() } },
  });

export const giveUpSurgePod = (cluster: KubernetesApis, surgePod: SurgePod): Promise<void> =>
  patch(cluster, surgePod, { spec: { replicas: 0 } });

export async function deleteSurgePod(
  { apps }: KubernetesApis,
  { name, namespace, uid }: SurgePod,
): Promise<void> {
  await undefinedIf404(
    apps.deleteNamespacedStatefulSet({ name, namespace, body: { preconditions: { uid } } }),
  );
}
