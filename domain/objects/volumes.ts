/** Decides which volume a restored claim gets. A backup has no volume contents. */
import { valueAt } from '../unknown-values.ts';
import { withSpec, type ClusterObject } from './object.ts';

/** Finds an object by the name that `nameOf` gives it. */
type ObjectLookup = (name: string) => ClusterObject | undefined;

export const isRetained = (volume: ClusterObject): boolean =>
  valueAt(volume, 'spec.persistentVolumeReclaimPolicy') === 'Retain';

/** The name of the claim that a volume is reserved for, as `nameOf` gives it. */
export function claimOfVolume(volume: ClusterObject): string | undefined {
  const claim = valueAt(volume, 'spec.claimRef') as { namespace: string; name: string } | undefined;
  return claim && `PersistentVolumeClaim ${claim.namespace}/${claim.name}`;
}

/** The name of the volume that a claim is bound to, as `nameOf` gives it. */
export function volumeOfClaim(claim: ClusterObject): string | undefined {
  const volume = valueAt(claim, 'spec.volumeName') as string | undefined;
  return volume && `PersistentVolume ${volume}`;
}

/**
 * True if a volume is still reserved for a claim that was deleted. It holds that claim's uid, so it binds to the
 * restored claim only after the uid is removed.
 */
export function isReleasedFromClaim(volume: ClusterObject, claim: string, live: ObjectLookup): boolean {
  return (
    isRetained(volume) &&
    claimOfVolume(volume) === claim &&
    valueAt(volume, 'spec.claimRef.uid') !== undefined &&
    live(claim) === undefined
  );
}

/** True if a volume is free for this claim, and is not about to be deleted. */
export const isAvailableTo = (volume: ClusterObject, claim: string): boolean =>
  volume.metadata.deletionTimestamp === undefined &&
  (claimOfVolume(volume) ?? claim) === claim &&
  (isRetained(volume) || valueAt(volume, 'spec.claimRef.uid') === undefined);

export const askingForNewVolume = (claim: ClusterObject): ClusterObject =>
  withSpec(claim, { volumeName: undefined, dataSource: undefined, dataSourceRef: undefined });
