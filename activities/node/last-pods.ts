/** Keeps a drain from evicting a workload's last ready pod while the workload's other pods do not serve. */
import type { V1Deployment, V1Pod, V1StatefulSet } from '@kubernetes/client-node';
import { MINUTE } from '../../domain/durations.ts';
import { truncate } from '../../domain/text/truncate.ts';
import { isPodFinished } from '../../domain/zone/kubernetes/pods.ts';
import { mayBeInterrupted } from '../autoscaling/removal-checks.ts';
import { undefinedIf404 } from '../cloud/kubernetes/errors.ts';
import { volumeClaimsOf } from '../cloud/kubernetes/persistent-volumes.ts';
import { listAs, podNameOf, summarizePod, type KubernetesApis } from '../cloud/kubernetes/pods.ts';
import { isQuotaRefusal, podCreationRefusal, readDeployment } from '../cloud/kubernetes/sole-pods.ts';
import {
  workloadName,
  workloadNameOfPod,
  workloadOfPod,
  type WorkloadRef,
} from '../cloud/kubernetes/workloads.ts';
import type { EvictionStatus } from '../service/pod-draining.ts';
import { whyNotReady } from './unready-pods.ts';
import { serves } from '../service/surge-pod-sets.ts';
import type { EvictionOptions } from './evictions.ts';
import { keepNode, type ScaleDownOptions } from './scale-down-guard.ts';
import { held, lacksRoom } from './surge-pods.ts';

export interface LastPodOptions extends EvictionOptions, ScaleDownOptions {
  /** The workloads that may lose their last pod if their new pods find no node. Default: all. */
  readonly mayStop?: readonly string[] | undefined;
}

/** @param pods the pods that the drain would evict now. The instances of a service have their own rule. */
export async function holdLastPods(
  cluster: KubernetesApis,
  options: LastPodOptions,
  pods: readonly V1Pod[],
): Promise<EvictionStatus[]> {
  if (options.skipBudgets) return [];
  const leaving = pods
    .filter((pod) => serves(pod) && workloadOfPod(pod) && summarizePod(pod).service === undefined)
    .toSorted((a, b) => podNameOf(a).name.localeCompare(podNameOf(b).name, 'en', { numeric: true }));
  // An operator's workload has no selector, so its whole namespace is read, but only once.
  const names = new Set(leaving.map(workloadNameOfPod));
  const namespaces = new Map<string, Promise<V1Pod[]>>();
  const listPods: PodLister = async (workload, owner) => {
    if (owner?.spec?.selector.matchLabels) return listPodsOfWorkload(cluster, workload, owner);
    const { namespace } = workload;
    if (!namespaces.has(namespace)) namespaces.set(namespace, listPodsOfWorkloads(cluster, namespace, names));
    return (await namespaces.get(namespace)!).filter(
      (pod) => workloadNameOfPod(pod) === workloadName(workload),
    );
  };
  // The first pod stays longest, because a StatefulSet starts no pod while an earlier one is missing.
  const holds = [...Map.groupBy(leaving, workloadNameOfPod)].map(async ([name, group]) => {
    const because = await whyLastPodStays(cluster, options, group, listPods);
    return because === undefined ? [] : [held(group[0]!, `it is the last ready pod of ${name}, ${because}`)];
  });
  return (await Promise.all(holds)).flat();
}

type PodLister = (workload: WorkloadRef, owner: Owner) => Promise<V1Pod[]>;

async function whyLastPodStays(
  cluster: KubernetesApis,
  { mayStop, scaleDownSince }: LastPodOptions,
  leaving: readonly V1Pod[],
  listPods: PodLister,
): Promise<string | undefined> {
  const [last] = leaving as [V1Pod];
  const workload = workloadOfPod(last)!;
  const owner = await readOwner(cluster, workload);
  const isLeaving = (pod: V1Pod): boolean => leaving.some((one) => podNameOf(one).uid === podNameOf(pod).uid);
  const others = (await listPods(workload, owner)).filter((pod) => !isLeaving(pod));
  if (others.some(serves)) return undefined;
  if (leaving.length > 1) return 'once the others have left';
  const starting = others.filter(({ metadata }) => !metadata?.deletionTimestamp);
  const isExcused = (pod: V1Pod): boolean =>
    waitsForClaim(pod, last) ||
    isStandby(pod, last) ||
    (lacksRoom(pod) && (mayStop?.includes(workloadName(workload)) ?? true));
  const failing = starting.find((pod) => !isExcused(pod));
  if (failing === undefined) {
    const because = starting.length > 0 ? undefined : whyNoPodStarts(last, owner, others);
    if (because === undefined && scaleDownSince && !mayBeInterrupted(last))
      throw keepNode(`it has the only ready pod of ${workloadName(workload)}`);
    return because;
  }
  const why = `${podNameOf(failing).name} is not ready: ${await whyNotReady(cluster, failing)}`;
  if (scaleDownSince && Number(failing.metadata?.creationTimestamp) < Date.parse(scaleDownSince) - MOUNT_MS)
    throw keepNode(`it has the last ready pod of ${workloadName(workload)}, and ${why}`);
  return `and ${why}`;
}

/** How long a healthy pod may take to be placed and to mount its volumes. */
const MOUNT_MS = 30_000;

const ageMs = ({ metadata }: V1Pod): number => Date.now() - Number(metadata?.creationTimestamp);

/** A pod that shares a claim may be unable to mount it until the last pod has left. It gets no address before that. */
const waitsForClaim = (pod: V1Pod, last: V1Pod): boolean =>
  !!pod.spec?.nodeName &&
  !pod.status?.podIP &&
  ageMs(pod) > MOUNT_MS &&
  volumeClaimsOf(pod).some((claim) => volumeClaimsOf(last).includes(claim));

/** Some applications are ready only on their leader. A standby is no new pod: it has long been running beside the leader. */
const isStandby = (pod: V1Pod, last: V1Pod): boolean =>
  ageMs(pod) > Math.max(5 * MINUTE, ageMs(last) - MINUTE) &&
  pod.status?.containerStatuses?.every(({ state, restartCount }) => state?.running && restartCount === 0) ===
    true;

function whyNoPodStarts(last: V1Pod, owner: Owner, terminating: readonly V1Pod[]): string | undefined {
  const refusal = owner && podCreationRefusal(owner);
  // A full quota has room again once the last pod has gone.
  if (refusal !== undefined && !isQuotaRefusal(refusal))
    return `and its new pods are refused: ${truncate(refusal, 200)}`;
  const isMissing = owner
    ? (owner.spec?.replicas ?? 1) > 1
    : terminating.some(({ spec }) => spec?.nodeName === last.spec?.nodeName);
  return isMissing
    ? `and its next pod has not been created${refusal ? ': its quota is full' : ''}`
    : undefined;
}

/** Absent for the kinds whose number of replicas is unknown. */
type Owner = V1Deployment | V1StatefulSet | undefined;

async function readOwner(cluster: KubernetesApis, workload: WorkloadRef): Promise<Owner> {
  const { apiVersion, kind, namespace, name } = workload;
  if (apiVersion !== 'apps/v1') return undefined;
  if (kind === 'Deployment') return readDeployment(cluster, `${namespace}/${name}`);
  if (kind !== 'StatefulSet') return undefined;
  return undefinedIf404(cluster.apps.readNamespacedStatefulSet({ namespace, name }));
}

export function listPodsOfWorkload(
  cluster: KubernetesApis,
  workload: Omit<WorkloadRef, 'apiVersion'>,
  owner: Owner,
): Promise<V1Pod[]> {
  const labels = Object.entries(owner?.spec?.selector.matchLabels ?? {});
  const labelSelector = labels.map(([key, value]) => `${key}=${value}`).join(',');
  return listPodsOfWorkloads(cluster, workload.namespace, new Set([workloadName(workload)]), labelSelector);
}

/** Leaves out the pods that have finished. */
const listPodsOfWorkloads = (
  { core }: KubernetesApis,
  namespace: string,
  names: ReadonlySet<string | undefined>,
  labelSelector = '',
): Promise<V1Pod[]> =>
  listAs(
    (page) => core.listNamespacedPod({ ...page, namespace, labelSelector }),
    (pod) => (names.has(workloadNameOfPod(pod)) && !isPodFinished(summarizePod(pod)) ? [pod] : []),
  );
