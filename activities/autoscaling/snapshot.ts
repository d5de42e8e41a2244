/** Reads the nodes and pods of a cluster for autoscaling. */
import type { V1Node, V1PersistentVolume, V1Pod } from '@kubernetes/client-node';
import type {
  ClusterNode,
  ClusterPod,
  ClusterSnapshot,
  PendingPod,
} from '../../domain/autoscaling/cluster.ts';
import { JOINING_TAINT } from '../../domain/resources/node-admission.ts';
import { evictionRefusal } from '../../domain/zone/kubernetes/disruption-budgets.ts';
import { isPodServing, needsEviction } from '../../domain/zone/kubernetes/pods.ts';
import { nodeNotReadyReason } from '../cloud/kubernetes/nodes.ts';
import { boundPvcName } from '../cloud/kubernetes/persistent-volumes.ts';
import { labelsOf, workerOf } from '../cloud/kubernetes/placements.ts';
import {
  listAs,
  listDisruptionBudgets,
  summarizePod,
  type KubernetesApis,
} from '../cloud/kubernetes/pods.ts';
import { parseResources, podNeeds, spreadsOverAvailabilityZones } from './pod-needs.ts';
import { whyNodeItselfStays, whyPodKeepsNode } from './removal-checks.ts';

/** As in Kubernetes' Cluster Autoscaler, pods with a lower priority only use room that is free anyway. */
const LOWEST_PRIORITY = -10;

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
  (pod.spec?.priority ?? 0) >= LOWEST_PRIORITY;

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
  readonly keepsNode: string | undefined;
  readonly waits: Pick<PendingPod, 'message' | 'spreads'> | undefined;
}

export async function readClusterSnapshot(cluster: KubernetesApis): Promise<ClusterSnapshot> {
  const { core, apps } = cluster;
  const [nodes, volumes, daemonSets] = await Promise.all([
    core.listNode(),
    core.listPersistentVolume(),
    apps.listDaemonSetForAllNamespaces(),
  ]);
  const pods = await listPods(cluster, volumes.items);
  const byNode = Map.groupBy(pods, ({ node }) => node);
  const byService = Map.groupBy(pods, ({ serves }) => serves);
  return {
    nodes: nodes.items.filter(takesPods).map((node): ClusterNode => {
      const name = node.metadata?.name ?? '';
      const own = byNode.get(name) ?? [];
      // A drain starts no surge pods for a Deployment, so the service would be down for a moment.
      const alone = own.find(
        ({ serves }) => serves && byService.get(serves)?.every((one) => one.node === name),
      );
      return {
        ...workerOf(node),
        labels: { ...labelsOf(node), 'metadata.name': name },
        taints: node.spec?.taints ?? [],
        allocatable: parseResources(node.status?.allocatable),
        pods: own.filter(({ isDaemon }) => !isDaemon),
        daemons: own.filter(({ isDaemon }) => isDaemon),
        staysBecause:
          whyNodeItselfStays(node, volumes.items) ??
          own.find(({ keepsNode }) => keepsNode)?.keepsNode ??
          (alone && `no other node serves ${alone.serves}`),
      };
    }),
    nodeCount: nodes.items.length,
    pending: pods.flatMap((pod) => (pod.waits ? { ...pod, ...pod.waits } : [])),
    daemonSets: daemonSets.items.map(({ spec }) => podNeeds(spec?.template ?? {}, new Map())),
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
  const byClaim = new Map(volumes.map((volume) => [boundPvcName(volume), volume]));
  const summarize = (pod: V1Pod): ListedPod[] => {
    const view = summarizePod(pod);
    // The instance of a service gets a surge pod if its budget needs one.
    const refusal = needsEviction(view) && !view.service ? evictionRefusal(view, budgets) : undefined;
    const message = waitsForNode(pod) ? schedulerMessage(pod) : undefined;
    return [
      {
        ...podNeeds(pod, byClaim),
        workload: workloadOf(pod),
        node: pod.spec?.nodeName,
        isDaemon: !needsEviction(view),
        serves: isPodServing(view) ? view.deploymentOf : undefined,
        keepsNode: whyPodKeepsNode(pod) ?? (refusal && `${view.pod} cannot be evicted: ${refusal}`),
        waits: message === undefined ? undefined : { message, spreads: spreadsOverAvailabilityZones(pod) },
      },
    ];
  };
  const fieldSelector = 'status.phase!=Succeeded,status.phase!=Failed';
  return listAs((page) => cluster.core.listPodForAllNamespaces({ ...page, fieldSelector }), summarize);
}
