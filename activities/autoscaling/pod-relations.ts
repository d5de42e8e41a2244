/** Reads from a pod's spec its required rules about other pods. */
import type { V1LabelSelector, V1PodAffinityTerm, V1TopologySpreadConstraint } from '@kubernetes/client-node';
import type { LabelledPod, PodRelations, PodTerm, Spread } from '../../domain/autoscaling/topology.ts';
import type { LabelSelector } from '../../domain/zone/kubernetes/disruption-budgets.ts';
import type { VolumesByClaim } from '../cloud/kubernetes/persistent-volumes.ts';
import { nodeSelectorsOf, podNeeds, type Pod } from '../cloud/kubernetes/pod-needs.ts';

const NAMESPACE_NAME_LABEL = 'kubernetes.io/metadata.name';
/** What a missing selector means. */
const NO_PODS: LabelSelector = { matchExpressions: [{ key: '', operator: 'In', values: [] }] };

export const labelledPod = (pod: Pod, volumes: VolumesByClaim): LabelledPod => ({
  ...podNeeds(pod, volumes),
  namespace: pod.metadata?.namespace ?? '',
  labels: pod.metadata?.labels ?? {},
  relations: relationsOf(pod),
  isTerminating: pod.metadata?.deletionTimestamp !== undefined,
});

export function relationsOf(pod: Pod): PodRelations | undefined {
  const { affinity, topologySpreadConstraints = [] } = pod.spec ?? {};
  const [affinities = [], antiAffinities = []] = [affinity?.podAffinity, affinity?.podAntiAffinity].map(
    (one) => one?.requiredDuringSchedulingIgnoredDuringExecution?.map((term) => termOf(term, pod)),
  );
  const spreads = topologySpreadConstraints
    .filter(({ whenUnsatisfiable }) => whenUnsatisfiable === 'DoNotSchedule')
    .map((one) => spreadOf(one, pod));
  return affinities.length + antiAffinities.length + spreads.length > 0
    ? { affinities, antiAffinities, spreads }
    : undefined;
}

/** The API server has already merged an affinity's `matchLabelKeys` into its selector. */
const termOf = (term: V1PodAffinityTerm, pod: Pod): PodTerm => ({
  topologyKey: term.topologyKey,
  selector: term.labelSelector ?? NO_PODS,
  namespaces: namespacesOf(term, pod),
});

/** A border may not read namespaces, so a selector by any other label than their name is taken to select all. */
function namespacesOf(
  { namespaces = [], namespaceSelector }: V1PodAffinityTerm,
  pod: Pod,
): string[] | undefined {
  if (namespaceSelector === undefined)
    return namespaces.length > 0 ? namespaces : [pod.metadata?.namespace ?? ''];
  const named = valuesOf(namespaceSelector, NAMESPACE_NAME_LABEL);
  return named && [...namespaces, ...named];
}

function valuesOf(
  { matchLabels = {}, matchExpressions = [] }: V1LabelSelector,
  key: string,
): string[] | undefined {
  const value = matchLabels[key];
  return value ? [value] : matchExpressions.find((one) => one.key === key && one.operator === 'In')?.values;
}

function spreadOf(constraint: V1TopologySpreadConstraint, pod: Pod): Spread {
  const { topologyKey, maxSkew, minDomains = 1, labelSelector = NO_PODS, matchLabelKeys = [] } = constraint;
  const own = Object.entries(pod.metadata?.labels ?? {}).filter(([key]) => matchLabelKeys.includes(key));
  return {
    topologyKey,
    maxSkew,
    minDomains,
    selector: { ...labelSelector, matchLabels: { ...labelSelector.matchLabels, ...Object.fromEntries(own) } },
    namespaces: [pod.metadata?.namespace ?? ''],
    nodeSelectors: constraint.nodeAffinityPolicy === 'Ignore' ? [] : nodeSelectorsOf(pod),
    tolerations: constraint.nodeTaintsPolicy === 'Honor' ? (pod.spec?.tolerations ?? []) : undefined,
  };
}
