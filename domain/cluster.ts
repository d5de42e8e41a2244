/** What the cluster of a zone says of itself at one moment, for people. */
import { NUMBER_LABEL } from './discovery/values.ts';
import { instancesText } from './services/state/instances.ts';
import { hasEnded, type PodView } from './zone/kubernetes/pods.ts';

/** An instance of a service on a node. */
export interface CarriedInstance {
  readonly service: string;
  /** `web@3` */
  readonly instance: string;
  readonly ready: boolean;
}

/** A node as Kubernetes has it. */
export interface NodeState {
  readonly node: string;
  /** Machine that it is of. */
  readonly instanceId: string;
  /** Why it is not ready, in the kubelet's words; absent when it is. */
  readonly unready?: string;
  /** True when it takes no new pods. */
  readonly cordoned: boolean;
  /** How many pods it carries; those that have ended do not count. */
  readonly pods: number;
  readonly instances: readonly CarriedInstance[];
}

export interface ClusterState {
  readonly nodes?: readonly NodeState[];
  /** Why nobody can tell of the nodes. */
  readonly nodesUnseen?: string;
  /** What of etcd, the control plane and the routers is not as it should be, a sentence each. */
  readonly problems: readonly string[];
}

/** All that is not as it should be, a sentence each. */
export const clusterProblems = ({ nodes = [], nodesUnseen, problems }: ClusterState): readonly string[] => [
  ...problems,
  ...(nodesUnseen === undefined || problems.includes(nodesUnseen) ? [] : [`nodes: ${nodesUnseen}`]),
  ...nodes.flatMap(({ node, unready, instances }) => [
    ...(unready === undefined ? [] : [`${node} is not ready: ${unready}`]),
    ...instances.flatMap(({ instance, ready }) => (ready ? [] : [`${instance} is not ready`])),
  ]),
];

/** What a node carries. */
export function carriedBy(pods: readonly PodView[]): Pick<NodeState, 'pods' | 'instances'> {
  const living = pods.filter((pod) => !hasEnded(pod));
  const instances = living.flatMap(({ service, labels, ready }) => {
    if (service === undefined) return [];
    const instance = instancesText(service, { first: Number(labels[NUMBER_LABEL]), count: 1 });
    return [{ service, instance, ready }];
  });
  const byName = new Intl.Collator('en', { numeric: true });
  return {
    pods: living.length,
    instances: instances.toSorted((a, b) => byName.compare(a.instance, b.instance)),
  };
}

/** Who looks again and again asks only for what is ill: all of a large zone would fill a history. */
export interface Wanted {
  readonly onlyIll?: boolean;
}

const MOST_ILL = 10;

/** The first nodes of which `clusterProblems` has something to say. */
export const illNodes = (nodes: readonly NodeState[]): NodeState[] =>
  nodes
    .map((one) => ({ ...one, instances: one.instances.filter(({ ready }) => !ready).slice(0, MOST_ILL) }))
    .filter(({ unready, instances }) => unready !== undefined || instances.length > 0)
    .slice(0, MOST_ILL);
