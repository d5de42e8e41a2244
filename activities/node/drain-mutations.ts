import type { V1Node, V1Pod } from '@kubernetes/client-node';
import { Context } from '@temporalio/activity';
import { truncate } from '../../domain/text/truncate.ts';
import { INSTANCE_NUMBER_LABEL, SERVING_PORT_ANNOTATION } from '../../domain/discovery/values.ts';
import { NotYet } from '../../domain/errors.ts';
import { formatTime } from '../../domain/text/time.ts';
import {
  budgetsMatchingPod,
  evictionRefusal,
  type DisruptionBudgetView,
} from '../../domain/zone/kubernetes/disruption-budgets.ts';
import {
  blockedPodsFingerprint,
  blockedPodsText,
  podTerminationDeadline,
  blockerIfStuckTerminating,
  planDeregistrations,
  type BlockedPod,
} from '../../domain/zone/kubernetes/drain.ts';
import {
  wasPodCreatedAfterCordon,
  isPodFinished,
  needsEviction,
  type PodView,
} from '../../domain/zone/kubernetes/pods.ts';
import {
  httpStatusOfKubernetesError,
  kubernetesErrorReason,
  retryAfterMs,
} from '../cloud/kubernetes/errors.ts';
import { connectKubernetes } from '../cloud/kubernetes/client.ts';
import {
  readNodeOfInstance,
  nodeUid,
  nodeNotReadyReason,
  type PlannedNodeIdentity,
} from '../cloud/kubernetes/nodes.ts';
import {
  annotatePod,
  listDisruptionBudgets,
  listServicePods,
  podNameOf,
  listPodsOnNode,
  summarizePod,
  UNROUTED_ANNOTATION,
  setPodDeregistered,
  type KubernetesApis,
} from '../cloud/kubernetes/pods.ts';
import { activityAgeMs, temporalNow } from '../runtime/clock.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ServicesAccess } from '../service/access.ts';
import { checkDrainProgress } from '../service/draining.ts';
import type { ServiceRouting } from '../service/routing.ts';
import { readEffectiveRouting } from '../service/current-routing.ts';
import { mayBeInServices } from '../service/kubernetes-services.ts';

export interface DrainInput extends PlannedNodeIdentity, EvictionOptions {
  /** UID of the Node object when the operation first read it. */
  readonly uid: string;
  /** When the node was cordoned, ISO 8601. */
  readonly cordonedAt: string;
  /** The drain state that the caller last saw. The activity returns when it changes, or at once if it is omitted. */
  readonly known?: { readonly ready: boolean; readonly blocked: string };
}

export interface DrainResult {
  /** `empty`: no pods are left to evict. `gone`: the node no longer exists. `left`: some pods remain. */
  readonly state: 'empty' | 'gone' | 'left';
  readonly ready: boolean;
  readonly blocked: readonly BlockedPod[];
  /** When the last grace or drain period of the terminating pods ends, ISO 8601. */
  readonly until?: string;
}

const DELAY_MS = 1_000;

/**
 * Minimum time before returning a changed list of blocked pods. The list changes with every eviction, and each
 * result grows the workflow history. In between, the wait reason shows the current list.
 */
const REPORT_INTERVAL_MS = 20_000;
const isDue = (): boolean => activityAgeMs() >= REPORT_INTERVAL_MS;

/**
 * Waits until the kubelet reports all volumes unmounted, a few seconds after the pods are gone. If the machine is
 * terminated earlier, Kubernetes waits six minutes before attaching the volumes to another node.
 *
 * @param staying pods that are not evicted. If one has a volume claim, the check is skipped, because the node status
 *   does not show which pod uses a volume.
 */
function requireUnmounted({ metadata, status }: V1Node, staying: readonly V1Pod[]): void {
  const volumes = staying
    .filter((pod) => !isPodFinished(summarizePod(pod)))
    .flatMap(({ spec }) => spec?.volumes ?? []);
  const used = status?.volumesInUse ?? [];
  if (used.length === 0 || volumes.some((one) => one.persistentVolumeClaim ?? one.ephemeral)) return;
  throw new NotYet(
    `waiting for node "${metadata?.name}" to unmount ${truncate(used.join(', '), 500)}`,
    DELAY_MS,
  );
}

export const drainMutations = (access: ServicesAccess) => ({
  /**
   * Evicts pods from a node, respecting disruption budgets, router connection draining and grace periods.
   * Returns when the node is empty or gone, when its readiness changes, or (rate-limited) when the blocked pods change.
   */
  'node.drain': asActivity('drain the node', async (drain: DrainInput): Promise<DrainResult> => {
    const signal = Context.current().cancellationSignal;
    const node = await readNodeOfInstance(access.kubernetes, drain, signal);
    if (!node || nodeUid(node) !== drain.uid) return { state: 'gone', ready: false, blocked: [] };
    const ready = nodeNotReadyReason(node) === undefined;
    const all = await listPodsOnNode(connectKubernetes(access.kubernetes, signal), drain.node);
    const pods = all.filter((pod) => {
      const view = summarizePod(pod);
      return needsEviction(view) && !wasPodCreatedAfterCordon(view, drain.cordonedAt);
    });
    if (pods.length === 0) {
      // The caller omits `known` once the drain has timed out.
      if (ready && drain.known !== undefined) requireUnmounted(node, all);
      return { state: 'empty', ready, blocked: [] };
    }
    const left = await advanceEvictions(access, pods, drain, signal);
    const blocked = left.flatMap((one) => one.blocked ?? []);
    const until = left
      .flatMap((one) => one.until ?? [])
      .toSorted()
      .at(-1);
    const { known } = drain;
    const hasChanged = known === undefined || (blockedPodsFingerprint(blocked) !== known.blocked && isDue());
    if (hasChanged || ready !== known.ready)
      return { state: 'left', ready, blocked, ...(until === undefined ? {} : { until }) };
    const why = [
      ...(until === undefined ? [] : [`some pods may take until ${formatTime(until)} to terminate`]),
      ...(blocked.length > 0 ? [blockedPodsText(blocked)] : []),
    ];
    throw new NotYet(
      [
        `waiting for ${pods.length} ${pods.length === 1 ? 'pod' : 'pods'} to leave node "${drain.node}"`,
        ...why,
      ].join('; '),
      Math.max(DELAY_MS, ...left.map(({ pauseMs = 0 }) => pauseMs)),
    );
  }),
});

/** Status of a pod after an eviction request. Empty if the pod is gone. */
export interface EvictionStatus {
  readonly blocked?: BlockedPod;
  /** When the pod's grace or drain period ends, ISO 8601. */
  readonly until?: string;
  /** The Retry-After delay requested by an overloaded API server. */
  readonly pauseMs?: number;
}

export interface EvictionOptions {
  /** Id of the operation, recorded on the service instances that it deregisters. */
  readonly operation: string;
  /** Deletes pods instead of evicting them, which bypasses disruption budgets. */
  readonly skipBudgets?: boolean;
}

/** Timeout for eviction requests. The API server itself retries for up to 10 s, and webhooks can take 30 s. */
const REQUEST_TIMEOUT_MS = 40_000;

/** Advances every pod by one step towards eviction, in parallel. A blocked pod does not hold up the others. */
export async function advanceEvictions(
  access: ServicesAccess,
  pods: readonly V1Pod[],
  options: EvictionOptions,
  signal: AbortSignal,
): Promise<readonly EvictionStatus[]> {
  const cluster = connectKubernetes(
    access.kubernetes,
    AbortSignal.any([signal, AbortSignal.timeout(REQUEST_TIMEOUT_MS)]),
  );
  const budgets = await listDisruptionBudgets(cluster);
  const deregister = await prepareDeregistration(cluster, access, pods, budgets, options);
  return Promise.all(
    pods.map(async (pod) => {
      const view = summarizePod(pod);
      try {
        if (view.endsBy !== undefined) return terminatingStatus(view, view.endsBy);
        return (await deregister(pod, view)) ?? (await evict(cluster, pod, options));
      } catch (error) {
        signal.throwIfAborted();
        return refusedStatus(view, budgets, error);
      }
    }),
  );
}

function terminatingStatus(view: PodView, endsBy: string): EvictionStatus {
  const blocked = blockerIfStuckTerminating(view, temporalNow());
  return blocked === undefined ? { until: podTerminationDeadline(endsBy) } : { blocked };
}

/** Evicts or deletes a pod, with its normal grace period. */
async function evict(
  { core }: KubernetesApis,
  pod: V1Pod,
  { skipBudgets }: EvictionOptions,
): Promise<EvictionStatus> {
  const { namespace, name, uid } = podNameOf(pod);
  // The name may have been reused by a new pod.
  const preconditions = { uid };
  if (skipBudgets === true) await core.deleteNamespacedPod({ name, namespace, body: { preconditions } });
  else {
    const body = { metadata: { name, namespace }, deleteOptions: { preconditions } };
    await core.createNamespacedPodEviction({ name, namespace, body });
  }
  const graceMs = (pod.spec?.terminationGracePeriodSeconds ?? 30) * 1_000;
  return { until: podTerminationDeadline(new Date(Date.now() + graceMs).toISOString()) };
}

/** Converts a failed eviction to a blocked status. It is always retried, since budgets and webhooks can change. */
function refusedStatus(
  view: PodView,
  budgets: readonly DisruptionBudgetView[],
  error: unknown,
): EvictionStatus {
  if (httpStatusOfKubernetesError(error) === 404) return {};
  // The API server does not name the budgets if several match, and version 1.34 does not report a failed budget sync.
  const own = budgetsMatchingPod(view, budgets);
  const hasFailedSync = httpStatusOfKubernetesError(error) === 429 && own[0]?.failure !== undefined;
  const because = own.length > 1 || hasFailedSync ? evictionRefusal(view, budgets) : undefined;
  const blocked = {
    pod: view.pod,
    by: 'eviction',
    because: because ?? kubernetesErrorReason(error),
  } as const;
  return { blocked, pauseMs: retryAfterMs(error) };
}

/**
 * Service instances must be deregistered and drained before eviction. Returns a function that advances one pod
 * through that process and returns what it is waiting for, or `undefined` if it can be evicted.
 */
async function prepareDeregistration(
  cluster: KubernetesApis,
  access: ServicesAccess,
  pods: readonly V1Pod[],
  budgets: readonly DisruptionBudgetView[],
  { operation, skipBudgets }: EvictionOptions,
): Promise<(pod: V1Pod, view: PodView) => Promise<EvictionStatus | undefined>> {
  const registered = pods
    .map(summarizePod)
    .filter(({ service, withdrawn, endsBy }) => service !== undefined && !withdrawn && endsBy === undefined);
  const instances = registered.length === 0 ? [] : (await listServicePods(cluster)).map(summarizePod);
  const steps = planDeregistrations(registered, instances, budgets, skipBudgets === true);
  const routings = new Map<string, Promise<ServiceRouting>>();
  const readOnce = (service: string): Promise<ServiceRouting> => {
    const routing = routings.get(service) ?? readEffectiveRouting(access, service);
    routings.set(service, routing);
    return routing;
  };
  return async (pod, { uid, service }) => {
    const step = steps.get(uid);
    if (service === undefined || step === 'evict') return undefined;
    if (step === undefined) return drainStatus(cluster, pod, await readOnce(service));
    if (step !== 'withdraw') return { blocked: step };
    await setPodDeregistered(cluster, podNameOf(pod), operation);
    return blockedByRouters(pod, 'it has just been deregistered');
  };
}

/** Returns what a deregistered service instance is waiting for, or `undefined` once it can have no more requests. */
async function drainStatus(
  cluster: KubernetesApis,
  pod: V1Pod,
  routing: ServiceRouting,
): Promise<EvictionStatus | undefined> {
  // A service without a definition is not routed.
  if (routing.definition === undefined) return undefined;
  const { labels = {}, annotations = {} } = pod.metadata ?? {};
  const known = annotations[UNROUTED_ANNOTATION];
  const number = Number(labels[INSTANCE_NUMBER_LABEL]);
  const { because, note, until } = checkDrainProgress(
    routing,
    [number],
    known,
    routing.definition.drainSeconds,
  );
  if (note !== known) await annotatePod(cluster, podNameOf(pod), { [UNROUTED_ANNOTATION]: note ?? null });
  if (because === undefined)
    return SERVING_PORT_ANNOTATION in annotations && mayBeInServices(pod.status ?? {})
      ? blockedByRouters(pod, 'Kubernetes Services may still send it requests')
      : undefined;
  return until === undefined ? blockedByRouters(pod, because) : { until };
}

const blockedByRouters = (pod: V1Pod, because: string): EvictionStatus => ({
  blocked: { pod: summarizePod(pod).pod, by: 'routers', because },
});
