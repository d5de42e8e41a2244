import { NotYet } from '../../domain/errors.ts';
import { instanceNumbers } from '../../domain/services/state/instances.ts';
import { UNROUTED_ANNOTATION } from '../cloud/kubernetes/pods.ts';
import type { ServicesAccess } from './access.ts';
import { lostNodes } from './dead-machines.ts';
import { checkDrainProgress } from './draining.ts';
import { requireSafeToDeregister } from './guards.ts';
import type { ServiceInstanceRange } from './instances.ts';
import { readEffectiveRouting } from './current-routing.ts';
import { listInstancePods, setPodsDeregistered, type InstancePod } from './instance-pods.ts';
import {
  patchStatefulSet,
  creatorOperationId,
  type KubernetesClients,
  type ServiceStatefulSet,
} from './stateful-sets.ts';
import { requireOthersInServices, requireOutOfServices } from './kubernetes-services.ts';

/** Instances to remove: a whole generation, or its highest-numbered instances. */
export interface ScaleDownPlan extends ServiceInstanceRange {
  /** Minimum number of other instances that must be registered before these are deregistered. */
  readonly keep: number;
  readonly drainSeconds: number;
}

/** Returns the StatefulSet's replica count after removing all instances from number `leaving.first` on. */
export const remainingReplicas = (
  { first }: Pick<ServiceStatefulSet, 'first'>,
  leaving: Pick<ServiceInstanceRange, 'first'>,
): number => leaving.first - first;

/** Selects a generation's pods from number `leaving.first` on. If the whole generation is removed, selects them all. */
export const podsToRemove = (
  pods: readonly InstancePod[],
  set: Pick<ServiceStatefulSet, 'first'>,
  leaving: ServiceInstanceRange,
): readonly InstancePod[] =>
  remainingReplicas(set, leaving) === 0 ? pods : pods.filter(({ number }) => number >= leaving.first);

export const listPodsToRemove = async (
  cluster: KubernetesClients,
  set: Pick<ServiceStatefulSet, 'first'>,
  leaving: ServiceInstanceRange,
): Promise<readonly InstancePod[]> =>
  podsToRemove(await listInstancePods(cluster, leaving.service, leaving.generation), set, leaving);

/**
 * Takes the instances to remove one stage further: deregistered, then dropped by all routers, then drained of
 * connections. Progress is stored on the StatefulSet, so any Temporal worker can continue.
 *
 * @throws {NotYet} until the instances are drained
 */
export async function deregisterAndDrain(
  cluster: KubernetesClients,
  access: ServicesAccess,
  plan: ScaleDownPlan,
  set: ServiceStatefulSet,
  pollMs: number,
): Promise<void> {
  const { service, keep, drainSeconds } = plan;
  const operation = creatorOperationId(set) ?? 'removal';
  const numbers = instanceNumbers(plan);
  const routing = await readEffectiveRouting(access, service, keep === 0 ? numbers : []);
  const requireSafe = async (): Promise<void> => {
    if (!numbers.some((number) => routing.hosts.has(number))) return;
    requireSafeToDeregister(service, routing, numbers, keep);
    if (set.isFromManifests) await requireOthersInServices(cluster, plan, keep);
  };
  // Annotate the pod template only if the whole generation is removed; the remaining pods must be able to register.
  if (remainingReplicas(set, plan) === 0 && !set.isWithdrawn) {
    await requireSafe();
    await patchStatefulSet(cluster, set, { withdrawn: operation });
  }
  const pods = await listPodsToRemove(cluster, set, plan);
  const registrable = pods.filter((pod) => !pod.isWithdrawn);
  if (remainingReplicas(set, plan) > 0 && registrable.length > 0) await requireSafe();
  await setPodsDeregistered(cluster, registrable, operation);
  // Check again later, in case an instance registered while it was being deregistered.
  if (registrable.length > 0) throw new NotYet(`deregistering ${set.name}`, pollMs);
  if (set.replicas <= remainingReplicas(set, plan)) return;
  const noted = set.annotations[UNROUTED_ANNOTATION];
  const { because, note } = checkDrainProgress(routing, numbers, noted, drainSeconds);
  if (note !== noted)
    await patchStatefulSet(cluster, set, { annotations: { [UNROUTED_ANNOTATION]: note ?? null } });
  if (because !== undefined) throw new NotYet(`${set.name}: ${because}`, pollMs);
  if (!set.isFromManifests) return;
  const lost = await lostNodes(cluster);
  requireOutOfServices(pods.filter(({ node }) => !lost.includes(node)));
}
