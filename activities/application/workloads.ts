/** The pods of an application's StatefulSets, DaemonSets and Deployments that are not services. */
import type { V1Pod } from '@kubernetes/client-node';
import { mapAt } from '../../domain/applications/references.ts';
import { selectorMatches } from '../../domain/zone/kubernetes/disruption-budgets.ts';
import type { KubernetesObject, ObjectRef } from '../../domain/zone/kubernetes/initial-resources.ts';
import { temporalNow } from '../runtime/clock.ts';
import { instancePodOf, type InstancePod } from '../service/instance-pods.ts';
import { conditionOf } from '../service/pod-health.ts';
import type { ApplicationCluster, LiveObject } from './cluster.ts';
import { NotYet } from '../../domain/errors.ts';
import { isEqualJson } from '../../domain/hash.ts';
import { notReadyReason } from '../../domain/zone/kubernetes/readiness.ts';
import { isInstaller, managersOf } from '../cloud/kubernetes/field-managers.ts';
import { silentNodes } from '../service/dead-machines.ts';
import type { Stay } from '../../domain/applications/way-back.ts';
import { objectLabel } from '../../domain/plans/application/plan-text.ts';
import type { Snapshot } from './snapshot.ts';
import { SERVICE_LABEL } from '../../domain/discovery/values.ts';
import { valueAt } from '../../domain/unknown-values.ts';

/** An old pod that has been down for less time may only be restarting. */
const STUCK_MS = 10_000;
/** In a workload that was unhealthy before, a new pod gets this long to start before the next one is replaced. */
const STARTING_MS = 30_000;
const DELAY_MS = 500;
const REVISION_LABEL = 'controller-revision-hash';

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
  workload.kind === 'StatefulSet' && labels[REVISION_LABEL] !== valueAt(workload, 'status.updateRevision');

const isUpdatedOnDelete = (workload: KubernetesObject): boolean =>
  valueAt(workload, 'spec.updateStrategy.type') === 'OnDelete';
const partitionOf = (workload: KubernetesObject): number =>
  Number(valueAt(workload, 'spec.updateStrategy.rollingUpdate.partition') ?? 0);
const isObserved = (workload: LiveObject): boolean =>
  valueAt(workload, 'status.observedGeneration') === valueAt(workload, 'metadata.generation');
const hasRevisions = ({ apiVersion, kind }: Pick<ObjectRef, 'apiVersion' | 'kind'>): boolean =>
  apiVersion === 'apps/v1' && ['StatefulSet', 'DaemonSet'].includes(kind);
const isDown = ({ isUp, isLeaving }: InstancePod): boolean => !isUp || isLeaving;

/** Counts from 0, wherever the StatefulSet's names begin. */
const ordinalOf = (set: KubernetesObject, { name }: InstancePod): number =>
  Number(name.split('-').at(-1)) - Number(valueAt(set, 'spec.ordinals.start') ?? 0);

/** True if Kubernetes gives the pod a new template by itself. */
const isRolledByKubernetes = (workload: KubernetesObject, pod: InstancePod): boolean =>
  !isUpdatedOnDelete(workload) &&
  (partitionOf(workload) === 0 || ordinalOf(workload, pod) >= partitionOf(workload));

/** The revision of the template of a StatefulSet or DaemonSet, as its pods are labelled with it. */
async function latestRevisionOf(cluster: ApplicationCluster, workload: LiveObject): Promise<unknown> {
  if (workload.kind === 'StatefulSet') return valueAt(workload, 'status.updateRevision');
  const { namespace, name } = workload.metadata;
  const all = await cluster.list<{ revision: number }>(
    { apiVersion: 'apps/v1', kind: 'ControllerRevision', namespace },
    REVISION_LABEL,
  );
  const own = all.filter(({ metadata }) => metadata.ownerReferences?.some((one) => one.name === name));
  return own.toSorted((a, b) => b.revision - a.revision)[0]?.metadata.labels?.[REVISION_LABEL];
}

const deletePods = async (cluster: ApplicationCluster, pods: readonly InstancePod[]): Promise<void> => {
  for (const { name, namespace } of pods)
    await cluster.api.remove({ apiVersion: 'v1', kind: 'Pod', name, namespace });
};

/**
 * A StatefulSet does not replace a pod that has never become ready, not even when its template is corrected.
 *
 * @param isRollback also replaces the stuck pods that the update strategy leaves to the workload's owner
 */
export async function replaceStuckPods(
  cluster: ApplicationCluster,
  ref: ObjectRef,
  isRollback: boolean,
): Promise<void> {
  const set = hasRevisions(ref) ? await cluster.read(ref) : undefined;
  if (set === undefined || !isObserved(set) || (ref.kind === 'DaemonSet' && !isRollback)) return;
  const latest = await latestRevisionOf(cluster, set);
  const down = (await listPodsOf(cluster, set)).filter(isDown);
  const stuck = down.filter((pod) => pod.labels[REVISION_LABEL] !== latest && !pod.isLeaving);
  if (isRollback) {
    // A pod below a partition would come back with the same revision.
    const isFutile = (pod: InstancePod): boolean =>
      !isUpdatedOnDelete(set) &&
      !isRolledByKubernetes(set, pod) &&
      pod.labels[REVISION_LABEL] === valueAt(set, 'status.currentRevision');
    return deletePods(
      cluster,
      stuck.filter((pod) => !isFutile(pod)),
    );
  }
  // One pod tries the new template at a time, as in Kubernetes' own update.
  if (stuck.length === down.length)
    await deletePods(cluster, stuck.filter((pod) => isDue(set, pod)).slice(0, 1));
}

function isDue(set: LiveObject, pod: InstancePod): boolean {
  const downSince = new Date(conditionOf(pod, 'ContainersReady')?.lastTransitionTime ?? pod.createdAt);
  return isRolledByKubernetes(set, pod) && temporalNow() - downSince.getTime() >= STUCK_MS;
}

/** How many working pods have the live template, and keep it although `wanted` has another. */
export async function countRunningPodsThatStay(
  cluster: ApplicationCluster,
  live: LiveObject,
  wanted: KubernetesObject,
): Promise<number> {
  if (!hasRevisions(live) || isEqualJson(valueAt(live, 'spec.template'), valueAt(wanted, 'spec.template')))
    return 0;
  const latest = await latestRevisionOf(cluster, live);
  const pods = await listPodsOf(cluster, live);
  return pods.filter(
    (pod) => !isDown(pod) && pod.labels[REVISION_LABEL] === latest && !isRolledByKubernetes(wanted, pod),
  ).length;
}

/**
 * Below a partition, a StatefulSet creates pods from its current revision. If a release has made that revision its own,
 * the undo needs the partition at 0 until all pods are back.
 */
export function withPartitionLifted(
  earlier: KubernetesObject,
  live: LiveObject,
  before: LiveObject,
): KubernetesObject {
  const { currentRevision, updateRevision } = mapAt(live, 'status');
  if (partitionOf(earlier) === 0 || Object.values(mapAt(before, 'status')).includes(currentRevision))
    return earlier;
  const hasTemplate = isEqualJson(valueAt(live, 'spec.template'), valueAt(earlier, 'spec.template'));
  if (hasTemplate && isObserved(live) && currentRevision === updateRevision) return earlier;
  const strategy = mapAt(earlier, 'spec.updateStrategy');
  const updateStrategy = {
    ...strategy,
    rollingUpdate: { ...mapAt(strategy, 'rollingUpdate'), partition: 0 },
  };
  return { ...earlier, spec: { ...mapAt(earlier, 'spec'), updateStrategy } };
}

/** Empty once a workload has its earlier pods back. */
export interface PodsAfterUndo {
  /** What to wait for. */
  readonly awaited?: string | undefined;
  /** What waiting would not bring back. */
  readonly stay?: Stay | undefined;
}

/**
 * After a StatefulSet or DaemonSet has been put back, replaces the pods of the release's template that Kubernetes would
 * leave: those that are stuck, and one at a time those that the update strategy does not cover.
 *
 * @throws {NotYet} until its controller has seen the earlier template
 */
export async function replacePodsOfRelease(
  cluster: ApplicationCluster,
  { ref, before, savedAt = '' }: Snapshot,
): Promise<PodsAfterUndo> {
  // The StatefulSet of a service with numbered instances is only ever scaled.
  const set =
    before && hasRevisions(ref) && !before.metadata.labels?.[SERVICE_LABEL]
      ? await cluster.read(ref)
      : undefined;
  if (before === undefined || set === undefined) return {};
  if (!isObserved(set))
    throw new NotYet(`waiting until Kubernetes has seen the earlier ${ref.kind} "${ref.name}"`, DELAY_MS);
  const earlier = [await latestRevisionOf(cluster, set), valueAt(before, 'status.currentRevision')];
  const all = await listPodsOf(cluster, set);
  const lost = await silentNodes(cluster.clients);
  const pods = new PodsInUndo(set, all, lost, notReadyReason(ref, before) === undefined);
  const isBad = ({ labels, createdAt }: InstancePod): boolean =>
    !earlier.includes(labels[REVISION_LABEL]) && createdAt >= Date.parse(savedAt);
  await deletePods(cluster, pods.toDelete(isBad));
  const label = objectLabel(ref);
  const bad = pods.replaceable.filter(isBad);
  const stranded = pods.stranded.filter(isBad);
  if (bad.length > 0) return { awaited: `${bad.length} of its pods have the release's template` };
  if (stranded.length > 0) {
    const reason = `it starts no pod after ${pods.obstacle?.name}, whose node does not respond. Replace that node, and then these pods`;
    return { stay: { label, fields: stranded.map(({ name }) => name), reason, keepsVersion: true } };
  }
  const lifted = liftedPartition(ref, set, before);
  if (!pods.mayHang && lost.length === 0)
    return { awaited: notReadyReason(ref, set) ?? (lifted && 'its partition is not back') };
  return { stay: lifted };
}

function liftedPartition(ref: ObjectRef, set: LiveObject, before: LiveObject): Stay | undefined {
  if (partitionOf(set) > 0 || partitionOf(before) === 0 || hasOthersPartition(set)) return undefined;
  const reason = `it must be 0 until all pods are ready. Then set it to ${partitionOf(before)} again`;
  return { label: objectLabel(ref), fields: ['spec.updateStrategy.rollingUpdate.partition'], reason };
}

/** The StatefulSets that a kept release leaves with their earlier template, but without their partition. */
export async function liftedPartitions(
  cluster: ApplicationCluster,
  saved: readonly Snapshot[],
): Promise<Stay[]> {
  const stays: Stay[] = [];
  for (const { ref, before } of saved) {
    const set = before && partitionOf(before) > 0 ? await cluster.read(ref) : undefined;
    if (before && set && isEqualJson(valueAt(set, 'spec.template'), valueAt(before, 'spec.template')))
      stays.push(...[liftedPartition(ref, set, before) ?? []].flat());
  }
  return stays;
}

class PodsInUndo {
  /** The first pod on a dead node, if the workload creates no pod while an earlier pod is down. */
  readonly obstacle: InstancePod | undefined;
  /** The pods on live nodes that the workload would create again, in its order. */
  readonly replaceable: readonly InstancePod[];
  /** The other pods on live nodes. */
  readonly stranded: readonly InstancePod[];
  /** True if Kubernetes may never finish a roll. */
  readonly mayHang: boolean;
  readonly #set: LiveObject;
  readonly #isOrdered: boolean;
  readonly #wasReady: boolean;
  readonly #isComplete: boolean;

  constructor(set: LiveObject, pods: readonly InstancePod[], lost: readonly string[], wasReady: boolean) {
    const all = pods.toSorted((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
    const isLost = ({ node }: InstancePod): boolean => lost.includes(node);
    this.#set = set;
    this.#wasReady = wasReady;
    this.#isOrdered = valueAt(set, 'spec.podManagementPolicy') === 'OrderedReady';
    this.obstacle = this.#isOrdered ? all.find(isLost) : undefined;
    const reached = this.obstacle ? all.slice(0, all.indexOf(this.obstacle)) : all;
    this.replaceable = reached.filter((pod) => !isLost(pod));
    this.stranded = all.slice(reached.length).filter((pod) => !isLost(pod));
    this.mayHang = !wasReady || all.some(isLost);
    const count = Number(valueAt(set, 'spec.replicas') ?? valueAt(set, 'status.desiredNumberScheduled'));
    this.#isComplete = reached.length >= (this.obstacle ? ordinalOf(set, this.obstacle) : count);
  }

  /** The stuck pods, or else the next working pod once the pod before it has started. */
  toDelete(isBad: (pod: InstancePod) => boolean): InstancePod[] {
    const set = this.#set;
    const pods = this.replaceable;
    const stuck = pods
      .filter(({ isUp, isLeaving }) => !isUp && !isLeaving)
      .filter((pod) => isBad(pod) || (isOutdated(set, pod) && isRolledByKubernetes(set, pod)));
    const next = pods.findLast((pod) => isBad(pod) && (this.mayHang || !isRolledByKubernetes(set, pod)));
    if (stuck.length > 0 || next === undefined) return stuck;
    const isAwaited = (pod: InstancePod, at: number): boolean =>
      isDown(pod) &&
      (this.#wasReady ||
        pod.isLeaving ||
        temporalNow() - pod.createdAt < STARTING_MS ||
        (this.#isOrdered && at < pods.indexOf(next)));
    return this.#isComplete && !pods.some(isAwaited) ? [next] : [];
  }
}

/** True if another writer has set the partition. */
const hasOthersPartition = (set: LiveObject): boolean =>
  managersOf(set).some(
    (one) =>
      !one.manager.startsWith('zonewright') &&
      !isInstaller(one) &&
      valueAt(one.fieldsV1, 'f:spec.f:updateStrategy.f:rollingUpdate.f:partition') !== undefined,
  );
