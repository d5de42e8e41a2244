/** Describes what is lost when a zone is destroyed, for the plans of `zone destroy` and `zone upgrade`. */
import { monitoringDataLossLines } from '../../domain/zone/state/monitoring-data.ts';
import type { ClusterResources } from '../../domain/zone/kubernetes/cluster-resources.ts';
import { machineNames, type ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { queryClusterResources } from './inspect.ts';
import type { RequestDependencies } from '../sources.ts';
import { hasPublicDomain } from '../../domain/zone/dns/public-domain.ts';

/** Lists the load balancers and volumes that a zone's cluster created, or returns undefined if it does not respond. */
export const tryListClusterResources = (
  { temporal }: RequestDependencies,
  zone: string,
): Promise<ClusterResources | undefined> =>
  temporal()
    .then((client) => queryClusterResources(client, zone))
    .catch(() => undefined);

export const describeZoneDestructionImpact = (
  { domain, spec, made }: ZoneManifest,
  services: readonly string[],
  inCluster: ClusterResources | undefined,
): string[] => [
  `stops services: ${services.join(', ') || 'none'}`,
  `closes TCP ${spec.border.publicPorts.join(', ')} of ${hasPublicDomain(spec) ? `border.${domain}` : 'its borders'}`,
  'deletes all Kubernetes objects that are in no backup, and the data in emptyDir and hostPath volumes',
  ...clusterLines(inCluster),
  ...machineNames({ made }).flatMap((machine) => monitoringDataLossLines(machine, made)),
  ...machineNames({ made: made.filter(({ kind }) => kind === 'host') }).map(
    (machine) =>
      `leaves programs, keys and data on ${machine}, a host outside EC2: afterwards, run its script there with "leave"`,
  ),
  `cannot be undone: its machines, ${made.filter(({ kind }) => kind === 'data-volume').length} data volumes, certificate authorities and IP addresses are permanently deleted`,
];

/** Everything that is lost with a zone, for the `destroys` of a request. */
export const zoneDestructionLines = (
  manifest: ZoneManifest,
  services: readonly string[],
  inCluster: ClusterResources | undefined,
): string[] => [`zone ${manifest.domain}`, ...describeZoneDestructionImpact(manifest, services, inCluster)];

function clusterLines(made: ClusterResources | undefined): string[] {
  if (made === undefined)
    return [
      "the cluster's load balancers and volumes are unknown: they remain in the account unless the zone's Temporal worker responds during the operation",
    ];
  const { loadBalancers, volumes, local } = made;
  const kept = made.kept
    ?.split(', ')
    .filter((name) => !local?.split(', ').includes(name))
    .join(', ');
  return [
    ...(loadBalancers === 0 ? [] : [`deletes the ${loadBalancers} load balancers that its cluster created`]),
    ...(volumes === 0
      ? []
      : [`its cluster created ${volumes} volumes; only those declared recreatable are deleted`]),
    ...(kept ? [`leaves volumes in the account: ${kept}`] : []),
    ...(local ? [`deletes the volumes on its nodes' own disks: ${local}`] : []),
  ];
}

/** What is lost when an update removes worker nodes. */
export async function workerDataLines(sources: RequestDependencies, zone: string): Promise<string[]> {
  const made = await tryListClusterResources(sources, zone);
  const local = made ? made.local : 'unknown, because the zone is not responding';
  return [
    'the data in emptyDir and hostPath volumes of the worker nodes that leave',
    ...(local ? [`the local PersistentVolumes on those nodes, out of: ${local}`] : []),
  ];
}
