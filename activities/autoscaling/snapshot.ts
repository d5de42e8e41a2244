/** Reads the nodes and pods of a cluster for autoscaling. */
import type { V1Node, V1PersistentVolume, V1Pod } from '@kubernetes/client-node';
import type {
  ClusterNode,
  ClusterPod,
  ClusterSnapshot,
  PendingPod,
} from '../../domain/autoscaling/cluster.ts';
import { MINUTE } from '../../domain/durations.ts';
import { JOINING_TAINT } from '../../domain/resources/node-admission.ts';
import { evictionRefusal } from '../../domain/zone/kubernetes/disruption-budgets.ts';
import { isPodServing, needsEviction } from '../../domain/zone/kubernetes/pods.ts';
import { nodeNotReadyReason } from '../cloud/kubernetes/nodes.ts';
import { labelsOf, workerOf } from '../cloud/kubernetes/placements.ts';
import {
  listAs,
  listDisruptionBudgets,
  summarizePod,
  type KubernetesApis,
} from '../cloud/kubernetes/pods.ts';
import {
  deploymentOfCopyablePod,
  deploymentsToRestart,
  readyPodsIfRestartable,
} from '../cloud/kubernetes/sole-pods.ts';
import { volumeClaimsOf, volumesByClaim } from '../cloud/kubernetes/persistent-volumes.ts';
import { parseResources } from '../cloud/kubernetes/pod-needs.ts';
import { workloadNameOfPod } from '../cloud/kubernetes/workloads.ts';
import { dataOfIdlePods, listIdlePodsWithData } from '../cloud/kubernetes/absent-pods.ts';
import { labelledPod } from './pod-relations.ts';
import { isExpendable, mayBeInterrupted, whyNodeItselfStays, whyPodKeepsNode } from './removal-checks.ts';

const STARTING_MS = 10 * MINUTE;
/** Longer than the zone watch waits by default before it replaces a machine. */
const DEAD_MS = 10 * MINUTE;

export const schedulerMessage = ({ status }: V1Pod): string | undefined =>
  status?.conditions
    ?.find(({ type, reason }) => type === 'PodScheduled' && reason === 'Unschedulable')
    ?.message?.replace(/ (no new claims to deallocate, )?preemption: .*/, '');

/** A pod with a nominated node only waits for the pods that it has preempted. */
const waitsForNode = (pod: V1Pod): boolean =>
  schedulerMessage(pod) !== undefined &&
  needsEviction(summarizePod(pod)) &&
  !pod.metadata?.deletionTimestamp &&
  !pod.status?.nominatedNodeName &&
  !isExpendable(pod);

export const listUnschedulablePods = <T>(
  { core }: KubernetesApis,
  summarize: (pod: V1Pod) => T,
): Promise<T[]> =>
  listAs(
    (page) => core.listPodForAllNamespaces({ ...page, fieldSelector: 'spec.nodeName=' }),
    (pod) => (waitsForNode(pod) ? [summarize(pod)] : []),
  );

function workloadOf({ metadata }: V1Pod): string {
  const owner = metadata?.ownerReferences?.find(({ controller }) => controller);
  return `${owner?.kind ?? 'Pod'} ${metadata?.namespace}/${owner?.name ?? metadata?.name}`;
}

interface ListedPod extends ClusterPod {
  readonly node: string | undefined;
  readonly isDaemon: boolean;
  /** The service of an application whose requests the pod answers. */
  readonly serves: string | undefined;
  /** The workload for which the pod is ready. The instances of a service get surge pods instead. */
  readonly readyFor: string | undefined;
  readonly mayBeInterrupted: boolean;
  /** The Deployment that could start a second pod beside this pod. */
  readonly deployment: string | undefined;
  readonly keepsNode: string | undefined;
  readonly evictionRefusal: string | undefined;
  readonly waits: Pick<PendingPod, 'message' | 'claims'> | undefined;
}

export async function readClusterSnapshot(cluster: KubernetesApis): Promise<ClusterSnapshot> {
  const { core, apps } = cluster;
  const [nodes, { items: volumes }, daemonSets, idle, deployments] = await Promise.all([
    core.listNode(),
    core.listPersistentVolume(),
    apps.listDaemonSetForAllNamespaces(),
    listIdlePodsWithData(cluster),
    listAs(
      (page) => apps.listDeploymentForAllNamespaces(page),
      (one) => [[`${one.metadata?.namespace}/${one.metadata?.name}`, readyPodsIfRestartable(one)] as const],
    ),
  ]);
  const pods = await listPods(cluster, volumes);
  const byNode = Map.groupBy(pods, ({ node }) => node);
  const readyPods = new Map(deployments);
  const byService = Map.groupBy(pods, ({ serves }) => serves);
  const byWorkload = Map.groupBy(pods, ({ readyFor }) => readyFor);
  const describe = (node: V1Node): ClusterNode => {
    const listed = byNode.get(node.metadata?.name ?? '') ?? [];
    const restarted = deploymentsToRestart(
      listed.map(({ deployment }) => deployment),
      readyPods,
    );
    const own = listed.map((pod) => ({ ...pod, isReplacedFirst: restarted.includes(pod.deployment ?? '') }));
    const [data] = dataOfIdlePods(idle, node, nodes.items);
    return {
      ...describeNode(node),
      pods: own.filter(({ isDaemon }) => !isDaemon),
      daemons: own.filter(({ isDaemon }) => isDaemon),
      staysBecause:
        whyNodeItselfStays(node, volumes) ??
        (data && `it holds the ${data.what}`) ??
        own.map((pod) => whyPodStays(pod, byService, byWorkload)).find(Boolean),
    };
  };
  return {
    nodes: nodes.items.filter(takesPods).map(describe),
    otherNodes: nodes.items.filter((node) => !takesPods(node)).map(describe),
    pending: pods.flatMap((pod) => (pod.waits ? { ...pod, ...pod.waits } : [])),
    daemonSets: daemonSets.items.map(({ metadata, spec }) => ({
      ...labelledPod(spec?.template ?? {}, new Map()),
      namespace: metadata?.namespace ?? '',
    })),
  };
}

type PodGroups = ReadonlyMap<string | undefined, readonly ListedPod[]>;

function whyPodStays(pod: ListedPod, byService: PodGroups, byWorkload: PodGroups): string | undefined {
  if (pod.keepsNode !== undefined || pod.isReplacedFirst) return pod.keepsNode;
  const isAlone = pod.serves && byService.get(pod.serves)?.every(({ node }) => node === pod.node);
  if (isAlone) return `no other node serves ${pod.serves}, and its Deployment cannot start a second pod`;
  const isOnly = pod.readyFor && !pod.mayBeInterrupted && byWorkload.get(pod.readyFor)?.length === 1;
  return pod.evictionRefusal ?? (isOnly ? `it has the only ready pod of ${pod.readyFor}` : undefined);
}

function describeNode(node: V1Node): Omit<ClusterNode, 'pods' | 'daemons'> {
  const { name = '', creationTimestamp } = node.metadata ?? {};
  const changedAt = node.status?.conditions?.find(({ type }) => type === 'Ready')?.lastTransitionTime;
  return {
    ...workerOf(node),
    labels: { ...labelsOf(node), 'metadata.name': name },
    taints: node.spec?.taints ?? [],
    allocatable: parseResources(node.status?.allocatable),
    isStarting: Date.now() < Number(creationTimestamp) + STARTING_MS,
    isDead:
      nodeNotReadyReason(node) !== undefined && Date.now() > Number(changedAt ?? creationTimestamp) + DEAD_MS,
  };
}

const takesPods = (node: V1Node): boolean =>
  nodeNotReadyReason(node) === undefined &&
  !node.spec?.unschedulable &&
  !node.spec?.taints?.some(({ key }) => key === JOINING_TAINT);

async function listPods(
  cluster: KubernetesApis,
  volumes: readonly V1PersistentVolume[],
): Promise<ListedPod[]> {
  const budgets = await listDisruptionBudgets(cluster);
  const byClaim = volumesByClaim(volumes);
  const summarize = (pod: V1Pod): ListedPod[] => {
    const view = summarizePod(pod);
    // The instance of a service gets a surge pod if its budget needs one.
    const refusal = needsEviction(view) && !view.service ? evictionRefusal(view, budgets) : undefined;
    const message = waitsForNode(pod) ? schedulerMessage(pod) : undefined;
    return [
      {
        ...labelledPod(pod, byClaim),
        uid: view.uid,
        workload: workloadOf(pod),
        isExpendable: isExpendable(pod),
        node: pod.spec?.nodeName ?? pod.status?.nominatedNodeName,
        isDaemon: !needsEviction(view),
        serves: isPodServing(view) ? view.deploymentOf : undefined,
        readyFor:
          isPodServing(view) && needsEviction(view) && !view.service ? workloadNameOfPod(pod) : undefined,
        mayBeInterrupted: mayBeInterrupted(pod),
        deployment: deploymentOfCopyablePod(pod, byClaim, budgets),
        keepsNode: whyPodKeepsNode(pod),
        evictionRefusal: refusal && `${view.pod} cannot be evicted: ${refusal}`,
        waits: message === undefined ? undefined : { message, claims: claimsOf(pod) },
      },
    ];
  };
  const fieldSelector = 'status.phase!=Succeeded,status.phase!=Failed';
  return listAs((page) => cluster.core.listPodForAllNamespaces({ ...page, fieldSelector }), summarize);
}

const claimsOf = (pod: V1Pod): string[] => [
  ...volumeClaimsOf(pod),
  ...(pod.spec?.volumes ?? []).flatMap(({ ephemeral }) => (ephemeral ? [JSON.stringify(ephemeral)] : [])),
  ...(pod.spec?.resourceClaims ?? []).map(
    (one) => one.resourceClaimName ?? one.resourceClaimTemplateName ?? '',
  ),
];
