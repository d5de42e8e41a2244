/** Reads from a pod's spec what the pod needs of a node. */
import type {
  V1Container,
  V1NodeSelector,
  V1PersistentVolume,
  V1Pod,
  V1PodSpec,
} from '@kubernetes/client-node';
import {
  AVAILABILITY_ZONE_LABEL,
  combineResources,
  type PodNeeds,
  type Resources,
} from '../../domain/zone/kubernetes/pod-fit.ts';
import { quantityValue } from '../../domain/quantities.ts';
import { selectorMatches, type LabelSelector } from '../../domain/zone/kubernetes/disruption-budgets.ts';

type Pod = Pick<V1Pod, 'metadata' | 'spec'>;

export const parseResources = (quantities: Readonly<Record<string, string>> = {}): Resources =>
  Object.fromEntries(Object.entries(quantities).map(([name, amount]) => [name, quantityValue(amount)]));

const sum = (one: Resources, other: Resources): Resources => combineResources(one, other, (a, b) => a + b);

/** The API server copies limits to missing requests in pods, but not in pod templates. */
const requestsOf = ({ resources }: V1Container): Resources =>
  parseResources({ ...resources?.limits, ...resources?.requests });

/** https://kubernetes.io/docs/concepts/workloads/pods/sidecar-containers/#resource-sharing-within-containers */
function effectiveRequests({ containers, initContainers = [], resources, overhead }: V1PodSpec): Resources {
  let [sidecars, peak]: [Resources, Resources] = [{}, {}];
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

/** The selectors by which a pod keeps away from pods like itself. */
const selfAntiAffinities = ({ metadata, spec }: Pod, topology: string): LabelSelector[] =>
  (spec?.affinity?.podAntiAffinity?.requiredDuringSchedulingIgnoredDuringExecution ?? [])
    .flatMap(({ topologyKey, labelSelector }) => (topologyKey === topology && labelSelector) || [])
    .filter((selector) => selectorMatches(selector, metadata?.labels ?? {}));

export const spreadsOverAvailabilityZones = (pod: Pod): boolean =>
  selfAntiAffinities(pod, AVAILABILITY_ZONE_LABEL).length > 0 ||
  (pod.spec?.topologySpreadConstraints ?? []).some(
    (one) => one.topologyKey === AVAILABILITY_ZONE_LABEL && one.whenUnsatisfiable === 'DoNotSchedule',
  );

/** @param volumes the bound PersistentVolumes, by the namespace and name of their claims */
export function podNeeds(pod: Pod, volumes: ReadonlyMap<string | undefined, V1PersistentVolume>): PodNeeds {
  const { metadata, spec = { containers: [] } } = pod;
  const affinities = [
    spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution,
    ...(spec.volumes ?? []).map(
      ({ persistentVolumeClaim: claim }) =>
        claim && volumes.get(`${metadata?.namespace}/${claim.claimName}`)?.spec?.nodeAffinity?.required,
    ),
  ];
  const hostPorts = spec.containers.flatMap(({ ports = [] }) => ports.filter(({ hostPort }) => hostPort));
  return {
    requests: effectiveRequests(spec),
    tolerations: spec.tolerations ?? [],
    selectors: [
      [{ matchLabels: spec.nodeSelector ?? {} }],
      ...affinities.filter((one) => one !== undefined).map(choicesOf),
    ],
    exclusive: [
      ...hostPorts.map(({ protocol, hostPort }) => `${protocol} ${hostPort}`),
      ...selfAntiAffinities(pod, 'kubernetes.io/hostname').map((one) =>
        JSON.stringify([metadata?.namespace, one]),
      ),
    ],
  };
}
