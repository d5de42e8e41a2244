/** Evicts pods. A service instance is first deregistered, and drained of its connections. */
import type { V1Pod } from '@kubernetes/client-node';
import { SERVICE_LABEL } from '../../domain/discovery/values.ts';
import {
  budgetsMatchingPod,
  evictionRefusal,
  type DisruptionBudgetView,
} from '../../domain/zone/kubernetes/disruption-budgets.ts';
import {
  podTerminationDeadline,
  blockerIfStuckTerminating,
  planDeregistrations,
  BEFORE_TERMINATION_MS,
  type InstanceDrainAction,
} from '../../domain/zone/kubernetes/drain.ts';
import { type PodView } from '../../domain/zone/kubernetes/pods.ts';
import {
  httpStatusOfKubernetesError,
  kubernetesErrorReason,
  retryAfterMs,
} from '../cloud/kubernetes/errors.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import {
  listDisruptionBudgets,
  listServicePods,
  podNameOf,
  summarizePod,
  setPodDeregistered,
  type KubernetesApis,
} from '../cloud/kubernetes/pods.ts';
import { temporalNow } from '../runtime/clock.ts';
import type { ServicesAccess } from '../service/access.ts';
import { readEffectiveRouting } from '../service/current-routing.ts';
import { withDrainLock } from './drain-lock.ts';
import { blockedByRouters, drainStatus, type EvictionStatus } from '../service/pod-draining.ts';
import { BOUNDED_CONCURRENCY } from '../../domain/pagination.ts';
import { mapWrites } from '../runtime/map-writes.ts';

export interface EvictionOptions {
  /** Id of the operation, recorded on the service instances that it deregisters. */
  readonly operation: string;
  /** Deletes pods instead of evicting them, which bypasses disruption budgets. */
  readonly skipBudgets?: boolean;
  /** When AWS terminates the machine, ISO 8601. Shortly before that time, even blocked pods are deleted. */
  readonly terminatesAt?: string | undefined;
}

/** Timeout for eviction requests. The API server itself retries for up to 10 s, and webhooks can take 30 s. */
const REQUEST_TIMEOUT_MS = 40_000;

/** Advances every pod by one step towards eviction, in parallel. A blocked pod does not hold up the others. */
export async function advanceEvictions(
  access: ServicesAccess | { readonly kubernetes: KubernetesAccess },
  pods: readonly V1Pod[],
  options: EvictionOptions,
  signal: AbortSignal,
): Promise<readonly EvictionStatus[]> {
  const cluster = connectKubernetes(
    access.kubernetes,
    AbortSignal.any([signal, AbortSignal.timeout(REQUEST_TIMEOUT_MS)]),
  );
  const budgets = await listDisruptionBudgets(cluster);
  const isOutOfTime = msUntilTermination(options) < BEFORE_TERMINATION_MS.skipRouters;
  const deregister =
    isOutOfTime || !('discovery' in access)
      ? undefined
      : prepareDeregistration(cluster, access, pods, budgets, options);
  return Promise.all(
    pods.map(async (pod) => {
      const view = summarizePod(pod);
      try {
        if (view.endsBy !== undefined) return terminatingStatus(view, view.endsBy);
        return (await deregister?.(pod, view)) ?? (await evict(cluster, pod, options));
      } catch (error) {
        signal.throwIfAborted();
        return refusedStatus(view, budgets, error);
      }
    }),
  );
}

const msUntilTermination = ({ terminatesAt }: EvictionOptions): number =>
  terminatesAt === undefined ? Infinity : Date.parse(terminatesAt) - temporalNow();

function terminatingStatus(view: PodView, endsBy: string): EvictionStatus {
  const blocked = blockerIfStuckTerminating(view, temporalNow());
  return blocked === undefined ? { until: podTerminationDeadline(endsBy) } : { blocked };
}

/** Evicts or deletes a pod, with its normal grace period unless the machine is terminated sooner. */
async function evict(
  { core }: KubernetesApis,
  pod: V1Pod,
  options: EvictionOptions,
): Promise<EvictionStatus> {
  const { namespace, name, uid } = podNameOf(pod);
  const normal = pod.spec?.terminationGracePeriodSeconds ?? 30;
  const left = Math.max(1, Math.floor((msUntilTermination(options) - BEFORE_TERMINATION_MS.end) / 1_000));
  // The name may have been reused by a new pod.
  const deleteOptions = { preconditions: { uid }, ...(left < normal && { gracePeriodSeconds: left }) };
  if (options.skipBudgets === true) await core.deleteNamespacedPod({ name, namespace, body: deleteOptions });
  else {
    const body = { metadata: { name, namespace }, deleteOptions };
    await core.createNamespacedPodEviction({ name, namespace, body });
  }
  const graceMs = Math.min(normal, left) * 1_000;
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
function prepareDeregistration(
  cluster: KubernetesApis,
  access: ServicesAccess,
  pods: readonly V1Pod[],
  budgets: readonly DisruptionBudgetView[],
  options: EvictionOptions,
): (pod: V1Pod, view: PodView) => Promise<EvictionStatus | undefined> {
  const stepsOf = oncePerService((service) => {
    const registered = pods.filter((pod) => {
      const view = summarizePod(pod);
      return view.service === service && !view.withdrawn && view.endsBy === undefined;
    });
    return deregisterWithinBudget(cluster, access, registered, budgets, { ...options, service });
  });
  const routingOf = oncePerService((service) => readEffectiveRouting(access, service));
  return async (pod, { uid, service, withdrawn }) => {
    if (service === undefined) return undefined;
    if (withdrawn) return drainStatus(cluster, pod, await routingOf(service));
    const step = (await stepsOf(service)).get(uid);
    if (step === undefined || step === 'evict') return undefined;
    return step === 'withdraw' ? blockedByRouters(pod, 'it has just been deregistered') : { blocked: step };
  };
}

function oncePerService<T>(run: (service: string) => Promise<T>): (service: string) => Promise<T> {
  const results = new Map<string, Promise<T>>();
  return (service) => results.getOrInsertComputed(service, run);
}

/** Deregisters as many of a service's pods as its budget allows. Returns each pod's step, by uid. */
async function deregisterWithinBudget(
  cluster: KubernetesApis,
  { discovery }: ServicesAccess,
  pods: readonly V1Pod[],
  budgets: readonly DisruptionBudgetView[],
  { service, operation, skipBudgets = false }: EvictionOptions & { readonly service: string },
): Promise<ReadonlyMap<string, InstanceDrainAction>> {
  const plan = async () => {
    const instances = await listServicePods(cluster, `${SERVICE_LABEL}=${service}`);
    return planDeregistrations(pods.map(summarizePod), instances.map(summarizePod), budgets, skipBudgets);
  };
  const likely = await plan();
  if (![...likely.values()].includes('withdraw')) return likely;
  // The drain of another node may be about to use the same room in the budget.
  return withDrainLock(discovery, `services/${service}`, async () => {
    const steps = await plan();
    const going = pods.map(podNameOf).filter(({ uid }) => steps.get(uid) === 'withdraw');
    await mapWrites(going, (pod) => setPodDeregistered(cluster, pod, operation), BOUNDED_CONCURRENCY);
    return steps;
  });
}
