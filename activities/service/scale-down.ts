import { NotYet } from '../../domain/errors.ts';
import { numbersOf } from '../../domain/services/state/instances.ts';
import { UNROUTED, withdrawPod } from '../cloud/kubernetes/pods.ts';
import type { ServicesAccess } from './access.ts';
import { draining } from './draining.ts';
import { mustNotBeMissed } from './guards.ts';
import type { Instances } from './instances.ts';
import { routingOf } from './current-routing.ts';
import { changeSet, listPods, madeBy, type Cluster, type StatefulSet } from './stateful-sets.ts';

/** Instances to remove: a whole generation, or its highest-numbered instances. */
export interface Retreat extends Instances {
  /** Minimum number of other instances that must be registered before these are deregistered. */
  readonly keep: number;
  readonly drainSeconds: number;
}

/** Returns the StatefulSet's replica count after removing all instances from number `leaving.first` on. */
export const leftOf = ({ first }: Pick<StatefulSet, 'first'>, leaving: Pick<Instances, 'first'>): number =>
  leaving.first - first;

/** Lists the pods from number `leaving.first` on. If the whole generation is removed, lists all its pods. */
export async function podsFrom(cluster: Cluster, set: Pick<StatefulSet, 'first'>, leaving: Instances) {
  const pods = await listPods(cluster, leaving.service, leaving.generation);
  return leftOf(set, leaving) === 0 ? pods : pods.filter(({ number }) => number >= leaving.first);
}

/**
 * Advances instances by one stage: deregistered, dropped by all routers, drained. Progress is stored on the
 * StatefulSet, so any Temporal worker can continue.
 *
 * @throws {NotYet} until the instances are drained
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
  const requireSafe = () => {
    if (numbers.some((number) => routing.hosts.has(number))) mustNotBeMissed(service, routing, numbers, keep);
  };
  // Annotate the pod template only if the whole generation is removed; the remaining pods must be able to register.
  if (leftOf(set, plan) === 0 && !set.isWithdrawn) {
    requireSafe();
    await changeSet(cluster, set.name, { withdrawn: operation });
  }
  const registrable = (await podsFrom(cluster, set, plan)).filter((pod) => !pod.isWithdrawn);
  if (leftOf(set, plan) > 0 && registrable.length > 0) requireSafe();
  for (const pod of registrable) await withdrawPod(cluster, pod, operation);
  // Check again later, in case an instance registered while it was being deregistered.
  if (registrable.length > 0) throw new NotYet(`deregistering ${set.name}`, pollMs);
  if (set.replicas <= leftOf(set, plan)) return;
  const noted = set.annotations[UNROUTED];
  const { because, note } = draining(routing, numbers, noted, drainSeconds);
  if (note !== noted) await changeSet(cluster, set.name, { annotations: { [UNROUTED]: note ?? null } });
  if (because !== undefined) throw new NotYet(`${set.name}: ${because}`, pollMs);
}
