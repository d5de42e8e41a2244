/** The pods of an application's StatefulSets, DaemonSets and Deployments that are not services. */
import type { V1Pod } from '@kubernetes/client-node';
import { mapAt, valueAt } from '../../domain/applications/references.ts';
import { selectorMatches } from '../../domain/zone/kubernetes/disruption-budgets.ts';
import type { ObjectRef } from '../../domain/zone/kubernetes/initial-resources.ts';
import { temporalNow } from '../runtime/clock.ts';
import { instancePodOf, type InstancePod } from '../service/instance-pods.ts';
import { conditionOf } from '../service/pod-health.ts';
import type { ApplicationCluster, LiveObject } from './cluster.ts';

/** An old pod that has been down for less time may only be restarting. */
const STUCK_MS = 10_000;

/** The selectors of one chart often overlap, so a pod's owner decides. */
export async function listPodsOf(cluster: ApplicationCluster, workload: LiveObject): Promise<InstancePod[]> {
  const { kind, metadata } = workload;
  const labels = Object.entries(mapAt(workload, 'spec.selector.matchLabels')).map((one) => one.join('='));
  const pods = await cluster.list(
    { apiVersion: 'v1', kind: 'Pod', namespace: metadata.namespace },
    labels.join(),
  );
  const isOwn = ({ metadata: { ownerReferences = [], labels: own = {} } }: LiveObject): boolean =>
    selectorMatches(mapAt(workload, 'spec.selector'), own) &&
    ownerReferences.some((owner) =>
      kind === 'Deployment'
        ? owner.name === `${metadata.name}-${own['pod-template-hash']}`
        : owner.kind === kind && owner.name === metadata.name,
    );
  return pods.filter(isOwn).map((one) => instancePodOf(one as unknown as V1Pod));
}

export const isOutdated = (workload: LiveObject, { labels }: InstancePod): boolean =>
  workload.kind === 'StatefulSet' &&
  labels['controller-revision-hash'] !== valueAt(workload, 'status.updateRevision');

/**
 * A StatefulSet does not replace a pod that has never become ready, not even when its template is corrected or put back.
 * Returns false if its controller has not seen the template yet.
 */
export async function replaceStuckPods(
  cluster: ApplicationCluster,
  ref: ObjectRef,
  direction: 'forward' | 'back',
): Promise<boolean> {
  const set = await cluster.read(ref);
  if (set === undefined) return true;
  if (valueAt(set, 'status.observedGeneration') !== valueAt(set, 'metadata.generation')) return false;
  const down = (await listPodsOf(cluster, set)).filter(({ isUp, isLeaving }) => !isUp || isLeaving);
  const stuck = down.filter((pod) => isOutdated(set, pod) && !pod.isLeaving);
  // Going forward, one pod tries the new template at a time, as in Kubernetes' own update.
  const first = stuck.length === down.length ? stuck.filter((pod) => isDue(set, pod)).slice(0, 1) : [];
  for (const { name, namespace } of direction === 'back' ? stuck : first)
    await cluster.api.remove({ apiVersion: 'v1', kind: 'Pod', name, namespace });
  return true;
}

function isDue(set: LiveObject, pod: InstancePod): boolean {
  const downSince = new Date(conditionOf(pod, 'ContainersReady')?.lastTransitionTime ?? pod.createdAt);
  return (
    valueAt(set, 'spec.updateStrategy.type') !== 'OnDelete' &&
    pod.number >= Number(valueAt(set, 'spec.updateStrategy.rollingUpdate.partition') ?? 0) &&
    temporalNow() - downSince.getTime() >= STUCK_MS
  );
}
