/** Counts the ready pods of every workload. It counts the pods themselves, because a workload's status can be stale. */
import type {
  V1DaemonSet,
  V1Deployment,
  V1Lease,
  V1Node,
  V1Pod,
  V1ReplicaSet,
  V1StatefulSet,
} from '@kubernetes/client-node';
import { isPodServing } from '../../domain/zone/kubernetes/pods.ts';
import type { KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { httpStatusOfKubernetesError } from '../cloud/kubernetes/errors.ts';
import { nodeNotReadyReason } from '../cloud/kubernetes/nodes.ts';
import { createKubernetesObjectClient, UnknownKind } from '../cloud/kubernetes/objects-api.ts';
import { summarizePod } from '../cloud/kubernetes/pods.ts';
import { listRawAs, UNFINISHED_PODS } from '../cloud/kubernetes/raw-lists.ts';
import { workloadName, workloadOfPod, type WorkloadRef } from '../cloud/kubernetes/workloads.ts';

export interface Workload {
  /** For example `Deployment shop/cart`. */
  readonly name: string;
  readonly createdMs: number;
  readonly ready: number;
  readonly wanted: number;
  /** The node of each ready pod. */
  readonly nodes: readonly string[];
  /** Set for the kinds that operators define. They do not say how many pods they want, so `wanted` is how many they have. */
  readonly custom?: WorkloadRef;
}

interface CountedPod {
  readonly workload: WorkloadRef;
  readonly createdMs: number;
  readonly isTerminating: boolean;
  /** Set if its Node has been deleted. Kubernetes deletes such a pod only a minute later. */
  readonly isOrphan: boolean;
  /** Absent unless the pod is ready. */
  readonly readyOn: string | undefined;
}

type BuiltIn = V1Deployment | V1StatefulSet | V1ReplicaSet | V1DaemonSet;
type Declared = Pick<Workload, 'name' | 'createdMs' | 'wanted'> & {
  /** The nodes on which a DaemonSet last saw its pods. */
  readonly scheduled?: number;
};

const BUILT_IN_LISTS = {
  Deployment: 'deployments',
  StatefulSet: 'statefulsets',
  DaemonSet: 'daemonsets',
  // The selector leaves out the ReplicaSets of Deployments.
  ReplicaSet: 'replicasets?labelSelector=!pod-template-hash',
};

const isBuiltIn = ({ apiVersion, kind }: WorkloadRef): boolean =>
  apiVersion === 'apps/v1' && kind in BUILT_IN_LISTS;

export async function readWorkloads(access: KubernetesAccess, signal: AbortSignal): Promise<Workload[]> {
  const pods = await listCountedPods(access, signal);
  const byWorkload = Map.groupBy(pods, ({ workload }) => workloadName(workload));
  const owners = [...byWorkload.values()].map(([first]) => first!.workload);
  const counted = (name: string): Pick<Workload, 'ready' | 'nodes'> => {
    const nodes = (byWorkload.get(name) ?? []).flatMap(({ readyOn }) => readyOn ?? []);
    return { ready: nodes.length, nodes };
  };
  const custom = owners
    .filter((owner) => !isBuiltIn(owner))
    .map((owner) => {
      const own = byWorkload.get(workloadName(owner))!;
      return {
        name: workloadName(owner),
        createdMs: own.reduce((first, { createdMs }) => Math.min(first, createdMs), Infinity),
        wanted: own.filter(({ isTerminating }) => !isTerminating).length,
        custom: owner,
      };
    });
  const builtIn = (await listBuiltIn(access, signal)).map((one) =>
    withoutDeletedNodes(one, byWorkload.get(one.name) ?? []),
  );
  return [...builtIn, ...custom].map((one) => ({ ...one, ...counted(one.name) }));
}

/** The status of a DaemonSet can count a deleted node for as long as the node's pod exists. */
function withoutDeletedNodes(
  { scheduled = 0, ...workload }: Declared,
  pods: readonly CountedPod[],
): Declared {
  const orphans = pods.filter(({ isOrphan }) => isOrphan).length;
  const stillCounted = Math.max(0, Math.min(orphans, scheduled - (pods.length - orphans)));
  return { ...workload, wanted: workload.wanted - stillCounted };
}

async function listCountedPods(access: KubernetesAccess, signal: AbortSignal): Promise<CountedPod[]> {
  const isReady = new Map(
    await listRawAs(access, '/api/v1/nodes', signal, (node: V1Node) => [
      [node.metadata?.name, nodeNotReadyReason(node) === undefined] as const,
    ]),
  );
  return listRawAs(access, UNFINISHED_PODS, signal, (pod: V1Pod) => {
    const workload = workloadOfPod(pod);
    const view = summarizePod(pod);
    const node = pod.spec?.nodeName;
    if (workload === undefined) return [];
    const readyOn = isPodServing(view) && isReady.get(node) ? node : undefined;
    const isOrphan = node !== undefined && !isReady.has(node);
    return [
      { workload, readyOn, isOrphan, createdMs: Date.parse(view.createdAt), isTerminating: !!view.endsBy },
    ];
  });
}

async function listBuiltIn(access: KubernetesAccess, signal: AbortSignal): Promise<Declared[]> {
  const lists = Object.entries(BUILT_IN_LISTS).map(([kind, path]) =>
    listRawAs(access, `/apis/apps/v1/${path}`, signal, (one: BuiltIn) => declared(kind, one)),
  );
  return (await Promise.all(lists)).flat();
}

function declared(kind: string, object: BuiltIn): Declared[] {
  const { namespace = '', name = '', creationTimestamp = 0, deletionTimestamp } = object.metadata ?? {};
  const wanted =
    kind === 'DaemonSet'
      ? (object as V1DaemonSet).status?.desiredNumberScheduled
      : (object as V1Deployment).spec?.replicas;
  const scheduled = (object as V1DaemonSet).status?.currentNumberScheduled ?? 0;
  const createdMs = new Date(creationTimestamp).getTime();
  return deletionTimestamp
    ? []
    : [{ name: workloadName({ kind, namespace, name }), createdMs, wanted: wanted ?? 0, scheduled }];
}

export async function readOwner(
  access: KubernetesAccess,
  signal: AbortSignal,
  owner: WorkloadRef,
): Promise<BuiltIn | 'deleted' | 'forbidden'> {
  try {
    const found = (await createKubernetesObjectClient(access, signal).read(owner)) as BuiltIn;
    return found.metadata?.deletionTimestamp ? 'deleted' : found;
  } catch (error) {
    const status = httpStatusOfKubernetesError(error);
    if (status === 404 || error instanceof UnknownKind) return 'deleted';
    if (status === 403) return 'forbidden';
    throw error;
  }
}

/**
 * The resource version of each node's Lease, which its kubelet renews every ten seconds. A node stays `Ready` for most of a
 * minute after its last renewal.
 */
export async function readNodeLeases(
  access: KubernetesAccess,
  signal: AbortSignal,
): Promise<Map<string, bigint>> {
  const path = '/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases';
  const versions = await listRawAs(access, path, signal, ({ metadata }: V1Lease) => [
    [metadata?.name ?? '', BigInt(metadata?.resourceVersion ?? 0)] as const,
  ]);
  return new Map(versions);
}

export const newestVersion = (leases: ReadonlyMap<string, bigint>): bigint =>
  [...leases.values()].reduce((newest, one) => (one > newest ? one : newest), 0n);
