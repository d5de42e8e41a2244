/** What controllers inside a cluster have made in the account: no manifest lists it, and it outlives the machines. */
import { ZonewrightError } from '../../errors.ts';

/** On a PersistentVolume or its claim: `true` where what is on it can be made anew. */
export const RECREATABLE_ANNOTATION = 'zonewright.dev/recreatable';

export interface PersistentVolume {
  readonly volume: string;
  /** Namespace and name of the claim that uses it: `default/data-db-0`. */
  readonly claim?: string;
  /** Whether somebody has declared that what is on it can be made anew. */
  readonly recreatable: boolean;
}

/** Few words, however much there is. */
export interface ClusterMade {
  readonly volumes: number;
  /** Volumes whose loss nobody has agreed to, as a person reads them; absent where there are none. */
  readonly kept?: string;
  /** Services that have a load balancer of the cloud. */
  readonly loadBalancers: number;
}

/** More names than this say nothing to anybody. */
const SHOWN = 20;

export function clusterMade(volumes: readonly PersistentVolume[], loadBalancers: number): ClusterMade {
  const kept = volumes.filter(({ recreatable }) => !recreatable);
  const names = kept.map(({ volume, claim }) => (claim === undefined ? volume : `${volume} of ${claim}`));
  const more = names.length > SHOWN ? [`${names.length - SHOWN} more`] : [];
  return {
    volumes: volumes.length,
    loadBalancers,
    ...(kept.length === 0 ? {} : { kept: [...names.slice(0, SHOWN), ...more].join(', ') }),
  };
}

/**
 * @param made absent where nobody in the zone answers
 * @throws {ZonewrightError} `Conflict` naming volumes that another zone would not have
 */
export function mustBeRecreatable(zone: string, made: ClusterMade | undefined): void {
  const kept = made === undefined ? 'nobody there says which it has' : made.kept;
  if (kept === undefined) return;
  throw new ZonewrightError(
    'Conflict',
    `Cannot upgrade zone "${zone}": what is on its volumes would be lost: ${kept}; where it can be made anew, annotate them or their claims with ${RECREATABLE_ANNOTATION}=true`,
  );
}
