/** Reads what the plan of a roll needs. It changes nothing. */
import type { V1Deployment, V1Node, V1PersistentVolume, V1Pod, V1Service } from '@kubernetes/client-node';
import type { SurveyedPod } from '../../domain/node-roll/findings.ts';
import type { RollSources } from '../../domain/node-roll/plan.ts';
import {
  selectorMatches,
  type DisruptionBudgetView,
} from '../../domain/zone/kubernetes/disruption-budgets.ts';
import { labelledPod } from '../autoscaling/pod-relations.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import {
  dataHeldByNode,
  isLocalVolume,
  volumesByClaim,
  writtenHostPaths,
} from '../cloud/kubernetes/persistent-volumes.ts';
import { parseResources } from '../cloud/kubernetes/pod-needs.ts';
import { listDisruptionBudgets, summarizePod } from '../cloud/kubernetes/pods.ts';
import { listRawAs, UNFINISHED_PODS } from '../cloud/kubernetes/raw-lists.ts';
import { deploymentOfCopyablePod, readyPodsIfRestartable } from '../cloud/kubernetes/sole-pods.ts';
import { workloadNameOfPod } from '../cloud/kubernetes/workloads.ts';
import { factsOf, isCordonedByRoll, listNodeFacts, readEtcdPods } from './nodes.ts';

type Survey = Omit<RollSources, 'cluster' | 'record' | 'missingPermissions'>;

export const listVolumes = (access: KubernetesAccess, signal: AbortSignal): Promise<V1PersistentVolume[]> =>
  listRawAs(access, '/api/v1/persistentvolumes', signal, ({ metadata, spec }: V1PersistentVolume) => [
    { metadata: { name: metadata?.name ?? '' }, spec: spec ?? {} },
  ]);

export async function surveyCluster(
  access: KubernetesAccess,
  selector: string | undefined,
  signal: AbortSignal,
): Promise<Survey> {
  const [nodes, matching, volumes, budgets, etcdPods] = await Promise.all([
    listRawAs(access, '/api/v1/nodes', signal, (node: V1Node) => [shapeOf(node)]),
    selector === undefined ? undefined : listNodeFacts(access, signal, selector),
    listVolumes(access, signal),
    listDisruptionBudgets(connectKubernetes(access, signal)),
    readEtcdPods(access, signal),
  ]);
  const pods = await surveyPods(access, signal, volumes, budgets);
  const byNode = Map.groupBy(pods, ({ node }) => node);
  const local = volumes.filter(isLocalVolume);
  const dataOn = (name: string): string[] => [
    ...dataHeldByNode(name, [], local).map(({ what }) => what),
    ...(byNode.get(name) ?? []).flatMap(({ hostPaths }) => hostPaths),
  ];
  return {
    nodes: nodes.map((node) => ({ ...node, data: dataOn(node.name) })),
    matching: new Set((matching ?? nodes).map(({ name }) => name)),
    cordonedByRoll: new Set(nodes.filter(({ hasMark }) => hasMark).map(({ name }) => name)),
    pods,
    budgets,
    etcdPods,
  };
}

function shapeOf(node: V1Node) {
  const facts = factsOf(node);
  return {
    ...facts,
    labels: { ...facts.labels, 'metadata.name': facts.name },
    taints: node.spec?.taints ?? [],
    allocatable: parseResources(node.status?.allocatable),
    hasMark: isCordonedByRoll(node),
  };
}

async function surveyPods(
  access: KubernetesAccess,
  signal: AbortSignal,
  volumes: readonly V1PersistentVolume[],
  budgets: readonly DisruptionBudgetView[],
): Promise<(SurveyedPod & { readonly hostPaths: readonly string[] })[]> {
  const [restartable, services] = await Promise.all([
    listRawAs(access, '/apis/apps/v1/deployments', signal, (one: V1Deployment) =>
      readyPodsIfRestartable(one) === undefined ? [] : [`${one.metadata?.namespace}/${one.metadata?.name}`],
    ).then((names) => new Set<string | undefined>(names)),
    listRawAs(access, '/api/v1/services', signal, ({ metadata, spec }: V1Service) =>
      spec?.selector ? [{ namespace: metadata?.namespace, matchLabels: spec.selector }] : [],
    ).then((all) => Map.groupBy(all, ({ namespace }) => namespace)),
  ]);
  const byClaim = volumesByClaim(volumes);
  const budgetsIn = Map.groupBy(budgets, ({ budget }) => budget.split('/')[0]);
  return listRawAs(access, UNFINISHED_PODS, signal, (pod: V1Pod) => {
    const labelled = labelledPod(pod, byClaim);
    const { namespace, labels } = labelled;
    const hasPreStop = pod.spec?.containers.some(({ lifecycle }) => lifecycle?.preStop);
    return [
      {
        ...labelled,
        view: summarizePod(pod),
        node: pod.spec?.nodeName,
        workload: workloadNameOfPod(pod),
        isRestartable: restartable.has(deploymentOfCopyablePod(pod, byClaim, budgetsIn.get(namespace) ?? [])),
        stopsAtOnce:
          !hasPreStop && (services.get(namespace) ?? []).some((one) => selectorMatches(one, labels)),
        ...hostPathsOf(pod),
      },
    ];
  });
}

function hostPathsOf(pod: V1Pod): { readonly hostPaths: string[]; readonly daemonPaths: string[] } {
  const hostPaths = dataHeldByNode('', [pod], []).map(({ what }) => what);
  const workload = workloadNameOfPod(pod);
  const others = workload?.startsWith('DaemonSet ')
    ? writtenHostPaths(pod).filter(({ what }) => !hostPaths.includes(what))
    : [];
  return {
    hostPaths,
    daemonPaths: others.length === 0 ? [] : [`${workload}: ${others.map(({ path }) => path).join(', ')}`],
  };
}
