import type { CoreV1Api, CoreV1Event, V1Pod, V1PodDisruptionBudget } from '@kubernetes/client-node';
import { SERVICE_LABEL, WITHDRAWN_ANNOTATION } from '../../../domain/discovery/values.ts';
import { allPages } from '../../../domain/pages.ts';
import { whyNotUp, type PodSeen } from '../../../domain/failures/pod.ts';
import type { BudgetView, LabelSelector } from '../../../domain/zone/kubernetes/disruption-budgets.ts';
import type { PodView } from '../../../domain/zone/kubernetes/pods.ts';
import { orNoObject } from './errors.ts';
import type { connectKubernetes } from './client.ts';

export type Cluster = ReturnType<typeof connectKubernetes>;

/** All pods that are bound to a node. */
export const podsOn = async ({ core }: Cluster, node: string): Promise<readonly V1Pod[]> =>
  (await core.listPodForAllNamespaces({ fieldSelector: `spec.nodeName=${node}` })).items;

/** Pods in a page of a list: what all pods of a zone are is more than its worker has memory for. */
const PAGE = 250;

/** All pods of the zone by the names of their nodes. */
export async function podsByNode({ core }: Cluster, limit = PAGE): Promise<Map<string, PodView[]>> {
  const pods = await allPages(async (marker) => {
    const page = marker === undefined ? {} : { _continue: marker };
    const { items, metadata } = await core.listPodForAllNamespaces({ limit, ...page });
    const seen = items.map((pod) => ({ node: pod.spec?.nodeName ?? '', view: podView(pod) }));
    return { items: seen, next: metadata?._continue || undefined };
  });
  const byNode = Map.groupBy(pods, ({ node }) => node);
  return new Map([...byNode].map(([node, there]) => [node, there.map(({ view }) => view)]));
}

/** Instances of all services. */
export const instancesOfZone = async ({ core }: Cluster): Promise<readonly V1Pod[]> =>
  (await core.listPodForAllNamespaces({ labelSelector: SERVICE_LABEL })).items;

export const budgetsOfZone = async ({ policy }: Cluster): Promise<readonly BudgetView[]> =>
  (await policy.listPodDisruptionBudgetForAllNamespaces()).items.map(budgetView);

function budgetView({ metadata, spec, status }: V1PodDisruptionBudget): BudgetView {
  const condition = status?.conditions?.find(({ type }) => type === 'DisruptionAllowed');
  const failure = condition?.reason === 'SyncFailed' ? condition.message : undefined;
  return {
    budget: `${metadata?.namespace}/${metadata?.name}`,
    ...(spec?.selector === undefined ? {} : { selector: spec.selector as LabelSelector }),
    allowed: status?.disruptionsAllowed ?? 0,
    healthy: status?.currentHealthy ?? 0,
    desired: status?.desiredHealthy ?? 0,
    freesUnready: spec?.unhealthyPodEvictionPolicy === 'AlwaysAllow',
    counted: (status?.observedGeneration ?? 0) >= (metadata?.generation ?? 0),
    ...(failure === undefined ? {} : { failure }),
  };
}

export function podView({ metadata, spec, status }: V1Pod): PodView {
  const { annotations = {}, labels = {}, deletionTimestamp } = metadata ?? {};
  const controller = metadata?.ownerReferences?.find((owner) => owner.controller === true)?.kind;
  const service = labels[SERVICE_LABEL];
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
    ...(service === undefined ? {} : { service }),
    withdrawn: annotations[WITHDRAWN_ANNOTATION] !== undefined,
  };
}

/** Noted on what is announced no more, for the next look: since when routers know that, and until when it may serve. */
export const UNROUTED = 'zonewright.dev/unrouted';

export interface PodName {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
}

export const nameOf = ({ metadata }: V1Pod): PodName => ({
  namespace: metadata?.namespace ?? '',
  name: metadata?.name ?? '',
  uid: metadata?.uid ?? '',
});

/** Changes annotations of this very pod. One that is gone is nobody's concern any more. */
export const annotatePod = async (
  { core }: Cluster,
  { namespace, name, uid }: PodName,
  annotations: Readonly<Record<string, string | null>>,
): Promise<void> => {
  const body = { metadata: { uid, annotations } };
  await orNoObject(core.patchNamespacedPod({ name, namespace, body, fieldManager: 'zonewright' }));
};

/** Announces an instance no more, on behalf of an operation; or again. */
export const withdrawPod = (cluster: Cluster, pod: PodName, operation: string | null): Promise<void> =>
  annotatePod(cluster, pod, { [WITHDRAWN_ANNOTATION]: operation, [UNROUTED]: null });

/** Why a pod does not run, with what the cluster noted about it: only there is what a registry answered. */
export async function whyPodIsDown(
  core: CoreV1Api,
  { namespace, uid, status }: { readonly namespace: string; readonly uid: string; readonly status: PodSeen },
): Promise<string> {
  const { items } = await core.listNamespacedEvent({
    namespace,
    fieldSelector: `involvedObject.uid=${uid}`,
  });
  return whyNotUp(
    status,
    items.toSorted((a, b) => timeOf(a) - timeOf(b)),
  );
}

/** When it was seen last: what repeats itself is one event. */
const timeOf = ({ series, lastTimestamp, eventTime, metadata }: CoreV1Event): number =>
  Number(series?.lastObservedTime ?? lastTimestamp ?? eventTime ?? metadata.creationTimestamp ?? 0);
