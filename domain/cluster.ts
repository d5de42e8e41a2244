/** A snapshot of the health of a zone's Kubernetes cluster, for display. */
import { INSTANCE_NUMBER_LABEL } from './discovery/values.ts';
import { formatServiceInstanceRange } from './services/state/instances.ts';
import { isPodFinished, type PodView } from './zone/kubernetes/pods.ts';

/** An instance of a service on a node. */
export interface ServiceInstanceOnNode {
  readonly service: string;
  /** The instance name: the service and the instance number, such as `web@3`. */
  readonly instance: string;
  readonly ready: boolean;
}

/** The status of a Kubernetes node. */
export interface NodeState {
  readonly node: string;
  /** The id of its EC2 instance. */
  readonly instanceId: string;
  /** The kubelet's reason why the node is not ready; absent if it is ready. */
  readonly unready?: string;
  /** True if the node is cordoned, so that no new pods are scheduled on it. */
  readonly cordoned: boolean;
  /** The operation that cordoned the node, unless EC2 is reclaiming it. */
  readonly cordonedBy?: string;
  /** The number of pods on the node, excluding terminated pods. */
  readonly pods: number;
  readonly instances: readonly ServiceInstanceOnNode[];
}

export interface ClusterState {
  readonly nodes?: readonly NodeState[];
  /** Why the nodes could not be listed. */
  readonly nodesUnseen?: string;
  /** Problems with etcd, the control plane and the routers, one sentence each. */
  readonly problems: readonly string[];
}

/** All problems of the cluster and its nodes, one sentence each. */
export const clusterProblems = ({ nodes = [], nodesUnseen, problems }: ClusterState): readonly string[] => [
  ...problems,
  ...(nodesUnseen === undefined || problems.includes(nodesUnseen) ? [] : [`nodes: ${nodesUnseen}`]),
  ...nodes.flatMap(({ node, unready, instances }) => [
    ...(unready === undefined ? [] : [`${node} is not ready: ${unready}`]),
    ...instances.flatMap(({ instance, ready }) => (ready ? [] : [`${instance} is not ready`])),
  ]),
];

/** Counts the running pods of a node and lists its service instances. */
export function summarizeNodeWorkload(pods: readonly PodView[]): Pick<NodeState, 'pods' | 'instances'> {
  const running = pods.filter((pod) => !isPodFinished(pod));
  const instances = running.flatMap(({ pod, service, deploymentOf, labels, ready, withdrawn, endsBy }) => {
    if (deploymentOf !== undefined && !withdrawn && endsBy === undefined)
      return [{ service: deploymentOf, instance: pod, ready }];
    if (service === undefined) return [];
    const instance = formatServiceInstanceRange(service, {
      first: Number(labels[INSTANCE_NUMBER_LABEL]),
      count: 1,
    });
    return [{ service, instance, ready }];
  });
  const byName = new Intl.Collator('en', { numeric: true });
  return {
    pods: running.length,
    instances: instances.toSorted((a, b) => byName.compare(a.instance, b.instance)),
  };
}

/**
 * Options for reading the cluster state. `onlyIll` returns only unhealthy nodes. Callers that poll set it, because
 * listing all nodes of a large zone would fill the workflow history.
 */
export interface ClusterStateOptions {
  readonly onlyIll?: boolean;
}

const MAX_UNHEALTHY = 10;

/** The first few nodes that are not ready or have an instance that is not ready. */
export const unhealthyNodes = (nodes: readonly NodeState[]): NodeState[] =>
  nodes
    .map((one) => ({
      ...one,
      instances: one.instances.filter(({ ready }) => !ready).slice(0, MAX_UNHEALTHY),
    }))
    .filter(({ unready, instances }) => unready !== undefined || instances.length > 0)
    .slice(0, MAX_UNHEALTHY);
