/** Reasons to refuse a restore before anything is stopped. */
import { ZonewrightError } from '../../errors.ts';
import type { MachinePlan } from '../../zone/layout/layout.ts';
import { minorVersionOf } from '../../zone/spec/versions.ts';
import { lostOnlyDirector, type ControlPlaneState } from '../../zone/state/control-plane.ts';

export interface RestoreSubject {
  readonly zone: string;
  readonly backup: string;
}

export const restoreRefusal = ({ zone, backup }: RestoreSubject, why: string): ZonewrightError =>
  new ZonewrightError('InvalidInput', `Cannot restore zone "${zone}" from backup "${backup}": ${why}`);

const GIB = 1024 ** 3;
/** Both etcds of a director preallocate two 64 MB files for their write-ahead logs. */
const WAL_GIB = 0.25;
/** A lower bound for what the image occupies on the root volume. */
const SYSTEM_GIB = 2;

/** Throws `InvalidInput` unless the director's disk can hold the snapshot and the database that is restored from it. */
export function assertSnapshotFits(
  subject: RestoreSubject,
  bytes: number,
  { etcdVolume, rootVolume }: MachinePlan,
): void {
  const { sizeGib = Infinity } = etcdVolume ?? rootVolume;
  const neededGib = (2 * bytes) / GIB + WAL_GIB + (etcdVolume ? 0 : SYSTEM_GIB);
  if (neededGib <= sizeGib) return;
  const field = `director.${etcdVolume ? 'etcdVolume' : 'rootVolume'}.sizeGib`;
  throw restoreRefusal(
    subject,
    `its snapshot has ${(bytes / GIB).toFixed(1)} GiB, and "${field}" is ${sizeGib}, expected at least ${Math.ceil(neededGib)}`,
  );
}

/**
 * Throws `InvalidInput` unless the zone's API server can read what the backup's wrote. An API server cannot be downgraded
 * or skip a minor version: https://kubernetes.io/releases/version-skew-policy/
 */
export function assertKubernetesCompatible(
  subject: RestoreSubject,
  versions: { readonly backup: string; readonly zone: string },
): void {
  const minor = minorVersionOf(versions.zone);
  if ([minor - 1, minor].includes(minorVersionOf(versions.backup))) return;
  throw restoreRefusal(
    subject,
    `it was taken with Kubernetes ${versions.backup}, expected 1.${minor - 1} or 1.${minor}, because the zone runs ${versions.zone}`,
  );
}

/** Throws `Declined` unless this instance is still the zone's only director, and its data is gone. */
export function assertDirectorLost(zone: string, instanceId: string, observed: ControlPlaneState): void {
  if (lostOnlyDirector(observed) === instanceId) return;
  throw new ZonewrightError(
    'Declined',
    `Zone "${zone}" is not restored automatically: "${instanceId}" is not its only director, or its data might still exist`,
  );
}
