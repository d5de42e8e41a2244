/**
 * EBS volumes and load balancers that in-cluster controllers created. The zone manifest does not list them, and they
 * are not deleted with the zone's machines.
 */
import { ZonewrightError } from '../../errors.ts';

/** Annotation that users set to `true` on a PersistentVolume or its claim to declare that its data can be recreated. */
export const RECREATABLE_ANNOTATION = 'zonewright.dev/recreatable';

export interface PersistentVolume {
  readonly volume: string;
  /** Namespace and name of the PersistentVolumeClaim bound to the volume, e.g. `default/data-db-0`. */
  readonly claim?: string;
  /** Whether the volume or its claim is annotated as recreatable. */
  readonly recreatable: boolean;
  readonly isLocal?: boolean;
}

/** A fixed-size summary of a cluster's persistent volumes and cloud load balancers. */
export interface ClusterResources {
  readonly volumes: number;
  /** Names of the volumes that are not annotated as recreatable, for display. Absent if there are none. */
  readonly kept?: string;
  /** Names of the volumes on the nodes' own disks. Absent if there are none. */
  readonly local?: string;
  /** Number of Services that have a cloud load balancer. */
  readonly loadBalancers: number;
}

/** Maximum number of volume names to list, to keep messages short. */
const SHOWN = 20;

export const shortenNames = (names: readonly string[]): string[] =>
  names.length > SHOWN ? [...names.slice(0, SHOWN), `${names.length - SHOWN} more`] : [...names];

const namesOf = (volumes: readonly PersistentVolume[]): string =>
  shortenNames(
    volumes.map(({ volume, claim }) => (claim === undefined ? volume : `${volume} of ${claim}`)),
  ).join(', ');

export function summarizeClusterResources(
  volumes: readonly PersistentVolume[],
  loadBalancers: number,
): ClusterResources {
  const kept = namesOf(volumes.filter(({ recreatable }) => !recreatable));
  const local = namesOf(volumes.filter(({ isLocal }) => isLocal));
  return { volumes: volumes.length, loadBalancers, ...(kept && { kept }), ...(local && { local }) };
}

/**
 * Throws unless every persistent volume of the zone is annotated as recreatable.
 *
 * @param resources `undefined` if the zone's Temporal worker is not responding
 * @throws {ZonewrightError} `Conflict` listing the volumes whose data would be lost
 */
export function assertVolumesRecreatable(zone: string, resources: ClusterResources | undefined): void {
  const kept =
    resources === undefined
      ? "unknown, because the zone's Temporal worker is not responding"
      : resources.kept;
  if (kept === undefined) return;
  throw new ZonewrightError(
    'Conflict',
    `Cannot upgrade zone "${zone}": the data on its volumes would be lost: ${kept}; if it can be recreated, annotate the volumes or their claims with ${RECREATABLE_ANNOTATION}=true`,
  );
}
