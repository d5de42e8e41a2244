/** Reads from a pod's spec what the pod needs of a node. */
import type { V1Container, V1NodeSelector, V1Pod, V1PodSpec } from '@kubernetes/client-node';
import { combineResources, type PodNeeds, type Resources } from '../../../domain/zone/kubernetes/pod-fit.ts';
import { quantityValue } from '../../../domain/quantities.ts';
import type { LabelSelector } from '../../../domain/zone/kubernetes/disruption-budgets.ts';
import { volumeClaimsOf, type VolumesByClaim } from './persistent-volumes.ts';

export type Pod = Pick<V1Pod, 'metadata' | 'spec'>;

export const parseResources = (quantities: Readonly<Record<string, string>> = {}): Resources =>
  Object.fromEntries(Object.entries(quantities).map(([name, amount]) => [name, quantityValue(amount)]));

const sum = (one: Resources, other: Resources): Resources => combineResources(one, other, (a, b) => a + b);

/** The API server copies limits to missing requests in pods, but not in pod templates. */
const requestsOf = ({ resources }: V1Container): Resources =>
  parseResources({ ...resources?.limits, ...resources?.requests });

/** https://kubernetes.io/docs/concepts/workloads/pods/sidecar-containers/#resource-sharing-within-containers */
function effectiveRequests({ containers, initContainers = [], resources, overhead }: V1PodSpec): Resources {
  let sidecars: Resources = {};
  let peak: Resources = {};
  for (const container of initContainers) {
    const running = sum(sidecars, requestsOf(container));
    peak = combineResources(peak, running, Math.max);
    if (container.restartPolicy === 'Always') sidecars = running;
  }
  const ofContainers = combineResources(peak, containers.map(requestsOf).reduce(sum, sidecars), Math.max);
  return sum({ ...ofContainers, ...parseResources(resources?.requests), pods: 1 }, parseResources(overhead));
}

/** A node's name is matched like a label, under the key `metadata.name`. */
const choicesOf = ({ nodeSelectorTerms }: V1NodeSelector): LabelSelector[] =>
  nodeSelectorTerms.map(({ matchExpressions = [], matchFields = [] }) => ({
    matchExpressions: [...matchExpressions, ...matchFields],
  }));

/** The pod's node selector and required node affinity. */
export function nodeSelectorsOf({ spec }: Pod): PodNeeds['selectors'] {
  const affinity = spec?.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
  return [[{ matchLabels: spec?.nodeSelector ?? {} }], ...(affinity ? [choicesOf(affinity)] : [])];
}

export function podNeeds(pod: Pod, volumes: VolumesByClaim): PodNeeds {
  const { spec = { containers: [] } } = pod;
  const ofVolumes = volumeClaimsOf(pod).flatMap(
    (claim) => volumes.get(claim)?.spec?.nodeAffinity?.required ?? [],
  );
  const hostPorts = spec.containers.flatMap(({ ports = [] }) => ports.filter(({ hostPort }) => hostPort));
  return {
    requests: effectiveRequests(spec),
    tolerations: spec.tolerations ?? [],
    selectors: [...nodeSelectorsOf(pod), ...ofVolumes.map(choicesOf)],
    exclusive: hostPorts.map(({ protocol, hostPort }) => `${protocol} ${hostPort}`),
  };
}
