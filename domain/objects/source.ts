/** The backup that objects are restored from, and the checks that it passes first. */
import { ZonewrightError } from '../errors.ts';
import { backupsPrefix, type SnapshotRecord } from '../etcd/backup.ts';
import { isProven, type Backup } from '../etcd/catalogue.ts';
import { encryptionKeyOfRecoverySet, type RecoverySet } from '../backups/recovery-set.ts';
import { minorVersionOf } from '../zone/spec/versions.ts';
import { assertZoneActive, zoneOverview, type ZoneManifest } from '../zone/state/zone-manifest.ts';
import type { AttachedCluster } from '../attached-cluster.ts';

export interface ObjectSource {
  readonly folder: string;
  readonly snapshot: Pick<
    SnapshotRecord,
    'key' | 'versionId' | 'bytes' | 'sha256' | 'encryption' | 'compression'
  >;
  /** True unless the backup was taken of this very zone. An earlier zone with the same name is another zone. */
  readonly isOtherZone: boolean;
  /** Set for an attached cluster, whose Temporal worker already has the keys. */
  readonly attached?: true;
}

/**
 * Where copies of other zones' backups are put while a border reads them, since it can read only its own zone's
 * backups. The catalogue ignores folders that start with a dot.
 */
export const borrowedBackupsPrefix = (zone: string): string => `${backupsPrefix(zone)}.borrowed/`;

/** @throws {ZonewrightError} `InvalidInput` if the zone cannot use the backup; `Conflict` if the zone is not active */
export function requireObjectSource(
  target: ZoneManifest,
  found: Backup,
  set: RecoverySet | undefined,
): ObjectSource {
  assertZoneActive(zoneOverview(target));
  const { backup, folder, state, claim, snapshot } = found;
  const refuse = (why: string): ZonewrightError =>
    new ZonewrightError(
      'InvalidInput',
      `Cannot restore objects from backup "${backup}" into zone "${target.zone}": ${why}`,
    );
  if (!isProven(found) || claim === undefined || snapshot === undefined)
    throw refuse(`it is ${state}, expected a proven backup`);
  const isOtherZone = claim.domain !== target.domain || claim.zoneCreatedAt !== target.createdAt;
  if (set === undefined && isOtherZone)
    throw refuse('it has no recovery set, so only the zone that it was taken of can restore it');
  if (set !== undefined && (set.backup !== backup || set.zoneCreatedAt !== claim.zoneCreatedAt))
    throw refuse(`its recovery set belongs to backup "${set.backup}" of zone "${set.zone}"`);
  const { version } = target.spec.kubernetes;
  if (set !== undefined && minorVersionOf(set.kubernetesVersion) > minorVersionOf(version))
    throw refuse(
      `it was taken of Kubernetes ${set.kubernetesVersion}, which is newer than the zone's ${version}`,
    );
  // Throws if the set lacks the key that encrypts its Secrets.
  if (set !== undefined) encryptionKeyOfRecoverySet(set);
  const { key, versionId, bytes, sha256 } = snapshot;
  return { folder, snapshot: { key, versionId, bytes, sha256 }, isOtherZone };
}

/** Like `requireObjectSource`, for an attached cluster, whose backups have no recovery set. */
export function requireAttachedObjectSource(
  { name, attachedAt }: AttachedCluster,
  found: Backup,
): ObjectSource {
  const { backup, folder, state, claim, snapshot } = found;
  if (!isProven(found) || claim === undefined || snapshot === undefined)
    throw new ZonewrightError(
      'InvalidInput',
      `Cannot restore objects from backup "${backup}" into cluster "${name}": it is ${state}, expected a proven backup`,
    );
  const { key, versionId, bytes, sha256, encryption, compression } = snapshot;
  return {
    folder,
    snapshot: { key, versionId, bytes, sha256, encryption, compression },
    isOtherZone: claim.zoneCreatedAt !== attachedAt,
    attached: true,
  };
}
