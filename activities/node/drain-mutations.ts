import type { V1Node, V1Pod } from '@kubernetes/client-node';
import { Context } from '@temporalio/activity';
import { cut } from '../../domain/text/truncate.ts';
import { NUMBER_LABEL } from '../../domain/discovery/values.ts';
import { NotYet } from '../../domain/errors.ts';
import { moment } from '../../domain/text/time.ts';
import { budgetsOf, refusedBy, type BudgetView } from '../../domain/zone/kubernetes/disruption-budgets.ts';
import {
  blockedKey,
  blockedText,
  endsUntil,
  overdue,
  planWithdrawals,
  type Blocked,
} from '../../domain/zone/kubernetes/drain.ts';
import { cameLater, hasEnded, mustGo, type PodView } from '../../domain/zone/kubernetes/pods.ts';
import { kubernetesStatus, refusalText, retryAfterMs } from '../cloud/kubernetes/errors.ts';
import { connectKubernetes } from '../cloud/kubernetes/client.ts';
import { readNodeOf, uidOf, unreadiness, type NodePlan } from '../cloud/kubernetes/nodes.ts';
import {
  annotatePod,
  budgetsOfZone,
  instancesOfZone,
  nameOf,
  podsOn,
  podView,
  UNROUTED,
  withdrawPod,
  type Cluster,
} from '../cloud/kubernetes/pods.ts';
import { ageMs, temporalNow } from '../runtime/clock.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ServicesAccess } from '../service/access.ts';
import { draining } from '../service/draining.ts';
import type { Routing } from '../service/routing.ts';
import { routingOf } from '../service/current-routing.ts';

export interface Drain extends NodePlan, Leave {
  /** UID of the Node object when the operation first read it. */
  readonly uid: string;
  /** When the node was cordoned, ISO 8601. */
  readonly cordonedAt: string;
  /** The state that the caller last saw. The activity returns when it changes, or immediately if this is omitted. */
  readonly known?: { readonly ready: boolean; readonly blocked: string };
}

export interface Drained {
  /** `empty`: no pods are left to evict. `gone`: the node no longer exists. `left`: some pods remain. */
  readonly state: 'empty' | 'gone' | 'left';
  readonly ready: boolean;
  readonly blocked: readonly Blocked[];
  /** When the last grace or drain period of the terminating pods ends, ISO 8601. */
  readonly until?: string;
}

const DELAY_MS = 1_000;

/**
 * Minimum time before returning a changed list of blocked pods. The list changes with every eviction, and each
 * result grows the workflow history. In between, the wait reason shows the current list.
 */
const REPORT_INTERVAL_MS = 20_000;
const isDue = (): boolean => ageMs() >= REPORT_INTERVAL_MS;

/**
 * Waits until the kubelet reports all volumes unmounted, a few seconds after the pods are gone. If the machine is
 * terminated earlier, Kubernetes waits six minutes before attaching the volumes to another node.
 *
 * @param staying pods that are not evicted. If one has a volume claim, the check is skipped, because the node status
 *   does not show which pod uses a volume.
 */
function requireUnmounted({ metadata, status }: V1Node, staying: readonly V1Pod[]): void {
  const volumes = staying.filter((pod) => !hasEnded(podView(pod))).flatMap(({ spec }) => spec?.volumes ?? []);
  const used = status?.volumesInUse ?? [];
  if (used.length === 0 || volumes.some((one) => one.persistentVolumeClaim ?? one.ephemeral)) return;
  throw new NotYet(`waiting for node "${metadata?.name}" to unmount ${cut(used.join(', '), 500)}`, DELAY_MS);
}

export const nodeMutations = (access: ServicesAccess) => ({
  /**
   * Evicts pods from a node, respecting disruption budgets, router connection draining and grace periods.
   * Returns when the node is empty or gone, when its readiness changes, or (rate-limited) when the blocked pods change.
   */
  'node.drain': asActivity('drain the node', async (drain: Drain): Promise<Drained> => {
    const signal = Context.current().cancellationSignal;
    const node = await readNodeOf(access.kubernetes, drain, signal);
    if (!node || uidOf(node) !== drain.uid) return { state: 'gone', ready: false, blocked: [] };
    const ready = unreadiness(node) === undefined;
    const all = await podsOn(connectKubernetes(access.kubernetes, signal), drain.node);
    const pods = all.filter((pod) => {
      const view = podView(pod);
      return mustGo(view) && !cameLater(view, drain.cordonedAt);
    });
    if (pods.length === 0) {
      // The caller omits `known` once the drain has timed out.
      if (ready && drain.known !== undefined) requireUnmounted(node, all);
      return { state: 'empty', ready, blocked: [] };
    }
    const left = await moveOn(access, pods, drain, signal);
    const blocked = left.flatMap((one) => one.blocked ?? []);
    const until = left
      .flatMap((one) => one.until ?? [])
      .toSorted()
      .at(-1);
    const { known } = drain;
    const hasChanged = known === undefined || (blockedKey(blocked) !== known.blocked && isDue());
    if (hasChanged || ready !== known.ready)
      return { state: 'left', ready, blocked, ...(until === undefined ? {} : { until }) };
    const why = [
      ...(until === undefined ? [] : [`some may take until ${moment(until)}`]),
      ...(blocked.length > 0 ? [blockedText(blocked)] : []),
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
export interface Left {
  readonly blocked?: Blocked;
  /** When the pod's grace or drain period ends, ISO 8601. */
  readonly until?: string;
  /** The Retry-After delay requested by an overloaded API server. */
  readonly pauseMs?: number;
}

export interface Leave {
  /** Id of the operation, recorded on the service instances that it deregisters. */
  readonly operation: string;
  /** Deletes pods instead of evicting them, which bypasses disruption budgets. */
  readonly skipBudgets?: boolean;
}

/** The API server retries for 10 s when many pods of one budget are evicted at once, and webhooks can take 30 s. */
const REQUEST_TIMEOUT_MS = 40_000;

/** Advances every pod by one step towards eviction, in parallel. A blocked pod does not hold up the others. */
export async function moveOn(
  access: ServicesAccess,
  pods: readonly V1Pod[],
  options: Leave,
  signal: AbortSignal,
): Promise<readonly Left[]> {
  const cluster = connectKubernetes(
    access.kubernetes,
    AbortSignal.any([signal, AbortSignal.timeout(REQUEST_TIMEOUT_MS)]),
  );
  const budgets = await budgetsOfZone(cluster);
  const deregister = await prepareDeregistration(cluster, access, pods, budgets, options);
  return Promise.all(
    pods.map(async (pod) => {
      const view = podView(pod);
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

function terminatingStatus(view: PodView, endsBy: string): Left {
  const blocked = overdue(view, temporalNow());
  return blocked === undefined ? { until: endsUntil(endsBy) } : { blocked };
}

/** Evicts or deletes a pod, with its normal grace period. */
async function evict({ core }: Cluster, pod: V1Pod, { skipBudgets }: Leave): Promise<Left> {
  const { namespace, name, uid } = nameOf(pod);
  // The name may have been reused by a new pod.
  const preconditions = { uid };
  if (skipBudgets === true) await core.deleteNamespacedPod({ name, namespace, body: { preconditions } });
  else {
    const body = { metadata: { name, namespace }, deleteOptions: { preconditions } };
    await core.createNamespacedPodEviction({ name, namespace, body });
  }
  const graceMs = (pod.spec?.terminationGracePeriodSeconds ?? 30) * 1_000;
  return { until: endsUntil(new Date(Date.now() + graceMs).toISOString()) };
}

/** Treats any error as a reason to report and retry, because budgets, webhooks, namespaces and quotas can change. */
function refusedStatus(view: PodView, budgets: readonly BudgetView[], error: unknown): Left {
  if (kubernetesStatus(error) === 404) return {};
  // The API server does not name the budgets if several match, and version 1.34 does not report a failed budget sync.
  const own = budgetsOf(view, budgets);
  const hasFailedSync = kubernetesStatus(error) === 429 && own[0]?.failure !== undefined;
  const because = own.length > 1 || hasFailedSync ? refusedBy(view, budgets) : undefined;
  const blocked = { pod: view.pod, by: 'eviction', because: because ?? refusalText(error) } as const;
  return { blocked, pauseMs: retryAfterMs(error) };
}

/**
 * Service instances must be deregistered and drained before eviction. Returns a function that advances one pod
 * through that process and returns what it is waiting for, or `undefined` if it can be evicted.
 */
async function prepareDeregistration(
  cluster: Cluster,
  access: ServicesAccess,
  pods: readonly V1Pod[],
  budgets: readonly BudgetView[],
  { operation, skipBudgets }: Leave,
): Promise<(pod: V1Pod, view: PodView) => Promise<Left | undefined>> {
  const registered = pods
    .map(podView)
    .filter(({ service, withdrawn, endsBy }) => service !== undefined && !withdrawn && endsBy === undefined);
  const instances = registered.length === 0 ? [] : (await instancesOfZone(cluster)).map(podView);
  const steps = planWithdrawals(registered, instances, budgets, skipBudgets === true);
  const routings = new Map<string, Promise<Routing>>();
  const readOnce = (service: string): Promise<Routing> => {
    const routing = routings.get(service) ?? routingOf(access, service);
    routings.set(service, routing);
    return routing;
  };
  return async (pod, { uid, service }) => {
    const step = steps.get(uid);
    if (service === undefined || step === 'evict') return undefined;
    if (step === undefined) return drainStatus(cluster, pod, await readOnce(service));
    if (step !== 'withdraw') return { blocked: step };
    await withdrawPod(cluster, nameOf(pod), operation);
    return blockedByRouters(pod, 'it has just been deregistered');
  };
}

/** Checks whether a deregistered instance can still receive or is serving requests. Returns `undefined` if not. */
async function drainStatus(cluster: Cluster, pod: V1Pod, routing: Routing): Promise<Left | undefined> {
  // A service without a definition is not routed.
  if (routing.definition === undefined) return undefined;
  const { labels = {}, annotations = {} } = pod.metadata ?? {};
  const known = annotations[UNROUTED];
  const number = Number(labels[NUMBER_LABEL]);
  const { because, note, until } = draining(routing, [number], known, routing.definition.drainSeconds);
  if (note !== known) await annotatePod(cluster, nameOf(pod), { [UNROUTED]: note ?? null });
  if (because === undefined) return undefined;
  return until === undefined ? blockedByRouters(pod, because) : { until };
}

const blockedByRouters = (pod: V1Pod, because: string): Left => ({
  blocked: { pod: podView(pod).pod, by: 'routers', because },
});
