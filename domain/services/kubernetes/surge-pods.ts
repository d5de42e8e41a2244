/**
 * A surge pod is a temporary copy of a service instance (the original), which serves while a drain moves the original. It has
 * a separate StatefulSet, so the service's replica count, autoscaler and spread over nodes are not affected.
 */
import { budgetsMatchingPod, type DisruptionBudgetView } from '../../zone/kubernetes/disruption-budgets.ts';
import type { NodeDrainSummary } from '../../zone/kubernetes/drain.ts';
import type { PodView } from '../../zone/kubernetes/pods.ts';
import { resolveInstanceCount } from '../spec/strategy.ts';
import type { RecordedService } from '../state/record.ts';
import { FIRST_SURGE_POD_NUMBER } from '../../discovery/traffic.ts';

/** Label of a surge pod's StatefulSet and pod. Its value is the name of the original pod. */
export const SURGE_POD_LABEL = 'zonewright.dev/stands-in-for';

/** The agents of every release register a pod with this StatefulSet name and number, and no generation uses them. */
export const surgePodIdentity = (service: string, instance: number) => ({
  name: `${service}-g0${instance}`,
  number: FIRST_SURGE_POD_NUMBER + instance,
});

export const isSurgePod = ({ labels }: PodView): boolean => SURGE_POD_LABEL in labels;

/** `required`: the disruption budget allows no eviction without a surge pod. `optional`: it only keeps up the capacity. */
export type SurgePodNeed = 'required' | 'optional';

/**
 * Returns `undefined` if the instance's budget has room for an eviction, or if a surge pod would not help.
 *
 * @param isUrgent there is no time to move the instances one after another
 */
export function surgePodNeed(
  pod: PodView,
  replicas: number,
  budgets: readonly DisruptionBudgetView[],
  isUrgent: boolean,
): SurgePodNeed | undefined {
  const [budget, ...others] = budgetsMatchingPod(pod, budgets);
  if (budget === undefined) return 'optional';
  if (others.length > 0 || budget.needsAll) return undefined;
  if (budget.desired >= replicas) return 'required';
  return replicas === 1 || isUrgent ? 'optional' : undefined;
}

/** The services whose strategy forbids more instances than they specify. */
export const servicesWithoutSurge = (recorded: Readonly<Record<string, RecordedService>>): string[] =>
  Object.entries(recorded).flatMap(([service, { spec }]) =>
    resolveInstanceCount(spec.strategy?.surge ?? 1, 100) === 0 ? [service] : [],
  );

/** Corrects a border's summary with the services' strategies, which the border does not know. */
export function withPlannedSurgePods<Summary extends NodeDrainSummary>(
  summary: Summary,
  withoutSurge: readonly string[],
): Summary {
  const standIns = (summary.standIns ?? []).filter(({ service }) => !withoutSurge.includes(service));
  const blocked = summary.blocked.filter(({ pod }) => !standIns.some((one) => one.pod === pod));
  return { ...summary, standIns, blocked };
}
