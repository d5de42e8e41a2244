import type { V1Pod } from '@kubernetes/client-node';
import { NUMBER_LABEL } from '../../domain/discovery/values.ts';
import { budgetsOf, refusedBy, type BudgetView } from '../../domain/zone/budgets.ts';
import { endsUntil, overdue, type Blocked } from '../../domain/zone/drain.ts';
import type { PodView } from '../../domain/zone/pods.ts';
import { planWithdrawals } from '../../domain/zone/withdraw.ts';
import { connectKubernetes } from '../cloud/kubernetes.ts';
import { kubernetesStatus, refusalText, retryAfterMs } from '../cloud/kubernetes-errors.ts';
import {
  annotatePod,
  budgetsOfZone,
  instancesOfZone,
  nameOf,
  podView,
  UNROUTED,
  withdrawPod,
  type Cluster,
} from '../cloud/pods.ts';
import type { ServicesAccess } from '../services/access.ts';
import { draining } from '../services/draining.ts';
import type { Routing } from '../services/routing.ts';
import { routingOf } from '../services/witnessed-routing.ts';
import { temporalNow } from '../frame/clock.ts';

/** What became of a pod that was asked to go; nothing when it is gone. */
export interface Left {
  readonly blocked?: Blocked;
  /** Until when it may take to finish what it does, ISO 8601. */
  readonly until?: string;
  /** How long the API server, which has too much to do, wants to be left alone. */
  readonly pauseMs?: number;
}

export interface Leave {
  /** Under whose name instances of services are withdrawn. */
  readonly operation: string;
  /** Deletes pods instead of evicting them: no budget is asked. */
  readonly skipBudgets?: boolean;
}

/** The API server tries for ten seconds by itself when many pods of one budget are evicted; webhooks may take thirty. */
const ANSWER_MS = 40_000;

/** Each pod one step further on its way out, side by side: what one of them meets keeps no other. */
export async function moveOn(
  access: ServicesAccess,
  pods: readonly V1Pod[],
  leave: Leave,
  signal: AbortSignal,
): Promise<readonly Left[]> {
  const cluster = connectKubernetes(
    access.kubernetes,
    AbortSignal.any([signal, AbortSignal.timeout(ANSWER_MS)]),
  );
  const budgets = await budgetsOfZone(cluster);
  const mayGo = await instancesThatMayGo(cluster, access, pods, budgets, leave);
  return Promise.all(
    pods.map(async (pod) => {
      const view = podView(pod);
      try {
        if (view.endsBy !== undefined) return ending(view, view.endsBy);
        return (await mayGo(pod, view)) ?? (await ask(cluster, pod, leave));
      } catch (error) {
        signal.throwIfAborted();
        return refused(view, budgets, error);
      }
    }),
  );
}

function ending(view: PodView, endsBy: string): Left {
  const blocked = overdue(view, temporalNow());
  return blocked === undefined ? { until: endsUntil(endsBy) } : { blocked };
}

/** Asks a pod to end, within the time that it has for that. */
async function ask({ core }: Cluster, pod: V1Pod, { skipBudgets }: Leave): Promise<Left> {
  const { namespace, name, uid } = nameOf(pod);
  // Another pod may have its name by now.
  const preconditions = { uid };
  if (skipBudgets === true) await core.deleteNamespacedPod({ name, namespace, body: { preconditions } });
  else {
    const body = { metadata: { name, namespace }, deleteOptions: { preconditions } };
    await core.createNamespacedPodEviction({ name, namespace, body });
  }
  const graceMs = (pod.spec?.terminationGracePeriodSeconds ?? 30) * 1_000;
  return { until: endsUntil(new Date(Date.now() + graceMs).toISOString()) };
}

/** Whatever is answered is a reason to tell, and to ask again: budgets, webhooks, namespaces and quotas change. */
function refused(view: PodView, budgets: readonly BudgetView[], error: unknown): Left {
  if (kubernetesStatus(error) === 404) return {};
  // The API server does not name the budgets if there are several, and that of 1.34 does not say that one failed to sync.
  const own = budgetsOf(view, budgets);
  const hasFailedSync = kubernetesStatus(error) === 429 && own[0]?.failure !== undefined;
  const because = own.length > 1 || hasFailedSync ? refusedBy(view, budgets) : undefined;
  const blocked = { pod: view.pod, by: 'eviction', because: because ?? refusalText(error) } as const;
  return { blocked, pauseMs: retryAfterMs(error) };
}

/** Instances of services are let go by their routers first. The answer says what one of them waits for, if anything. */
async function instancesThatMayGo(
  cluster: Cluster,
  access: ServicesAccess,
  pods: readonly V1Pod[],
  budgets: readonly BudgetView[],
  { operation, skipBudgets }: Leave,
): Promise<(pod: V1Pod, view: PodView) => Promise<Left | undefined>> {
  const announced = pods
    .map(podView)
    .filter(({ service, withdrawn, endsBy }) => service !== undefined && !withdrawn && endsBy === undefined);
  const instances = announced.length === 0 ? [] : (await instancesOfZone(cluster)).map(podView);
  const steps = planWithdrawals(announced, instances, budgets, skipBudgets === true);
  const routings = new Map<string, Promise<Routing>>();
  const readOnce = (service: string): Promise<Routing> => {
    const routing = routings.get(service) ?? routingOf(access, service);
    routings.set(service, routing);
    return routing;
  };
  return async (pod, { uid, service }) => {
    const step = steps.get(uid);
    if (service === undefined || step === 'evict') return undefined;
    if (step === undefined) return served(cluster, pod, await readOnce(service));
    if (step !== 'withdraw') return { blocked: step };
    await withdrawPod(cluster, nameOf(pod), operation);
    return byRouters(pod, 'it has just been withdrawn');
  };
}

/** Whether a withdrawn instance may still be sent requests, or answers some; `undefined` when nobody needs it. */
async function served(cluster: Cluster, pod: V1Pod, routing: Routing): Promise<Left | undefined> {
  // Nobody routes a service without a definition.
  if (routing.definition === undefined) return undefined;
  const { labels = {}, annotations = {} } = pod.metadata ?? {};
  const known = annotations[UNROUTED];
  const number = Number(labels[NUMBER_LABEL]);
  const { because, note, until } = draining(routing, [number], known, routing.definition.drainSeconds);
  if (note !== known) await annotatePod(cluster, nameOf(pod), { [UNROUTED]: note ?? null });
  if (because === undefined) return undefined;
  return until === undefined ? byRouters(pod, because) : { until };
}

const byRouters = (pod: V1Pod, because: string): Left => ({
  blocked: { pod: podView(pod).pod, by: 'routers', because },
});
