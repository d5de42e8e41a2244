/** The fields of a service's pods that tell the scheduler where they may run. */
import type { Placement } from '../../resources/service-placement.ts';
import { GROUP_LABEL_PREFIX, servicePlacementLabelKey } from '../../zone/spec/node-labels.ts';
import { ALL_WORKERS_GROUP } from '../spec/placement.ts';
import type { ServicePodSettings } from './shape.ts';

const HOST = 'kubernetes.io/hostname';
const AVAILABILITY_ZONE = 'topology.kubernetes.io/zone';

const onNodesWithLabel = (key: string) => ({
  nodeAffinity: {
    requiredDuringSchedulingIgnoredDuringExecution: {
      nodeSelectorTerms: [{ matchExpressions: [{ key, operator: 'Exists' }] }],
    },
  },
});

/**
 * Running pods stay when the placement changes. With `one_per_node`, the anti-affinity applies within a generation, so an
 * old and a new instance can share a node.
 *
 * @param matchLabels the labels of the generation
 */
export function podSchedulingFields(
  service: string,
  matchLabels: Readonly<Record<string, string>>,
  { onePerNode }: Pick<ServicePodSettings, 'onePerNode'>,
  { group, anyNode }: Partial<Placement> = {},
) {
  const labelSelector = { matchLabels };
  const apart = onePerNode && {
    podAntiAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey: HOST, labelSelector }],
    },
  };
  // Ignore cordoned and unreachable nodes, so that the other nodes can take their share.
  const spread = { maxSkew: 1, nodeTaintsPolicy: 'Honor', labelSelector };
  if (anyNode === undefined)
    return {
      affinity: { ...onNodesWithLabel(servicePlacementLabelKey(service)), ...apart },
      topologySpreadConstraints: [{ ...spread, topologyKey: HOST, whenUnsatisfiable: 'DoNotSchedule' }],
    };
  return {
    affinity: {
      ...(group !== ALL_WORKERS_GROUP && onNodesWithLabel(`${GROUP_LABEL_PREFIX}${group}`)),
      ...apart,
    },
    tolerations: anyNode.tolerations,
    // With a strict spread, one full node would limit every other node to a single instance.
    topologySpreadConstraints: [HOST, AVAILABILITY_ZONE].map((topologyKey) => ({
      ...spread,
      topologyKey,
      whenUnsatisfiable: 'ScheduleAnyway',
    })),
  };
}
