/** Pure functions that decide which pods a drain moves and which ones block it. */
import {
  budgetsMatchingPod,
  whyBudgetBlocksEviction,
  evictionRefusal,
  type DisruptionBudgetView,
} from './disruption-budgets.ts';
import type { NodeData } from '../state/node-data.ts';
import { isPodFinished, needsEviction, isPodServing, PROBE_POD_LABELS, type PodView } from './pods.ts';

/** A pod that currently blocks a drain. */
export interface BlockedPod {
  /** `<namespace>/<name>` */
  readonly pod: string;
  /**
   * What blocks the pod. `eviction`: a disruption budget forbids evicting it, though it could be deleted. `routers`:
   * routers still send requests to it, or to its surge pod. `end`: it is still terminating after its grace period.
   */
  readonly by: 'eviction' | 'routers' | 'end';
  /** The reason, e.g. "The disruption budget web needs 2 healthy pods and has 2 currently". */
  readonly because: string;
}

export interface NodeDrainSummary {
  /** Pods that block the drain. */
  readonly blocked: readonly BlockedPod[];
  /** Pods to evict. */
  readonly evict: readonly string[];
  /** The evicted pods that have no controller, and so will not be recreated. */
  readonly lost: readonly string[];
  /** The evicted pods that lose data in emptyDir volumes. */
  readonly emptied: readonly string[];
  /** Local PersistentVolumes and writable host paths. Absent if there are none. */
  readonly stored?: readonly string[];
  /** What keeps a watch from deleting the node. Absent if nothing is stored. */
  readonly data?: readonly NodeData[];
  /** Services that have instances among the evicted pods. */
  readonly services: readonly string[];
  /** Service instances that get a surge pod before their eviction. Absent without services. */
  readonly standIns?: readonly { readonly pod: string; readonly service: string }[];
  /** The Deployments that are restarted, so that their only pods are replaced first. Absent if there are none. */
  readonly restarts?: readonly string[];
  /** Pods that stay until the machine is terminated: DaemonSet pods and static pods. */
  readonly stay: readonly string[];
}

/** The Deployments that a drain restarts. */
export interface Restarts {
  /** `<namespace>/<name>` */
  readonly deployments: readonly string[];
  /** ISO 8601. A repeated attempt writes the same value, which changes nothing. */
  readonly at: string;
}

export function summarizeNodeDrain(
  pods: readonly PodView[],
  budgets: readonly DisruptionBudgetView[],
  now: number,
): NodeDrainSummary {
  const names = (some: readonly PodView[]) => some.map(({ pod }) => pod).toSorted();
  const moving = pods.filter(needsEviction);
  return {
    blocked: moving.flatMap((pod) => {
      const because = evictionRefusal(pod, budgets);
      return because === undefined
        ? (blockerIfStuckTerminating(pod, now) ?? [])
        : { pod: pod.pod, by: 'eviction', because };
    }),
    evict: names(moving),
    // An interrupted join leaves its test pod.
    lost: names(
      moving.filter(
        ({ controller, labels }) => controller === undefined && labels['app'] !== PROBE_POD_LABELS.app,
      ),
    ),
    emptied: names(moving.filter(({ emptied }) => emptied)),
    services: [...new Set(moving.flatMap(({ service }) => service ?? []))].toSorted(),
    stay: names(pods.filter((pod) => !needsEviction(pod) && !isPodFinished(pod))),
  };
}

/** How long before AWS terminates a machine its drain starts to ignore budgets, then also routers, and then ends. */
export const BEFORE_TERMINATION_MS = { skipBudgets: 50_000, skipRouters: 25_000, end: 10_000 } as const;

/** How long after the grace period a kubelet may take to report that a pod has terminated. */
const CONFIRMED_MS = 10_000;

/** The time after which a terminating pod counts as stuck. */
export const podTerminationDeadline = (endsBy: string): string =>
  new Date(Date.parse(endsBy) + CONFIRMED_MS).toISOString();

/** Returns the pod as a blocker if it is still terminating after its deadline, naming any finalizers it has. */
export function blockerIfStuckTerminating(
  { pod, endsBy, finalizers }: PodView,
  now: number,
): BlockedPod | undefined {
  if (endsBy === undefined || Date.parse(podTerminationDeadline(endsBy)) > now) return undefined;
  const held = finalizers.length > 0 ? `; finalizer ${finalizers.join(', ')} holds it` : '';
  return {
    pod,
    by: 'end',
    because: `it should have terminated by ${endsBy}, but its node has not confirmed that${held}`,
  };
}

/** An order-independent key, for detecting a change in the blocked pods or their reasons. */
export const blockedPodsFingerprint = (blocked: readonly BlockedPod[]): string =>
  blocked
    .map(({ pod, because }) => `${pod} ${because}`)
    .toSorted()
    .join('\n');

/** Formats at most `most` blocked pods with their reasons, e.g. "default/web-1: The disruption budget web needs …". */
export function blockedPodsText(blocked: readonly BlockedPod[], most = 5): string {
  const lines = blocked.slice(0, most).map(({ pod, because }) => `${pod}: ${because}`);
  const more = blocked.length - lines.length;
  return [...lines, ...(more > 0 ? [`and ${more} more`] : [])].join('; ');
}

/** The next step for a service instance: deregister it from the routers, evict it at once, or wait. */
export type InstanceDrainAction = 'withdraw' | 'evict' | BlockedPod;

/**
 * Decides which service instances on a draining node can be deregistered from the routers together. Disruption budgets
 * are checked first, because a deregistered pod is no longer ready and its budget stops protecting it. A budget's
 * status can be stale, so the serving pods are also counted directly.
 *
 * @param going registered instances that must leave the node
 * @param instances all service instances of the zone, including `going`
 * @param skipBudgets ignore disruption budgets; a service's last serving instance still waits for its replacement
 */
export function planDeregistrations(
  going: readonly PodView[],
  instances: readonly PodView[],
  budgets: readonly DisruptionBudgetView[],
  skipBudgets: boolean,
): ReadonlyMap<string, InstanceDrainAction> {
  const withdrawn = new Set<string>();
  const steps = new Map<string, InstanceDrainAction>();
  for (const pod of going) {
    const others = instances.filter(({ service, uid }) => service === pod.service && uid !== pod.uid);
    const serving = others.filter((other) => isPodServing(other) && !withdrawn.has(other.uid));
    const because = skipBudgets ? undefined : budgetRefusal(pod, serving, budgets);
    const step = because === undefined ? nextStep(pod, serving, others) : blocked(pod, 'eviction', because);
    if (step === 'withdraw') withdrawn.add(pod.uid);
    steps.set(pod.uid, step);
  }
  return steps;
}

/** Why a budget forbids deregistering the pod, given the other instances that are serving. */
function budgetRefusal(
  pod: PodView,
  serving: readonly PodView[],
  budgets: readonly DisruptionBudgetView[],
): string | undefined {
  const refusal = evictionRefusal(pod, budgets);
  if (refusal !== undefined || !isPodServing(pod)) return refusal;
  const [budget] = budgetsMatchingPod(pod, budgets);
  if (budget === undefined) return undefined;
  const counted = serving.filter((other) => budgetsMatchingPod(other, [budget]).length > 0).length;
  return counted >= budget.desired ? undefined : whyBudgetBlocksEviction({ ...budget, healthy: counted + 1 });
}

/**
 * Chooses the next step for one service instance. Routers never drop a service's last instance, so that one waits for
 * a replacement, or is evicted at once if no other pod could replace it.
 */
function nextStep(
  pod: PodView,
  serving: readonly PodView[],
  others: readonly PodView[],
): InstanceDrainAction {
  if (!isPodServing(pod) || serving.length > 0) return 'withdraw';
  const coming = others.find((other) => !isPodFinished(other));
  if (coming === undefined) return 'evict';
  return blocked(
    pod,
    'routers',
    `it is the last serving instance of ${pod.service}; waiting for ${coming.pod} to serve`,
  );
}

const blocked = ({ pod }: PodView, by: BlockedPod['by'], because: string): BlockedPod => ({
  pod,
  by,
  because,
});
