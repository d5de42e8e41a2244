import { setTimeout as sleep } from 'node:timers/promises';
import type {
  CoreV1Api,
  CoreV1Event,
  V1ListMeta,
  V1Pod,
  V1PodDisruptionBudget,
  V1PodList,
} from '@kubernetes/client-node';
import {
  SERVICE_LABEL,
  DEREGISTERED_ANNOTATION,
  SERVING_PORT_ANNOTATION,
} from '../../../domain/discovery/values.ts';
import { allPages } from '../../../connections/pagination.ts';
import {
  whyPodIsNotReady,
  type PodStatusView,
  type ContainerStatusView,
} from '../../../domain/failures/pod.ts';
import { SERVICES_NAMESPACE } from '../../../domain/services/kubernetes/objects.ts';
import type {
  DisruptionBudgetView,
  LabelSelector,
} from '../../../domain/zone/kubernetes/disruption-budgets.ts';
import type { PodView } from '../../../domain/zone/kubernetes/pods.ts';
import { undefinedIf404, httpStatusOfKubernetesError } from './errors.ts';
import type { connectKubernetes } from './client.ts';
import {
  isInServiceNamespace,
  NAMESPACE_LABEL,
} from '../../../domain/services/kubernetes/namespace-marker.ts';

export type KubernetesApis = ReturnType<typeof connectKubernetes>;

/** All pods that are bound to a node. */
export const listPodsOnNode = async ({ core }: KubernetesApis, node: string): Promise<readonly V1Pod[]> =>
  withoutCopiedAnnotations(
    core,
    await core.listPodForAllNamespaces({ fieldSelector: `spec.nodeName=${node}` }),
  );

/**
 * `summarizePod` recognizes service instances by the serving port annotation. This removes the annotation from pods outside
 * their service's namespace, which have only copied it.
 */
async function withoutCopiedAnnotations(core: CoreV1Api, { items }: V1PodList): Promise<V1Pod[]> {
  const claiming = items.filter(({ metadata }) => metadata?.annotations?.[SERVING_PORT_ANNOTATION]);
  if (claiming.length === 0) return items;
  const markers = await core.listNamespacedService({
    namespace: SERVICES_NAMESPACE,
    labelSelector: NAMESPACE_LABEL,
  });
  for (const pod of claiming)
    if (!isInServiceNamespace(pod, markers.items))
      delete pod.metadata?.annotations?.[SERVING_PORT_ANNOTATION];
  return items;
}

/** Page size for listing pods. The zone's Temporal worker has too little memory for all full pod objects at once. */
const PAGE_SIZE = 250;

/** Summarizes each page before it reads the next, because a border has little memory. */
export const listAs = <T, R>(
  list: (page: { limit: number; _continue?: string }) => Promise<{ items: T[]; metadata?: V1ListMeta }>,
  summarize: (item: T) => R[],
): Promise<R[]> =>
  allPages(async (marker) => {
    const { items, metadata } = await list({ limit: PAGE_SIZE, ...(marker && { _continue: marker }) });
    return { items: items.flatMap(summarize), next: metadata?.['_continue'] || undefined };
  });

/** Lists all pods of the zone, grouped by node name. */
export async function podsByNode(
  { core }: KubernetesApis,
  limit = PAGE_SIZE,
): Promise<Map<string, PodView[]>> {
  const pods = await allPages(async (marker) => {
    const page = marker === undefined ? {} : { _continue: marker };
    const { items, metadata } = await core.listPodForAllNamespaces({ limit, ...page });
    const views = items.map((pod) => ({ node: pod.spec?.nodeName ?? '', view: summarizePod(pod) }));
    return { items: views, next: metadata?._continue || undefined };
  });
  const byNode = Map.groupBy(pods, ({ node }) => node);
  return new Map([...byNode].map(([node, nodePods]) => [node, nodePods.map(({ view }) => view)]));
}

/** Lists the pods of all services, or those that a narrower selector matches. */
export const listServicePods = async (
  { core }: KubernetesApis,
  labelSelector: string = SERVICE_LABEL,
): Promise<readonly V1Pod[]> =>
  withoutCopiedAnnotations(core, await core.listPodForAllNamespaces({ labelSelector }));

export const listDisruptionBudgets = async ({
  policy,
}: KubernetesApis): Promise<readonly DisruptionBudgetView[]> =>
  (await policy.listPodDisruptionBudgetForAllNamespaces()).items.map(budgetView);

function budgetView({ metadata, spec, status }: V1PodDisruptionBudget): DisruptionBudgetView {
  const condition = status?.conditions?.find(({ type }) => type === 'DisruptionAllowed');
  const failure = condition?.reason === 'SyncFailed' ? condition.message : undefined;
  return {
    budget: `${metadata?.namespace}/${metadata?.name}`,
    ...(spec?.selector === undefined ? {} : { selector: spec.selector as LabelSelector }),
    allowed: status?.disruptionsAllowed ?? 0,
    healthy: status?.currentHealthy ?? 0,
    desired: status?.desiredHealthy ?? 0,
    ...((spec?.minAvailable === '100%' || /^0%?$/.test(String(spec?.maxUnavailable))) && { needsAll: true }),
    freesUnready: spec?.unhealthyPodEvictionPolicy === 'AlwaysAllow',
    counted: (status?.observedGeneration ?? 0) >= (metadata?.generation ?? 0),
    ...(failure === undefined ? {} : { failure }),
  };
}

export function summarizePod({ metadata, spec, status }: V1Pod): PodView {
  const { annotations = {}, labels = {}, deletionTimestamp } = metadata ?? {};
  const controller = metadata?.ownerReferences?.find((owner) => owner.controller === true)?.kind;
  // A pod elsewhere may have copied the labels, but no router sends it traffic and the border may not annotate it.
  const service =
    metadata?.namespace === SERVICES_NAMESPACE || SERVING_PORT_ANNOTATION in annotations
      ? labels[SERVICE_LABEL]
      : undefined;
  return {
    pod: `${metadata?.namespace}/${metadata?.name}`,
    uid: metadata?.uid ?? '',
    labels,
    ...(controller === undefined ? {} : { controller }),
    mirror: annotations['kubernetes.io/config.mirror'] !== undefined,
    phase: status?.phase ?? 'Unknown',
    ready: status?.conditions?.some((one) => one.type === 'Ready' && one.status === 'True') === true,
    ...(deletionTimestamp === undefined ? {} : { endsBy: deletionTimestamp.toISOString() }),
    finalizers: metadata?.finalizers ?? [],
    emptied: spec?.volumes?.some(({ emptyDir }) => emptyDir !== undefined) === true,
    createdAt: metadata?.creationTimestamp?.toISOString() ?? '',
    // A drain treats the pods of a Deployment like any others.
    ...(service !== undefined && (controller === 'ReplicaSet' ? { deploymentOf: service } : { service })),
    withdrawn: annotations[DEREGISTERED_ANNOTATION] !== undefined,
  };
}

/** Annotation on a deregistered pod: when the routers stopped sending it traffic, and when its requests must end. */
export const UNROUTED_ANNOTATION = 'zonewright.dev/unrouted';

export interface PodName {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
}

export const podNameOf = ({ metadata }: V1Pod): PodName => ({
  namespace: metadata?.namespace ?? '',
  name: metadata?.name ?? '',
  uid: metadata?.uid ?? '',
});

/** Patches the annotations of the pod with this UID. Does nothing if the pod is gone. */
export const annotatePod = async (
  { core }: KubernetesApis,
  { namespace, name, uid }: PodName,
  annotations: Readonly<Record<string, string | null>>,
): Promise<void> => {
  const body = { metadata: { uid, annotations } };
  await undefinedIf404(core.patchNamespacedPod({ name, namespace, body, fieldManager: 'zonewright' }));
};

/** Deregisters a service instance on behalf of an operation, or registers it again if `operation` is null. */
export const setPodDeregistered = (
  cluster: KubernetesApis,
  pod: PodName,
  operation: string | null,
): Promise<void> =>
  annotatePod(cluster, pod, { [DEREGISTERED_ANNOTATION]: operation, [UNROUTED_ANNOTATION]: null });

interface PodWithStatus {
  readonly name: string;
  readonly namespace: string;
  readonly uid: string;
  readonly status: PodStatusView;
}

/** Explains why a pod is not running. Includes its events, the only place that has an image registry's error. */
export async function whyPodIsDown(core: CoreV1Api, pod: PodWithStatus): Promise<string> {
  const [events, status] = await Promise.all([
    listEvents(core, pod.namespace, `involvedObject.uid=${pod.uid}`),
    statusWithLastOutput(core, pod),
  ]);
  return whyPodIsNotReady(status, events);
}

/** Oldest first. */
export async function listEvents(
  core: CoreV1Api,
  namespace: string,
  fieldSelector: string,
): Promise<CoreV1Event[]> {
  const { items } = await core
    .listNamespacedEvent({ namespace, fieldSelector })
    // Outside a release, the border of a hardened zone may not read the events of an application's namespace.
    .catch((error: unknown) =>
      httpStatusOfKubernetesError(error) === 403 ? { items: [] } : Promise.reject(error),
    );
  return items.toSorted((a, b) => timeOf(a) - timeOf(b));
}

/** The kubelet's own limits for `FallbackToLogsOnError`. */
const LOG_TAIL = { lines: 80, characters: 2_048 };
/** A bad release keeps getting traffic while its logs are read, so do not wait long for a slow kubelet. */
const LOG_TIMEOUT_MS = 1_000;

/** Adds the end of its log to each container that has failed without a termination message, as is Kubernetes' default. */
export async function statusWithLastOutput(
  core: CoreV1Api,
  { name, namespace, status }: PodWithStatus,
): Promise<PodStatusView> {
  const withOutput = async (one: ContainerStatusView): Promise<ContainerStatusView> => {
    const previous = one.state?.terminated === undefined;
    const ended = one.state?.terminated ?? one.lastState?.terminated;
    if (ended === undefined || ended.message !== undefined || ended.exitCode === 0) return one;
    const request = { name, namespace, container: one.name, previous, tailLines: LOG_TAIL.lines };
    // The node may be gone. The exit code must be reported all the same.
    const log = await Promise.race([
      core.readNamespacedPodLog(request).catch(() => undefined),
      sleep(LOG_TIMEOUT_MS, undefined, { ref: false }),
    ]);
    if (typeof log !== 'string') return one;
    const terminated = { ...ended, message: log.slice(-LOG_TAIL.characters) };
    return previous ? { ...one, lastState: { terminated } } : { ...one, state: { terminated } };
  };
  const [initContainerStatuses = [], containerStatuses = []] = await Promise.all(
    [status.initContainerStatuses, status.containerStatuses].map((all = []) =>
      Promise.all(all.map(withOutput)),
    ),
  );
  return { ...status, initContainerStatuses, containerStatuses };
}

/** When an event last occurred. Kubernetes merges repeats into one event. */
const timeOf = ({ series, lastTimestamp, eventTime, metadata }: CoreV1Event): number =>
  Number(series?.lastObservedTime ?? lastTimestamp ?? eventTime ?? metadata.creationTimestamp ?? 0);
