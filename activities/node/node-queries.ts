import type { V1Node, V1Pod } from '@kubernetes/client-node';
import { Context } from '@temporalio/activity';
import { NotYet } from '../../domain/errors.ts';
import {
  summarizeNodeWorkload,
  unhealthyNodes,
  type NodeState,
  type ClusterStateOptions,
} from '../../domain/cluster.ts';
import { operationThatCordoned } from '../../domain/resources/node-cordon.ts';
import { summarizeNodeDrain, type NodeDrainSummary } from '../../domain/zone/kubernetes/drain.ts';
import { needsEviction, type PodView } from '../../domain/zone/kubernetes/pods.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import {
  instanceIdOfNode,
  nodeLabelValues,
  readNodeOfInstance,
  nodeUid,
  nodeNotReadyReason,
  type PlannedNodeIdentity,
} from '../cloud/kubernetes/nodes.ts';
import {
  listDisruptionBudgets,
  podsByNode,
  listPodsOnNode,
  summarizePod,
  type KubernetesApis,
} from '../cloud/kubernetes/pods.ts';
import type { NoInput } from '../iam/account-queries.ts';
import { asActivity } from '../runtime/failures.ts';
import { temporalNow } from '../runtime/clock.ts';
import { dataHeldByNode, dataStoredOnNode, volumesByClaim } from '../cloud/kubernetes/persistent-volumes.ts';
import {
  budgetsMatchingPod,
  type DisruptionBudgetView,
} from '../../domain/zone/kubernetes/disruption-budgets.ts';
import { deploymentOfPod, findDeploymentsToRestart } from '../cloud/kubernetes/sole-pods.ts';
import { findSurgePodCandidates } from '../service/surge-pod-sets.ts';
import { dataOfAbsentPods } from '../cloud/kubernetes/absent-pods.ts';

export interface NodeDescription extends NodeDrainSummary {
  /** UID of the Node object. Absent if the instance has no node. */
  readonly uid?: string;
  readonly ready: boolean;
  /** True if the node is already cordoned. */
  readonly cordoned: boolean;
}

const DELAY_MS = 1_000;

export const nodeQueries = (access: KubernetesAccess) => {
  const signalOf = () => Context.current().cancellationSignal;
  const cluster = () => connectKubernetes(access, signalOf());
  return {
    /** Returns a node's status, its pods, and the disruption budgets that would block a drain. */
    'node.look': asActivity(
      'describe the node',
      async (plan: PlannedNodeIdentity): Promise<NodeDescription> => {
        const [node, pods, budgets, volumes] = await Promise.all([
          readNodeOfInstance(access, plan, signalOf()),
          listPodsOnNode(cluster(), plan.node),
          listDisruptionBudgets(cluster()),
          cluster().core.listPersistentVolume(),
        ]);
        const absent = await dataOfAbsentPods(cluster(), node);
        const stored = dataStoredOnNode(plan.node, pods, volumes.items);
        const restarts = await findDeploymentsToRestart(
          cluster(),
          pods,
          volumesByClaim(volumes.items),
          budgets,
        );
        const replaced = pods
          .filter((pod) => restarts.includes(deploymentOfPod(pod) ?? ''))
          .map(summarizePod);
        const summary = summarizeNodeDrain(pods.map(summarizePod), budgets, temporalNow());
        return {
          ...(node === undefined ? {} : { uid: nodeUid(node) }),
          ready: node !== undefined && nodeNotReadyReason(node) === undefined,
          cordoned: node?.spec?.unschedulable === true,
          ...summary,
          blocked: summary.blocked.filter(
            ({ pod, by }) => by === 'end' || !replaced.some((one) => one.pod === pod),
          ),
          ...(restarts.length > 0 && { restarts }),
          ...(summary.services.length > 0 && { standIns: await expectedSurgePods(cluster(), pods, budgets) }),
          ...(stored.length > 0 && { stored }),
          ...(stored.length + absent.length > 0 && {
            data: [...dataHeldByNode(plan.node, pods, volumes.items), ...absent],
          }),
        };
      },
    ),

    /** Returns the current values of the given node labels. Waits for the node if it does not exist yet. */
    'node.labels': asActivity(
      'read the node labels',
      async ({ keys, ...plan }: PlannedNodeIdentity & { readonly keys: readonly string[] }) => {
        const node = await readNodeOfInstance(access, plan, signalOf());
        if (node) return nodeLabelValues(node, keys);
        throw new NotYet(`waiting for node "${plan.node}" of instance "${plan.instanceId}"`, DELAY_MS);
      },
    ),

    /** Returns the readiness and workload of all nodes, or only of the unhealthy ones if `onlyIll` is set. */
    'nodes.look': asActivity(
      'describe the nodes',
      async ({ onlyIll }: ClusterStateOptions): Promise<readonly NodeState[]> => {
        const [{ items }, pods] = await Promise.all([cluster().core.listNode(), podsByNode(cluster())]);
        const all = items.map((node) => nodeState(node, pods));
        return onlyIll ? unhealthyNodes(all) : all;
      },
    ),

    /** Returns the instance ids of all registered nodes. */
    'nodes.list': asActivity('list nodes', async (_input: NoInput): Promise<readonly string[]> => {
      const { items } = await cluster().core.listNode();
      return items.flatMap((node) => instanceIdOfNode(node) ?? []);
    }),

    /** Waits until each of these instances has a node that is ready. */
    'nodes.ready': asActivity(
      'check nodes',
      async ({ instanceIds }: { readonly instanceIds: readonly string[] }) => {
        const nodes = new Map(
          (await cluster().core.listNode()).items.map((node) => [instanceIdOfNode(node), node]),
        );
        const late = instanceIds.flatMap((id) => {
          const node = nodes.get(id);
          const why = node ? nodeNotReadyReason(node) : 'it has not registered';
          return why === undefined ? [] : [`${id}: ${why}`];
        });
        if (late.length > 0)
          throw new NotYet(
            `waiting for ${late.length} of ${instanceIds.length} nodes: ${late.join('; ')}`,
            DELAY_MS,
          );
      },
    ),

    /** Waits until Kubernetes has deleted all evictable pods from a node whose machine is off. */
    'node.empty': asActivity('wait for the node to be empty', async (plan: PlannedNodeIdentity) => {
      const pods = (await listPodsOnNode(cluster(), plan.node)).map(summarizePod).filter(needsEviction);
      if (pods.length === 0) return;
      throw new NotYet(`waiting until ${pods.map(({ pod }) => pod).join(', ')} are deleted`, DELAY_MS);
    }),
  };
};

/** Leaves out the pods of a service that is already below its budget, because they block the drain all the same. */
async function expectedSurgePods(
  cluster: KubernetesApis,
  pods: readonly V1Pod[],
  budgets: readonly DisruptionBudgetView[],
): Promise<NonNullable<NodeDrainSummary['standIns']>> {
  const broken = budgets.filter(({ healthy, desired }) => healthy < desired);
  return (await findSurgePodCandidates(cluster, pods, budgets)).flatMap(({ pod, service }) => {
    const view = summarizePod(pod);
    return budgetsMatchingPod(view, broken).length > 0 ? [] : [{ pod: view.pod, service }];
  });
}

function nodeState(node: V1Node, pods: ReadonlyMap<string, readonly PodView[]>): NodeState {
  const name = node.metadata?.name ?? '';
  const unready = nodeNotReadyReason(node);
  const cordonedBy = operationThatCordoned(node.metadata?.annotations);
  return {
    node: name,
    instanceId: instanceIdOfNode(node) ?? '',
    ...(unready === undefined ? {} : { unready }),
    cordoned: node.spec?.unschedulable === true,
    ...(cordonedBy === undefined ? {} : { cordonedBy }),
    ...summarizeNodeWorkload(pods.get(name) ?? []),
  };
}
