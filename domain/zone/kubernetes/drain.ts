/** What a node carries and what keeps it there: pure, from what the API server says. */
import { budgetsOf, needs, refusedBy, type BudgetView } from './disruption-budgets.ts';
import { hasEnded, mustGo, serves, type PodView } from './pods.ts';

/** A pod that does not leave by itself now, and why. */
export interface Blocked {
  /** `<namespace>/<name>` */
  readonly pod: string;
  /**
   * What it is kept by. `eviction`: it may not be evicted, and could be deleted; `routers`: they still send requests to
   * it; `end`: it was asked to end and has not.
   */
  readonly by: 'eviction' | 'routers' | 'end';
  /** "The disruption budget web needs 2 healthy pods and has 2 currently" */
  readonly because: string;
}

export interface NodeLoad {
  /** Pods that do not leave by themselves; named first, wherever a load is shown. */
  readonly blocked: readonly Blocked[];
  /** Pods that are evicted. */
  readonly evict: readonly string[];
  /** Those of them that nobody makes anew elsewhere: they are lost. */
  readonly lost: readonly string[];
  /** Those of them whose local volumes (emptyDir) are lost with them. */
  readonly emptied: readonly string[];
  /** Services that have instances among them. */
  readonly services: readonly string[];
  /** Pods that stay until the machine goes: of DaemonSets, and of the kubelet itself. */
  readonly stay: readonly string[];
}

export function loadOf(pods: readonly PodView[], budgets: readonly BudgetView[], now: number): NodeLoad {
  const names = (some: readonly PodView[]) => some.map(({ pod }) => pod).toSorted();
  const moving = pods.filter(mustGo);
  return {
    blocked: moving.flatMap((pod) => {
      const because = refusedBy(pod, budgets);
      return because === undefined ? (overdue(pod, now) ?? []) : { pod: pod.pod, by: 'eviction', because };
    }),
    evict: names(moving),
    lost: names(moving.filter(({ controller }) => controller === undefined)),
    emptied: names(moving.filter(({ emptied }) => emptied)),
    services: [...new Set(moving.flatMap(({ service }) => service ?? []))].toSorted(),
    stay: names(pods.filter((pod) => !mustGo(pod) && !hasEnded(pod))),
  };
}

/** A kubelet says that a pod has ended this long after its time was over, at the latest. */
const CONFIRMED_MS = 10_000;

/** Until when a pod that was asked to end may take; nobody has to decide anything about it before. */
export const endsUntil = (endsBy: string): string =>
  new Date(Date.parse(endsBy) + CONFIRMED_MS).toISOString();

/** A pod whose time to end is over, and who holds it. */
export function overdue({ pod, endsBy, finalizers }: PodView, now: number): Blocked | undefined {
  if (endsBy === undefined || Date.parse(endsUntil(endsBy)) > now) return undefined;
  const held = finalizers.length > 0 ? `; finalizer ${finalizers.join(', ')} holds it` : '';
  return { pod, by: 'end', because: `it was to end by ${endsBy}, and its node has not said so${held}` };
}

/** The same for the same pods and reasons: tells whether what blocks has changed. */
export const blockedKey = (blocked: readonly Blocked[]): string =>
  blocked
    .map(({ pod, because }) => `${pod} ${because}`)
    .toSorted()
    .join('\n');

/** "default/web-1: The disruption budget web needs 2 healthy pods and has 2 currently" for each, at most so many. */
export function blockedText(blocked: readonly Blocked[], most = 5): string {
  const said = blocked.slice(0, most).map(({ pod, because }) => `${pod}: ${because}`);
  const more = blocked.length - said.length;
  return [...said, ...(more > 0 ? [`and ${more} more`] : [])].join('; ');
}

/** What comes next for an instance that routers know: they forget it first, or it goes at once, or it stays for now. */
export type NextStep = 'withdraw' | 'evict' | Blocked;

/**
 * Which instances of services may be withdrawn together. A withdrawn one is no longer ready, so budgets would let it go:
 * they are asked here, before. And they are told late what was withdrawn, so the instances themselves are counted, too.
 *
 * @param going instances that are still announced and have to go
 * @param instances of all services of the zone, those that go included
 * @param skipBudgets only the last that serves is spared then, while others are on their way
 */
export function planWithdrawals(
  going: readonly PodView[],
  instances: readonly PodView[],
  budgets: readonly BudgetView[],
  skipBudgets: boolean,
): ReadonlyMap<string, NextStep> {
  const withdrawn = new Set<string>();
  const steps = new Map<string, NextStep>();
  for (const pod of going) {
    const others = instances.filter(({ service, uid }) => service === pod.service && uid !== pod.uid);
    const serving = others.filter((other) => serves(other) && !withdrawn.has(other.uid));
    const because = skipBudgets ? undefined : keeps(pod, serving, budgets);
    const step = because === undefined ? next(pod, serving, others) : blocked(pod, 'eviction', because);
    if (step === 'withdraw') withdrawn.add(pod.uid);
    steps.set(pod.uid, step);
  }
  return steps;
}

/** Why budgets do not let an instance be withdrawn while so many others serve. */
function keeps(
  pod: PodView,
  serving: readonly PodView[],
  budgets: readonly BudgetView[],
): string | undefined {
  const refusal = refusedBy(pod, budgets);
  if (refusal !== undefined || !serves(pod)) return refusal;
  const [budget] = budgetsOf(pod, budgets);
  if (budget === undefined) return undefined;
  const counted = serving.filter((other) => budgetsOf(other, [budget]).length > 0).length;
  return counted >= budget.desired ? undefined : needs({ ...budget, healthy: counted + 1 });
}

/** Routers never forget the last instance of a service. Where no other is to come, nothing is gained by waiting. */
function next(pod: PodView, serving: readonly PodView[], others: readonly PodView[]): NextStep {
  if (!serves(pod) || serving.length > 0) return 'withdraw';
  const coming = others.find((other) => !hasEnded(other));
  if (coming === undefined) return 'evict';
  return blocked(pod, 'routers', `it is the last of ${pod.service} that serves, until ${coming.pod} does`);
}

const blocked = ({ pod }: PodView, by: Blocked['by'], because: string): Blocked => ({ pod, by, because });
