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
  /** The very Node object that was looked at first. */
  readonly uid: string;
  /** Since when the node takes no new pods, ISO 8601. */
  readonly cordonedAt: string;
  /** What the caller knows already: it is answered when something else is so. Without it, it is answered at once. */
  readonly known?: { readonly ready: boolean; readonly blocked: string };
}

export interface Drained {
  /** `empty`: nothing is left to move. `gone`: the node itself is. `left`: some pods are still there. */
  readonly state: 'empty' | 'gone' | 'left';
  readonly ready: boolean;
  readonly blocked: readonly Blocked[];
  /** Until when pods that are on their way may take, ISO 8601: each as long as it was promised. */
  readonly until?: string;
}

const DELAY_MS = 1_000;

/**
 * What blocks changes with each pod that goes, and each answer makes the caller's history longer. In between, the reason
 * of the wait says it.
 */
const NEWS_MS = 20_000;
const isDue = (): boolean => ageMs() >= NEWS_MS;

/**
 * A kubelet says so some seconds after the pod is gone. Where its machine ends before that, Kubernetes waits six minutes until it
 * gives the volume to another.
 *
 * @param staying pods that go with the machine: which volumes are theirs is not told
 */
function mustHaveUnmounted({ metadata, status }: V1Node, staying: readonly V1Pod[]): void {
  const volumes = staying.filter((pod) => !hasEnded(podView(pod))).flatMap(({ spec }) => spec?.volumes ?? []);
  const used = status?.volumesInUse ?? [];
  if (used.length === 0 || volumes.some((one) => one.persistentVolumeClaim ?? one.ephemeral)) return;
  throw new NotYet(`waiting for node "${metadata?.name}" to unmount ${cut(used.join(', '), 500)}`, DELAY_MS);
}

export const nodeMutations = (access: ServicesAccess) => ({
  /**
   * Moves what must go from a node: each pod as far as its budgets, its routers and its own time to end allow. Waits as
   * long as nothing changes; answers when the node is empty or gone, and now and then when other pods than known are blocked.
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
      // Without `known` the time of the drain is over.
      if (ready && drain.known !== undefined) mustHaveUnmounted(node, all);
      return { state: 'empty', ready, blocked: [] };
    }
    const left = await moveOn(access, pods, drain, signal);
    const blocked = left.flatMap((one) => one.blocked ?? []);
    const until = left
      .flatMap((one) => one.until ?? [])
      .toSorted()
      .at(-1);
    const { known } = drain;
    const isNews = known === undefined || (blockedKey(blocked) !== known.blocked && isDue());
    if (isNews || ready !== known.ready)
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
