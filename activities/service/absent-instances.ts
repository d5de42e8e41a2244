/** Finds the instances that a rollback, an undo or a scale-down would wait for in vain. */
import { Context } from '@temporalio/activity';
import { undefinedIf404 } from '../cloud/kubernetes/errors.ts';
import { activityAgeMs } from '../runtime/clock.ts';
import { lostNodes } from './dead-machines.ts';
import { listInstancePods, type InstancePod } from './instance-pods.ts';
import type { ServiceInstanceRange } from './instances.ts';
import type { KubernetesClients } from './stateful-sets.ts';

const isIn = ({ first, count }: ServiceInstanceRange, { number }: InstancePod): boolean =>
  number >= first && number < first + count;

/** Checks the node too, because the pods of a dead node keep their last status. */
const works = ({ isUp, isLeaving, node }: InstancePod, lost: readonly string[]): boolean =>
  isUp && !isLeaving && !lost.includes(node);

/** Whether a pod is on a dead node, or is unschedulable while any node is dead. */
const isStranded = ({ node, status }: InstancePod, lost: readonly string[]): boolean =>
  lost.includes(node) ||
  (lost.length > 0 &&
    status.conditions?.some((one) => one.type === 'PodScheduled' && one.status === 'False') === true);

/** The numbers of the stranded instances that a rollback can do without: at most half of the range. */
export const dispensableInstances = (
  range: ServiceInstanceRange,
  pods: readonly InstancePod[],
  lost: readonly string[],
): number[] =>
  pods
    .filter((pod) => isIn(range, pod) && isStranded(pod, lost))
    .slice(0, Math.floor(range.count / 2))
    .map(({ number }) => number);

/** How many of these running instances are able to register. */
export async function countWorkingInstances(
  cluster: KubernetesClients,
  range: ServiceInstanceRange,
): Promise<number> {
  const lost = await lostNodes(cluster);
  const pods = await listInstancePods(cluster, range.service, range.generation);
  return pods.filter((pod) => isIn(range, pod) && works(pod, lost)).length;
}

/**
 * How many of the instances that an undo restarts can be expected to run. An unhealthy instance counts until another pod of
 * its generation works, and the instance has either crashed or used up half of the undo's time.
 */
export async function countRestartableInstances(
  cluster: KubernetesClients,
  range: ServiceInstanceRange,
): Promise<number> {
  const lost = await lostNodes(cluster);
  const pods = await listInstancePods(cluster, range.service, range.generation);
  const serves = pods.some((pod) => works(pod, lost));
  const isLate = activityAgeMs() > (Context.current().info.scheduleToCloseTimeoutMs || Infinity) / 2;
  const isBroken = ({ isUp, restarts, lacksImage }: InstancePod): boolean =>
    serves && !isUp && (restarts > 0 || lacksImage || isLate);
  const absent = pods.filter((pod) => isIn(range, pod) && (isStranded(pod, lost) || isBroken(pod)));
  return range.count - absent.length;
}

/**
 * Makes the StatefulSet recreate the instances that are on a dead node, even if they still look healthy.
 *
 * @param alsoUnhealthy also recreate the instances that are down. Each is replaced only once, however often the activity is
 * retried.
 */
export async function replaceFailedInstances(
  cluster: KubernetesClients,
  range: ServiceInstanceRange,
  lost: readonly string[],
  alsoUnhealthy: boolean,
): Promise<void> {
  if (lost.length === 0 && !alsoUnhealthy) return;
  // Kubernetes rounds a creation time down to the second.
  const before = Context.current().info.scheduledTimestampMs - 1_000;
  const pods = await listInstancePods(cluster, range.service, range.generation);
  for (const pod of pods.filter((one) => isIn(range, one))) {
    const { name, namespace, uid, node } = pod;
    const isDown = !pod.isUp && !pod.isLeaving && pod.createdAt < before;
    if (!lost.includes(node) && !(alsoUnhealthy && isDown)) continue;
    const body = { preconditions: { uid }, ...(lost.includes(node) && { gracePeriodSeconds: 0 }) };
    await undefinedIf404(cluster.core.deleteNamespacedPod({ name, namespace, body }));
  }
}
