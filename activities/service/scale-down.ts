import { NotYet } from '../../domain/errors.ts';
import { numbersOf } from '../../domain/services/state/instances.ts';
import { UNROUTED, withdrawPod } from '../cloud/kubernetes/pods.ts';
import type { ServicesAccess } from './access.ts';
import { draining } from './draining.ts';
import { mustNotBeMissed } from './guards.ts';
import type { Instances } from './instances.ts';
import { routingOf } from './current-routing.ts';
import { changeSet, listPods, madeBy, type Cluster, type StatefulSet } from './stateful-sets.ts';

/** Instances that shall go: a whole generation, or those with its highest numbers. */
export interface Retreat extends Instances {
  /** Announced instances beside them without which they may not be withdrawn. */
  readonly keep: number;
  readonly drainSeconds: number;
}

/** How many instances of a set are left once those from a number on are gone. */
export const leftOf = ({ first }: Pick<StatefulSet, 'first'>, going: Pick<Instances, 'first'>): number =>
  going.first - first;

/** Pods from a number on. Where all go, those with numbers of their own do, too. */
export async function podsFrom(cluster: Cluster, set: Pick<StatefulSet, 'first'>, going: Instances) {
  const pods = await listPods(cluster, going.service, going.generation);
  return leftOf(set, going) === 0 ? pods : pods.filter(({ number }) => number >= going.first);
}

/**
 * One step further on the way out, each noted on the StatefulSet itself so that any worker goes on with it: withdrawn,
 * unknown to every router, drained.
 *
 * @throws {NotYet} until all is done
 */
export async function retreat(
  cluster: Cluster,
  access: ServicesAccess,
  plan: Retreat,
  set: StatefulSet,
  pollMs: number,
): Promise<void> {
  const { service, keep, drainSeconds } = plan;
  const operation = madeBy(set) ?? 'removal';
  const numbers = numbersOf(plan);
  const routing = await routingOf(access, service, keep === 0 ? numbers : []);
  const mayGo = () => {
    if (numbers.some((number) => routing.hosts.has(number))) mustNotBeMissed(service, routing, numbers, keep);
  };
  // Where all go, new pods are born withdrawn; where some stay, theirs must not be.
  if (leftOf(set, plan) === 0 && !set.isWithdrawn) {
    mayGo();
    await changeSet(cluster, set.name, { withdrawn: operation });
  }
  const announceable = (await podsFrom(cluster, set, plan)).filter((pod) => !pod.isWithdrawn);
  if (leftOf(set, plan) > 0 && announceable.length > 0) mayGo();
  for (const pod of announceable) await withdrawPod(cluster, pod, operation);
  // What was announced while it was withdrawn is seen at the next look.
  if (announceable.length > 0) throw new NotYet(`withdrawing ${set.name}`, pollMs);
  if (set.replicas <= leftOf(set, plan)) return;
  const noted = set.annotations[UNROUTED];
  const { because, note } = draining(routing, numbers, noted, drainSeconds);
  if (note !== noted) await changeSet(cluster, set.name, { annotations: { [UNROUTED]: note ?? null } });
  if (because !== undefined) throw new NotYet(`${set.name}: ${because}`, pollMs);
}
