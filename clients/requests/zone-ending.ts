/** What ends with a zone beside its parts, for those who approve its destruction or its upgrade. */
import type { ClusterMade } from '../../domain/zone/kubernetes/cluster-resources.ts';
import type { ZoneManifest } from '../../domain/zone/state/manifest.ts';
import { lookAtClusterMade } from '../zones/inspect.ts';
import type { Sources } from './sources.ts';

/** What a cluster has made; undefined where nobody can tell, since a zone that is dead has a plan, too. */
export const clusterMadeIn = ({ temporal }: Sources, zone: string): Promise<ClusterMade | undefined> =>
  temporal()
    .then((client) => lookAtClusterMade(client, zone))
    .catch(() => undefined);

export const endingLines = (
  { domain, spec, made }: ZoneManifest,
  services: readonly string[],
  inCluster: ClusterMade | undefined,
): string[] => [
  `stops services: ${services.join(', ') || 'none'}`,
  `closes TCP ${spec.border.publicPorts.join(', ')} of border.${domain}`,
  ...clusterLines(inCluster),
  `cannot be undone: its machines, its ${made.filter(({ kind }) => kind === 'data-volume').length} volumes of data, its authorities and its addresses are gone for good`,
];

function clusterLines(made: ClusterMade | undefined): string[] {
  if (made === undefined)
    return [
      'nobody says which load balancers and volumes its cluster has made: unless it answers by then, they stay in the account',
    ];
  const { loadBalancers, volumes, kept } = made;
  return [
    ...(loadBalancers === 0 ? [] : [`deletes the ${loadBalancers} load balancers that its cluster has made`]),
    ...(volumes === 0
      ? []
      : [`deletes those of its cluster's ${volumes} volumes that are declared recreatable`]),
    ...(kept === undefined ? [] : [`leaves volumes in the account: ${kept}`]),
  ];
}
