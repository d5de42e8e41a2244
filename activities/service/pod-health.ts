/** Decides whether a pod has stayed healthy during a soak and, if not, whether the release is at fault. */
import type { CoreV1Api } from '@kubernetes/client-node';
import { Context } from '@temporalio/activity';
import { lastExitText } from '../../domain/failures/pod.ts';
import { undefinedIf404 } from '../cloud/kubernetes/errors.ts';
import { statusWithLastOutput, whyPodIsDown } from '../cloud/kubernetes/pods.ts';
import { temporalNow } from '../runtime/clock.ts';
import type { InstancePod } from './instance-pods.ts';

/** For this long after a node is ready again, failures of its pods are attributed to the node. */
const NODE_SETTLES_MS = 30_000;

/** What is remembered about a pod that was seen healthy. */
type PodObservation = readonly [restarts: number, readySince: string];

/** By `idOf`. Null while a pod recovers from a fault of its node. */
export type SeenPods = Record<string, PodObservation | null>;

type Condition = NonNullable<InstancePod['status']['conditions']>[number];

export const idOf = ({ uid }: InstancePod): string => uid.slice(0, 8);
export const conditionOf = ({ status }: InstancePod, type: string): Condition | undefined =>
  status.conditions?.find((one) => one.type === type);
export const isEvicted = (pod: InstancePod): boolean =>
  pod.isLeaving || pod.status.reason !== undefined || conditionOf(pod, 'DisruptionTarget')?.status === 'True';

/** How each container of the pod ended last, if it has. */
export const lastExitsOf = ({ status }: InstancePod): { exitCode: number; reason?: string }[] =>
  status.containerStatuses?.flatMap(
    ({ state, lastState }) => state?.terminated ?? lastState?.terminated ?? [],
  ) ?? [];

const observationOf = (pod: InstancePod): PodObservation => [
  pod.status.containerStatuses?.reduce((sum, one) => sum + one.restartCount, 0) ?? 0,
  String(conditionOf(pod, 'ContainersReady')?.lastTransitionTime),
];

/**
 * Compares a pod with its entry in `seen`, and updates that entry.
 *
 * @param hasStarted for a pod that was never seen healthy: false if it may be a replacement that is starting
 */
export async function judgePod(
  core: CoreV1Api,
  seen: SeenPods,
  pod: InstancePod,
  hasStarted: boolean,
): Promise<'unchanged' | 'new' | 'node lost' | { readonly failure: string }> {
  const last = seen[idOf(pod)];
  const now = observationOf(pod);
  const mustBeUp = last === undefined ? hasStarted : last !== null;
  if (pod.isUp ? last && last.join() !== now.join() : mustBeUp) {
    if (!(await hasNodeFailed(core, pod))) return { failure: await whatHappened(core, pod, last) };
    seen[idOf(pod)] = null;
    return 'node lost';
  }
  if (!pod.isUp || last) return 'unchanged';
  seen[idOf(pod)] = now;
  return 'new';
}

async function whatHappened(
  core: CoreV1Api,
  pod: InstancePod,
  last: PodObservation | null | undefined,
): Promise<string> {
  if (!pod.isUp) return whyPodIsDown(core, pod);
  if (last?.[0] === observationOf(pod)[0]) return 'it failed its health check for a while';
  return lastExitText(await statusWithLastOutput(core, pod)) ?? 'it restarted';
}

/** Whether the pod's node is gone, is not ready, has just come back or has rebooted. */
async function hasNodeFailed(core: CoreV1Api, pod: InstancePod): Promise<boolean> {
  // After a reboot, the container runtime does not know how its containers ended.
  if (lastExitsOf(pod).some(({ reason }) => reason?.endsWith('Unknown'))) return true;
  const found = await undefinedIf404(core.readNode({ name: pod.node }));
  const ready = found?.status?.conditions?.find(({ type }) => type === 'Ready');
  const recently = Math.max(Context.current().info.scheduledTimestampMs, temporalNow() - NODE_SETTLES_MS);
  return ready?.status !== 'True' || Number(ready.lastTransitionTime) > recently;
}
